package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

// Scenario is the plan of a run: the members, the actions on them, and the operations
// of users. A run depends only on it and the seed.
type Scenario struct {
	Seed        uint64
	Style       string
	Voters      int          // number of voters that the group wants
	Members     []codec.Role // the role that each asks for
	List        int          // number of members that are configured with one list; 0: the first member founds the group
	Absence     consensus.Absence
	Ephemeral   uint64      // the members that say that they do not return, as bits
	Restrict    bool        // the group is restricted at some time, and the members have invitations
	LastRight   codec.Right // in the invitation of the last member; the others may operate
	Sequel      sequel      // follows the run of a restricted group
	Horizon     int         // number of blocks
	Window      int64       // window of a catch-up, in bytes
	KeepLog     int64       // see actors.Config
	Prepare     int64       // see actors.Config
	Heartbeat   int         // number of ticks
	ReplaceDead time.Duration
	LinkRate    float64          // rate of each stream, in bytes per second
	Links       []Link           // by member; a member beyond its end is in a local network
	Priorities  []codec.Priority // by member; nil: all are normal
	Ordeal      ordeal           // of the placement of the lead, at the end
	Length      time.Duration    // time after which there are no more actions
	Fleet
	Actions []Action
	Users   [][]op
}

// style determines the main subject of a scenario.
type style struct {
	name    string
	kinds   []actionKind // the kinds of actions, with equal probability
	actions int          // maximum number of actions
	horizon int          // maximum, in blocks
	fill    int          // maximum number of commands at once
	stay    time.Duration
	think   time.Duration
	wait    time.Duration // maximum pause of a user
	keys    int           // maximum number of keys
	users   int           // maximum number of users
	rate    float64       // minimum rate of links, in bytes per second
	leader  int           // in how many of 4 cases an action affects the leader
}

var styles = [...]style{
	{
		name: "mixed", actions: 16, horizon: 6, fill: 800, stay: 8 * time.Second, leader: 1,
		think: 1500 * time.Millisecond, wait: 8 * time.Second, keys: 4, users: 5, rate: 1e5,
		kinds: []actionKind{
			doCrash, doCrash, doCrash, doCrash, doCrashAll, doPause, doPause, doCut, doCut, doPart, doPart, doPart, doBridge,
			doWeather, doWeather, doFill, doFill, doFill, doFill, doBreakDisk, doSlowDisk, doSlowServe, doLie, doForge, doWipe, doLeave, doHandOver,
		},
	},
	{ // the leader changes often
		name: "storm", actions: 30, horizon: 6, fill: 200, stay: 5 * time.Second, leader: 3,
		think: 200 * time.Millisecond, wait: time.Second, keys: 1, users: 7, rate: 1e5,
		kinds: []actionKind{doCrash, doCrash, doCrash, doCrashAll, doCrashAll, doPause, doPause, doPause, doPart, doPart, doCut, doBridge, doWeather, doHandOver, doSlowDisk},
	},
	{ // members are away until the log is past its horizon
		name: "behind", actions: 22, horizon: 1, fill: 1500, stay: 10 * time.Second, leader: 0,
		think: 1500 * time.Millisecond, wait: 8 * time.Second, keys: 4, users: 4, rate: 5e3,
		kinds: []actionKind{
			doCrash, doCrash, doCrash, doPart, doPart, doCut, doPause, doFill, doFill, doFill, doFill, doFill, doBreakDisk,
			doBreakDisk, doBreakDisk, doSlowServe, doLie, doForge, doForge, doWeather,
		},
	},
	{ // members join and leave
		name: "churn", actions: 16, horizon: 2, fill: 600, stay: 6 * time.Second, leader: 1,
		think: time.Second, wait: 4 * time.Second, keys: 3, users: 5, rate: 3e4,
		kinds: []actionKind{doWipe, doWipe, doLeave, doLeave, doCrash, doCrash, doPart, doFill, doFill, doHandOver, doCrashAll, doLie, doForge, doForge, doPause},
	},
}

