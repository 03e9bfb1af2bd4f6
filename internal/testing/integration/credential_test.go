package integration_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/admission/issuertest"
	"github.com/logmesh/logmesh/internal/ops/kv"
)

// trusting returns a restricted group with the rule pods, for an issuer on loopback.
func trusting(t *testing.T, voters int, right logmesh.Right) (*cluster, *issuertest.Issuer, logmesh.Rule) {
	t.Helper()
	c, issuer := newCluster(t, voters), issuertest.New(t)
	rule := logmesh.Rule{Name: "pods", Issuer: issuer.URL, Audience: issuertest.Audience, Claims: map[string]string{"sub": issuertest.Subject}, Right: right}
	require.ErrorContains(t, c.group[0].Trust(testContext(t), rule), "not restricted")
	require.NoError(t, c.group[0].Restrict(testContext(t)))
	require.NoError(t, c.group[0].Trust(testContext(t), rule))
	return c, issuer, rule
}

// showing returns the configuration of a node that has a credential, and neither a ticket nor the key.
func showing(credential string, peers ...string) logmesh.Config {
	return logmesh.Config{Peers: peers, Credential: func(context.Context, logmesh.PeerID) (string, error) { return credential, nil }}
}

// online joins a node, and waits until it is online.
func online(t *testing.T, cfg logmesh.Config, group logmesh.GroupConfig) guest {
	t.Helper()
	node := openNode(t, cfg)
	g := joinGroup(t, node, group)
	waitFor(t, g, logmesh.Online)
	return guest{node, g}
}

func requireNoAdmission(t *testing.T, cfg logmesh.Config, reason string) {
	t.Helper()
	node := openNode(t, cfg)
	_, err := node.Join(testContext(t), logmesh.GroupConfig{}, kv.Machine)
	require.ErrorAs(t, err, new(*logmesh.RefusedError))
	require.ErrorContains(t, err, reason)
	require.NotContains(t, err.Error(), "eyJ")
	require.NoError(t, node.Close())
}

func TestRefusedTokens(t *testing.T) {
	t.Parallel()
	c, issuer, rule := trusting(t, 1, logmesh.RightRead)
	operator, ctx := c.group[0], testContext(t)
	used := issuer.Token(nil)
	first := online(t, showing(used, c.addrs...), logmesh.GroupConfig{})
	rule.Name, rule.Audience, rule.PeerClaim = "attested", "enclave", "nonce"
	require.NoError(t, operator.Trust(ctx, rule))
	before, err := operator.AccessLog(ctx, 100)
	require.NoError(t, err)

	for _, bad := range [][2]string{
		{issuer.Token(issuertest.Claims{"exp": issuertest.In(-time.Hour)}), "the token expired"},
		{issuer.Token(issuertest.Claims{"aud": "bank"}), "another audience"},
		{issuer.Token(issuertest.Claims{"aud": "enclave", "nonce": first.ID()}), "the token is for another peer"},
		{issuertest.Offline(t, issuer.URL).Token(nil), "not signed by a key that the group trusts"},
		{issuer.Unsigned(), "the algorithms none"},
		{used, "has admitted another node, " + first.ID().Short()},
		{issuertest.Twins(t, used)[0], "has admitted another node"},
	} {
		requireNoAdmission(t, showing(bad[0], c.addrs...), bad[1])
	}
	bare, _, _ := strings.Cut(c.addrs[0], "/p2p/")
	requireNoAdmission(t, showing(issuer.Token(nil), bare), "ends in /p2p/ID")
	after, err := operator.AccessLog(ctx, 100)
	require.NoError(t, err)
	require.Equal(t, before, after)

	// The key, which the first node has, admits nobody.
	cfg := showing("green tea", c.addrs...)
	stranger := joinGroup(t, openNode(t, cfg), logmesh.GroupConfig{Key: c.key})
	waitFor(t, stranger, func(s logmesh.Status) bool { return strings.Contains(s.Detail, "no valid invitation") })

	issuer.Rotate()
	cfg.Credential = func(_ context.Context, self logmesh.PeerID) (string, error) {
		return issuer.Token(issuertest.Claims{"aud": "enclave", "nonce": self}), nil
	}
	attested := online(t, cfg, logmesh.GroupConfig{Key: c.key}) // a node with the key needs its admission, too
	m, _ := byPeer(attested.group.Status(), attested.ID())
	require.Equal(t, "attested", m.Invitation)
}

