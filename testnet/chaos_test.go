package testnet

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

var (
	minutes = flag.Float64("minutes", 0.25, "how long the chaos test does harm")
	members = flag.Int("nodes", 3, "nodes of the chaos test")
	work    = flag.String("work", "", "directory for the data and logs of nodes, deleted after success; none: a temporary one")
	nat     = flag.Bool("nat", false, "put all nodes of the chaos test but one behind routers")
	keep    = flag.Bool("keep", false, "keep the directory of -work after success")
)

// checkLimit is how long the history of one register may take to be checked.
const checkLimit = time.Minute

// chaos is a run of the chaos test and what it found.
type chaos struct {
	t       *testing.T
	seed    uint64
	nemesis *nemesis
	clients *clients
	watch   *watch
	checks  []check
}

// check is a row of the table: something that must hold.
type check struct {
	name, found string
	ok          bool
}

// N1, N2, N3, N6, P1, P2, P4, S6, M1, R1–R5: members are killed, paused, cut off and
// started again in random order. Meanwhile clients write, read and swap through all of
// them. No acknowledged write is lost, the history is linearizable, and all members end
// in the same state.
func TestChaos(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	var l *lab
	if *nat {
		require.NoError(t, internet.Check(), "-nat")
		l = openLab(t)
	}
	runChaos(t, l)
}

// N11, N12: chaos with one node on a server. The other nodes are in homes whose routers forget and get other addresses.
func TestNATChaos(t *testing.T) {
	if *nat || *work != "" {
		t.Skip("these flags are for TestChaos")
	}
	runChaos(t, newLab(t))
}

// runChaos runs the nodes in the internet of l, or on loopback if l is nil.
func runChaos(t *testing.T, l *lab) {
	seed := cmp.Or(*seed, rand.Uint64())
	t.Cleanup(func() { // last of all: after the nodes have ended, and the disk is unmounted
		if *work != "" && !*keep && !t.Failed() {
			require.NoError(t, os.RemoveAll(*work))
		}
	})
	c := &chaos{t: t, seed: seed}
	c.say("chaos: %v minutes, %d nodes, seed %d", *minutes, *members, seed)
	var disk *smallDisk
	homes := &homes{lab: l, next: seed}
	m := newMesh(t, *members, homes.place, func(n *node) {
		n.Flags = append(n.Flags, "--keep-log", "1") // so late members need the state
		if disk == nil {                             // the first one's
			disk = newSmallDisk(t, n)
		}
	})
	c.clients = startClients(m.nodes, seed)
	defer c.clients.stop()
	c.watch = newWatch(m)
	defer c.watch.end()
	stopped, cancel := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	c.nemesis = &nemesis{
		mesh: m, clients: c.clients, watch: c.watch, size: *members, stopped: stopped.Done(), rng: rand.New(rand.NewPCG(seed, 1)), say: c.say, disk: disk, server: homes.server,
		until: time.Now().Add(time.Duration(*minutes * float64(time.Minute))), count: map[string]int{},
	}
	defer c.table()
	c.nemesis.run()
	require.NoError(t, stopped.Err(), "interrupted")
	c.check()
}

func (c *chaos) say(format string, args ...any) {
	_, _ = fmt.Fprintf(c.t.Output(), format+"\n", args...)
}

// expect adds a row to the table.
func (c *chaos) expect(ok bool, name, format string, args ...any) {
	c.checks = append(c.checks, check{name, fmt.Sprintf(format, args...), ok})
	if !ok {
		c.t.Errorf("%s: "+format, append([]any{name}, args...)...)
	}
}

// check looks at the mended group.
func (c *chaos) check() {
	m := c.nemesis.mesh
	began := time.Now()
	c.nemesis.written(c.clients.history.now(), patience)
	c.clients.stop()
	c.views()
	index := agree(c.t, m.nodes)
	c.usage()
	c.expect(true, "R2, R3 digests equal", "at index %d on %d members, %v after mending", index, len(m.nodes), time.Since(began).Round(time.Millisecond))
	c.once()
	v := linearizable(c.clients.history.all(), checkLimit)
	for _, text := range v.transcripts {
		c.t.Logf("not linearizable:\n%s", text)
	}
	c.expect(len(v.wrong) == 0, "R4 linearizable", "%d registers of up to %d operations, %d of them open, checked in %v %s",
		v.keys, v.longest, v.open, v.took.Round(time.Millisecond), strings.Join(v.wrong, ", "))
	c.watch.end()
	c.expect(len(c.watch.wrong) == 0, "R5 one leader a term", "%d terms seen %s", len(c.watch.leaders), strings.Join(c.watch.wrong, "\n"))
	c.bars()
	c.expect(len(c.clients.odd) == 0, "answers", "odd ones: %v", c.clients.odd)
	for _, n := range m.nodes {
		c.nemesis.requireStopped(n)
		out, exit := run(c.t, "log", "verify", n.Dir)
		c.expect(exit == 0, "ledger of "+n.Name(), "%s", tail(out, 1))
	}
}

