package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Fleet is the part of a Scenario about replicas. Their numbers follow those of the members.
type Fleet struct {
	Replicas     []Replica
	Places       int // of each server
	Replacements int // of voters, after the faults
}

// Replica has the settings of a replica.
type Replica struct {
	MaxLag       time.Duration
	Places       int         // 0: it is a leaf
	Right        codec.Right // in its invitation; 0: it has none
	Ephemeral    bool
	JoinsFeeders bool // it was told to join the feeders too
	Sleeps       bool // through the replacements
}

// maxNodes limits the members and replicas of a scenario.
const maxNodes = 20

// DrawFleet returns the scenario with replicas of a seed.
func DrawFleet(seed uint64) Scenario {
	dice := rand.New(rand.NewPCG(seed, 20))
	d := drawer{dice, styles[dice.IntN(len(styles))]}
	s := Scenario{
		Seed: seed, Style: d.style.name, Voters: 1 + d.IntN(5), Horizon: 1 + d.IntN(d.style.horizon), Window: 1 << (13 + d.IntN(8)),
		Heartbeat: 1 + d.IntN(3), ReplaceDead: d.between(5*time.Second, 15*time.Second), KeepLog: []int64{-1, 1, 1, 20_000}[d.IntN(4)],
		Prepare: int64(d.IntN(2)), LinkRate: d.style.rate * []float64{1, 10, 100}[d.IntN(3)], Length: d.between(15*time.Second, 35*time.Second),
	}
	s.Members = slices.Repeat([]codec.Role{codec.RoleStandby}, max(2, s.Voters+d.IntN(3)))
	d.arrivals(&s)
	d.nemesis(&s)
	d.users(&s)
	d.replicas(&s)
	d.replicaFaults(&s)
	d.replicaRights(&s)
	d.clocks(&s)
	slices.SortStableFunc(s.Actions, func(a, b Action) int { return cmp.Compare(a.At, b.At) })
	return s
}

// replicas determines the replicas, when they start, and which operations go through them.
func (d drawer) replicas(s *Scenario) {
	first, feeders, count := len(s.Members), d.IntN(3), 3+d.IntN(4)
	if d.IntN(10) == 0 {
		count = maxNodes - first
	}
	for i := range count {
		r := Replica{
			MaxLag: []time.Duration{9 * time.Second, 30 * time.Second, 90 * time.Second}[d.IntN(3)], JoinsFeeders: d.IntN(2) == 0, Sleeps: d.IntN(2) == 0,
			Right: []codec.Right{codec.RightRead, codec.RightWrite, codec.RightOperate}[d.IntN(3)], Ephemeral: d.IntN(5) == 0,
		}
		if i < feeders {
			r.Places = maxNodes
		}
		s.Replicas = append(s.Replicas, r)
		s.Actions = append(s.Actions, Action{At: d.between(0, []time.Duration{3 * time.Second, s.Length}[d.IntN(2)]), Kind: doStart, A: first + i})
	}
	if s.Places = maxNodes; feeders > 0 && d.IntN(4) == 0 {
		s.Places = feeders + d.IntN(2) // leaves need the feeders
	}
	s.Replacements = []int{0, 0, 2, 7}[d.IntN(4)]
	for _, ops := range s.Users {
		for i := range ops {
			if d.IntN(3) == 0 {
				ops[i].member = first + d.IntN(count)
			}
		}
	}
}

