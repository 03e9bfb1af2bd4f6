package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/machine"
)

func TestUsersHaveTheirRights(t *testing.T) {
	server, err := logmesh.Open(t.Context(), logmesh.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	office, err := openOffice(t.Context(), server)
	require.NoError(t, err)
	login := func(name, password string) *logmesh.Group {
		member, err := join(t.Context(), server.Addrs(), name+":"+password)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, member.Node().Close()) })
		return member
	}
	refused := func(name, password string) {
		_, err := join(t.Context(), server.Addrs(), name+":"+password)
		require.ErrorContains(t, err, "wrong name or password")
	}
	refused("ada", "black tea")
	refused("eve", "")

	ada, again, bob := login("ada", "green tea"), login("ada", "green tea"), login("bob", "black tea")
	require.NoError(t, setPrice(t.Context(), ada, "tea", 250))
	require.NoError(t, bob.View(t.Context(), func(v machine.View) error {
		cents, _ := prices.Get(v, "tea")
		require.Equal(t, 250, cents)
		return nil
	}))
	require.ErrorAs(t, setPrice(t.Context(), bob, "tea", 1), new(*logmesh.DeniedError))

	require.NoError(t, office.dismiss(t.Context(), "ada"))
	for _, node := range []*logmesh.Group{ada, again} {
		<-node.Done()
		require.ErrorIs(t, node.Err(), logmesh.ErrRemoved)
	}
	refused("ada", "green tea")
	require.NoError(t, bob.View(t.Context(), func(machine.View) error { return nil }), "bob stays")
}
