package p2p

import (
	"slices"
	"sync"

	"github.com/logmesh/logmesh/codec"
)

// Limits of the queue for a peer's Raft stream.
const (
	queueBytes     = 32 << 20
	queueDroppable = 64 // heartbeats and similar messages, which newer ones replace
	batchBytes     = 1 << 20
	largeBytes     = 4 << 10 // of a message; only appends with commands are larger
)

// outgoing is a queued RaftBatch or Progress.
type outgoing struct {
	from, to  codec.RaftID
	m         codec.Message
	size      int // of its messages, each with itemCost
	droppable bool
}

// itemCost is the overhead of one message in bytes.
const itemCost = 64

func newOutgoing(from, to codec.RaftID, m codec.Message, droppable bool) outgoing {
	o := outgoing{from: from, to: to, m: m, droppable: droppable, size: itemCost}
	if batch, ok := m.(*codec.RaftBatch); ok {
		for _, b := range batch.Messages {
			o.size += len(b) + itemCost
		}
	}
	return o
}

// raftQueue is limited in bytes. When it is full, it drops the oldest droppable
// messages, and refuses a message that still does not fit.
type raftQueue struct {
	wake chan struct{}

	mu        sync.Mutex
	items     []outgoing
	bytes     int
	droppable int
	abort     func() // ends the write of a large frame; nil: none is being written
}

func newRaftQueue() *raftQueue { return &raftQueue{wake: make(chan struct{}, 1)} }

// push queues o, and reports whether it fitted.
func (q *raftQueue) push(o outgoing) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.bytes+o.size > queueBytes || o.droppable && q.droppable >= queueDroppable {
		if q.droppable == 0 {
			return false
		}
		oldest := slices.IndexFunc(q.items, func(o outgoing) bool { return o.droppable })
		q.forget(q.items[oldest])
		q.items = slices.Delete(q.items, oldest, oldest+1)
	}
	q.items = append(q.items, o)
	q.bytes += o.size
	if o.droppable {
		q.droppable++
	}
	kick(q.wake)
	return true
}

// writesLarge records the write of a large frame, which dropLarge ends by abort. done ends the record, and reports whether that happened.
func (q *raftQueue) writesLarge(abort func()) (done func() (aborted bool)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.abort = abort
	return func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		aborted := q.abort == nil
		q.abort = nil
		return aborted
	}
}

// dropLarge drops the messages above largeBytes, and ends the write of such a frame.
func (q *raftQueue) dropLarge() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.abort != nil {
		q.abort()
		q.abort = nil
	}
	q.items = slices.DeleteFunc(q.items, func(o outgoing) bool {
		if o.size > largeBytes {
			q.forget(o)
		}
		return o.size > largeBytes
	})
}

func (q *raftQueue) forget(o outgoing) {
	q.bytes -= o.size
	if o.droppable {
		q.droppable--
	}
}

// take removes the messages for one frame: one Progress, or joined batches for
// one pair of ids, up to batchBytes and the greatest number of messages.
func (q *raftQueue) take() (o outgoing, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		return outgoing{}, false
	}
	o = q.items[0]
	q.forget(o)
	n := 1
	if batch, ok := o.m.(*codec.RaftBatch); ok {
		messages := slices.Clip(batch.Messages) // do not append to the caller's array
		for ; n < len(q.items); n++ {
			next := q.items[n]
			more, ok := next.m.(*codec.RaftBatch)
			if !ok || next.from != o.from || next.to != o.to ||
				o.size+next.size > batchBytes || len(messages)+len(more.Messages) > codec.MaxRaftBatch {
				break
			}
			q.forget(next)
			messages = append(messages, more.Messages...)
			o.size += next.size
		}
		o.m = &codec.RaftBatch{Messages: messages}
	}
	clear(q.items[:n])
	q.items = q.items[n:]
	return o, true
}
