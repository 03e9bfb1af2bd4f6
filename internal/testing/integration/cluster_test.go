// Package integration_test tests whole nodes through the exported API.
package integration_test

import (
	"context"
	"hash/crc32"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/p2p"
)

// cluster is a group of nodes on disk in one process, which can be stopped and
// started again.
type cluster struct {
	t     testing.TB
	log   *slog.Logger  // Default: the test's output.
	dir   string        // Default: a temporary directory.
	key   []byte        // Default: a new key.
	keep  int64         // GroupConfig.KeepLog
	dead  time.Duration // GroupConfig.ReplaceDead
	nodes []*logmesh.Node
	group []*logmesh.Group
	addrs []string // where each node listened last, with /p2p
}

func newCluster(t *testing.T, size int) *cluster {
	t.Helper()
	return startCluster(&cluster{t: t}, size)
}

// startCluster starts size members with the settings in c.
func startCluster(c *cluster, size int) *cluster {
	c.t.Helper()
	if c.log == nil {
		c.log = quiet(c.t)
	}
	if c.dir == "" {
		c.dir = c.t.TempDir()
	}
	if c.key == nil {
		c.key = logmesh.NewKey()
	}
	for range size {
		c.add()
	}
	c.t.Cleanup(func() {
		for i := range c.nodes {
			c.stop(i)
		}
	})
	c.settle(size)
	return c
}

// start opens node i. It listens where it did before, and knows where the
// others are.
func (c *cluster) start(i int) {
	c.t.Helper()
	c.open(i)
	require.NoError(c.t, c.join(i))
}

// open starts node i, without the group.
func (c *cluster) open(i int) {
	c.t.Helper()
	cfg := logmesh.Config{
		Data:   c.data(i),
		Listen: []string{transport(c.t)},
		Logger: c.log.With("node", i),
	}
	for j, a := range c.addrs {
		if j != i && a != "" {
			cfg.Peers = append(cfg.Peers, a)
		}
	}
	free := cfg.Listen
	if old := c.addrs[i]; old != "" {
		at, _, _ := strings.Cut(old, "/p2p/")
		cfg.Listen = []string{at}
	}
	n, err := logmesh.Open(testContext(c.t), cfg)
	if err != nil && strings.Contains(err.Error(), "the port is taken") { // by another test, while the node was down
		cfg.Listen = free
		n, err = logmesh.Open(testContext(c.t), cfg)
	}
	require.NoError(c.t, err)
	c.nodes[i], c.addrs[i] = n, n.Addrs()[0]
}

// join makes node i take part in the group; the first node founds it.
func (c *cluster) join(i int) (err error) {
	c.group[i], err = c.nodes[i].Join(testContext(c.t), logmesh.GroupConfig{Key: c.key, KeepLog: c.keep, ReplaceDead: c.dead, Found: i == 0 && len(c.nodes) == 1}, kv.Machine)
	return err
}

// transport returns the address on which the nodes of a test listen. Half of the tests use QUIC.
func transport(t testing.TB) string {
	if crc32.ChecksumIEEE([]byte(t.Name()))%2 == 0 {
		return "/ip4/127.0.0.1/udp/0/quic-v1"
	}
	return "/ip4/127.0.0.1/tcp/0"
}

func (c *cluster) stop(i int) {
	c.t.Helper()
	if c.nodes[i] == nil {
		return
	}
	require.NoError(c.t, c.nodes[i].Close())
	c.nodes[i], c.group[i] = nil, nil
}

// settle waits until every running node is online in a group of size members.
func (c *cluster) settle(size int) {
	c.t.Helper()
	for _, g := range c.group {
		if g != nil {
			waitFor(c.t, g, logmesh.Members(size))
		}
	}
}

