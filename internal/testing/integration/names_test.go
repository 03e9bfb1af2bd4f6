package integration_test

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/status"
)

// calls is the condition that a node shows a member under a name.
func calls(peer logmesh.PeerID, name string) logmesh.Condition {
	return func(s logmesh.Status) bool {
		return slices.ContainsFunc(s.Members, func(m logmesh.MemberStatus) bool { return m.Peer == peer && m.Name == name })
	}
}

// joinWith starts a node with a ticket, and waits until it is online.
func joinWith(t *testing.T, cfg logmesh.Config, ticket logmesh.Ticket, member logmesh.GroupConfig) guest {
	t.Helper()
	cfg.Peers, member.Key = []string{ticket.String()}, ticket.Key
	node := openNode(t, cfg)
	g := guest{node, joinGroup(t, node, member)}
	waitFor(t, g.group, logmesh.Online)
	return g
}

// A member has its own name, or that of its invitation or host. It keeps the name while it is away, also on a node that
// restarts and on one that has never met it. The absence of a reader raises no alert.
func TestNamesOfMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	ctx := testContext(t)
	require.NoError(t, c.group[0].Restrict(ctx))
	invite := func(name string, right logmesh.Right) logmesh.Ticket {
		ticket, err := c.group[0].Invite(ctx, logmesh.Invitation{Name: name, Right: right})
		require.NoError(t, err)
		return ticket
	}
	host, err := os.Hostname()
	require.NoError(t, err)
	dir, laptops := t.TempDir(), invite("laptop", logmesh.RightRead)
	reader := joinWith(t, logmesh.Config{Data: dir}, laptops, logmesh.GroupConfig{})
	writer := joinWith(t, logmesh.Config{Data: t.TempDir(), Name: "till-7"}, invite("tills", logmesh.RightWrite), logmesh.GroupConfig{})
	waitFor(t, writer.group, calls(c.nodes[0].ID(), host))
	waitFor(t, c.group[0], calls(writer.ID(), "till-7"))
	require.Equal(t, "laptop", reader.group.Status().Name)

	require.NoError(t, reader.Close())
	laptops.Invitation, laptops.Secret = "", nil
	reader = joinWith(t, logmesh.Config{Data: dir}, laptops, logmesh.GroupConfig{})
	require.Equal(t, "laptop", reader.group.Status().Name, "without the invitation")
	require.NoError(t, reader.Close())
	reader = joinWith(t, logmesh.Config{Data: dir, Name: "renamed"}, laptops, logmesh.GroupConfig{})
	waitFor(t, c.group[0], calls(reader.ID(), "renamed"))

	require.NoError(t, reader.Close())
	require.NoError(t, writer.Close())
	c.stop(0)
	c.start(0)
	down := func(s logmesh.Status) []logmesh.Alert {
		return slices.DeleteFunc(s.Alerts, func(a logmesh.Alert) bool { return a.ID != status.AlertMemberDown })
	}
	waitFor(t, c.group[0], func(s logmesh.Status) bool { return len(down(s)) > 0 })
	alerts := down(c.group[0].Status())
	require.Len(t, alerts, 1)
	require.Contains(t, alerts[0].Text, writer.ID().Short()+" (till-7) is not connected")
	found, err := c.group[0].Members().Find("renamed")
	require.NoError(t, err)
	require.Equal(t, reader.ID(), found.Peer)

	late := joinWith(t, logmesh.Config{}, invite("late", logmesh.RightRead), logmesh.GroupConfig{})
	waitFor(t, late.group, calls(writer.ID(), "till-7"))

	_, err = logmesh.Open(ctx, logmesh.Config{Name: "a\x1b[2J"})
	require.ErrorContains(t, err, "the node's name: it has characters that cannot be printed")
}

// Each member lists the names of replicas, also of a feeder's leaves and of absent ones. A replica knows those of the members.
func TestNamesOfReplicas(t *testing.T) {
	t.Parallel()
	c, operator, ticket := restrictedFleet(t, logmesh.Invitation{Nodes: logmesh.AnyNodes})
	ctx := testContext(t)
	forMember, err := operator.Invite(ctx, logmesh.Invitation{})
	require.NoError(t, err)
	observer := joinWith(t, logmesh.Config{Name: "office"}, forMember, logmesh.GroupConfig{})
	feeder := joinWith(t, logmesh.Config{Data: t.TempDir(), Name: "hub", Replica: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}}, ticket, logmesh.GroupConfig{Feed: 5})
	till := joinWith(t, logmesh.Config{Data: t.TempDir(), Name: "till-7", Replica: true}, ticket, logmesh.GroupConfig{MaxLag: 5 * time.Second})
	waitFor(t, till.group, func(s logmesh.Status) bool { return s.Replica.Parent == feeder.ID() && s.Replica.ParentName == "hub" })
	waitFor(t, till.group, calls(observer.ID(), "office"))
	requireListed := func(on *logmesh.Group, want string) {
		t.Helper()
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			all, err := on.Replicas(ctx)
			require.NoError(t, err)
			i := slices.IndexFunc(all.List, func(r logmesh.ReplicaStatus) bool { return r.Peer == till.ID() })
			require.GreaterOrEqual(t, i, 0)
			assert.Equal(t, want, strings.TrimSpace(all.List[i].Name+" "+all.List[i].ParentName))
		}, longtest.Patience, 50*time.Millisecond)
	}
	requireListed(operator, "till-7 hub")

	require.NoError(t, till.Close())
	require.NoError(t, feeder.Close())
	c.stop(0)
	c.start(0)
	requireListed(c.group[0], "till-7")
	requireListed(observer.group, "till-7")
}

// A producer can wait for replicas with a tag, although they announce nothing.
func TestProducerWaitsForTaggedReplica(t *testing.T) {
	t.Parallel()
	_, server, ticket := restrictedFleet(t, logmesh.Invitation{})
	stream := mesh.Stream[string]{Name: "prices"}
	p, err := stream.Produce(server)
	require.NoError(t, err)
	till := joinWith(t, logmesh.Config{Data: t.TempDir(), Replica: true, Tags: []string{"till", "oslo"}}, ticket, logmesh.GroupConfig{})
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	got := make(chan string, 1)
	go func() {
		defer close(got)
		for item := range stream.Consume(ctx, till.group) {
			got <- item.Value
			return
		}
	}()
	peers, err := p.ConsumersWithTag(ctx, 1, "oslo")
	require.NoError(t, err)
	require.Equal(t, till.ID(), peers[0].ID)
	require.NoError(t, p.Send("tea"))
	require.Equal(t, "tea", <-got)
}