// replicaFaults makes the actions on replicas. Feeders and the last member may deceive, if the leaves can do without them.
func (d drawer) replicaFaults(s *Scenario) {
	first := len(s.Members)
	var liars []int
	for i, r := range s.Replicas {
		if r.Places > 0 && s.Places == maxNodes {
			liars = append(liars, first+i)
		}
	}
	kinds := []actionKind{doCrash, doCrash, doCrash, doCrash, doPause, doCut, doBreakDisk, doSlowDisk, doFill, doDeceive, doDeceive, doDeceive, doForge}
	for range 4 + d.IntN(16) {
		a := Action{
			At: d.between(time.Second, s.Length), Kind: kinds[d.IntN(len(kinds))], A: first + d.IntN(len(s.Replicas)), B: d.IntN(first),
			For: d.between(100*time.Millisecond, 10*time.Second), Quiet: d.IntN(2) == 0,
		}
		switch a.Kind {
		case doCrash:
			a.Stage = []stage{nowhere, inCatchUp, stage(d.IntN(int(stages)))}[d.IntN(3)]
		case doSlowDisk:
			a.Delay = d.between(time.Millisecond, 400*time.Millisecond)
		case doFill:
			a.A, a.Count = a.B, 50+d.IntN(600)
		case doDeceive, doForge:
			if len(liars) == 0 {
				continue
			}
			a.A, a.For, a.Mask = liars[d.IntN(len(liars))], 3*a.For, uint64(1+d.IntN(int(deceits)-1))
			if a.Kind == doForge {
				a.Mask = uint64(1+d.IntN(7)) | uint64(1+d.IntN(255))*uint64(forgeEach)
			}
		}
		s.Actions = append(s.Actions, a)
	}
	for _, a := range s.Actions { // a replica that has just started catches up
		if a.Kind == doStart && a.A >= first && d.IntN(3) == 0 {
			stage := []stage{inCatchUp, inCatchUp, beforeState, afterState, beforeRebase, afterRebase}[d.IntN(6)]
			s.Actions = append(s.Actions, Action{At: a.At, Kind: doCrash, A: a.A, Stage: stage, For: d.between(0, 2*time.Second)})
		}
	}
}

// replicaRights restricts half of the groups, and takes the rights of some replicas.
func (d drawer) replicaRights(s *Scenario) {
	if s.Restrict = d.IntN(2) == 0; !s.Restrict {
		return
	}
	at := d.between(2*time.Second, s.Length/3)
	s.LastRight, s.Sequel = codec.RightOperate, []sequel{noSequel, recovery, restoration}[d.IntN(3)]
	s.Actions = append(s.Actions, Action{At: at, Kind: doRestrict}, Action{At: d.between(at, s.Length), Kind: doBackup, A: d.IntN(len(s.Members))})
	for i, r := range s.Replicas {
		switch n := d.IntN(8); {
		case r.Places > 0 && s.Places < maxNodes:
		case n == 0:
			s.Replicas[i].Right = 0
		case n < 4:
			when := d.between(at, s.Length)
			s.Actions = append(s.Actions, Action{At: when, Kind: doFill, Count: 300}, Action{At: when, Kind: doRevoke, A: len(s.Members) + i, Mask: d.Uint64()})
		}
	}
}

// TestFleet runs members and replicas from seeds.
func TestFleet(t *testing.T) { suite{DrawFleet, rareInFleets}.run(t) }

// rareInFleets lists events that the scenarios with replicas must reach.
var rareInFleets = append([]string{
	"leaf of a feeder", "write of a replica", "signed checkpoint", "parent excluded", "impostor", "replica stopped", "new identity",
	"recovery", "restoration", "next log", "readmission", "replica crashes in a catch-up", "replica crashes after it took a state",
}, deceitNames[honest+1:]...)

// TestFleetRepeats: a seed with replicas gives the same run again.
func TestFleetRepeats(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		require.Equal(t, simulate(t, DrawFleet(seed), Faults{}, false).Hash, simulate(t, DrawFleet(seed), Faults{}, true).Hash, "seed %d", seed)
	}
}

// A replica of a restricted group sleeps through 90 replacements of voters, and another one follows them.
func TestReplicaSleeps(t *testing.T) {
	const s = time.Second
	awake := Replica{MaxLag: 90 * s, Right: codec.RightWrite}
	sleeper := awake
	sleeper.Sleeps = true
	r := simulate(t, Scenario{
		Seed: 1, Voters: 3, Members: slices.Repeat([]codec.Role{codec.RoleStandby}, 3), Restrict: true, LastRight: codec.RightOperate,
		Horizon: 2, Window: 1 << 16, KeepLog: 1, Heartbeat: 3, ReplaceDead: 30 * s, LinkRate: 1e6, Length: 5 * s,
		Fleet:   Fleet{Replicas: []Replica{awake, sleeper}, Places: 2, Replacements: 90},
		Actions: []Action{{Kind: doStart}, {At: 2 * s, Kind: doRestrict}},
	}, Faults{}, false)
	require.Nil(t, r.Violation)
	require.Equal(t, 90, r.Reached["new identity"])
}
