package integration_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/admin"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine"
)

// A program makes a token with a scope, and package client uses it at another node until it is revoked.
func TestScopedToken(t *testing.T) {
	t.Parallel()
	shop := machine.New("shop")
	config := collections.NewMap[string, string](shop, "config")
	set := func(tx *machine.Tx, key string) (bool, error) { config.Set(tx, key, "on"); return true, nil }
	reset := machine.Define(shop, "reset", set).Right(logmesh.RightRead)
	machine.Define(shop, "order", set)
	machine.Define(shop, "report", func(tx *machine.Tx, part string) (bool, error) {
		return set(tx, tx.Caller().Token+"/"+part)
	}).Right(logmesh.RightRead)
	g, ctx := logmeshtest.New(t, 2, shop), t.Context()
	operator, other := g.Member(0), g.Member(1)
	server := httptest.NewServer(admin.New(other.Node(), other, admin.Options{}))
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections) // otherwise Close would wait for streams

	for want, scope := range map[string]logmesh.Scope{
		"the scope is empty": {Tables: []string{}}, "a prefix needs a table": {Prefix: "oslo/", Calls: []string{"shop.report"}},
		"machine.table": {Tables: []string{"config"}}, "machine.procedure": {Calls: []string{"shop."}}, "printable": {Tables: []string{""}},
		"wildcards": {Tables: []string{"shop.config"}, Prefix: "oslo/*"}, "without commas": {Tables: []string{"shop.a,shop.b"}},
		"quotes": {Tables: []string{"shop.config"}, Prefix: `"oslo/"`}, "at most 64": {Calls: slices.Repeat([]string{"a.b"}, 65)},
		"1 to 256 bytes":                       {Tables: []string{"shop.config"}, Prefix: strings.Repeat("x", 257)},
		`"logmesh.answers": it belongs`:        {Tables: []string{"logmesh.answers"}},
		`"logmesh.access.tokens": it belongs`:  {Tables: []string{"logmesh.access.tokens"}},
		`"logmesh.put": it belongs to logmesh`: {Tables: []string{"logmesh.kv"}, Prefix: "oslo/", Calls: []string{"logmesh.put"}},
	} {
		_, err := operator.NewScopedToken(ctx, "oslo", logmesh.RightRead, scope, 0)
		require.ErrorAs(t, err, new(*logmesh.RefusedError))
		require.ErrorContains(t, err, want)
	}

	scope := logmesh.Scope{Tables: []string{"shop.config"}, Prefix: "oslo/", Calls: []string{"shop.report", "shop.order"}}
	token, err := operator.NewScopedToken(ctx, "oslo", logmesh.RightRead, scope, 0)
	require.NoError(t, err)
	name, right, got, err := other.CheckScopedToken(ctx, token)
	require.NoError(t, err)
	require.Equal(t, []any{"oslo", logmesh.RightRead, &scope}, []any{name, right, got})
	name, right, ok := other.TokenRight(token)
	require.Equal(t, []any{"", logmesh.Right(0), false}, []any{name, right, ok})
	_, right, err = other.CheckToken(ctx, token)
	require.ErrorAs(t, err, new(*logmesh.RefusedError))
	require.Zero(t, right)

	c, err := client.New(client.Config{Addrs: []string{server.URL}, Token: token})
	require.NoError(t, err)
	defer c.Close()
	_, err = reset.Call(ctx, operator, "bergen/door")
	require.NoError(t, err)
	_, err = client.Call[bool](ctx, c, "shop.report", "door")
	require.NoError(t, err)
	_, err = client.Call[bool](ctx, c, "shop.reset", "oslo/door")
	require.ErrorIs(t, err, client.ErrDenied)
	_, err = client.Call[bool](ctx, c, "shop.order", "oslo/tea")
	require.ErrorContains(t, err, "may read, not write", "a scope adds nothing to the right")
	require.ErrorIs(t, c.Put(ctx, "oslo/door", nil), client.ErrDenied)
	table := client.Table[string, string]{Machine: "shop", Name: "config"}
	_, _, err = table.Get(ctx, c, "bergen/door")
	require.ErrorIs(t, err, client.ErrDenied)

	rows, revoked := map[string]string{}, false
	for change, err := range table.Watch(ctx, c) {
		if err != nil {
			require.ErrorIs(t, err, client.ErrUnauthorized)
			break
		}
		if change.Apply(rows); change.Kind == client.Ready && !revoked {
			revoked = true
			require.NoError(t, other.Revoke(ctx, "oslo"))
			_, err = reset.Call(ctx, other, "oslo/late")
			require.NoError(t, err)
		}
	}
	require.Equal(t, map[string]string{"oslo/door": "on"}, rows)
}
