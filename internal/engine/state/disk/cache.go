package disk

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/logmesh/logmesh/internal/engine/memory"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	shards    = 64
	rowsBytes = 32 << 20 // memory of all cached rows
	cachedRow = 4 << 10  // larger rows are not cached
	rowCost   = 96       // memory of a cached row besides its key and value, in bytes
)

// cache has values of rows that were read. An epoch is the number of commits that the database has had. A snapshot's
// epoch is read before the snapshot is made, so that the snapshot has at least the commits up to there.
//
//  1. update replaces or removes what a commit changes, before the database has the commit. A new value has the epoch
//     after the commit.
//  2. A value that was read in an epoch is added only if no commit after it has changed a row in the same shard.
//  3. So a cached row has not changed since its epoch, and a snapshot of that epoch or a later one has it, too.
type cache struct {
	limit  int // of the memory of a shard, in bytes; 0: nothing is cached
	epoch  atomic.Uint64
	shards [shards]shard
}

type shard struct {
	sync.RWMutex
	rows    map[string]cached
	size    int
	changed uint64 // epoch that begins with the last commit which changed a row here
}

type cached struct {
	value []byte
	epoch uint64
}

var seed = maphash.MakeSeed()

func (c *cache) open() { c.limit = memory.Fit[int](rowsBytes) / shards }

func (c *cache) of(hash uint64) *shard { return &c.shards[hash%shards] }

// get returns the value of a key for a snapshot of an epoch.
func (c *cache) get(key string, epoch uint64) ([]byte, bool) {
	s := c.of(maphash.String(seed, key))
	s.RLock()
	defer s.RUnlock()
	r, ok := s.rows[key]
	return r.value, ok && r.epoch <= epoch
}

// add adds what a snapshot of an epoch has for a key.
func (c *cache) add(key string, value []byte, epoch uint64) {
	if c.limit == 0 || len(key)+len(value) > cachedRow {
		return
	}
	s := c.of(maphash.String(seed, key))
	s.Lock()
	defer s.Unlock()
	if s.changed > epoch {
		return
	}
	if s.rows == nil {
		s.rows = map[string]cached{}
	}
	s.put(key, cached{value, epoch}, c.limit)
}

// put adds a row, and removes others while the shard is larger than limit.
func (s *shard) put(key string, r cached, limit int) {
	s.remove(key)
	s.rows[key] = r
	if s.size += len(key) + len(r.value) + rowCost; s.size <= limit {
		return
	}
	for other := range s.rows { // in random order
		if s.remove(other); s.size <= limit {
			break
		}
	}
}

func (s *shard) remove(key string) {
	if r, ok := s.rows[key]; ok {
		delete(s.rows, key)
		s.size -= len(key) + len(r.value) + rowCost
	}
}

// update prepares a commit. A row that was read stays in the cache, because most writes read their row first. Call
// committed after it.
func (c *cache) update(writes []state.Write) {
	next := c.epoch.Load() + 1
	for i := range writes {
		w := &writes[i]
		if w.Op == state.OpClear {
			c.forgetAll()
			return
		}
		s := c.of(maphash.Bytes(seed, w.Key))
		s.Lock()
		s.changed = next
		if _, ok := s.rows[string(w.Key)]; ok && w.Op == state.OpSet && len(w.Key)+len(w.Value) <= cachedRow {
			s.put(string(w.Key), cached{slices.Clone(w.Value), next}, c.limit)
		} else if ok {
			s.remove(string(w.Key))
		}
		s.Unlock()
	}
}

// forgetAll is update for a commit that changes many rows.
func (c *cache) forgetAll() {
	next := c.epoch.Load() + 1
	for i := range c.shards {
		s := &c.shards[i]
		s.Lock()
		s.rows, s.size, s.changed = nil, 0, next
		s.Unlock()
	}
}

// committed begins the next epoch.
func (c *cache) committed() { c.epoch.Add(1) }
