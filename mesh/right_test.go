package mesh_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/mesh/meshtest"
)

// The server's Function.Right counts, at each call on a connection. A denied call fails at once unless another server takes it.
func TestFunctionRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net meshtest.Network
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var all sync.WaitGroup
		defer time.Sleep(time.Minute) // the last frames arrive
		defer all.Wait()
		defer cancel()
		serve := func(p mesh.Peer, right codec.Right) {
			host := net.Node(p).Group("g")
			all.Go(func() {
				_ = mesh.Function[bool, mesh.Peer]{Name: "who", Right: right}.Serve(ctx, host, func(ctx context.Context, _ bool) (mesh.Peer, error) {
					return mesh.Caller(ctx), nil
				})
			})
			synctest.Wait()
		}
		me := net.Node(mesh.Peer{ID: "me", Right: codec.RightOperate, Invitation: "shops"})
		host := me.Group("g")
		call := func(right codec.Right) (mesh.Peer, error) {
			me.SetRight(right)
			return mesh.Function[bool, mesh.Peer]{Name: "who", Right: codec.RightRead}.Call(ctx, host, true)
		}
		serve(mesh.Peer{ID: "near"}, 0)
		for _, right := range []codec.Right{codec.RightOperate, codec.RightWrite} {
			p, err := call(right)
			require.NoError(t, err)
			require.Equal(t, right, p.Right)
			require.Equal(t, "shops", p.Invitation)
		}
		began := time.Now()
		_, err := call(codec.RightRead)
		require.ErrorIs(t, err, mesh.ErrDenied)
		require.ErrorContains(t, err, "needs the right write")
		require.Zero(t, time.Since(began))

		serve(mesh.Peer{ID: "far", RTT: time.Second}, codec.RightRead)
		p, err := call(codec.RightRead)
		require.NoError(t, err)
		require.Equal(t, codec.RightRead, p.Right)
	})
}
