package logmeshtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine"
)

var (
	notes = machine.New("notes")
	texts = collections.NewMap[string, int](notes, "texts")
)

func set(ctx context.Context, g machine.Host, key string, n int) error {
	return g.Update(ctx, func(tx *machine.Tx) error {
		texts.Set(tx, key, n)
		return nil
	})
}

func requireNumber(t *testing.T, g machine.Host, key string, want int) {
	t.Helper()
	require.NoError(t, g.View(t.Context(), func(v machine.View) error {
		n, _ := texts.Get(v, key)
		require.Equal(t, want, n)
		return nil
	}))
}

func TestKillAndRestart(t *testing.T) {
	t.Parallel()
	g := logmeshtest.New(t, 3, notes)
	for i := range 3 {
		g.Kill(i)
		require.NoError(t, set(t.Context(), g.Member((i+1)%3), "n", i))
		g.Restart(i)
		requireNumber(t, g.Member(i), "n", i)
	}
}

func TestPartAndHeal(t *testing.T) {
	t.Parallel()
	g := logmeshtest.New(t, 3, notes)
	g.Part(0)
	require.NoError(t, set(t.Context(), g.Member(1), "n", 1))
	short, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	require.Error(t, set(short, g.Member(0), "m", 1), "it is alone")
	g.Kill(0)
	g.Restart(0)
	g.Heal()
	requireNumber(t, g.Member(0), "n", 1)
}

func TestInvite(t *testing.T) {
	t.Parallel()
	g := logmeshtest.New(t, 3, notes)
	reader := g.Invite(logmesh.Invitation{})
	require.NoError(t, set(t.Context(), g.Member(1), "n", 1))
	requireNumber(t, reader, "n", 1)
	var denied *logmesh.DeniedError
	require.ErrorAs(t, set(t.Context(), reader, "n", 2), &denied)
	require.Equal(t, logmesh.DeniedError{Peer: reader.Node().ID(), Has: logmesh.RightRead, Need: logmesh.RightWrite}, *denied)

	g.Part(2)
	writer := g.Invite(logmesh.Invitation{Right: logmesh.RightWrite})
	require.NoError(t, set(t.Context(), writer, "n", 3))
	away, err := writer.Members().Find(string(g.Member(2).Node().ID()))
	require.NoError(t, err)
	require.False(t, away.Connected)
	g.Kill(4)
	g.Restart(4)
	require.NoError(t, set(t.Context(), g.Member(4), "n", 4))
	g.Heal()
	requireNumber(t, g.Member(2), "n", 4)
}

// Two versions of a program share a group. The old one keeps the field that it lacks, and the new one runs its procedure
// under either leader.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	type oldUser struct{ Name string }
	type newUser struct{ Name, Mail string }
	v1, v2 := machine.New("app"), machine.New("app")
	oldUsers, newUsers := collections.NewMap[int, oldUser](v1, "users"), collections.NewMap[int, newUser](v2, "users")
	version := machine.Define(v1, "version", func(*machine.Tx, int) (int, error) { return 1, nil })
	machine.Define(v2, "version", func(*machine.Tx, int) (int, error) { return 2, nil })
	setMail := machine.Define(v2, "mail", func(tx *machine.Tx, mail string) (before newUser, _ error) {
		before, _ = newUsers.Get(tx, 1)
		newUsers.Set(tx, 1, newUser{before.Name, mail})
		return before, nil
	})
	g := logmeshtest.New(t, 3, v1)
	leads := func(node, want int) {
		require.EventuallyWithT(t, func(c *assert.CollectT) { // a busy machine may cause an election
			g.Lead(node)
			got, err := version.Call(t.Context(), g.Member(2), 0)
			require.NoError(c, err)
			require.Equal(c, want, got)
		}, time.Minute, time.Millisecond)
	}
	g.Upgrade(0, v2)
	leads(1, 1)
	_, err := setMail.Call(t.Context(), g.Member(0), "ada@example.org")
	require.NoError(t, err)
	require.NoError(t, g.Member(1).Update(t.Context(), func(tx *machine.Tx) error {
		oldUsers.Set(tx, 1, oldUser{"Ada"})
		return nil
	}))
	leads(0, 2)
	before, err := setMail.Call(t.Context(), g.Member(0), "")
	require.NoError(t, err)
	require.Equal(t, newUser{"Ada", "ada@example.org"}, before)
	g.Upgrade(0, v1)
	leads(0, 1)
}
