package replay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// release stores the blocks [from, to) and sends them to replay, like the storer.
func (x *replaying) release(from, to int, more bool) {
	require.NoError(x.t, x.ledger.Release(uint64(from), x.log.Blocks[from:to]))
	x.Send(Gather(more))
	for block := from; block < to; block++ {
		x.hand(block)
		synctest.Wait()
	}
	x.Send(Advance{To: x.log.Ends[to-1].Index})
	synctest.Wait()
}

func TestReleasesWaitForFurtherOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 7, 100)
		x.release(0, 2, true)
		time.Sleep(gatherTime - time.Millisecond) // in a bubble
		x.release(2, 3, true)
		require.Zero(t, x.view.Load().Applied)
		time.Sleep(time.Millisecond) // in a bubble
		x.requireApplied(3)

		x.hand(3) // from Raft, after the session has failed
		x.requireApplied(4)
		require.NoError(t, x.ledger.Release(3, x.log.Blocks[3:4]))

		x.release(4, 5, true)
		require.Equal(t, x.log.Ends[3].Index, x.view.Load().Applied)
		x.release(5, 7, false)
		x.requireApplied(7)
	})
}

// With little memory the storer would wait for credit before a chunk is full.
func TestReleasesDoNotWaitWithHalfTheCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 4, 100)
		synctest.Wait()
		x.credit.limit = 2 * (sizeOf(x.decoded(0)) + sizeOf(x.decoded(1)) + 1)
		x.release(0, 2, true)
		require.Zero(t, x.view.Load().Applied)
		x.release(2, 3, true)
		x.requireApplied(3)
	})
}