// Members, replicas and ephemeral replicas come by a rule, start again without token and issuer, and end with the rule.
func TestNodesOfARule(t *testing.T) {
	t.Parallel()
	c, issuer, rule := trusting(t, 3, logmesh.RightWrite)
	operator, ctx := c.group[0], testContext(t)
	c.put(0, "a", "1")
	follower := c.addrs[(c.leader()+1)%3]
	var nodes []guest
	for _, kind := range []struct{ replica, ephemeral bool }{{false, false}, {true, false}, {true, true}} {
		issuer.Away.Store(false)
		cfg, group := showing(issuer.Token(nil), follower), logmesh.GroupConfig{Ephemeral: kind.ephemeral, MaxLag: 6 * time.Second}
		cfg.Data, cfg.Replica = t.TempDir(), kind.replica
		require.NoError(t, online(t, cfg, group).Close())

		issuer.Away.Store(true)
		cfg.Credential = func(context.Context, logmesh.PeerID) (string, error) {
			t.Error("an admitted node asks for its credential")
			return "", errors.New("there is none")
		}
		node := online(t, cfg, group)
		require.Equal(t, "1", c.read("a", node.group.View))
		if _, err := put(ctx, node.group, "b", "2"); kind.ephemeral {
			require.ErrorAs(t, err, new(*logmesh.DeniedError))
		} else {
			require.NoError(t, err)
		}
		nodes = append(nodes, node)
	}
	rights, err := operator.Access(ctx)
	require.NoError(t, err)
	require.Equal(t, []logmesh.Rule{rule}, rights.Rules)
	require.Empty(t, rights.Invitations)
	require.Empty(t, rights.Removed)
	_, err = operator.Invite(ctx, logmesh.Invitation{Name: rule.Name})
	require.ErrorContains(t, err, "revoke it first")
	require.ErrorAs(t, nodes[0].group.Trust(ctx, rule), new(*logmesh.DeniedError))

	issuer.Rotate()
	rule.Keys = issuer.Keys()
	require.NoError(t, operator.Trust(ctx, rule))
	nodes = append(nodes, online(t, showing(issuer.Token(nil), c.addrs...), logmesh.GroupConfig{}))
	for _, node := range nodes {
		require.Equal(t, "2", c.read("b", node.group.View), "a new version of the rule keeps its nodes")
	}

	require.NoError(t, operator.RevokeNodes(ctx, rule.Name))
	for _, node := range nodes {
		require.ErrorIs(t, waitStopped(t, node.group, "it outlasts its rule"), logmesh.ErrRemoved)
	}
	requireNoAdmission(t, showing(issuer.Token(nil), c.addrs...), "the group has no rule")
}

