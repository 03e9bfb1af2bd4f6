package bench

import (
	"context"
	"log/slog"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/p2p"
)

// Every bench uses this name for its network and group, and this group key.
const name = "bench"

var (
	groupKey = make([]byte, p2p.GroupKeySize)
	groupID  = codec.GroupIDOf(codec.NetworkIDOf(name), name)
)

// place is a node's directory. If it is empty, the node is in memory.
type place string

// openNode opens the node of a place, on loopback TCP.
func (p place) openNode(ctx context.Context, log *slog.Logger, peers ...string) (*logmesh.Node, error) {
	return logmesh.Open(ctx, logmesh.Config{Network: name, Data: string(p), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Peers: peers, Logger: log})
}

func groupConfig() logmesh.GroupConfig { return logmesh.GroupConfig{Name: name, Key: groupKey} }

// open opens the log of a peer's node.
func (p place) open(peer codec.PeerID) (*groupdir.Member, error) {
	return groupdir.Open(ledger.Options{Group: groupID, Peer: peer, Memory: p == "", Dir: groupdir.Path(string(p), name)})
}
