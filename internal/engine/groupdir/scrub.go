package groupdir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	scrubAfter = time.Second // from the start to the first pass
	scrubEvery = 7 * 24 * time.Hour
	// scrubRest is how much longer a pass rests than it reads.
	scrubRest = 2
	// scrubRate limits the passes after the first, in bytes per second.
	scrubRate = 8 << 20
	// leastRest is the shortest pause that is worth a timer.
	leastRest = 20 * time.Millisecond
	// noteEvery is the interval at which a pass notes its place.
	noteEvery = time.Minute

	// placeFile has the place of a pass that has not ended: its part and number, in decimal.
	placeFile = "SCRUB"
)

// The parts of a pass.
const (
	logTables = iota
	logBlocks
	rowTables
)

// place is what a pass reads in one step.
type place struct{ part, number uint64 }

func (p place) compare(o place) int {
	return cmp.Or(cmp.Compare(p.part, o.part), cmp.Compare(p.number, o.number))
}

// Scrub is the chore that reads a member's log and rows in the background, so that damage is found while other members
// still have the data. Ledger and rows remember what it finds, and the actors repair it.
//
// A pass begins after each start, and a week after the last one. So the schedule needs no wall clock. A pass begins where
// an interrupted one has stopped, and goes once around. So a node that often restarts also reads everything.
type Scrub struct {
	// Read is called with the bytes of each read, and Ended after each whole pass. Set both before Start.
	Read  func(bytes int)
	Ended func()

	member *Member
	log    *slog.Logger
	first  []place // what the member had when it was opened
	stop   context.CancelFunc
	done   chan struct{}
}

// NewScrub returns the Scrub of a member whose rows are open.
func NewScrub(m *Member) *Scrub {
	s := &Scrub{member: m, log: m.opts.Logger, done: make(chan struct{})}
	s.first = s.places()
	return s
}

// Start starts the passes. A member in memory has none.
func (s *Scrub) Start() {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	go func() {
		defer close(s.done)
		if s.member.opts.Memory || sleep(ctx, scrubAfter) != nil {
			return
		}
		s.pass(ctx, s.first, 0)
		for s.first = nil; sleep(ctx, scrubEvery) == nil; {
			s.pass(ctx, s.places(), scrubRate)
		}
	}()
}

// Stop ends the passes, and waits for that. Call it before the member is closed.
func (s *Scrub) Stop() {
	s.stop()
	<-s.done
}

// places lists what the member has now, in order.
func (s *Scrub) places() (list []place) {
	add := func(part uint64, tables []uint64, _ error) { // a closed database has none
		for _, number := range tables {
			list = append(list, place{part, number})
		}
	}
	tables, err := s.member.Ledger.Tables()
	add(logTables, tables, err)
	for _, held := range s.member.Ledger.Held() {
		for n := held.From; n < held.To; n++ {
			list = append(list, place{logBlocks, n})
		}
	}
	if files := s.member.State.Files(); files != nil {
		tables, err = files.Tables()
		add(rowTables, tables, err)
	}
	return list
}

// pass reads all places, at most rate bytes per second; 0: no limit.
func (s *Scrub) pass(ctx context.Context, places []place, rate int64) {
	file := filepath.Join(s.member.opts.Dir, placeFile)
	var from place
	text, _ := os.ReadFile(file)                             // without it, the pass begins at the beginning
	_, _ = fmt.Sscan(string(text), &from.part, &from.number) // any place is right
	first, _ := slices.BinarySearchFunc(places, from, place.compare)
	began := time.Now()
	p, noted := &pacer{ctx: ctx, rate: rate, read: s.Read, since: began}, began
	for _, at := range slices.Concat(places[first:], places[:first]) {
		if err := s.check(at, p.pace); err != nil && ctx.Err() == nil {
			s.log.Warn("the scrub cannot read a file", "err", err)
		}
		if ctx.Err() != nil || time.Since(noted) >= noteEvery {
			noted = time.Now()
			_ = os.WriteFile(file, fmt.Appendln(nil, at.part, at.number), 0o600) // otherwise the next pass begins earlier
		}
		if ctx.Err() != nil {
			return
		}
	}
	_ = os.Remove(file) // there may be none
	s.log.Debug("the scrub has read the log and the rows", "bytes", p.bytes, "seconds", time.Since(began).Seconds())
	s.Ended()
}

// check reads a place. It returns the errors that are no damage. It passes over the rest of a damaged log or of damaged
// rows, because their repair replaces all files.
func (s *Scrub) check(at place, pace func(int) error) (err error) {
	l, files := s.member.Ledger, s.member.State.Files()
	switch {
	case at.part == rowTables && files.Damaged() == nil:
		err = files.CheckTable(at.number, pace)
	case at.part == logTables && l.Damaged() == nil:
		err = l.CheckTable(at.number, pace)
	case at.part == logBlocks && l.Damaged() == nil:
		err = l.CheckBlock(at.number, pace)
	}
	if errors.As(err, new(*ledger.DamageError)) || at.part == rowTables && files.Damaged() != nil || errors.Is(err, state.ErrClosed) {
		return nil
	}
	return err
}

// pacer makes the pauses of a pass.
type pacer struct {
	ctx  context.Context
	rate int64 // see pass
	read func(bytes int)

	bytes  int64     // of the pass
	recent int64     // bytes since the last pause
	since  time.Time // the end of the last pause
}

func (p *pacer) pace(bytes int) error {
	p.read(bytes)
	p.bytes, p.recent = p.bytes+int64(bytes), p.recent+int64(bytes)
	rest := min(scrubRest*time.Since(p.since), time.Second) // the process may have been suspended
	if p.rate > 0 {
		rest = max(rest, time.Duration(p.recent*int64(time.Second)/p.rate))
	}
	if rest < leastRest {
		return p.ctx.Err()
	}
	err := sleep(p.ctx, rest)
	p.recent, p.since = 0, time.Now()
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
