package integration_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/status"
)

// restrictedFleet returns a restricted group with one voter, and a ticket for replicas with the name shops.
func restrictedFleet(t *testing.T, i logmesh.Invitation) (*cluster, *logmesh.Group, logmesh.Ticket) {
	t.Helper()
	c := newCluster(t, 1)
	require.NoError(t, c.group[0].Restrict(testContext(t)))
	i.Name, i.Replica = "shops", true
	ticket, err := c.group[0].Invite(testContext(t), i)
	require.NoError(t, err)
	return c, c.group[0], ticket
}

// inviteReplica opens a replica that has the ticket, and joins the group.
func (c *cluster) inviteReplica(dir string, ticket logmesh.Ticket) guest {
	c.t.Helper()
	node := openNode(c.t, logmesh.Config{Data: dir, Peers: []string{ticket.String()}, Replica: true})
	return guest{node, joinGroup(c.t, node, logmesh.GroupConfig{Key: ticket.Key, MaxLag: 6 * time.Second})}
}

// A ticket for replicas admits no member, and as many replicas as it says. They have its right until an operator changes that.
func TestTicketForReplicas(t *testing.T) {
	t.Parallel()
	c, operator, ticket := restrictedFleet(t, logmesh.Invitation{})
	ctx := testContext(t)
	c.put(0, "a", "1")
	member := c.invite(ticket)
	waitFor(t, member.group, func(s logmesh.Status) bool { return strings.Contains(s.Detail, "admits only replicas") })

	reader := c.inviteReplica(t.TempDir(), ticket)
	waitFor(t, reader.group, logmesh.Online)
	require.Equal(t, "1", c.read("a", reader.group.View))
	var denied *logmesh.DeniedError
	_, err := put(ctx, reader.group, "a", "2")
	require.ErrorAs(t, err, &denied)
	require.Equal(t, logmesh.DeniedError{Peer: reader.ID(), Has: logmesh.RightRead, Need: logmesh.RightWrite}, *denied)

	require.ErrorContains(t, operator.SetRight(ctx, reader.ID(), logmesh.RightOperate, 0), "a replica may read or write")
	require.NoError(t, operator.SetRight(ctx, reader.ID(), logmesh.RightWrite, 0))
	require.Equal(t, "1", c.read("a", reader.group.View), "the replica has its new row now")
	_, err = put(ctx, reader.group, "a", "2")
	require.NoError(t, err)
	err = reader.group.Update(ctx, func(tx *machine.Tx) error {
		access.SetReplica(machine.StateTx(tx), codec.LogID{}, "friend", codec.Grant{Right: codec.RightWrite})
		return nil
	})
	require.ErrorContains(t, err, "right to operate")

	second := c.inviteReplica(t.TempDir(), ticket)
	waitFor(t, second.group, func(s logmesh.Status) bool { return strings.Contains(s.Detail, "as many nodes as it may") })
	rights, err := operator.Access(ctx)
	require.NoError(t, err)
	require.Len(t, rights.Members, 1)
	i := rights.Invitations[0]
	require.Equal(t, []any{true, 1, 1}, []any{i.Replica, i.Nodes, i.Used})
}

// A replica that is removed or revoked stops, and gets no later entry. A revocation of the ticket alone leaves it its right.
func TestRevokedReplicasStop(t *testing.T) {
	t.Parallel()
	c, operator, ticket := restrictedFleet(t, logmesh.Invitation{Nodes: logmesh.AnyNodes})
	ctx := testContext(t)
	removed, revoked := c.inviteReplica(t.TempDir(), ticket), c.inviteReplica(t.TempDir(), ticket)
	waitFor(t, removed.group, logmesh.Online)
	waitFor(t, revoked.group, logmesh.Online)
	requireStop := func(replica guest) {
		t.Helper()
		secret := c.put(0, "secret", string(replica.ID()))
		require.ErrorIs(t, waitStopped(t, replica.group, "it does not learn that it was removed"), logmesh.ErrRemoved)
		require.Less(t, replica.group.Status().Committed, secret.Index)
	}

	require.ErrorContains(t, operator.RemoveReplica(ctx, "unknown"), "has admitted no replica")
	require.NoError(t, operator.RemoveReplica(ctx, removed.ID()))
	requireStop(removed)

	require.NoError(t, operator.Revoke(ctx, "shops"))
	c.put(0, "a", "1")
	require.Equal(t, "1", c.read("a", revoked.group.View))
	require.NoError(t, operator.RevokeNodes(ctx, "shops"))
	requireStop(revoked)
}

// KeyStatus shows an admitted replica that is off during a change of keys, until it is back with the new key.
func TestKeyChangeWaitsForReplicas(t *testing.T) {
	t.Parallel()
	c, operator, ticket := restrictedFleet(t, logmesh.Invitation{})
	dir, next := t.TempDir(), logmesh.NewKey()
	replica := c.inviteReplica(dir, ticket)
	waitFor(t, replica.group, logmesh.Online)
	requireKeys := func(keys ...string) {
		t.Helper()
		want := []status.ReplicaKeys{{Keys: append([]string{}, keys...), Count: 1, Examples: []logmesh.PeerID{replica.ID()}}}
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			assert.Equal(t, want, operator.KeyStatus(testContext(c.t)).Replicas)
		}, longtest.Patience, 50*time.Millisecond)
	}
	requireKeys(logmesh.KeyName(c.key))

	require.NoError(t, replica.Close())
	require.NoError(t, operator.SetKeys(c.key, next))
	requireKeys()

	replica = c.inviteReplica(dir, ticket)
	waitFor(t, replica.group, logmesh.Online)
	require.NoError(t, replica.group.SetKeys(next))
	requireKeys(logmesh.KeyName(next))
	require.NoError(t, operator.SetKeys(next))
	c.put(0, "a", "1")
	require.Equal(t, "1", c.read("a", replica.group.View))
}

// Readmit and RevokeNodes handle more replicas than one transaction takes. An exception lasts.
func TestReadmitFleet(t *testing.T) {
	t.Parallel()
	const count = access.MaxBatch + 10
	c, operator, _ := restrictedFleet(t, logmesh.Invitation{})
	ctx := testContext(c.t)
	device := func(i int) logmesh.PeerID { return logmesh.PeerID(fmt.Sprintf("%052d", i)) }
	require.NoError(t, operator.Update(ctx, func(tx *machine.Tx) error {
		for i := range count {
			access.SetReplica(machine.StateTx(tx), codec.LogID{1}, device(i), codec.Grant{Right: codec.RightRead, Invitation: "ended"})
		}
		return nil
	}))
	require.NoError(t, operator.RemoveReplica(ctx, device(0)))
	former, err := operator.FormerReplicas(ctx)
	require.NoError(t, err)
	require.Len(t, former, count-1)

	_, err = operator.Readmit(ctx, "mistyped")
	require.ErrorContains(t, err, "has admitted no replica mistyped")
	n, err := operator.Readmit(ctx, device(1))
	require.NoError(t, err)
	require.Equal(t, count-2, n)
	n, err = operator.Readmit(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
	replicas, err := operator.Replicas(ctx)
	require.NoError(t, err)
	require.Equal(t, count-2, replicas.Absent)

	require.NoError(t, operator.RevokeNodes(ctx, "ended"))
	replicas, err = operator.Replicas(ctx)
	require.NoError(t, err)
	require.Empty(t, replicas.List)
}