// A newcomer passes over the nodes that cannot admit it, and does not show them its token.
func TestNewcomerTriesTheNextAddress(t *testing.T) {
	t.Parallel()
	c, issuer, _ := trusting(t, 1, logmesh.RightRead)
	reader := online(t, showing(issuer.Token(nil), c.addrs...), logmesh.GroupConfig{})
	feeder := openNode(t, logmesh.Config{Replica: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
	others := []string{reader.Addrs()[0], feeder.Addrs()[0], newCluster(t, 1).addrs[0]}
	cfg := logmesh.Config{Peers: others, Credential: func(context.Context, logmesh.PeerID) (string, error) {
		t.Error("the credential is read")
		return "", nil
	}}
	for _, reason := range []string{"may not operate the group", "it is a replica, or runs an older version", "the group is not restricted"} {
		requireNoAdmission(t, cfg, reason)
	}
	key, err := openNode(t, showing(issuer.Token(nil), append(others, openNode(t, logmesh.Config{}).Addrs()[0], c.addrs[0])...)).ShowCredential(testContext(t), logmesh.GroupConfig{})
	require.NoError(t, err)
	require.Equal(t, c.key, key)
}

// onWrite is a log that calls a function with each record.
type onWrite func(string)

func (f onWrite) Write(p []byte) (int, error) { f(string(p)); return len(p), nil }

func TestIssuerIsAway(t *testing.T) {
	t.Parallel()
	c, issuer, _ := trusting(t, 1, logmesh.RightOperate)
	issuer.Away.Store(true)
	waits := make(chan struct{})
	told := sync.OnceFunc(func() { close(waits) })
	cfg := showing(issuer.Token(nil), c.addrs...)
	cfg.Logger = slog.New(slog.NewTextHandler(onWrite(func(record string) {
		if strings.Contains(record, "cannot fetch the keys") {
			told()
		}
	}), nil))
	node, err := logmesh.Open(testContext(t), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	var g *logmesh.Group
	joined := make(chan error, 1)
	go func() {
		var err error
		g, err = node.Join(testContext(t), logmesh.GroupConfig{}, kv.Machine)
		joined <- err
	}()
	select {
	case <-waits:
	case err := <-joined:
		require.FailNow(t, "the node does not wait", err)
	}
	c.put(0, "a", "1")
	issuer.Away.Store(false)
	require.NoError(t, <-joined)
	waitFor(t, g, logmesh.Online)
	m, _ := byPeer(g.Status(), node.ID())
	require.Equal(t, logmesh.RightOperate, m.Right)
}

// A node that an operator has removed does not come back with a new token, and the rule still admits others.
func TestRemovedNodeOfARule(t *testing.T) {
	t.Parallel()
	c, issuer, _ := trusting(t, 1, logmesh.RightWrite)
	operator, ctx := c.group[0], testContext(t)
	for _, replica := range []bool{false, true} {
		cfg := logmesh.Config{Peers: c.addrs, Data: t.TempDir(), Replica: replica}
		cfg.Credential = func(context.Context, logmesh.PeerID) (string, error) { return issuer.Token(nil), nil }
		node := online(t, cfg, logmesh.GroupConfig{MaxLag: 6 * time.Second})
		if replica {
			require.NoError(t, operator.RemoveReplica(ctx, node.ID()))
		} else {
			require.NoError(t, operator.RemoveOnly(ctx, node.group.Status().RaftID))
		}
		require.ErrorIs(t, waitStopped(t, node.group, "it is not removed"), logmesh.ErrRemoved)
		_, err := node.ShowCredential(ctx, logmesh.GroupConfig{})
		require.ErrorContains(t, err, "an operator has removed")
	}
}

// Many nodes ask all members at once, two for each token. One of each two is admitted, and the access log has it.
func TestNodesRaceForTokens(t *testing.T) {
	t.Parallel()
	const tokens = 8
	c, issuer, _ := trusting(t, 3, logmesh.RightRead)
	ctx := testContext(t)
	var nodes []*logmesh.Node
	for i := range tokens {
		token := issuer.Token(nil)
		nodes = append(nodes, openNode(t, showing(token, c.addrs[i%3])), openNode(t, showing(token, c.addrs[(i+1)%3])))
	}
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() { _, errs[i] = node.ShowCredential(ctx, logmesh.GroupConfig{}) })
	}
	all.Wait()
	for pair := range slices.Chunk(errs, 2) {
		require.Contains(t, pair, nil)
		require.ErrorContains(t, errors.Join(pair...), "has admitted another node")
	}
	log, err := c.group[0].AccessLog(ctx, 100)
	require.NoError(t, err)
	require.Len(t, slices.DeleteFunc(log, func(c logmesh.AccessChange) bool { return !strings.Contains(c.What, "accepted a token") }), tokens)
}

// An ephemeral replica whose permit has ended while it was off shows a new token at its start.
func TestPermitHasEnded(t *testing.T) {
	t.Parallel()
	c, issuer, rule := trusting(t, 1, logmesh.RightRead)
	operator, ctx := c.group[0], testContext(t)
	cfg, group := showing(issuer.Token(nil), c.addrs...), logmesh.GroupConfig{Ephemeral: true, MaxLag: 6 * time.Second}
	cfg.Data, cfg.Replica = t.TempDir(), true
	pod := online(t, cfg, group)
	require.Contains(t, logmesh.TicketTo(pod.group.Status()).Peers, c.addrs[0], "it renews its permit at these addresses")
	require.NoError(t, pod.Close())

	require.NoError(t, operator.Revoke(ctx, rule.Name))
	require.NoError(t, operator.Trust(ctx, rule))
	c.put(0, "a", "1")
	cfg.Credential = showing(issuer.Token(nil)).Credential
	require.Equal(t, "1", c.read("a", online(t, cfg, group).group.View))
}

// A node that was accepted, and has not joined yet, gets the lower right of the old rule and the new one.
func TestRuleIsReplaced(t *testing.T) {
	t.Parallel()
	for _, rights := range [][2]logmesh.Right{{logmesh.RightRead, logmesh.RightOperate}, {logmesh.RightOperate, logmesh.RightRead}} {
		c, issuer, rule := trusting(t, 1, rights[0])
		node := openNode(t, showing(issuer.Token(nil), c.addrs...))
		key, err := node.ShowCredential(testContext(t), logmesh.GroupConfig{})
		require.NoError(t, err)
		rule.Claims, rule.Right = map[string]string{"sub": "another"}, rights[1]
		require.NoError(t, c.group[0].Trust(testContext(t), rule))
		g := joinGroup(t, node, logmesh.GroupConfig{Key: key})
		waitFor(t, g, logmesh.Online)
		m, _ := byPeer(g.Status(), node.ID())
		require.Equal(t, logmesh.RightRead, m.Right)
		require.NotContains(t, strings.Join(logmesh.TicketTo(c.group[0].Status()).Peers, " "), node.ID(), "a reader must not get the tokens of others")
	}
}

// A former member that may not return comes back with a new token.
func TestReturnWithANewToken(t *testing.T) {
	t.Parallel()
	c, issuer, rule := trusting(t, 1, logmesh.RightRead)
	cfg, ctx := showing(issuer.Token(nil), c.addrs...), testContext(t)
	cfg.Data = t.TempDir()
	node := online(t, cfg, logmesh.GroupConfig{})
	require.NoError(t, node.group.Leave(ctx))
	require.NoError(t, node.Close())
	require.NoError(t, c.group[0].Revoke(ctx, rule.Name))
	require.NoError(t, c.group[0].Trust(ctx, rule))
	cfg.Credential = showing(issuer.Token(nil)).Credential
	online(t, cfg, logmesh.GroupConfig{})
}

// The permit of a member makes a replica, too. After the removal of that, it admits nobody.
func TestRemovedReplicaLosesItsPermit(t *testing.T) {
	t.Parallel()
	c, issuer, _ := trusting(t, 1, logmesh.RightWrite)
	cfg := showing(issuer.Token(nil), c.addrs...)
	cfg.Data = t.TempDir()
	node := openNode(t, cfg)
	key, err := node.ShowCredential(testContext(t), logmesh.GroupConfig{})
	require.NoError(t, err)
	require.NoError(t, node.Close())

	cfg.Replica, cfg.Credential = true, showing("").Credential
	replica := online(t, cfg, logmesh.GroupConfig{Key: key, MaxLag: 6 * time.Second})
	require.NoError(t, c.group[0].RemoveReplica(testContext(t), replica.ID()))
	require.NoError(t, replica.Close())
	require.NoError(t, os.RemoveAll(filepath.Join(cfg.Data, "groups")))
	cfg.Replica = false
	member := joinGroup(t, openNode(t, cfg), logmesh.GroupConfig{Key: key})
	require.Equal(t, replica.ID(), member.Node().ID())
	waitFor(t, member, func(s logmesh.Status) bool { return strings.Contains(s.Detail, "no valid invitation") })
}
