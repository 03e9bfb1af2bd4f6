package disk

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// Each commit writes its number to two rows of different shards. A snapshot has one number in both, also if they come
// from the cache and others commit and read meanwhile.
func TestCacheIsConsistent(t *testing.T) {
	s := openRows(t, vfs.NewMem())
	const pairs, commits = 4, 3000
	var done atomic.Bool
	var readers sync.WaitGroup
	hits := atomic.Int64{}
	for seed := range uint64(3) {
		readers.Go(func() {
			dice := rand.New(rand.NewPCG(seed, 1))
			for !done.Load() {
				rows, err := s.Snapshot()
				if !assert.NoError(t, err) {
					return
				}
				for range dice.IntN(20) {
					pair := dice.IntN(pairs)
					left, right := fmt.Sprint("left", pair), fmt.Sprint("right", pair)
					if _, ok := s.cache.get(left, rows.(*diskRows).epoch); ok { //nolint:forcetypeassert // see Snapshot
						hits.Add(1)
					}
					a, _ := rows.Get(left)
					b, _ := rows.Get(right)
					if string(a) != string(b) {
						t.Errorf("%s is %s, and %s is %s", left, a, right, b)
						done.Store(true)
					}
				}
				if !assert.NoError(t, rows.Close()) {
					return
				}
			}
		})
	}
	dice := rand.New(rand.NewPCG(9, 1))
	for i := range commits {
		pair := dice.IntN(pairs)
		value := fmt.Append(nil, i)
		writes := []state.Write{
			{Op: state.OpSet, Key: fmt.Append(nil, "left", pair), Value: value},
			{Op: state.OpSet, Key: fmt.Append(nil, "right", pair), Value: value},
		}
		if i%50 == 0 {
			writes = []state.Write{{Op: state.OpClear, Key: []byte("left"), Value: []byte("s")}}
		}
		require.NoError(t, s.Commit(writes))
	}
	// On a busy machine the readers may start after the last commit.
	require.Eventually(t, func() bool { return hits.Load() > 0 || done.Load() }, longtest.Patience, time.Millisecond)
	done.Store(true)
	readers.Wait()
	require.NoError(t, s.Close())
}

// The cache keeps to its limit, and large rows stay out.
func TestCacheLimit(t *testing.T) {
	c := &cache{limit: 10_000}
	for i := range 100_000 {
		c.add(fmt.Sprint("key", i), make([]byte, 100), 0)
	}
	c.add("large", make([]byte, cachedRow), 0)
	total := 0
	for i := range c.shards {
		s := &c.shards[i]
		require.LessOrEqual(t, s.size, c.limit)
		require.Positive(t, s.size)
		total += len(s.rows)
	}
	require.Greater(t, total, 2000)
	_, ok := c.get("large", 0)
	require.False(t, ok)
}

// A row that is read and written in turn stays in the cache. Older snapshots do not get its new value.
func TestCacheFollowsWrites(t *testing.T) {
	s := openRows(t, vfs.NewMem())
	var all []state.Snapshot
	for i := range byte(3) {
		require.NoError(t, s.Commit([]state.Write{
			{Op: state.OpSet, Key: []byte("row"), Value: []byte("replaced")}, {Op: state.OpSet, Key: []byte("row"), Value: []byte{i}},
		}))
		_, ok := s.cache.get("row", s.cache.epoch.Load())
		require.Equal(t, i > 0, ok)
		rows, err := s.Snapshot()
		require.NoError(t, err)
		all = append(all, rows)
		for age, rows := range all {
			value, _ := rows.Get("row")
			require.Equal(t, []byte{byte(age)}, value)
		}
	}
	require.NoError(t, s.Commit([]state.Write{{Op: state.OpDelete, Key: []byte("row")}}))
	_, ok := s.cache.get("row", s.cache.epoch.Load())
	require.False(t, ok)
	for _, rows := range all {
		require.NoError(t, rows.Close())
	}
	require.NoError(t, s.Close())
}