// agree waits until every running node has applied index i, and compares their
// digests at a common index, and the roots of as many blocks.
func (c *cluster) agree(i codec.Index) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		var want *logmesh.Status
		for _, g := range c.group {
			if g == nil {
				continue
			}
			s := g.Status()
			if s.Applied < i {
				return false
			}
			if want == nil {
				want = &s
			}
			if s.Applied != want.Applied || s.Blocks != want.Blocks { // a block is sealed a moment after its last entry is committed
				return false
			}
			require.Equal(c.t, want.Digest, s.Digest, "digests at index %d", s.Applied)
			require.Equal(c.t, want.Root, s.Root)
		}
		return true
	}, longtest.Patience, 20*time.Millisecond)
}

func (c *cluster) leader() int {
	c.t.Helper()
	leader := -1
	require.Eventually(c.t, func() bool {
		for i, g := range c.group {
			if g != nil && g.Status().Role == "leader" {
				leader = i
				return true
			}
		}
		return false
	}, longtest.Patience, 20*time.Millisecond)
	return leader
}

func (c *cluster) put(i int, key, value string) result {
	c.t.Helper()
	r, err := put(testContext(c.t), c.group[i], key, value)
	require.NoError(c.t, err)
	return r
}

func (c *cluster) get(i int, key string) string {
	c.t.Helper()
	return c.read(key, c.group[i].View)
}

// local reads a key from what node i has applied.
func (c *cluster) local(i int, key string) string {
	c.t.Helper()
	return c.read(key, c.group[i].ViewLocal)
}

func (c *cluster) read(key string, view func(context.Context, func(machine.View) error) error) string {
	c.t.Helper()
	value, err := read(testContext(c.t), view, key)
	require.NoError(c.t, err)
	return value
}

// A whole group that stops and starts again comes back with everything.
func TestRestartAll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	last := fill(t, c.group[1], 2000, 100)
	c.agree(last.Index)
	for i := range c.nodes {
		c.stop(i)
	}
	for i := range c.nodes {
		c.start(i)
	}
	last = c.put(2, "after", "restart")
	c.agree(last.Index)
	require.Equal(t, "restart", c.get(0, "after"))
	for _, i := range []int{1, 0, 2} { // any order
		c.stop(i)
	}
	for _, i := range []int{2, 1, 0} {
		c.start(i)
	}
	c.agree(c.put(1, "once", "more").Index)
}

// P1: a leader that dies is replaced, and comes back as a follower.
func TestLeaderReplaced(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	old := c.leader()
	c.stop(old)
	other := (old + 1) % 3
	last := c.put(other, "while", "away")
	require.NotEqual(t, old, c.leader())
	c.start(old)
	c.agree(last.Index)
	require.Equal(t, "away", c.get(old, "while"))
}

// N8: three voters, one dead and one that was away until the log is past the leader's
// horizon. No majority of the others can state the root, so the one that is behind counts
// itself, and the two commit again once it has caught up.
func TestCommitsWithOneDeadOneFarBehind(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	followers := c.followers()
	behind, dead := followers[0], followers[1]
	c.stop(behind)
	fill(t, c.group[c.leader()], 80_000, 100)
	require.Greater(t, c.group[c.leader()].Status().Horizon, codec.Index(1_000), "the horizon has moved")
	c.stop(dead)
	c.start(behind)
	last := c.put(behind, "again", "x")
	c.agree(last.Index)
	require.Equal(t, "x", c.get(behind, "again"))
}

// A member that leaves is gone from the configuration, also the leader, and the
// others go on.
func TestLeave(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	leader := c.leader()
	require.NoError(t, c.group[leader].Leave(testContext(t)))
	c.stop(leader)
	other := (leader + 1) % 3
	last := c.put(other, "without", "it")
	c.agree(last.Index)
	require.Len(t, c.group[other].Status().Members, 2)
}

// An observer follows the log and is never asked to vote.
func TestObserver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := openNode(t, logmesh.Config{Peers: c.addrs})
	g := joinGroup(t, n, logmesh.GroupConfig{Key: c.key, Role: codec.RoleObserver})
	waitFor(t, g, logmesh.Members(2))
	last := c.put(0, "seen", "by the observer")
	s := waitFor(t, g, logmesh.Applied(last.Index))
	require.Equal(t, "observer", s.Role)
	c.add()
	c.voters(2)
	m, ok := byPeer(g.Status(), n.ID())
	require.True(t, ok)
	require.Equal(t, codec.RoleObserver, m.Role)
}

