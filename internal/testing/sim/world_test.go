package sim

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/testing/sim/disk"
)

// group is the simulated group.
var group = codec.GroupIDOf(codec.NetworkIDOf("simulated"), "simulated")

// calm is how much virtual time the members have to become up to date at the end,
// without further actions. It is longer than every timeout in the program.
const calm = 150 * time.Second

// World is one run: the members, the network, the clock, the actions on the members,
// and the checks. One goroutine owns it.
type World struct {
	scenario Scenario
	faults   Faults
	dice     *rand.Rand

	time    timeline
	net     *network
	members []*member
	nodes   []*member // the members, and then the replicas
	byPeer  map[codec.PeerID]*member
	disks   map[codec.RaftID]*disk.Disk // all disks, including lost ones
	users   []*user
	closing bool   // there are no further actions
	invited bool   // the group is restricted, and all members have valid invitations
	kept    bool   // the row of keepKey is written
	backup  []byte // of the restricted group; nil: there is none

	revoking  int // number of replicas whose revocation is under way
	invitedAt time.Duration
	rushUntil time.Duration // end of the last rush

	decided      decided
	history      history
	terms        map[codec.Term]codec.RaftID
	votes        map[codec.RaftID]vote
	digests      map[codec.Index]codec.Digest  // of the state
	appliedAt    map[codec.Index]time.Duration // when a member first applied an entry
	blockDigests map[uint64]codec.Digest       // by block
	reached      map[string]int
	trace        trace
	failure      *Violation
}

// Faults are deliberate mistakes of the disks and of the operators. A run must find
// them. The zero value makes none.
type Faults struct {
	Disk        disk.Hooks // of every member's ledger
	ReuseRaftID bool       // a node that lost its directory, or was removed, returns under its old id
	Impostors   bool       // other nodes answer at the addresses of live members
}

// Violation is a failed check.
type Violation struct {
	What   string // the broken rule
	Detail string
	At     time.Duration
}

func (v *Violation) Error() string { return fmt.Sprintf("%s, at %v: %s", v.What, v.At, v.Detail) }

// Result is the result of a run.
type Result struct {
	Violation *Violation
	Hash      uint64         // hash of all events
	Lines     []string       // the trace, if requested
	Entries   int            // committed
	Duration  time.Duration  // virtual
	Reached   map[string]int // number of rare events, by name
}

// Run runs a scenario. Elections use the global random source: seed it in the same way
// to repeat a run.
func Run(s Scenario, f Faults, traced bool) (res Result) {
	w := newWorld(s, f)
	w.trace.on = traced
	defer func() {
		if v := recover(); v != nil {
			w.violate("a panic", "%v\n%s", v, debug.Stack())
		}
		res = w.result()
	}()
	w.run()
	return res
}

func newWorld(s Scenario, f Faults) *World {
	w := &World{
		scenario: s, faults: f, dice: rand.New(rand.NewPCG(s.Seed, 2)), byPeer: map[codec.PeerID]*member{},
		disks: map[codec.RaftID]*disk.Disk{}, terms: map[codec.Term]codec.RaftID{}, votes: map[codec.RaftID]vote{},
		digests: map[codec.Index]codec.Digest{}, appliedAt: map[codec.Index]time.Duration{}, blockDigests: map[uint64]codec.Digest{},
		reached: map[string]int{},
	}
	w.decided.w = w
	w.net = newNetwork(w, len(s.Members)+len(s.Replicas))
	for i, role := range slices.Concat(s.Members, make([]codec.Role, len(s.Replicas))) {
		m := &member{
			w: w, number: i, peer: codec.PeerID(fmt.Sprintf("peer%02d", i)), wish: role, disk: disk.New(), rows: state.NewMemory(),
			dice: rand.New(rand.NewPCG(s.Seed, uint64(100+i))), ticket: ticket(fmt.Sprint("member", i)),
		}
		m.disk.Hooks = f.Disk
		if i < len(s.Priorities) {
			m.priority = s.Priorities[i]
		}
		if i >= len(s.Members) {
			m.replica = &replicaNode{Replica: s.Replicas[i-len(s.Members)]}
		}
		w.nodes = append(w.nodes, m)
		w.byPeer[m.peer] = m
	}
	w.members = w.nodes[:len(s.Members)]
	for i, ops := range s.Users {
		w.users = append(w.users, &user{w: w, number: i, ops: ops})
	}
	return w
}

