package state

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/lanes"
)

// Format names the meaning of the log's entries: writes of key-value rows. Nodes with another
// format do not connect.
const Format = "kv/1"

// State is the state of a group on one member: the tables' rows and the client sessions.
// One goroutine applies entries. All methods that say so may be called by others.
type State struct {
	// Reports selects the sessions whose requests have outcomes; nil: all. Every opening of a session has one. Set it
	// before the first entry is applied.
	// A session that it selects also has the outcome ResultExpired when the group forgets it. So its client opens another one in time.
	Reports func(codec.SessionID) bool
	// Recovered reports whether the group was restored or recovered, so that it may have lost writes; nil: it was not. Set
	// it before the first transaction. Any goroutine may call it.
	Recovered func() bool
	// Identify returns the caller of a procedure, by the rows of its transaction. Set it before the first transaction. Any
	// goroutine may call it.
	Identify func(*Tx, Sender) (codec.Caller, error)

	store Store

	// Owned by the goroutine that applies.
	at       Position
	sessions sessions
	origin   *Origin
	entry    Entry // scratch
	digests  digestRow
	touched  map[codec.SessionID]*session
	schemas  schemas
	calendar Calendar
	running  *commit // see Begin
	spare    *commit // for the next Begin

	mu     sync.Mutex
	view   *View
	recent recent
	waits  waits
	clock  clock
	closed bool

	overdue  overdue
	searches searches
	forecast forecast
}

// View is the state at one position. It holds resources until Close.
type View struct {
	Rows
	At       Position
	Calendar Calendar

	schemas  schemas
	snapshot Snapshot
	uses     atomic.Int64
}

// Close ends one use of the view.
func (v *View) Close() {
	if v.uses.Add(-1) == 0 {
		_ = v.snapshot.Close() // it was only read
	}
}

// optional returns the rows for reads that the group can do without; see OptionalRows.
func (v *View) optional() Rows {
	if rows, ok := v.snapshot.(OptionalRows); ok {
		return rows.Optional()
	}
	return v
}

// Outcome is the end of a request.
type Outcome struct {
	Session codec.SessionID
	Seq     uint64
	Index   codec.Index // of its entry
	Version uint64      // of the state after it
	Result  Result
	Answer  []byte // valid until the callback returns
	// Skipped: the entry was computed on another state, so it changed nothing and the
	// request did not end. Its client sends it again.
	Skipped bool
	// Nonce is set when the entry opened a session, and is the client's. Session is then
	// the new session's id.
	Nonce []byte
	// Err is set by the client if it gets no result. Maybe then reports whether the request
	// may have been applied, or may still be.
	Err   error
	Maybe bool
}

// Open reads the position and the sessions of a store.
func Open(store Store) (*State, error) {
	s := &State{waits: newWaits(), touched: map[codec.SessionID]*session{}, forecast: forecast{fast: lanes.Fast()}}
	if err := s.load(store); err != nil {
		return nil, err
	}
	if err := s.renew(&commit{at: s.at, schemas: s.schemas, calendar: s.calendar}); err != nil {
		return nil, fmt.Errorf("open the state: %w", err)
	}
	s.recent = recent{after: s.at.Version, from: s.at.Index}
	s.clock.group = s.at.Time
	return s, nil
}

// load reads what the state keeps in memory.
func (s *State) load(store Store) error {
	var at Position
	var origin *Origin
	var calendar Calendar
	all, described := sessions{}, schemas{}
	rows, err := store.Snapshot()
	if err == nil {
		err = Protect(func() error {
			if at, _, err = Look(rows); err != nil {
				return err
			}
			if data, ok := rows.Get(string([]byte{originKey})); ok {
				if origin, err = parseOrigin(at, data); err != nil {
					return fmt.Errorf("the log at the position: %w", err)
				}
			}
			described, calendar = loadSchemas(rows, at.Version), calendarIn(rows)
			return all.load(rows)
		})
		err = errors.Join(err, rows.Close())
	}
	if err != nil {
		return fmt.Errorf("open the state: %w", err)
	}
	s.mu.Lock()
	s.store = store
	s.mu.Unlock()
	s.at, s.sessions, s.origin, s.schemas, s.calendar = at, all, origin, described, calendar
	s.digests = digestRow{}
	return nil
}

// Replace goes on with a store that has a later state. It returns the old store, which is in use until
// the views of it are closed. After an error, the old store stays. All who wait are woken, because
// anything may have changed.
func (s *State) Replace(now time.Time, store Store) (old Store, err error) {
	if err := s.Finish(); err != nil {
		return nil, err
	}
	old = s.store
	if err := s.load(store); err != nil {
		return nil, err
	}
	return old, s.renew(&commit{at: s.at, schemas: s.schemas, calendar: s.calendar, now: now, bulk: true})
}

// Origin returns what the log needs to fit the state, if the state comes from a checkpoint and
// MarkAligned was not called since. Otherwise it returns nil. Only the goroutine that applies may call it.
func (s *State) Origin() *Origin { return s.origin }

// MarkAligned says that the log fits the state. Only the goroutine that applies may call it.
func (s *State) MarkAligned() error {
	if err := s.Finish(); err != nil {
		return err
	}
	s.origin = nil
	return s.store.Commit([]Write{{Op: OpDelete, Key: []byte{originKey}}})
}

