package disk_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

// BenchmarkCheckpoint cuts and hashes a million rows of 128 bytes, reads the pages, and stores them in another
// database.
func BenchmarkCheckpoint(b *testing.B) {
	const rows = 1_000_000
	s, err := disk.Open(vfs.Default, b.TempDir(), 100, quiet, has)
	require.NoError(b, err)
	chain := state.Chain{}
	var log []codec.Entry
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 128)
	for i := range rows {
		c := codec.Command{Session: 2, Seq: uint64(i + 1), Low: uint64(i + 1)}
		key := state.Prefix("m", "t") + fmt.Sprintf("key/%08d", i)
		_, _ = random.Read(value) // it never fails
		log = append(log, codec.Entry{Index: codec.Index(i + 1), Term: 1, Kind: codec.KindCommand, Data: chain.Set(nil, c, key, value)})
		if len(log) == 10_000 {
			require.NoError(b, s.Apply(time.Now(), log, nil))
			log = log[:0]
		}
	}
	copied, err := s.Keep()
	require.NoError(b, err)
	var c *state.Checkpoint
	each := func(name string, f func(b *testing.B)) {
		b.Run(name, func(b *testing.B) {
			for range b.N {
				f(b)
			}
			b.ReportMetric(rows*float64(b.N)/b.Elapsed().Seconds(), "rows/s")
		})
	}
	each("cut", func(b *testing.B) {
		c, err = state.NewCheckpoint(copied, &state.Origin{At: state.Position{Index: rows}, Entries: make([]codec.Entry, rows)}, nil)
		require.NoError(b, err)
	})
	buf := new([]byte)
	each("read", func(b *testing.B) {
		for n := range c.Pages {
			_, err := c.Encoded(n, buf)
			require.NoError(b, err)
		}
	})
	each("store", func(b *testing.B) {
		in, err := s.Receive(codec.Checkpoint{Index: codec.Index(b.N)})
		require.NoError(b, err)
		for n := range c.Pages {
			if n == 0 {
				continue
			}
			page, err := c.Encoded(n, new([]byte))
			require.NoError(b, err)
			require.NoError(b, in.Add([][]byte{page}))
		}
		require.NoError(b, in.Close())
	})
}
