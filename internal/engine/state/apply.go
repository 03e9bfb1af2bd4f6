package state

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// commit has what a list of entries changes.
type commit struct {
	after    codec.Index // the index before them
	at       Position    // after them
	schemas  schemas
	calendar Calendar
	writes   []Write
	results  []Outcome
	changes  []change
	bulk     bool // changes lacks some of them
	now      time.Time
	out      func(Outcome)

	once    sync.Once
	written atomic.Bool
	err     error
}

// write writes the commit once, whoever calls it first. The others wait.
func (c *commit) write(store Store) {
	c.once.Do(func() {
		c.err = store.Commit(c.writes)
		c.written.Store(true)
	})
}

// Apply applies entries, which must follow the position. Then it passes the outcome of
// each request to out, in the order of the log. By then, all views have the writes. now is
// this node's clock. After another error than a *GapError, the state is unusable.
func (s *State) Apply(now time.Time, entries []codec.Entry, out func(Outcome)) error {
	if _, err := s.Begin(now, entries, out); err != nil {
		return err
	}
	return s.Finish()
}

// Begin is the first part of Apply, and Finish is the rest. The position is already that after the entries, but views
// do not have them. Any goroutine may call write, which takes most of the time. Without that, Finish does it. The
// next Begin calls Finish.
func (s *State) Begin(now time.Time, entries []codec.Entry, out func(Outcome)) (write func(), err error) {
	for i := range entries {
		if want := s.at.Index + 1 + codec.Index(i); entries[i].Index != want {
			return nil, &GapError{Want: want, Got: entries[i].Index}
		}
	}
	c := s.spare
	s.spare = nil
	if c == nil {
		c = &commit{}
	}
	c.after, c.now, c.out = s.at.Index, now, out
	s.mu.Lock()
	c.bulk = len(entries) >= BulkEntries && len(s.waits.all) == 0
	s.mu.Unlock()
	c.writes = slices.Grow(c.writes, len(entries)+len(entries)/4) // most entries have one write, and sessions add some
	for rest := entries; len(rest) > 0; {
		n := s.forecast.prepare(&s.at, rest)
		for i := range rest[:n] {
			s.apply(c, &rest[i])
		}
		rest = rest[n:]
	}
	for id, session := range s.touched {
		c.writes = append(c.writes, Write{OpSet, sessionKey(id), session.append(nil)})
	}
	clear(s.touched)
	c.at, c.schemas, c.calendar = s.at, s.schemas, s.calendar
	c.writes = append(c.writes, Write{OpSet, []byte{appliedKey}, s.at.append(nil)})
	err = s.Finish()
	s.running = c
	store := s.store
	return func() { c.write(store) }, err
}

// Written reports whether Finish need not wait for the disk. Only the goroutine that applies may call it.
func (s *State) Written() bool { return s.running == nil || s.running.written.Load() }

// Finish ends what Begin has begun, if anything. Only the goroutine that applies may call it.
func (s *State) Finish() error {
	c := s.running
	if c == nil {
		return nil
	}
	s.running = nil
	c.write(s.store)
	if c.err != nil {
		return fmt.Errorf("write the state at index %d: %w", c.at.Index, c.err)
	}
	if err := s.renew(c); err != nil {
		return fmt.Errorf("read the state at index %d: %w", c.at.Index, err)
	}
	if c.out != nil {
		for i := range c.results {
			c.out(c.results[i])
		}
	}
	clear(c.writes)
	clear(c.results)
	clear(c.changes)
	s.spare = &commit{writes: c.writes[:0], results: c.results[:0], changes: c.changes[:0]}
	return nil
}

// renew makes a view of the state after a commit, which new readers get, and wakes those who wait for its changes.
func (s *State) renew(c *commit) error {
	snapshot, err := s.store.Snapshot()
	if err != nil {
		return err
	}
	view := &View{Rows: snapshot, At: c.at, Calendar: c.calendar, schemas: c.schemas, snapshot: snapshot}
	view.uses.Store(1)
	s.mu.Lock()
	old := s.view
	s.view = view
	if old != nil && c.at.Version != old.At.Version {
		s.clock.applied(c)
	}
	for i := range c.changes {
		s.recent.add(c.changes[i])
	}
	wake := s.waits.hit(c.changes)
	if c.bulk {
		s.recent = recent{after: c.at.Version, from: c.at.Index}
		wake = append(wake, s.waits.take(s.waits.all)...)
	}
	s.mu.Unlock()
	if old != nil {
		old.Close()
	}
	for _, f := range wake {
		f()
	}
	return nil
}

// apply adds the changes of an entry to a commit.
func (s *State) apply(c *commit, e *codec.Entry) {
	if e.Kind == codec.KindCommand {
		if command, err := codec.DecodeCommand(e.Data); err == nil {
			s.command(c, e, command)
		}
	}
	s.at.Index, s.at.Term = e.Index, e.Term
	if s.at.Fill.Add(len(e.Data)) {
		c.writes = s.digests.add(c.writes, s.at.Blocks, &s.at.Hash)
		s.at.Blocks++
		s.at.BlockEnd, s.at.AtBlock = e.Index, s.at.Hash
	}
}

func (s *State) command(to *commit, e *codec.Entry, c codec.Command) {
	if c.Opens() {
		if old := s.sessions.open(e.Index, c.Payload); old != 0 {
			delete(s.touched, old)
			to.writes = append(to.writes, Write{Op: OpDelete, Key: sessionKey(old)})
			if s.Reports != nil && s.Reports(old) {
				to.results = append(to.results, Outcome{Session: old, Index: e.Index, Result: ResultExpired})
			}
		}
		id := codec.SessionID(e.Index)
		s.touched[id] = s.sessions[id]
		to.results = append(to.results, Outcome{Session: id, Index: e.Index, Nonce: c.Payload})
		return
	}
	x := &s.entry
	if x.parse(c.Payload) != nil {
		return // no member writes such an entry
	}
	skipped := x.On != [8]byte(s.at.Hash[:8])
	if s.Reports == nil || s.Reports(c.Session) {
		to.results = append(to.results, Outcome{
			Session: c.Session, Seq: c.Seq, Index: e.Index, Version: s.at.Version + 1, Result: x.Result, Answer: x.Answer, Skipped: skipped,
		})
	}
	if skipped {
		return
	}
	s.forecast.advance(&s.at.Hash, e)
	s.at.Version++
	s.at.Time = max(s.at.Time, x.Time)
	for _, w := range x.Writes {
		to.writes = append(to.writes, w)
		if w.Op == OpSet {
			if expires, _ := parseValue(w.Value); expires != 0 {
				to.writes = append(to.writes, Write{Op: OpSet, Key: expiryKey(expires, w.Key)})
			}
		}
	}
	s.schemas.apply(s.at.Version, x.Writes)
	s.calendar.apply(x.Writes)
	if !to.bulk {
		change := changeOf(s.at.Version, x.Writes)
		change.index = e.Index
		to.changes = append(to.changes, change)
	}
	if session := s.sessions[c.Session]; session != nil {
		if session.last <= to.after {
			s.touched[c.Session] = session
		}
		session.last = e.Index
		session.end(c.Seq, c.Low)
	}
}
