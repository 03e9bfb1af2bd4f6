package testnet

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

var readers = flag.Int("readers", 20, "observers that join at the same time")

// Many observers join at the same time, while others write. The test logs what they cost.
func TestManyReaders(t *testing.T) {
	longtest.Skip(t)
	key := keyFile(t)
	voters := newGroupWith(t, key, 3)
	l := startLoad(voters, 1, longtest.Patience)
	defer l.stop()
	observers, runs, began := make([]*node, *readers), make([]process, *readers), time.Now()
	for i := range observers {
		observers[i] = newNode(t, fmt.Sprint("reader", i), "--group-key", key, "--role", "observer")
		runs[i] = observers[i].launch("--join", voters[0].Ready().Ticket)
	}
	for i, n := range observers {
		n.await(runs[i])
	}
	all := append(voters, observers...)
	for _, n := range all {
		n.until("is in the whole group", func(st logmesh.Status) bool { return online(st) && len(st.Members) == len(all) })
	}
	t.Logf("%d observers are online after %v", *readers, time.Since(began).Round(time.Second))
	written := l.count()
	logCosts(t, "under writes", voters, observers)
	t.Logf("%d writes a second", (l.count()-written)/int(costTime.Seconds()))
	eventually(t, func() bool { return l.count() > written+100 }, "the load goes on")
	l.stop()
	agree(t, all)
	logCosts(t, "idle", voters, observers)
}

// costTime is how long logCosts measures.
const costTime = 10 * time.Second

// logCosts logs what a voter and an observer take on average.
func logCosts(t *testing.T, when string, voters, observers []*node) {
	sum := func(nodes []*node) (total usage) {
		for _, n := range nodes {
			u, _ := n.usage(t) // zero where the system does not show it
			total.memory, total.processor = total.memory+u.memory, total.processor+u.processor
		}
		return total
	}
	kinds := [][]*node{voters, observers}
	before, began := []usage{sum(voters), sum(observers)}, time.Now()
	require.Never(t, func() bool { return false }, costTime, costTime)
	for i, name := range []string{"a voter", "an observer"} {
		after, count := sum(kinds[i]), len(kinds[i])
		share := (after.processor - before[i].processor).Seconds() / time.Since(began).Seconds() / float64(count)
		t.Logf("%s, %s: %d MiB resident, %.2f %% of a processor", name, when, after.memory>>20/int64(count), 100*share)
	}
}
