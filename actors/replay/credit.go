package replay

import (
	"sync/atomic"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/memory"
)

// maxCredit is the limit of credit, in bytes. With little memory it is smaller.
const maxCredit = 24 << 20

// credit limits the entries on the way to replay, from Raft and from the catch-up together.
type credit struct {
	limit int64
	used  atomic.Int64
	ended atomic.Bool   // see end
	freed chan struct{} // of capacity 1: signals that credit was returned
}

func newCredit() *credit {
	return &credit{limit: memory.Fit[int64](maxCredit), freed: make(chan struct{}, 1)}
}

// take reserves size bytes. It returns false if there is too little credit.
func (c *credit) take(size int64) bool {
	if c.used.Add(size) <= c.limit {
		return true
	}
	c.used.Add(-size)
	return false
}

// end says that replay returns no credit any more.
func (c *credit) end() {
	c.ended.Store(true)
	c.signal()
}

// await is like take, but waits for credit until late is closed, or replay has ended. Only one goroutine may
// wait at a time.
func (c *credit) await(size int64, late <-chan struct{}) bool {
	for !c.take(size) {
		if c.ended.Load() {
			return false
		}
		select {
		case <-c.freed:
		case <-late:
			return false
		}
	}
	return true
}

func (c *credit) giveBack(size int64) {
	c.used.Add(-size)
	c.signal()
}

func (c *credit) signal() {
	select {
	case c.freed <- struct{}{}:
	default:
	}
}

// entryCost is the memory that an entry needs besides its data, in bytes.
const entryCost = 64

// sizeOf returns the memory that entries need.
func sizeOf(entries []codec.Entry) (size int64) {
	for i := range entries {
		size += int64(len(entries[i].Data)) + entryCost
	}
	return size
}