func (w *World) run() {
	for i, l := range w.scenario.Links {
		w.tell("member %d: %v", i, l)
	}
	if w.scenario.List == 0 {
		w.found()
	}
	for _, a := range w.scenario.Actions {
		w.time.after(a.At, func() {
			if !w.closing {
				w.act(a)
			}
		})
	}
	for _, u := range w.users {
		u.run()
	}
	if len(w.replicas()) > 0 {
		w.patrolFleet()
	}
	w.until(w.scenario.Length, func() bool { return false })
	w.finish()
	if w.failure == nil && w.invited && w.scenario.Sequel != noSequel {
		w.sequel()
	}
}

// finish repairs all faults, waits for the members, and makes the final checks.
func (w *World) finish() {
	w.heal()
	w.await("not level", w.level)
	w.checkPlacement()
	w.replaceVoters()
	w.awaitReplicas()
	w.lastWrites()
	w.await("not level after the last writes", w.level)
	w.awaitReplicas()
	if w.failure == nil {
		w.finalChecks()
	}
}

// await lets time pass until ok returns true. After the time calm it reports the violation.
func (w *World) await(violation string, ok func() bool) {
	if !w.until(w.time.now+calm, ok) && w.failure == nil {
		w.violate(violation, "%s", w.describe())
	}
}

// found founds the group in the first member's ledger.
func (w *World) found() {
	m := w.members[0]
	if err := m.open(); err != nil {
		w.violate("a ledger does not open", "%v", err)
		return
	}
	if err := groupdir.Found(founder{m}, m.peer, nil, w.scenario.Voters, [codec.FoundingNonce]byte{}); err != nil {
		w.violate("founding fails", "%v", err)
	}
	m.disk.Crash(nil)
}

// founder is the ledger of a member that founds the group.
type founder struct{ m *member }

func (f founder) RaftID() codec.RaftID { return f.m.ledger.RaftID() }

func (f founder) Found(e codec.Entry) error {
	w := f.m.w
	if len(w.decided.entries) > 0 {
		w.violate("two founders", "member %d founds the group again", f.m.number)
		return nil
	}
	if err := f.m.ledger.Found(e); err != nil {
		return err
	}
	w.decided.add(e)
	return nil
}

// until lets time pass until ok returns true, or until end, and returns the last result
// of ok. It checks four times a second.
func (w *World) until(end time.Duration, ok func() bool) bool {
	look := w.time.now
	for w.failure == nil {
		if w.time.now >= look {
			if ok() {
				return true
			}
			look = w.time.now + 250*time.Millisecond
		}
		if w.time.now >= end || !w.time.step() {
			return false
		}
	}
	return false
}

// heal ends all actions, and starts the members that are down.
func (w *World) heal() {
	w.closing = true
	w.note('h', 0, 0, 0)
	w.net.weather = fair
	for _, from := range w.nodes {
		for _, to := range w.nodes {
			for w.net.cut(from, to) {
				w.net.block(from, to, false, w.net.pair(from, to).quiet > 0)
			}
		}
	}
	for _, m := range w.nodes {
		if m.deceit != withhold { // replicas must get around such a parent by themselves
			m.deceit = honest
		}
		m.slowSync, m.lies, m.forgery, m.crashAt = 0, false, 0, nowhere
		m.serve(0)
		w.net.uplinks[m.number].Link = w.scenario.linkOf(m.number)
		if m.broken {
			m.broken, m.disk.Fault = m.life != nil && m.ledger.Failed() != nil, nil // a ledger that failed ends at its next write
		}
		for m.frozen > 0 {
			m.thaw()
		}
		m.start()
	}
}

// lives returns the running processes of members of the group.
func (w *World) lives() (out []*process) {
	for _, m := range w.members {
		if m.life != nil && !m.shutOut() {
			out = append(out, m.life)
		}
	}
	return out
}

