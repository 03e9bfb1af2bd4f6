package testnet

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/testnet/internet"
)

var leafCount = flag.Int("leaves", 30, "replicas that start at the same time")

// processorTime returns the time that the processes of nodes have used.
func processorTime(t *testing.T, nodes []*node) (sum time.Duration) {
	for _, n := range nodes {
		u, _ := n.usage(t) // zero where the system does not show it
		sum += u.processor
	}
	return sum
}

// yield gives the threads of a node the lowest priority, where the system lists them. Otherwise the replicas would take the
// processors from the voters and the clients, as they cannot on machines of their own.
func (n *node) yield() {
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", n.process().Pid))
	args := []string{"-n", "19", "-p"}
	for _, thread := range threads {
		args = append(args, thread.Name())
	}
	_ = exec.Command("renice", args...).Run() // a thread may have ended
}

// pass lets time pass in which a test measures something.
func pass(t *testing.T, d time.Duration) { require.Never(t, func() bool { return false }, d, d) }

// Two feeders and many leaves start at the same time, while six clients write. The test logs what they cost. With -bars it
// fails if that is too much.
func TestFleet(t *testing.T) {
	longtest.Skip(t)
	key := keyFile(t)
	voters := newGroupWith(t, key, 3)
	l := startLoad(voters, 1, patience)
	defer func() { l.stop() }()
	perWrite := func() time.Duration {
		used, written := processorTime(t, voters), l.count()
		pass(t, costTime)
		written = l.count() - written
		cost := (processorTime(t, voters) - used) / time.Duration(len(voters)*max(written, 1))
		t.Logf("%d writes a second, and %v of a voter's processor for each", written/int(costTime.Seconds()), cost)
		return cost
	}
	alone := perWrite()
	l.stop()
	for _, n := range voters {
		n.kill()
	}

	key = keyFile(t) // the replicas come to a new group, as the observers of TestManyReaders do
	voters = newGroupWith(t, key, 3)
	l = startLoad(voters, 1, patience)
	const feeders = 2
	replicas, runs, began := make([]*node, feeders+*leafCount), make([]process, feeders+*leafCount), time.Now()
	for i := range replicas {
		replicas[i] = newNode(t, fmt.Sprint("replica", i), "--group-key", key, "--role", "replica", "--join", voters[0].Ready().Ticket)
		if i < feeders {
			replicas[i].Flags = append(replicas[i].Flags, "--feed", "500")
		}
		runs[i] = replicas[i].launch()
	}
	for _, n := range replicas { // polling the API of each busy replica would inflate the time
		eventually(t, func() bool { return strings.Contains(n.Said(), "online as replica") }, "%s is current", n.Name())
	}
	took := time.Since(began)
	for i, n := range replicas {
		n.await(runs[i])
	}
	t.Logf("%d replicas are current after %v", len(replicas), took.Round(time.Second/10))

	eventually(t, func() bool {
		carried := 0
		for _, n := range replicas[:feeders] {
			if st, _ := n.Status(); st.Feed != nil {
				carried += st.Feed.Children
			}
		}
		return carried == *leafCount
	}, "the feeders carry all leaves")
	for _, n := range replicas {
		n.yield()
	}
	ratio := perWrite().Seconds() / alone.Seconds()
	t.Logf("that is %.2f times as much as without replicas", ratio)
	l.stop()
	at := agree(t, slices.Concat(voters, replicas))
	l.check(t, replicas[len(replicas)-1])

	idle, leaves := costTime, replicas[feeders:]
	if *bars {
		idle = 2 * time.Minute
		pass(t, time.Minute) // the databases compact what was written
	}
	used := processorTime(t, leaves)
	pass(t, idle)
	share := 100 * (processorTime(t, leaves) - used).Seconds() / idle.Seconds() / float64(len(leaves))
	u, _ := leaves[0].usage(t)
	t.Logf("an idle leaf takes %.3f %% of a processor; %v", share, u)
	require.Equal(t, at, voters[0].until("is online", online).Committed, "heads add nothing to the log")
	if *bars && (took > 30*time.Second || ratio > 1.5 || share > 0.1) {
		t.Error("a bar is missed: 30 s, 1.5 times and 0.1 %")
	}
}

