package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// Fault S6: a leader whose disk is nearly full takes no writes, reports that, and
// answers reads. It continues when there is room.
func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		l, err := ledger.Open(ledger.Options{FS: fs, Dir: "/d", Group: actortest.Group, Peer: actortest.Self, Fold: consensus.Fold, Logger: actortest.Discard()})
		require.NoError(t, err)
		require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
		x := newLoneOn(t, l, &actortest.Network{})
		session := x.execute("before").Session
		seq := uint64(1)
		propose := func() codec.CallStatus {
			seq++
			command := codec.AppendCommand(nil, codec.Command{Session: session, Seq: seq, Low: 1, Payload: actortest.Echo("more")})
			return x.Called(x.context(), actortest.Self, &codec.Propose{Commands: [][]byte{command}}).Status
		}
		require.Equal(t, codec.CallOK, propose())

		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1})
		time.Sleep(2 * time.Second)
		require.Equal(t, codec.CallNoQuorum, propose())
		require.True(t, x.Status().Full)
		read, err := x.ReadIndex(x.context())
		require.NoError(t, err)
		require.NoError(t, x.Applied(x.context(), read))

		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 40})
		time.Sleep(2 * time.Second)
		require.Equal(t, codec.CallOK, propose())
		require.False(t, x.Status().Full)
	})
}
