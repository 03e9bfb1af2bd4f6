package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// group is a model of voters that each have a Policy, and that all know the same facts.
type group struct {
	voters   []Voter
	policies []Policy
	crashes  map[int]time.Duration // the voter restarts when it has led for this long
	deaf     map[int]bool          // a hand-over to the voter fails
	leader   int
	term     codec.Term
	now      time.Duration
	since    time.Duration // of the leadership
	lines    []string
	offers   int
}

func newGroup(n int) *group {
	g := &group{policies: make([]Policy, n), crashes: map[int]time.Duration{}, deaf: map[int]bool{}, term: 1}
	for i := range n {
		g.voters = append(g.voters, Voter{Peer: codec.PeerID(rune('a' + i)), Reported: true, Fit: true})
	}
	return g
}

func (g *group) lead(i int) { g.leader, g.term, g.since = i, g.term+1, g.now }

func (g *group) say(format string, args ...any) {
	g.lines = append(g.lines, fmt.Sprintf("%v: ", g.now)+fmt.Sprintf(format, args...))
}

func (g *group) run(d time.Duration) {
	for end := g.now + d; g.now < end; g.now += time.Second {
		if after, ok := g.crashes[g.leader]; ok && g.now-g.since >= after {
			g.policies[g.leader] = Policy{}
			g.lead((g.leader + 1 + int(g.term/2)%(len(g.voters)-1)) % len(g.voters)) // the others win in turn
		}
		now := time.Unix(0, 0).Add(g.now)
		var successors []codec.PeerID
		for i := range g.policies {
			f := Facts{Now: now, Self: g.voters[i].Peer, Leader: g.voters[g.leader].Peer, Term: g.term, Voters: g.voters}
			successors = append(successors, g.policies[i].Step(f)...)
		}
		if len(successors) == 0 {
			continue
		}
		ranks := Ranks(g.voters)
		to := slices.MinFunc(successors, func(a, b codec.PeerID) int { return ranks[a] - ranks[b] })
		g.say("%s hands over to %s", string(g.voters[g.leader].Peer), string(to))
		g.offers++
		for i := range g.policies {
			g.policies[i].Resigned(g.voters[g.leader].Peer)
			g.policies[i].Offered(now, to)
		}
		if i := int(to[0] - 'a'); !g.deaf[i] {
			g.lead(i)
		}
	}
}

// TestScripts runs testdata/policy. Each line of a "run" is a command. Voters are a, b and c, and a leads at first.
//
//	new                      another group
//	priority V P             majority V DURATION      fit V BOOL
//	crashes V DURATION       V restarts whenever it has led for so long
//	deaf V                   hand-overs to V fail
//	transfer V               by an operator
//	stop V                   the leader stops cleanly and starts again, and V leads
//	wait DURATION            ranks
func TestScripts(t *testing.T) {
	var g *group
	datadriven.RunTest(t, "testdata/policy", func(t *testing.T, d *datadriven.TestData) string {
		for line := range strings.Lines(d.Input) {
			words := append(strings.Fields(line), "a", "")
			i := int(words[1][0] - 'a')
			duration, _ := time.ParseDuration(words[2])
			switch words[0] {
			case "new":
				g = newGroup(3)
			case "priority":
				require.NoError(t, g.voters[i].Priority.UnmarshalText([]byte(words[2])))
			case "majority":
				g.voters[i].Majority = duration
			case "fit":
				g.voters[i].Fit = words[2] == "true"
			case "crashes":
				g.crashes[i] = duration
			case "deaf":
				g.deaf[i] = true
			case "transfer", "stop":
				for k := range g.policies {
					g.policies[k].Resigned(g.voters[g.leader].Peer)
				}
				if g.lead(i); words[0] == "transfer" {
					g.policies[i].Pin(g.term)
				}
			case "wait":
				duration, _ = time.ParseDuration(words[1])
				g.run(duration)
			case "ranks":
				ranks := Ranks(g.voters)
				g.say("a %d, b %d, c %d", ranks["a"], ranks["b"], ranks["c"])
			default:
				t.Fatalf("unknown command %q", line)
			}
		}
		defer func() { g.lines = nil }()
		return strings.Join(g.lines, "\n")
	})
}

// From any start, and with round trips that vary, the lead comes to rest at a voter that no other clearly outranks.
func TestLeadComesToRest(t *testing.T) {
	for seed := range uint64(300) {
		dice := rand.New(rand.NewPCG(seed, 1))
		g := newGroup(3 + 2*dice.IntN(3))
		var trips []time.Duration
		for i := range g.voters {
			g.voters[i].Priority = []codec.Priority{codec.PriorityNormal, codec.PriorityNormal, codec.PriorityHigh, codec.PriorityLow}[dice.IntN(4)]
			g.voters[i].Fit = i == 0 || dice.IntN(5) > 0
			trips = append(trips, time.Millisecond<<dice.IntN(10))
		}
		for range 200 {
			for i, trip := range trips {
				g.voters[i].Majority = trip + time.Duration(dice.Int64N(int64(trip/3+5*time.Millisecond)))
			}
			g.run(time.Second)
		}
		require.Less(t, g.offers, len(g.voters), "seed %d: %v", seed, g.lines)
		leader := g.voters[g.leader]
		require.True(t, leader.Fit, "seed %d", seed)
		for i, v := range g.voters {
			nearer := v.Priority == leader.Priority && trips[g.leader] > 2*trips[i]+20*time.Millisecond
			require.False(t, v.Fit && (nearer || height(v.Priority) > height(leader.Priority)), "seed %d: %v leads, not %v", seed, leader, v)
		}
	}
}

// However soon a voter fails as leader, and whichever voter follows it, it gets the lead only a few times in an hour.
func TestNoLoop(t *testing.T) {
	for seed := range uint64(20) {
		dice := rand.New(rand.NewPCG(seed, 2))
		g := newGroup(3 + 2*dice.IntN(2))
		g.voters[1].Priority = codec.PriorityHigh
		g.crashes[1] = time.Duration(dice.Int64N(int64(provenAfter))) >> dice.IntN(10)
		g.run(time.Hour)
		require.LessOrEqual(t, g.offers, len(backoffs)+1, "seed %d: %v", seed, g.lines)
	}
}

func TestMajority(t *testing.T) {
	require.EqualValues(t, 5, Majority([]time.Duration{150, 5}, 2))
	require.EqualValues(t, 40, Majority([]time.Duration{150, 5, 40, 300}, 3))
	require.Zero(t, Majority([]time.Duration{5}, 3))
	require.Zero(t, Majority(nil, 1))
}

// Only the leader knows of a wait, and only of a voter that is better.
func TestBarredUntil(t *testing.T) {
	g := newGroup(3)
	g.voters[1].Priority, g.crashes[1] = codec.PriorityHigh, 2*time.Second
	g.run(15 * time.Second)
	for i := range g.policies {
		require.Equal(t, i == g.leader, g.policies[i].BarredUntil("b").After(time.Unix(15, 0)))
		require.Zero(t, g.policies[i].BarredUntil("c"))
	}
}