// A leaf that is killed while the group writes starts without any server. It has all rows that it had shown, and says that it is stale.
func TestKilledLeaf(t *testing.T) {
	t.Parallel()
	key := keyFile(t)
	server := newGroupWith(t, key, 1)[0]
	l := startLoad([]*node{server}, 1, patience)
	defer l.stop()
	leaf := newNode(t, "leaf", "--group-key", key, "--role", "replica", "--join", server.Ready().Ticket)
	leaf.start()
	for range 3 {
		at := server.until("is online", online).Committed + 200
		leaf.until("follows", func(st logmesh.Status) bool { return online(st) && st.Applied > at })
		shown := strings.Fields(leaf.command("kv", "scan", "--local", "--keys-only"))
		leaf.kill()
		if err := server.process().suspend(); err != nil {
			t.Skip(err)
		}
		leaf.start()
		st := leaf.until("is loaded", logmesh.Loaded)
		require.True(t, st.Replica.Stale)
		require.False(t, ready(st))
		require.Subset(t, strings.Fields(leaf.command("kv", "scan", "--local", "--keys-only")), shown)
		server.process().resume()
	}
	l.stop()
	agree(t, []*node{server, leaf})
}

// The servers keep the old key until each admitted replica has the new one. So a leaf that was off meanwhile returns.
func TestLeafIsOffDuringAKeyChange(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	serverKeys, newKey := keyFile(t), keyFile(t)
	read := func(path string) []byte {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return text
	}
	both, leafKeys := slices.Concat(read(serverKeys), read(newKey)), filepath.Join(t.TempDir(), "leaf.key")
	require.NoError(t, os.WriteFile(leafKeys, read(serverKeys), 0o600))
	server := newGroupWith(t, serverKeys, 1)[0]
	server.command("access", "restrict")
	ticket := strings.Fields(server.command("ticket", "--replica", "--right", "read"))
	ticket = slices.DeleteFunc(ticket, func(word string) bool { return !strings.HasPrefix(word, logmesh.TicketPrefix) })
	leaf := newNode(t, "leaf", "--group-key", leafKeys, "--role", "replica", "--join", ticket[0], "--max-lag", "6s")
	leaf.start()
	leaf.until("is current", online)
	leaf.stop()

	change := func(path string, keys []byte) { require.NoError(t, os.WriteFile(path, keys, 0o600)) }
	change(serverKeys, both)
	waiter := newNode(t, "waiter")
	waiting, err := waiter.Spawn("key", "status", "--data", server.Dir, "--wait", serverKeys)
	require.NoError(t, err)
	defer waiting.Kill() //nolint:errcheck // it may have ended
	eventually(t, func() bool { return strings.Contains(waiter.Said(), "replica") }, "the command waits for the absent replica")
	require.Contains(t, waiter.Said(), "waiting for")

	leaf.start()
	leaf.until("is current with the old key", online)
	change(leafKeys, both)
	server.command("key", "status", "--wait", serverKeys, "--timeout", patience.String())
	change(serverKeys, read(newKey))
	change(leafKeys, read(newKey))
	server.command("key", "status", "--wait", newKey, "--timeout", patience.String())
	server.command("kv", "put", "after", "the change")
	agree(t, []*node{server, leaf})
}

// Replicas behind each kind of router need nothing but a ticket. They notice a router that forgets its table.
func TestNATReplicas(t *testing.T) {
	l := newLab(t)
	server, a, b := l.trio(l.public("a"), l.public("b"), l.listen...)
	all := []*node{server, a, b}
	for _, kind := range []internet.Kind{internet.KeepsPorts, internet.RandomPorts, internet.NoUDP, internet.NoFirewall} {
		all = append(all, l.join(server, l.behind(kind, string(kind)), "--role", "replica"))
	}
	all = append(all, l.join(server, l.beside(all[3].Host, "neighbour"), "--role", "replica"))
	allWrite(all...)
	agree(t, all)
	allWell(all...)

	require.NoError(t, all[3].Host.Home.Router.Renumber())
	server.kill()
	began := time.Now()
	allWrite(a)
	agree(t, all[1:])
	l.took(began, time.Minute, "all are current after a new address and the end of a server")
}

// An idle leaf moves at most 35 KB in ten minutes, with the headers of TCP/IP.
func TestSlowLinksIdleLeaf(t *testing.T) {
	l := newLab(t)
	server, _, _ := l.trio(l.public("a"), l.public("b"), l.listen...)
	host := l.public("leaf")
	require.NoError(t, host.SetLink(internet.Link{Delay: 10 * time.Millisecond}))
	l.join(server, host, "--role", "replica")
	pass(t, 15*time.Second)            // its connections to the other servers end
	idle, limit := time.Minute, 2*3500 // a minute may have an answer more
	if *bars {
		idle, limit = 10*time.Minute, 35_000
	}
	before := host.Traffic()
	pass(t, idle)
	after := host.Traffic()
	moved := int(after.Sent + after.Received - before.Sent - before.Received)
	t.Logf("an idle leaf has moved %d bytes in %v", moved, idle)
	require.Positive(t, moved)
	require.LessOrEqual(t, moved, limit)
}
