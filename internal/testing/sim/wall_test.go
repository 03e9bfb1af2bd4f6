package sim

import (
	"math/rand/v2"
	"time"
	"unsafe"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// reading returns what time.Now would after a virtual time: it has a monotonic reading, and a wall clock that may be
// off. Package time has no way to make one, so this writes the fields that it documents.
func reading(passed, wallAhead time.Duration) time.Time {
	const hasMonotonic, secondsBefore1970 = 1 << 63, 2682288000 // its seconds count from 1885
	wall := epoch.Add(passed + wallAhead)
	fields := struct {
		wall      uint64
		monotonic int64
		location  *time.Location
	}{wall: hasMonotonic | uint64(wall.Unix()+secondsBefore1970)<<30 | uint64(wall.Nanosecond()), monotonic: int64(time.Hour + passed)}
	t := *(*time.Time)(unsafe.Pointer(&fields))
	if !t.Round(0).Equal(wall) {
		panic("the fields of time.Time have changed")
	}
	return t
}

// clocks determines when wall clocks are wrong. No two of them are wrong alike, and none is ahead by less than a day:
// the group believes such clocks after a restart.
func (d drawer) clocks(s *Scenario) {
	dice := drawer{rand.New(rand.NewPCG(s.Seed, 5)), d.style}
	if dice.IntN(3) != 0 {
		return
	}
	const day = 24 * time.Hour
	for n := range 1 + dice.IntN(4) {
		a := Action{At: dice.between(2*time.Second, s.Length), Kind: doClock, A: dice.IntN(len(s.Members)), For: dice.between(time.Second, 20*time.Second), Leader: dice.IntN(2) == 0}
		a.Delay = []time.Duration{3 * day, 3 * day, 700 * day, -time.Hour, -700 * day}[dice.IntN(5)] * time.Duration(1+n)
		s.Actions = append(s.Actions, a)
		if dice.IntN(2) == 0 {
			s.Actions = append(s.Actions, Action{At: min(a.At+dice.between(time.Millisecond, a.For), s.Length), Kind: doCrashAll, For: dice.between(0, 2*time.Second)})
		}
	}
}

// keepKey is the key of a row that outlasts each run, by its lifetime keepTime.
var keepKey = state.Prefix("sim", "kept")

const keepTime = 10 * time.Minute

// moveClock writes the row of keepKey, and then sets a wall clock. So the group has begun with a right one.
func (w *World) moveClock(m *member, ahead time.Duration) {
	if w.kept {
		m.wallAhead = ahead
		return
	}
	if writer := w.serving(m.number); writer != nil {
		writer.life.write(call("keep", 0, nil), 0, func(o state.Outcome) {
			if o.Err == nil && !w.closing {
				w.kept, m.wallAhead = true, ahead
				w.reached["wall clock moved"]++
			}
		})
	}
}

// keptRow checks that no wall clock has ended the row of keepKey, or brought its end near.
func (w *World) keptRow() {
	for _, p := range w.lives() {
		view, err := p.state.View()
		if err != nil {
			panic(err) // a process that runs has an open state
		}
		tx := state.NewTx(view, nil, true)
		tx.Now = time.Unix(0, view.At.Time)
		if left := tx.Left(keepKey); w.kept && view.At.Index == codec.Index(len(w.decided.entries)) && left < keepTime-2*w.time.now {
			w.violate("a row expired early", "member %d: the row for %v has %v left", p.m.number, keepTime, left)
		}
		view.Close()
	}
}