// Keep returns a copy of the rows that outlives the process. Only the goroutine that applies may call it.
func (s *State) Keep() (Copy, error) {
	if err := s.Finish(); err != nil {
		return nil, err
	}
	return s.store.Keep()
}

// Kept returns the newest copy of an earlier process and its position, or nil.
func (s *State) Kept() (rows Copy, at Position, err error) {
	if rows, err = s.store.Kept(); rows == nil || err != nil {
		return nil, at, err
	}
	if at, _, err = Look(rows); err != nil {
		return nil, at, errors.Join(err, rows.Discard())
	}
	return rows, at, nil
}

// Look returns the position of rows, or zero if they have none. aligned is false if Origin would return something.
func Look(rows Rows) (at Position, aligned bool, err error) {
	err = Protect(func() error {
		if data, ok := rows.Get(string([]byte{appliedKey})); ok {
			if err := at.parse(data); err != nil {
				return fmt.Errorf("position: %w", err)
			}
		}
		_, from := rows.Get(string([]byte{originKey}))
		aligned = !from
		return nil
	})
	return at, aligned, err
}

// Ended reports whether a request has ended, or its client session was forgotten. Only the goroutine that
// applies may call it.
func (s *State) Ended(id codec.SessionID, seq uint64) bool {
	if session := s.sessions[id]; session != nil {
		return session.ended(seq)
	}
	return codec.Index(id) <= s.at.Index
}

// Receive continues or begins to receive a checkpoint. Any goroutine may call it.
func (s *State) Receive(c codec.Checkpoint) (Incoming, error) { return s.present().Receive(c) }

// Receiving returns the index of the checkpoint that Receive would continue, or 0. Any goroutine may call it.
func (s *State) Receiving() codec.Index { return s.present().Receiving() }

// Size returns the size of the rows in bytes. Any goroutine may call it.
func (s *State) Size() int64 { return s.present().Size() }

func (s *State) present() Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.store
}

// StartFlush begins to make the state durable. Only the goroutine that applies may call it.
func (s *State) StartFlush() error { return s.store.StartFlush() }

// Durable returns the index that the state has at least after a crash. Only the goroutine that applies
// may call it.
func (s *State) Durable() (codec.Index, error) {
	var at Position
	data, ok, err := s.store.Durable(string([]byte{appliedKey}))
	if err == nil && ok {
		err = at.parse(data)
	}
	return at.Index, err
}

// At returns the position. Only the goroutine that applies may call it.
func (s *State) At() Position { return s.at }

// Seen returns the position of new views. It is behind At between Begin and Finish.
func (s *State) Seen() Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view.At
}

// BulkEntries is the number of entries that arrive together only while a node catches up.
// No caller waits for their changes then.
const BulkEntries = 4096

// GapError says that entries do not follow the position. No entry was applied.
type GapError struct{ Want, Got codec.Index }

func (e *GapError) Error() string {
	return fmt.Sprintf("apply entries: entry %d comes where %d must come", e.Got, e.Want)
}

// ErrClosed says that the state is closed.
var ErrClosed = errors.New("closed on this node")

// ErrTemporary matches the errors of a Backend after which the same request may succeed later, such as a full disk.
var ErrTemporary = errors.New("the group cannot do this at the moment")

// View returns the present state. Close it soon: it keeps old rows on the disk. View may
// be called by any goroutine.
func (s *State) View() (*View, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.use()
}

// use begins a use of the present view. The caller holds the lock.
func (s *State) use() (*View, error) {
	if s.closed {
		return nil, ErrClosed
	}
	s.view.uses.Add(1)
	return s.view, nil
}

// OnChange calls wake once when something in reads has changed after a version, or when
// the state is closed. It may call wake before it returns. stop ends the wait. Any
// goroutine may call OnChange. wake must return at once.
func (s *State) OnChange(reads *Reads, version uint64, wake func()) (stop func()) {
	reads.order()
	s.mu.Lock()
	if s.closed || s.recent.changed(reads, version, math.MaxUint64) {
		s.mu.Unlock()
		wake()
		return func() {}
	}
	id := s.waits.add(reads, wake)
	s.mu.Unlock()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waits.remove(id)
	}
}

// Changed reports whether something in reads may have changed after a version. Any
// goroutine may call it.
func (s *State) Changed(reads *Reads, version uint64) bool {
	return s.ChangedBetween(reads, version, math.MaxUint64)
}

// ChangedBetween reports whether something in reads may have changed after one version and before another. Any
// goroutine may call it.
func (s *State) ChangedBetween(reads *Reads, after, before uint64) bool {
	reads.order()
	s.mu.Lock()
	recent := s.recent
	s.mu.Unlock()
	return recent.changed(reads, after, before)
}

// Close makes the state durable and closes its store. Reads of open views may fail with ErrClosed from then on.
func (s *State) Close() error { return s.end(Store.Close) }

// Detach ends the state without its store's Close.
func (s *State) Detach() error { return s.end(Store.Detach) }

func (s *State) end(do func(Store) error) error {
	s.mu.Lock()
	closed := s.closed
	s.closed = true
	wake := s.waits.take(s.waits.all)
	s.mu.Unlock()
	for _, f := range wake {
		f()
	}
	if closed {
		return nil
	}
	s.view.Close()
	if c := s.running; c != nil {
		c.write(s.store) // or another goroutine would, later
		return errors.Join(c.err, do(s.store))
	}
	return do(s.store)
}
