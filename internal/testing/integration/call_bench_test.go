package integration_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/admin"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine"
)

// BenchmarkClientCalls raises one counter with 100 callers of package client, through a follower of three voters. The
// reference is 100 callers on that follower. Nodes and clients share one process. So the bare server, which only answers,
// shows the ratio that HTTP itself allows. Run it with -benchtime 1x.
func BenchmarkClientCalls(b *testing.B) {
	m := machine.New("m")
	counter := collections.NewCell[int](m, "counter")
	next := machine.Define(m, "next", func(tx *machine.Tx, by int) (int, error) {
		n, _ := counter.Get(tx)
		counter.Set(tx, n+by)
		return n + by, nil
	})
	g := logmeshtest.New(b, 3, m)
	g.Lead(0)
	member := g.Member(1)
	bare := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"result":1,"index":1}`) }
	for i, handler := range []http.Handler{admin.New(member.Node(), member, admin.Options{}), http.HandlerFunc(bare)} {
		b.Run("server="+[]string{"node", "bare"}[i], func(b *testing.B) {
			server := httptest.NewServer(handler)
			defer server.Close()
			c, err := client.New(client.Config{Addrs: []string{server.URL}})
			require.NoError(b, err)
			defer c.Close()
			compareRates(b, 100, func(int) func() error {
				return func() error { _, err := client.Call[int](b.Context(), c, "m.next", 1); return err }
			}, func(int) func() error {
				return func() error { _, err := next.Call(b.Context(), member, 1); return err }
			})
		})
	}
}
