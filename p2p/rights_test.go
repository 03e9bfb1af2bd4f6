package p2p

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A service learns the right of a peer when it accepts the connection. So the connections end with that right.
func TestLowerRightEndsTheBond(t *testing.T) {
	var lowered atomic.Bool
	a := start(t, 1, func(cfg *GroupConfig) {
		cfg.Right = func(codec.PeerID) (codec.Right, bool) {
			if lowered.Load() {
				return codec.RightWrite, true
			}
			return codec.RightOperate, true
		}
	})
	b := start(t, 2, nil, a)
	bonded(t, a, b)
	old := a.group.bond(b.net.id)
	lowered.Store(true)
	a.group.Know([]codec.Member{{Peer: b.id(), Role: codec.RoleObserver}})
	require.Error(t, old.ctx.Err())
	require.Eventually(t, func() bool { return a.group.bond(b.net.id) != nil }, patience, tick, "a new bond")
}
