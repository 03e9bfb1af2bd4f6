package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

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
		l, err := ledger.Open(ledger.Options{FS: fs, Dir: "/d", Group: testGroup, Peer: self, Fold: consensus.Fold, Logger: discard()})
		require.NoError(t, err)
		require.NoError(t, groupdir.Found(l, self, nil, 1, [codec.FoundingNonce]byte{1}))
		x := newLoneOn(t, l, &fakeNetwork{})
		x.execute("before")
		seq := uint64(1)
		propose := func() codec.CallStatus {
			seq++
			command := codec.AppendCommand(nil, codec.Command{Session: codec.SessionID(x.client.session.Load()), Seq: seq, Low: 1, Payload: echo("more")})
			return x.Called(x.context(), self, &codec.Propose{Commands: [][]byte{command}}).Status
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
