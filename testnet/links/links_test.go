package links

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Each row has one control, and paths that a flag has made equal are measured once.
func TestPlan(t *testing.T) {
	o := Options{Rows: []string{"catchup", "large"}, Change: func(p Path) Path { p.Up = 3; return p }}
	require.Equal(t, "[large (control) large (3 Mbit/s up, 50 ms) catchup (control) catchup (3 Mbit/s up, 100 ms) catchup (3 Mbit/s up, 100 ms, 1 % loss)]",
		fmt.Sprint(o.plan()))
}

func TestRate(t *testing.T) {
	require.Equal(t, 7.5e6, Path{Up: 20}.rate(3, 1))
	require.Equal(t, 5e6, Path{Up: 20, Down: 40}.rate(3, 1))
	require.Equal(t, 1e6, Path{Down: 4}.rate(1, 2))
	require.True(t, math.IsNaN(ratio(1, Path{}.rate(1, 2))))
}

func TestTable(t *testing.T) {
	run := func(took, share float64) []figure {
		return []figure{{name: "ms", value: took}, {name: "share", value: share, decimals: 2}, {name: "÷ control", value: took, decimals: 1, relative: true}}
	}
	r := &row{name: "one"}
	require.Equal(t, `row  links  figure     measured          control
one  80 ms  ms         30 (20 to 90)     10
one  80 ms  share      0.50              -
one  80 ms  ÷ control  3.0 (2.0 to 9.0)  1.0
`, format([]*trial{
		{row: r, runs: [][]figure{run(10, math.NaN())}},
		{row: r, path: Path{RoundTrip: 80 * ms}, runs: [][]figure{run(90, 0.5), run(20, 0.5), run(30, 0.5)}},
		{row: r, path: Path{Loss: 1}}, // it has failed
	}))
}

func TestLeaderEvents(t *testing.T) {
	events := func(leaders ...codec.PeerID) (all []status.Event) {
		for i, p := range leaders {
			all = append(all, status.Event{Peer: p, Time: time.Unix(int64(i), 0)})
		}
		return all
	}
	all := leaderEvents{events("far", "", "near", "far", "", "", "near", "other"), events("", "far", "")}
	require.Equal(t, 2, all.losses(time.Unix(1, 0)))
	at, ok := all.replaced("far")
	require.True(t, ok)
	require.Equal(t, time.Unix(6, 0), at)
	_, ok = leaderEvents{events("far", "near", "far", "")}.replaced("far")
	require.False(t, ok)
}
