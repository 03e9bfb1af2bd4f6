package integration_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/status"
)

// says waits until the status of a group is as it should be.
func says(t *testing.T, g *logmesh.Group, what string, ok func(logmesh.Status) bool) {
	t.Helper()
	require.Eventually(t, func() bool { return ok(g.Status()) }, longtest.Patience, 20*time.Millisecond, "%s: %+v", what, g.Status())
}

// missing returns a condition: there is no quorum because the given voters are missing.
func missing(voters ...codec.PeerID) func(logmesh.Status) bool {
	slices.Sort(voters)
	return func(s logmesh.Status) bool {
		return s.Leader == "" && s.NoQuorum != nil && slices.Equal(s.NoQuorum.Missing, voters) &&
			slices.ContainsFunc(s.Alerts, func(a logmesh.Alert) bool { return a.ID == status.AlertNoQuorum })
	}
}

// Standbys never stand for election. When the only voter is gone they say so all the
// same, and do not show it as the leader.
func TestStandbysMissTheOnlyVoter(t *testing.T) {
	t.Parallel()
	key := logmesh.NewKey()
	a := openNode(t, logmesh.Config{})
	joinGroup(t, a, logmesh.GroupConfig{Key: key, Found: true, Voters: 1})
	_, gb := member(t, key, false, a.Addrs()...)
	_, gc := member(t, key, false, a.Addrs()...)
	for _, g := range []*logmesh.Group{gb, gc} {
		waitFor(t, g, logmesh.Members(3))
	}
	require.NoError(t, a.Close())
	says(t, gb, "the only voter is missing", missing(a.ID()))
	says(t, gc, "the only voter is missing", missing(a.ID()))
}

// A node that cannot join because most voters are down names them.
func TestJoinerNamesMissingVoters(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	b, d := c.nodes[1].ID(), c.nodes[2].ID()
	c.stop(1)
	c.stop(2)
	_, g := member(t, c.key, false, c.addrs[0])
	says(t, g, "two of three voters are missing", missing(b, d))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	s, err := g.Wait(ctx, logmesh.Online)
	require.Equal(t, logmesh.PhaseJoining, s.Phase)
	require.ErrorContains(t, err, b.Short())
	require.ErrorContains(t, err, d.Short())
}

// If the peers that a node was told to join take no part in the group, it joins the members that
// it finds through them.
func TestJoinThroughAStranger(t *testing.T) {
	t.Parallel()
	stranger := openNode(t, logmesh.Config{})
	key := logmesh.NewKey()
	a, ga := member(t, key, true, stranger.Addrs()...)
	waitFor(t, ga, logmesh.Online)
	_, gb := member(t, key, false, stranger.Addrs()...)
	says(t, gb, "it names the member", func(s logmesh.Status) bool { return strings.Contains(s.Detail, a.ID().Short()) })
	waitFor(t, gb, logmesh.Members(2))
}