// level reports whether all members have every entry, and no work is left.
func (w *World) level() bool {
	for _, u := range w.users {
		if u.next < len(u.ops) {
			return false
		}
	}
	leaders := 0
	last := codec.Index(len(w.decided.entries))
	for _, m := range w.members {
		if m.removed || m.shutOut() {
			continue
		}
		if m.life == nil || m.life.calls > 0 {
			return false
		}
		s := m.life.group.Status()
		if !s.Open || s.Role == "none" || s.Committed != last || s.Applied != last || s.Last != last {
			return false
		}
		if s.Role == "leader" {
			leaders++
		}
		if s.Sync != nil || m.life.group.Counts().Served.Leases > 0 {
			return false
		}
	}
	return leaders == 1
}

// describe formats the state of all members for people.
func (w *World) describe() (out string) {
	out = fmt.Sprintf("%d entries decided", len(w.decided.entries))
	for _, m := range w.members {
		out += fmt.Sprintf("; member %d", m.number)
		switch {
		case m.removed:
			out += " removed"
			continue
		case m.life == nil:
			out += " down"
			continue
		}
		s := m.life.group.Status()
		out += fmt.Sprintf(": %s, %s in term %d, leader %s, commit %d of %d, applied %d, blocks %d, first %d, %d calls, %d leases served",
			s.Phase, s.Role, s.Term, s.Leader, s.Committed, s.Last, s.Applied, s.Blocks, s.Horizon, m.life.calls,
			m.life.group.Counts().Served.Leases)
		if s.Sync != nil {
			out += fmt.Sprintf(", syncing: %+v", *s.Sync)
		}
		for _, other := range s.Members {
			out += fmt.Sprintf(" [%s %s trails by %d]", other.RaftID, other.State, other.Trails)
		}
	}
	return out
}

// serving returns a running member, the given one if possible.
func (w *World) serving(number int) *member {
	if m := w.nodes[number]; m.replica != nil && m.life != nil && m.life.group.Status().Open {
		return m
	}
	for i := range w.members {
		m := w.members[(number+i)%len(w.members)]
		if m.life != nil && m.life.group.Status().Open {
			return m
		}
	}
	return nil
}

// lastKeys is the number of keys that lastWrites uses.
const lastKeys = 3

// lastWrites writes and reads through every member at the end. Both must succeed, as far as the member has the right.
func (w *World) lastWrites() {
	if w.failure != nil {
		return
	}
	waiting := map[*process]bool{}
	for _, p := range w.holdersOfRows() {
		m := p.m
		u := &user{w: w, number: 1000 + m.number}
		var try func()
		try = func() {
			o := op{kind: opPut, key: m.number % lastKeys, member: m.number}
			u.write(m, o, func() {
				if p.over {
					return
				}
				if u.latest == 0 && m.right() >= codec.RightWrite {
					p.after(time.Second, try) // it may have got the right just now
					return
				}
				o.kind, u.latest = opStrong, 0
				u.read(m, o, func() {
					if waiting[p] = u.latest == 0; waiting[p] {
						p.after(time.Second, try) // after a recovery, messages still get lost and members crash
					}
				})
			})
		}
		waiting[p] = true
		try()
	}
	w.await("a member cannot write or read", func() bool {
		return !slices.ContainsFunc(w.holdersOfRows(), func(p *process) bool { return waiting[p] })
	})
}

// violate ends the run with the first violation.
func (w *World) violate(what, format string, args ...any) {
	if w.failure == nil {
		w.failure = &Violation{What: what, Detail: fmt.Sprintf(format, args...), At: w.time.now}
	}
}

func (w *World) result() Result {
	for _, x := range w.history.ops {
		switch {
		case x.unknown:
			w.reached["unknown outcome"]++
		case x.done:
			w.reached[opNames[x.kind]]++
		}
	}
	return Result{
		Violation: w.failure, Hash: w.trace.hash, Lines: w.trace.lines, Entries: len(w.decided.entries), Duration: w.time.now,
		Reached: w.reached,
	}
}