// Draw returns the scenario of a seed.
func Draw(seed uint64) Scenario {
	dice := rand.New(rand.NewPCG(seed, 1))
	d := drawer{dice, styles[dice.IntN(len(styles))]}
	s := Scenario{
		Seed: seed, Style: d.style.name, Voters: []int{1, 3, 3, 3, 3, 5}[d.IntN(6)], Horizon: 1 + d.IntN(d.style.horizon),
		Window: 1 << (13 + d.IntN(8)), Heartbeat: 1 + d.IntN(3), ReplaceDead: d.between(5*time.Second, 30*time.Second),
		LinkRate: d.style.rate * []float64{1, 10, 100}[d.IntN(3)], Length: d.between(12*time.Second, 35*time.Second),
	}
	s.KeepLog = []int64{-1, 1, 20_000}[d.IntN(3)]
	s.Prepare = []int64{0, 1}[d.IntN(2)]
	for range s.Voters + d.IntN(2) {
		s.Members = append(s.Members, codec.RoleStandby)
	}
	if d.IntN(2) == 0 {
		s.Members = append(s.Members, codec.RoleObserver)
	}
	if len(s.Members) == 1 {
		s.Members = append(s.Members, codec.RoleStandby)
	}
	d.coming(&s)
	d.arrivals(&s)
	d.nemesis(&s)
	d.users(&s)
	d.rights(&s)
	d.clocks(&s)
	d.links(&s)
	d.priorities(&s)
	d.rushes(&s)
	slices.SortStableFunc(s.Actions, func(a, b Action) int { return cmp.Compare(a.At, b.At) })
	return s
}

// drawer makes random parts of a scenario.
type drawer struct {
	*rand.Rand
	style style
}

func (d drawer) between(least, most time.Duration) time.Duration {
	return spread(d.Rand, least, most).Round(time.Millisecond)
}

// coming determines how the group is founded, and when it removes members that are away.
func (d drawer) coming(s *Scenario) {
	dice := drawer{rand.New(rand.NewPCG(s.Seed, 3)), d.style}
	if dice.IntN(4) == 0 {
		for s.List < len(s.Members) && s.Members[s.List] != codec.RoleObserver {
			s.List++
		}
		s.Length += 15 * time.Second // the first member waits before it founds the group
	}
	if dice.IntN(3) == 0 {
		s.Absence = consensus.Absence{
			Ephemeral: dice.between(3*time.Second, 8*time.Second), Full: dice.between(3*time.Second, 8*time.Second), Members: len(s.Members),
		}
		s.Ephemeral = dice.Uint64()
	}
}

// rights determines whether and when an operator restricts the group, and what that operator does then.
func (d drawer) rights(s *Scenario) {
	dice := drawer{rand.New(rand.NewPCG(s.Seed, 4)), d.style}
	if s.Restrict = dice.IntN(4) == 0; !s.Restrict {
		return
	}
	at := dice.between(2*time.Second, s.Length/2)
	s.Actions = append(s.Actions, Action{At: at, Kind: doRestrict})
	s.LastRight = []codec.Right{codec.RightRead, codec.RightWrite, codec.RightOperate}[dice.IntN(3)]
	if last := len(s.Members) - 1; last >= s.List && dice.IntN(2) == 0 { // the last member needs its invitation
		start := &s.Actions[slices.IndexFunc(s.Actions, func(a Action) bool { return a.Kind == doStart && a.A == last })]
		start.At = at + dice.between(0, 2*time.Second)
		if dice.IntN(2) == 0 {
			s.Actions = append(s.Actions, Action{At: dice.between(start.At, s.Length), Kind: doExpel, A: last, Mask: dice.Uint64()})
		}
	}
	if dice.IntN(3) == 0 {
		s.Actions = append(s.Actions, Action{At: dice.between(at, s.Length), Kind: doCrashAll, For: dice.between(0, 2*time.Second)})
	}
	if s.Sequel = []sequel{noSequel, noSequel, recovery, restoration}[dice.IntN(4)]; s.Sequel == restoration {
		s.Actions = append(s.Actions, Action{At: dice.between(at, s.Length), Kind: doBackup, A: dice.IntN(len(s.Members))})
	}
	for range 1 + dice.IntN(4) {
		a := Action{At: dice.between(at, s.Length), Kind: doRight, A: dice.IntN(len(s.Members)), Mask: dice.Uint64()}
		if dice.IntN(3) == 0 && (a.A != 0 || s.Voters > 1) {
			a.Kind = doExpel
		}
		s.Actions = append(s.Actions, a)
	}
}