// once compares all keys that were put once with what each member has (R1). A member
// that does not answer has not lost anything: that is a row of its own.
func (c *chaos) once() {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	var wrong []error
	for _, n := range c.nemesis.mesh.nodes {
		err := c.clients.once.compare(ctx, n)
		if errors.Is(err, errUnread) {
			c.expect(false, "R1 all keys can be read", "%v", err)
			continue
		}
		wrong = append(wrong, err)
	}
	found := c.clients.once.tally()
	err := errors.Join(wrong...)
	text := ""
	if err != nil {
		text = "\n" + err.Error()
	}
	c.expect(err == nil, "R1 nothing lost or doubled", "%d keys put once, %d refused, %d unknown%s", found.acked, len(found.refused), found.unknown, text)
}

// views waits until all members see the same members: those that run (R5). A promotion
// that a partition delayed may still be under way.
func (c *chaos) views() {
	nodes := c.nemesis.mesh.nodes
	var want []string
	for _, n := range nodes {
		want = append(want, n.Ready().ID)
	}
	slices.Sort(want)
	same := false
	for deadline := time.Now().Add(patience); !same && time.Now().Before(deadline); <-time.After(network.PollEvery) {
		same = c.sameView(want)
	}
	c.expect(same, "R5 one view of the members", "%d members, %d of them vote", len(nodes), c.nemesis.size)
}

func (c *chaos) sameView(want []string) bool {
	same := true
	for _, n := range c.nemesis.mesh.nodes {
		st, _ := n.Status()
		var has []string
		for _, m := range st.Members {
			has = append(has, string(m.Peer))
		}
		slices.Sort(has)
		same = same && slices.Equal(want, has) && network.Voters(st) == c.nemesis.size
	}
	return same
}

// These are the limits for a process after a run. They do not depend on the length of
// the run.
const (
	mostFiles  = 256
	mostMemory = 512 << 20
)

// usage checks that processes are back to what they need (R7).
func (c *chaos) usage() {
	var most usage
	for _, n := range c.nemesis.mesh.nodes {
		u, ok := n.usage(c.t)
		if !ok {
			return
		}
		most.files, most.memory, most.stored = max(most.files, u.files), max(most.memory, u.memory), max(most.stored, u.stored)
	}
	c.expect(most.files <= mostFiles && most.memory <= mostMemory, "R7 usage of a process", "at most %v", most)
}

// leastPerMinute has the minimum number of actions per minute, for runs of a minute and
// more.
var leastPerMinute = map[string]int{kill9: 10, killLeader: 3, partitions: 3, pauses: 3}

const (
	leastAcks  = 1000 // in a minute
	medianGone = 3 * time.Second
)

// bars checks that enough was done, and how long the group was without a leader.
func (c *chaos) bars() {
	if *minutes < 1 {
		return
	}
	for _, kind := range c.nemesis.tooRare() {
		c.expect(false, kind, "%d, of at least %d", c.nemesis.count[kind], inRun(leastPerMinute[kind]))
	}
	acks := c.clients.acked()
	c.expect(acks >= inRun(leastAcks), "writes acknowledged", "%d, of at least %d", acks, inRun(leastAcks))
	median := quantile(c.nemesis.gaps(), 0.5)
	c.expect(median < medianGone, "median failover", "%v, below %v", median.Round(time.Millisecond), medianGone)
}

// table says what was done and what was found.
func (c *chaos) table() {
	c.clients.stop()
	var out strings.Builder
	for _, row := range c.nemesis.describe() {
		fmt.Fprintln(&out, row)
	}
	ops := c.clients.history.all()
	var of [askCAS + 1][unknown + 1]int
	for _, o := range ops {
		of[o.ask][o.outcome]++
	}
	fmt.Fprintf(&out, "\n%-34s %9s %9s %9s %9s\n", "operations", done, mismatch, refused, unknown)
	for a, row := range of {
		fmt.Fprintf(&out, "%-34s %9d %9d %9d %9d\n", ask(a), row[done], row[mismatch], row[refused], row[unknown])
	}
	gaps := c.nemesis.gaps()
	fmt.Fprintf(&out, "\n%-34s median %v, p99 %v, longest %v of %d\n", "no write after a leader's kill",
		quantile(gaps, 0.5).Round(time.Millisecond), quantile(gaps, 0.99).Round(time.Millisecond), quantile(gaps, 1).Round(time.Millisecond), len(gaps))
	for _, text := range c.nemesis.unclean {
		fmt.Fprintf(&out, "%-34s %s\n", "restart", text)
	}
	fmt.Fprintln(&out)
	for _, k := range c.checks {
		word := "ok"
		if !k.ok {
			word = "FAILED"
		}
		fmt.Fprintf(&out, "%-34s %-6s %s\n", k.name, word, k.found)
	}
	if c.t.Failed() {
		fmt.Fprintf(&out, "\nFAILED; seed %d; logs and data in %s\n", c.seed, filepath.Dir(c.nemesis.mesh.nodes[0].Log))
	}
	c.say("%s", out.String())
}
