package logmesh_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// restrictedGroup returns the only member of a new restricted group.
func restrictedGroup(ctx context.Context, t *testing.T, key []byte) *logmesh.Group {
	n, err := logmesh.Open(ctx, logmesh.Config{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = n.Close() })
	g, err := n.Join(ctx, logmesh.GroupConfig{Key: key, Found: true, Voters: 1})
	require.NoError(t, err)
	require.NoError(t, g.Restrict(ctx))
	return g
}

// A program that joined by a ticket starts again without it, also in the middle of a change of the key.
func TestRestartWithoutTicket(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Patience)
	defer cancel()
	old, next, other, last, dir := logmesh.NewKey(), logmesh.NewKey(), logmesh.NewKey(), logmesh.NewKey(), t.TempDir()
	founder := restrictedGroup(ctx, t, old)
	invite := func() string {
		ticket, err := founder.Invite(ctx, logmesh.Invitation{})
		require.NoError(t, err)
		return ticket.String()
	}
	var n *logmesh.Node
	join := func(peers ...string) (*logmesh.Group, error) {
		if n != nil {
			require.NoError(t, n.Close())
		}
		var err error
		n, err = logmesh.Open(ctx, logmesh.Config{Data: dir, Peers: peers, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		return n.Join(ctx, logmesh.GroupConfig{})
	}
	defer func() { _ = n.Close() }()
	restart := func(want [][]byte, peers ...string) *logmesh.Group {
		t.Helper()
		g, err := join(peers...)
		require.NoError(t, err)
		_, err = g.Wait(ctx, logmesh.Online)
		require.NoError(t, err)
		var names []string
		for _, key := range want {
			names = append(names, logmesh.KeyName(key))
		}
		require.Equal(t, names, g.KeyStatus(ctx).Keys)
		return g
	}

	ticket := invite()
	restart([][]byte{old}, ticket)
	require.NoError(t, restart([][]byte{old}).SetKeys(old, next))
	require.NoError(t, founder.SetKeys(old, next))
	restart([][]byte{old, next})
	ticket = invite()
	restart([][]byte{old, next}, ticket)
	require.NoError(t, founder.SetKeys(next, other))
	require.NoError(t, restart([][]byte{old, next}).SetKeys(other))
	restart([][]byte{other}, ticket) // the old ticket does not bring its key back

	require.NoError(t, n.Close())
	require.NoError(t, founder.SetKeys(last)) // while the node is away
	restart([][]byte{last}, invite())

	files, err := filepath.Glob(filepath.Join(dir, "*.keys"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files[0], nil, 0o600))
	_, err = join()
	require.ErrorContains(t, err, "is damaged: give a ticket")
	require.NoError(t, os.Remove(files[0])) // as in a directory of an older version
	_, err = join()
	require.ErrorContains(t, err, "does not have its key")
	require.NotContains(t, err.Error(), "NewKey")
}

// A ticket has the newest key of its time. Access shows when the group no longer accepts that.
func TestTicketWithOldKey(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Patience)
	defer cancel()
	old, next := logmesh.NewKey(), logmesh.NewKey()
	g := restrictedGroup(ctx, t, old)
	useless := func() (names []string) {
		a, err := g.Access(ctx)
		require.NoError(t, err)
		for _, i := range a.Invitations {
			if i.OldKey {
				names = append(names, i.Name+" "+i.Key)
			}
		}
		return names
	}
	_, err := g.Invite(ctx, logmesh.Invitation{Name: "before"})
	require.NoError(t, err)
	require.NoError(t, g.SetKeys(old, next))
	_, err = g.Invite(ctx, logmesh.Invitation{Name: "during"})
	require.NoError(t, err)
	require.Empty(t, useless())
	require.NoError(t, g.SetKeys(next))
	require.Equal(t, []string{"before " + logmesh.KeyName(old)}, useless())
}