// add starts one more member that may vote.
func (c *cluster) add() {
	c.t.Helper()
	c.start(c.reserve())
}

// reserve returns the number of one more node, which does not run yet.
func (c *cluster) reserve() int {
	c.nodes, c.group, c.addrs = append(c.nodes, nil), append(c.group, nil), append(c.addrs, "")
	return len(c.nodes) - 1
}

// voters waits until the group has n voters.
func (c *cluster) voters(n int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		voters := 0
		for _, m := range c.group[0].Status().Members {
			if m.Role == codec.RoleVoter {
				voters++
			}
		}
		return voters == n
	}, longtest.Patience, 20*time.Millisecond, "standbys are promoted to %d voters", n)
}

func byPeer(s logmesh.Status, p codec.PeerID) (logmesh.MemberStatus, bool) {
	for _, m := range s.Members {
		if m.Peer == p {
			return m, true
		}
	}
	return logmesh.MemberStatus{}, false
}

// Every member says how far each other trails, not the leader alone.
func TestEveryMemberShowsTheOthers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	last := c.put(0, "a", "b")
	require.Eventually(t, func() bool {
		for _, g := range c.group {
			for _, m := range g.Status().Members {
				if m.Applied < last.Index || m.Trails != 0 {
					return false
				}
			}
		}
		return true
	}, longtest.Patience, 20*time.Millisecond)
}

// Somebody copies the directory of a stopped voter, and both run. One of the two
// stops by itself and says why, and nothing that was acknowledged is lost.
func TestCopiedDirectoryRunsTwice(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	copied := c.followers()[0]
	c.stop(copied)
	c.reserve()
	require.NoError(t, os.CopyFS(c.data(3), os.DirFS(c.data(copied))))
	require.NoError(t, os.Chmod(filepath.Join(c.data(3), "identity.key"), 0o600))
	c.start(copied)
	waitFor(t, c.group[copied], logmesh.Online)
	c.start(3)
	last := c.put(copied, "while", "both run")
	var duplicate *p2p.DuplicateError
	require.ErrorAs(t, waitStopped(t, c.group[3], "both go on"), &duplicate)
	require.True(t, strings.HasPrefix(c.addrs[copied], duplicate.At))
	c.stop(3)
	require.Equal(t, logmesh.PhaseOnline, c.group[copied].Status().Phase)
	c.agree(last.Index)
}

// Nodes without Listen and Peers find each other after all of them restarted, because each
// listens on its last ports. A node whose port is taken listens on another one.
func TestRestartAllOnTheLastPorts(t *testing.T) {
	c := newCluster(t, 0)
	open := func(i int, peers ...string) {
		n, err := logmesh.Open(testContext(t), logmesh.Config{Data: c.data(i), Peers: peers, Logger: c.log})
		require.NoError(t, err)
		c.nodes[i], c.addrs[i] = n, n.Addrs()[0]
		c.group[i] = joinGroup(t, n, logmesh.GroupConfig{Key: c.key, Found: i == 0})
	}
	c.nodes, c.group, c.addrs = make([]*logmesh.Node, 3), make([]*logmesh.Group, 3), make([]string, 3)
	open(0)
	open(1, c.addrs[0])
	open(2, c.addrs[0])
	c.settle(3)
	c.voters(3)
	before := slices.Clone(c.addrs)
	for i := range 3 {
		c.stop(i)
	}
	taken, err := net.Listen("tcp", port(t, before[2]))
	require.NoError(t, err)
	defer taken.Close()
	for i := range 3 {
		open(i)
	}
	require.Equal(t, before[:2], c.addrs[:2])
	require.NotEqual(t, before[2], c.addrs[2])
	c.agree(c.put(2, "after", "restart").Index)
}

// port returns the host and TCP port of a multiaddr.
func port(t *testing.T, addr string) string {
	network, at, err := p2p.Endpoint(addr)
	require.NoError(t, err)
	require.Equal(t, "tcp", network)
	return at
}