// arrivals determines when the members start: most soon, and some when there is much to
// catch up with.
func (d drawer) arrivals(s *Scenario) {
	s.Actions = append(s.Actions, Action{Kind: doStart})
	if d.IntN(2) == 0 {
		s.Actions = append(s.Actions, Action{At: time.Second, Kind: doFill, Count: 100 + d.IntN(900)})
	}
	for i := 1; i < len(s.Members); i++ {
		at := d.between(0, 3*time.Second)
		if d.IntN(4) == 0 {
			at = d.between(0, s.Length)
		}
		s.Actions = append(s.Actions, Action{At: at, Kind: doStart, A: i})
	}
}

// nemesis makes the random actions on the members.
func (d drawer) nemesis(s *Scenario) {
	wiped := false
	for range 2 + d.IntN(d.style.actions-2) {
		a := Action{
			At: d.between(2*time.Second, s.Length), Kind: d.style.kinds[d.IntN(len(d.style.kinds))], A: d.IntN(len(s.Members)), B: d.IntN(len(s.Members)),
			For: d.between(100*time.Millisecond, d.style.stay), Mask: d.Uint64(), Leader: d.IntN(4) < d.style.leader,
		}
		switch a.Kind {
		case doCrash:
			a.Stage = stage(d.IntN(int(stages)))
		case doWeather:
			a.Loss, a.Double, a.Delay = d.Float64()*0.3, d.Float64()*0.5, d.between(time.Millisecond, 100*time.Millisecond)
		case doFill:
			a.Count = 50 + d.IntN(d.style.fill)
		case doSlowDisk:
			a.Delay = d.between(time.Millisecond, 400*time.Millisecond)
		case doSlowServe:
			a.Rate = 1000 * int64(1+d.IntN(30))
		case doForge: // the last member to join may never be a voter
			a.Leader, a.A, a.For = false, len(s.Members)-1, d.between(d.style.stay, 4*d.style.stay)
			a.Mask = uint64(1+d.IntN(7)) | uint64(1+d.IntN(255))*uint64(forgeEach)
		case doCut, doPart, doBridge:
			a.Quiet = d.IntN(2) == 0
		case doWipe:
			a.Leader = false
			if wiped || s.Voters < 3 || a.A == 0 && s.List == 0 {
				continue
			}
			wiped = true
		case doLeave:
			a.Leader = false
			if a.A == 0 && s.Voters == 1 {
				continue
			}
		}
		s.Actions = append(s.Actions, a)
	}
}

// users makes the random operations of users.
func (d drawer) users(s *Scenario) {
	keys := 1 + d.IntN(d.style.keys)
	for range 2 + d.IntN(d.style.users-1) {
		var ops []op
		for range 5 + d.IntN(50) {
			ops = append(ops, op{
				kind: [...]opKind{opPut, opPut, opUpdate, opUpdate, opUpdate, opLend, opTake, opDelete, opStrong, opStrong, opStrong, opLocal, opAfter}[d.IntN(13)],
				key:  d.IntN(keys), member: d.IntN(len(s.Members)),
				think: d.between(0, d.style.think), patience: d.between(300*time.Millisecond, d.style.wait),
			})
		}
		s.Users = append(s.Users, ops)
	}
}
