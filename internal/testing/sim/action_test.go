package sim

import (
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// actionKind is a kind of action on the members.
type actionKind int

const (
	doStart     actionKind = iota // a member starts for the first time
	doFill                        // Count commands through member A
	doCrash                       // A crashes, at once or at a Stage, and restarts
	doCrashAll                    // all members crash at once
	doPause                       // A's process is paused
	doCut                         // messages from A to B are lost
	doPart                        // the members in Mask and the others are separated
	doBridge                      // the same, but both sides reach member A
	doWeather                     // messages are lost, duplicated and delayed
	doBreakDisk                   // one of A's writes fails
	doSlowDisk                    // A's syncs take longer
	doSlowServe                   // A serves blocks slowly
	doLie                         // A offers blocks that it does not have
	doForge                       // A serves a forged log, as long as it was never a voter
	doWipe                        // A loses its directory
	doLeave                       // A leaves the group
	doHandOver                    // A hands over leadership, if it leads
	doRestrict                    // an operator restricts the group
	doExpel                       // an operator removes A from the restricted group for good
	doRight                       // an operator changes the right of A
	doBackup                      // an operator makes a backup of the restricted group at A
	doClock                       // A's wall clock is ahead by Delay, or behind
	doLink                        // A has another Link
	doPriority                    // an operator changes the priority of A
	doRush                        // clients of A write without a pause, while the network and the disks are quick
	doDeceive                     // A deceives the replicas that ask it
	doRevoke                      // an operator takes the right of the replica A
)

var actionNames = [...]string{
	"start", "fill", "crash", "crash all", "pause", "cut", "partition", "bridge", "weather", "break disk", "slow disk",
	"slow provider", "lying provider", "forging provider", "wipe", "leave", "hand over", "restrict", "expel", "set right", "backup", "wrong clock",
	"other link", "set priority", "rush", "deceit", "revoke replica",
}

// Action is something that is done to the members.
type Action struct {
	At     time.Duration
	Kind   actionKind
	A, B   int
	For    time.Duration
	Stage  stage
	Count  int
	Mask   uint64
	Leader bool // the current leader takes the place of A
	Quiet  bool // the connections do not notice the cut
	Loss   float64
	Double float64
	Delay  time.Duration
	Rate   int64
	Link   Link
}

// String formats the action as a line of a trace.
func (a Action) String() string {
	s := fmt.Sprintf("%s: %s member %d", seconds(a.At), actionNames[a.Kind], a.A)
	switch a.Kind {
	case doStart, doLeave, doHandOver, doRestrict, doExpel, doRight, doBackup, doPriority, doRevoke:
		return s
	case doFill:
		return s + fmt.Sprintf(", %d commands", a.Count)
	case doCrash:
		s += " " + a.Stage.String()
	case doCut:
		s += fmt.Sprintf(" to member %d, quietly %v", a.B, a.Quiet)
	case doPart, doBridge:
		s += fmt.Sprintf(", one side %08b, quietly %v", a.Mask&0xff, a.Quiet)
	case doWeather:
		s += fmt.Sprintf(", loss %.0f %%, doubled %.0f %%, up to %v late", 100*a.Loss, 100*a.Double, a.Delay)
	case doForge:
		s += fmt.Sprintf(", how %011b", a.Mask)
	case doDeceive:
		s += ", " + deceitNames[a.Mask]
	case doSlowDisk:
		s += fmt.Sprintf(", %v a sync", a.Delay)
	case doClock:
		s += fmt.Sprintf(", by %v", a.Delay)
	case doSlowServe:
		s += fmt.Sprintf(", %d bytes/s", a.Rate)
	case doLink:
		s += fmt.Sprintf(", %v", a.Link)
	}
	return s + " for " + seconds(a.For)
}

// act starts an action now, and schedules its end.
func (w *World) act(a Action) {
	if a.Leader {
		a.A = w.leading(a.A)
	}
	w.note('!', uint64(a.Kind), uint64(a.A), uint64(a.For))
	w.tell("%v", a)
	w.reached[actionNames[a.Kind]]++
	m := w.nodes[a.A]
	later := func(end func()) {
		w.time.after(a.For, func() {
			if !w.closing {
				end()
			}
		})
	}
	switch a.Kind {
	case doStart:
		m.start()
	case doFill:
		w.fill(a)
	case doCrash:
		m.crashFor = a.For
		if m.life != nil && a.Stage != nowhere {
			m.crashAt = a.Stage
			return
		}
		m.crash()
		m.restartIn(a.For)
	case doCrashAll:
		for _, m := range w.members {
			if m.life != nil {
				m.crash()
				m.restartIn(a.For)
			}
		}
	case doPause:
		m.pause(a.For)
	case doCut, doPart, doBridge:
		w.cut(a, true)
		later(func() { w.cut(a, false) })
	case doWeather:
		w.net.weather = weather{loss: a.Loss, double: a.Double, delayMin: fair.delayMin, delayMax: fair.delayMax + a.Delay}
		later(func() { w.net.weather = fair })
	case doBreakDisk:
		m.breakDisk(a.For)
	case doSlowDisk:
		m.slowSync = a.Delay
		later(func() { m.slowSync = 0 })
	case doSlowServe:
		m.serve(a.Rate)
		later(func() { m.serve(0) })
	case doLie:
		m.lies = true
		later(func() { m.lies = false })
	case doForge:
		m.forgery = forgery(a.Mask)
		later(func() { m.forgery = 0 })
	case doWipe:
		if m.life != nil && m.mayLose() {
			m.wipe()
			m.restartIn(a.For)
		}
	case doLeave:
		if m.mayLeave() {
			m.leaving = true
			m.leave()
		}
	case doHandOver:
		if m.life != nil {
			m.life.group.HandOver()
		}
	case doRestrict:
		w.restrict()
	case doExpel:
		m.expel(a.Mask%4 != 0)
	case doRight:
		m.setRight([]codec.Right{codec.RightRead, codec.RightWrite, codec.RightOperate}[a.Mask%3])
	case doBackup:
		m.backUp()
	case doClock:
		w.moveClock(m, a.Delay)
		later(func() { m.wallAhead = 0 })
	case doPriority:
		m.setPriority(codec.Priority(a.Mask % 3))
	case doDeceive:
		m.deceit = deceit(a.Mask)
		later(func() { m.deceit = honest })
	case doRevoke:
		m.revokeReplica(a.Mask%2 == 0)
	case doRush:
		w.rush(m, a.For)
	case doLink:
		w.net.uplinks[a.A].Link = a.Link
		later(func() { w.net.uplinks[a.A].Link = w.scenario.linkOf(a.A) })
	}
}

// leading returns the member that leads in the highest term, or the given one if there
// is none.
func (w *World) leading(number int) int {
	best := codec.Term(0)
	for _, p := range w.lives() {
		if s := p.group.Status(); s.Role == "leader" && s.Term > best {
			best, number = s.Term, p.m.number
		}
	}
	return number
}

// cut cuts or restores the links of a cut, partition or bridge.
func (w *World) cut(a Action, cut bool) {
	if a.Kind == doCut {
		if a.A != a.B {
			w.net.block(w.nodes[a.A], w.nodes[a.B], cut, a.Quiet)
		}
		return
	}
	side := func(i int) uint64 { return a.Mask >> i & 1 }
	for i, from := range w.nodes {
		for j, to := range w.nodes {
			if side(i) == side(j) || a.Kind == doBridge && (i == a.A || j == a.A) {
				continue
			}
			w.net.block(from, to, cut, a.Quiet)
		}
	}
}

// fillKey is a key that no user has.
const fillKey = 255

// fill fills the log through one member, some commands at a time.
func (w *World) fill(a Action) {
	left := a.Count
	var some func()
	some = func() {
		m := w.serving(a.A)
		if m == nil || w.closing || left == 0 {
			return
		}
		waits := min(left, 64)
		left -= waits
		for range waits {
			m.life.write(call("put", fillKey, valueOf(w.history.number())), 0, func(state.Outcome) {
				if waits--; waits == 0 {
					w.time.after(0, some)
				}
			})
		}
	}
	some()
}
