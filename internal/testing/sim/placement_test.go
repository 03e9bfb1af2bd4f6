package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	// placeWithin limits the time until the right voter leads. It may have failed three times.
	placeWithin = 7 * time.Minute
	// restTime is how long the lead must then stay. It is longer than the program waits before a hand-over.
	restTime = 12 * time.Second
	// A voter that crashes whenever it leads may lead mostCrashes times in crashTime.
	crashTime   = time.Minute
	mostCrashes = 3
)

// ordeal is what happens when the right voter leads.
type ordeal int

const (
	noOrdeal      ordeal = iota
	transferAway         // an operator gives the lead to another voter
	crashingLeads        // the leader crashes, and does so again whenever it leads
)

// placed is the part of a member that concerns the placement of the lead.
type placed struct {
	priority codec.Priority
	doomed   bool // it crashes whenever it leads
	crashes  int  // for that reason
}

// priorities gives the members priorities in a quarter of the seeds, and draws the ordeal.
func (d drawer) priorities(s *Scenario) {
	dice := drawer{rand.New(rand.NewPCG(s.Seed, 8)), d.style}
	if dice.IntN(4) != 0 {
		return
	}
	for range s.Members {
		s.Priorities = append(s.Priorities, codec.Priority(dice.IntN(3)))
	}
	for range dice.IntN(3) {
		s.Actions = append(s.Actions, Action{At: dice.between(0, s.Length), Kind: doPriority, A: dice.IntN(len(s.Members)), Mask: dice.Uint64()})
	}
	s.Ordeal = ordeal(dice.IntN(3))
}

func (m *member) setPriority(p codec.Priority) {
	if m.priority = p; m.life != nil {
		life := m.life
		life.deliver(func() { life.group.SetPriority(p) })
	}
}

// tookLead lets a doomed member crash soon.
func (m *member) tookLead() {
	if m.doomed {
		m.life.after(time.Second, func() {
			m.crashes++
			m.crash()
			m.w.time.after(3*time.Second, m.start) // after the election, which it might win otherwise
		})
	}
}

// voting returns the running members that vote.
func (w *World) voting() (voters []*member) {
	for _, p := range w.lives() {
		if c, _ := w.decided.config().Member(p.m.ledger.RaftID()); c.Role == codec.RoleVoter {
			voters = append(voters, p.m)
		}
	}
	return voters
}

// toMajority returns the true round trip from a voter to a majority.
func (w *World) toMajority(m *member) time.Duration {
	var trips []time.Duration
	for _, other := range w.voting() {
		if other != m {
			trips = append(trips, 2*w.net.distance(m, other))
		}
	}
	slices.Sort(trips)
	if n := min(w.decided.config().Quorum()-1, len(trips)); n > 0 {
		return trips[n-1]
	}
	return 0
}

// leadsBetter reports whether a has a higher priority than b, or the same one and less than half the distance.
func (w *World) leadsBetter(a, b *member) bool {
	if a.priority != b.priority {
		return a.priority == codec.PriorityHigh || b.priority == codec.PriorityLow
	}
	return w.toMajority(b) > 2*w.toMajority(a)+50*time.Millisecond
}

// leader returns the member that leads, or nil.
func (w *World) leader() *member {
	if number := w.leading(-1); number >= 0 {
		return w.members[number]
	}
	return nil
}

// keepsLead lets restTime pass, and reports whether a member leads throughout.
func (w *World) keepsLead(m *member) bool {
	return !w.until(w.time.now+restTime, func() bool { return w.leader() != m })
}

// checkPlacement checks that the right voter gets the lead and keeps it. It then runs the ordeal.
func (w *World) checkPlacement() {
	if w.failure != nil || w.scenario.Links == nil && w.scenario.Priorities == nil || len(w.voting()) < 2 {
		return
	}
	rightLeads := func() bool {
		leader := w.leader()
		return leader != nil && !slices.ContainsFunc(w.voting(), func(m *member) bool { return w.leadsBetter(m, leader) })
	}
	for moves := 0; ; moves++ { // a smaller gain may move the lead too, but not back
		if !w.until(w.time.now+placeWithin, rightLeads) {
			w.violate("the wrong voter leads", "%s", w.describe())
			return
		}
		if w.keepsLead(w.leader()) {
			break
		}
		if moves == len(w.members) {
			w.violate("the lead does not come to rest", "%s", w.describe())
			return
		}
	}
	leader, voters := w.leader(), w.voting()
	worse := slices.IndexFunc(voters, func(m *member) bool { return w.leadsBetter(leader, m) })
	switch {
	case w.failure != nil || worse < 0:
	case w.scenario.Ordeal == transferAway:
		w.checkTransfer(voters[worse])
	case w.scenario.Ordeal == crashingLeads && len(voters) >= 3:
		w.checkCrashingLeader(leader)
	}
	w.await("not level after the placement", w.level)
}

// checkTransfer checks that an operator's transfer outranks priority and distance.
func (w *World) checkTransfer(to *member) {
	done := false
	w.await("a transfer fails", func() bool {
		if leader := w.leader(); leader != nil && !done {
			leader.life.group.Handler().Ask(leader.peer, &codec.Transfer{RaftID: to.ledger.RaftID()}, func(a codec.Answer) {
				done = done || a.Status == codec.CallOK
			})
		}
		return done
	})
	if !w.keepsLead(to) {
		w.violate("a transfer is undone", "to member %d", to.number)
	}
	w.reached["transfer stays"]++
}

// checkCrashingLeader checks that a voter that crashes as leader does not get the lead in a loop.
func (w *World) checkCrashingLeader(m *member) {
	m.doomed = true
	m.tookLead()
	w.until(w.time.now+crashTime, func() bool { return false })
	if m.doomed = false; m.crashes > 1+mostCrashes {
		w.violate("a failing voter gets the lead in a loop", "member %d has crashed %d times", m.number, m.crashes)
	}
	w.until(w.time.now+5*time.Second, func() bool { return false })
	w.reached["crashing leader"]++
}
