package dht

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/dhttest"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// world is a group whose nodes know nothing but its key and a DHT.
type world struct {
	t   *testing.T
	dht *Client
	key []byte
}

func newWorld(t *testing.T) world {
	t.Parallel()
	return world{t, client(t, dhttest.Start(t, 3)[0].Addr()), logmesh.NewKey()}
}

// open starts a node. It has another port at each start.
func (w world) open(dir string) *logmesh.Node {
	w.t.Helper()
	n, err := logmesh.Open(w.t.Context(), logmesh.Config{Data: dir, DHT: w.dht, Listen: []string{dhttest.Loopback}, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { require.NoError(w.t, n.Close()) })
	return n
}

func (w world) join(dir string, cfg logmesh.GroupConfig) *logmesh.Group {
	w.t.Helper()
	cfg.Key = w.key
	g, err := w.open(dir).Join(w.t.Context(), cfg)
	require.NoError(w.t, err)
	return g
}

// found founds the group, and waits until the DHT has it.
func (w world) found(dir string) *logmesh.Group {
	w.t.Helper()
	g := w.join(dir, logmesh.GroupConfig{Found: true})
	w.wait(g, published)
	return g
}

func (w world) wait(g *logmesh.Group, until logmesh.Condition) logmesh.Status {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), longtest.Patience)
	defer cancel()
	s, err := g.Wait(ctx, until)
	require.NoError(w.t, err, "%+v", s.DHT)
	return s
}

func published(s logmesh.Status) bool { return len(s.DHT.Published) > 0 }

func says(text string) logmesh.Condition {
	return func(s logmesh.Status) bool { return strings.Contains(s.Detail, text) }
}

// Three nodes meet by the key. They meet again after all have moved, and then stop searching.
func TestAllMove(t *testing.T) {
	w, dirs := newWorld(t), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	groups := []*logmesh.Group{w.found(dirs[0]), w.join(dirs[1], logmesh.GroupConfig{}), w.join(dirs[2], logmesh.GroupConfig{})}
	for _, g := range groups {
		w.wait(g, logmesh.Voters(3))
	}
	for _, g := range groups {
		require.NoError(t, g.Node().Close())
	}
	for i, dir := range dirs {
		groups[i] = w.join(dir, logmesh.GroupConfig{})
	}
	for _, g := range groups {
		s := w.wait(g, func(s logmesh.Status) bool { return logmesh.Online(s) && len(s.Bonds) == 2 && !s.DHT.Searching })
		require.Empty(t, s.DHT.Error)
	}
}

// The only voter moves many times. A member that has stayed finds it among its old addresses, and so does a new node.
func TestLoneVoterMoves(t *testing.T) {
	w, dir := newWorld(t), t.TempDir()
	voter := w.found(dir)
	old := w.join(t.TempDir(), logmesh.GroupConfig{Role: logmesh.RoleObserver})
	w.wait(old, logmesh.Online)
	for range 5 {
		require.NoError(t, voter.Node().Close())
		voter = w.found(dir)
	}
	w.wait(w.join("", logmesh.GroupConfig{Role: logmesh.RoleObserver}), logmesh.Members(3))
	w.wait(old, logmesh.Members(3))
}

func TestFoundsNoSecondGroup(t *testing.T) {
	w := newWorld(t)
	w.found("")
	_, err := w.open("").Join(t.Context(), logmesh.GroupConfig{Key: w.key, Found: true})
	require.ErrorContains(t, err, "exists already")

	_, err = w.open("").Join(t.Context(), logmesh.GroupConfig{Key: w.key, Found: true, Name: "other"})
	require.NoError(t, err, "the same key, for another group")
}

func TestJoinsBeforeTheFounding(t *testing.T) {
	w := newWorld(t)
	early := w.join("", logmesh.GroupConfig{})
	w.wait(early, says("the DHT names no member"))
	w.wait(early, published)
	w.found("")
	w.wait(early, logmesh.Online)
}

// While the key changes, a node with either key finds the group.
func TestKeyChanges(t *testing.T) {
	w := newWorld(t)
	first, next := w.found(""), w
	next.key = logmesh.NewKey()
	require.NoError(t, first.SetKeys(w.key, next.key))
	w.wait(w.join("", logmesh.GroupConfig{Role: logmesh.RoleObserver}), logmesh.Online)
	w.wait(next.join("", logmesh.GroupConfig{Role: logmesh.RoleObserver}), logmesh.Online)
}

// The status names a DHT that is down. The group forms when the DHT is back, without its records.
func TestDHTReturns(t *testing.T) {
	t.Parallel()
	s := dhttest.Start(t, 1)[0]
	addr := s.Bare()
	w := world{t, client(t, addr), logmesh.NewKey()}
	first := w.found("")
	s.Stop()
	second := w.join("", logmesh.GroupConfig{})
	w.wait(second, says("no node of the DHT answers: "+addr))
	s, err := dhttest.Listen(addr, nil)
	require.NoError(t, err)
	defer s.Stop()
	w.wait(second, func(s logmesh.Status) bool { return logmesh.Online(s) && published(s) && s.DHT.Error == "" })
	require.Empty(t, first.Status().Alerts)
}

// A member of the group is given as the DHT by mistake.
func TestEntryIsNoDHT(t *testing.T) {
	w := newWorld(t)
	w.dht = client(t, w.found("").Node().Addrs()...)
	w.wait(w.join("", logmesh.GroupConfig{}), says("serves no Kademlia DHT"))
}
