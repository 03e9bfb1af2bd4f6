package groupdir

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const scrubbedBytes = 8 * 300 << 10 // of the log, and of the rows

// scrubbed is a member on the disk, with a Scrub.
type scrubbed struct {
	*Member
	t      *testing.T
	dir    string
	scrub  *Scrub
	bytes  atomic.Int64
	passes atomic.Int64
}

func newScrubbed(t *testing.T) *scrubbed {
	x := &scrubbed{t: t, dir: t.TempDir()}
	x.open()
	require.NoError(t, Found(x.Ledger, "peer", nil, 1, [codec.FoundingNonce]byte{1}))
	log, err := x.Ledger.Entries(1, 2, 1<<20)
	require.NoError(t, err)
	var chain state.Chain
	for i := range uint64(8) {
		value := make([]byte, scrubbedBytes/8)
		_, _ = rand.Read(value)
		data := chain.Set(nil, codec.Command{Session: 2, Seq: i + 1, Low: i + 1}, state.Prefix("m", "t")+string(rune('a'+i)), value)
		log = append(log, codec.Entry{Index: codec.Index(i + 2), Term: 1, Kind: codec.KindCommand, Data: data})
	}
	require.NoError(t, x.Ledger.Save(log[1:], &codec.HardState{Term: 1, Commit: 9}, true))
	_, err = x.Ledger.Seal(9)
	require.NoError(t, err)
	require.NoError(t, x.State.Apply(time.Now(), log, nil))
	require.NoError(t, x.Close())
	x.open()
	t.Cleanup(func() { require.NoError(t, x.Close()) })
	return x
}

func (x *scrubbed) open() {
	var err error
	x.Member, err = Open(ledger.Options{Dir: x.dir, Group: codec.GroupID{1}, Peer: "peer"})
	require.NoError(x.t, err)
	require.NoError(x.t, x.OpenRows(nil))
}

// start starts a Scrub. read is called for each of its reads.
func (x *scrubbed) start(read func()) {
	x.scrub = NewScrub(x.Member)
	x.scrub.Read = func(n int) { x.bytes.Add(int64(n)); read() }
	x.scrub.Ended = func() { x.passes.Add(1) }
	x.scrub.Start()
}

// rot flips a bit in the middle of the largest table in a directory of the member.
func (x *scrubbed) rot(dir string) {
	names, _ := filepath.Glob(filepath.Join(x.dir, dir, "*.sst"))
	var name string
	var data []byte
	for _, other := range names {
		if b, _ := os.ReadFile(other); len(b) > len(data) {
			name, data = other, b
		}
	}
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	require.NoError(x.t, err)
	_, err = f.WriteAt([]byte{data[len(data)/2] ^ 1}, int64(len(data)/2))
	require.NoError(x.t, err)
	require.NoError(x.t, f.Close())
}

// S3: a pass reads everything after the start, and slowly once a week. It finds what has changed since.
func TestScrub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newScrubbed(t)
		x.start(func() {})
		defer x.scrub.Stop()
		synctest.Wait()
		require.Zero(t, x.bytes.Load(), "the start does not wait for it")
		time.Sleep(time.Minute) // in a bubble
		require.EqualValues(t, 1, x.passes.Load())
		require.InEpsilon(t, 3*scrubbedBytes, x.bytes.Swap(0), 0.05, "the log's files, its blocks, and the rows")

		time.Sleep(scrubEvery - time.Minute + scrubAfter + 100*time.Millisecond) // in a bubble
		require.InDelta(t, scrubRate/10, x.bytes.Load(), scrubbedBytes/8)
		time.Sleep(time.Minute) // in a bubble
		require.EqualValues(t, 2, x.passes.Load())
		require.NoError(t, x.Ledger.Damaged())
		require.NoError(t, x.State.Files().Damaged())

		x.rot("pebble")
		x.rot("state/1")
		time.Sleep(scrubEvery) // in a bubble
		require.ErrorContains(t, x.Ledger.Damaged(), "checksum mismatch")
		require.ErrorContains(t, x.State.Files().Damaged(), "checksum mismatch")
	})
}

// A node that never runs for a whole pass finds damage in what a pass reads last.
func TestScrubGoesOnAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newScrubbed(t)
		x.rot("state/1")
		for range 3 {
			x.bytes.Store(0)
			x.start(func() {
				if x.bytes.Load() > scrubbedBytes*5/4 {
					x.scrub.stop()
				}
			})
			time.Sleep(time.Minute) // in a bubble
			x.scrub.Stop()
			if x.State.Files().Damaged() != nil {
				require.Zero(t, x.passes.Load())
				return
			}
		}
		t.Fatal("each pass begins anew")
	})
}
