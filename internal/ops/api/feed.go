package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
)

// feeds has a feed for each range of rows that is watched.
type feeds struct {
	mu  sync.Mutex
	all map[collection]*feed
}

// feed reads and encodes the changes of a range once for all its watchers.
type feed struct {
	users atomic.Int64 // changed under feeds.mu
	stop  context.CancelFunc
	log   string        // of the group, for the ids of events
	begun chan struct{} // closed once from is set
	done  chan struct{} // closed when there will be no more changes

	mu    sync.Mutex
	from  codec.Index   // parts has all changes after it
	at    codec.Index   // up to which the feed has read
	parts []part        // the newest changes
	size  int           // of their events
	next  chan struct{} // closed when there are more changes
}

// part has the events for the changes up to an index.
type part struct {
	to     codec.Index
	events []byte
}

// These limits are in bytes. A watcher that lacks more than a feed has reads it from the state.
const (
	maxPart   = 64 << 10 // of the values in a part
	maxParts  = 1 << 20  // of the events that a feed keeps
	userShare = 16 << 10 // of the events that a feed keeps for each watcher
)

// checkEvery is the time after which a feed reads again although its range has not changed. So its index stays among
// those that the node remembers. The feed ends if ServesLocally fails at two such checks, and its clients ask other nodes.
const checkEvery = 3 * time.Second

// join returns the feed for a range. leave must be called at the end.
func (all *feeds) join(node *Node, c collection, log string) (f *feed, leave func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	f = all.all[c]
	if f == nil {
		ctx, stop := context.WithCancel(context.Background())
		f = &feed{stop: stop, log: log, begun: make(chan struct{}), done: make(chan struct{}), next: make(chan struct{})}
		all.all[c] = f
		go all.run(ctx, node, c, f)
	}
	f.users.Add(1)
	return f, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if f.users.Add(-1) == 0 {
			f.stop()
			if all.all[c] == f {
				delete(all.all, c)
			}
		}
	}
}

// run reads the changes until ctx ends, the rows cannot be read any more, or the node has lost its group.
func (all *feeds) run(ctx context.Context, node *Node, c collection, f *feed) {
	for unready := 0; unready < 2; {
		period, cancel := context.WithTimeout(ctx, checkEvery)
		err := node.Tables.Watch(period, func(v machine.View) error { return f.read(v, c) })
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			break // the watchers' next requests return the same error
		}
		if unready++; ServesLocally(node.Status()) {
			unready = 0
		}
	}
	close(f.done)
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.all[c] == f { // the next watcher gets a new one
		delete(all.all, c)
	}
}

// read adds the changes since the last call.
func (f *feed) read(v machine.View, c collection) error {
	index := v.Index()
	found, err := tables.Open(v, c.table, c.of)
	if err != nil {
		return err
	}
	var rows []tables.Record
	known := true
	if found != nil {
		var keys []string
		if keys, known, err = found.Changes(v, c.rows, cmp.Or(f.at, index), ""); err != nil {
			return err
		}
		if known = known && len(keys) < tables.MaxChanges; known {
			if rows, keys, err = found.Read(v, c.rows, keys, maxPart); err != nil {
				return err
			}
			known = len(keys) == 0
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch first := f.at == 0; {
	case first || !known:
		f.from, f.parts, f.size = index, nil, 0
		if first {
			close(f.begun)
		}
	case len(rows) > 0:
		p := part{index, rowEvents(rows, f.id(index))}
		f.parts = append(f.parts, p)
		f.size += len(p.events)
		for f.size > min(maxParts, int(f.users.Load())*userShare) {
			f.from = f.parts[0].to
			f.size -= len(f.parts[0].events)
			f.parts[0] = part{}
			f.parts = f.parts[1:]
		}
	}
	f.at = index
	close(f.next)
	f.next = make(chan struct{})
	return nil
}

// after returns events for the changes after an index, and the index up to which they go. They are few, because a slow
// client may hold them for long. next is closed when there are newer ones. ok is false if the feed has forgotten some.
func (f *feed) after(index codec.Index) (events [][]byte, to codec.Index, next <-chan struct{}, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index < f.from {
		return nil, index, nil, false
	}
	n, _ := slices.BinarySearchFunc(f.parts, index+1, func(p part, i codec.Index) int { return cmp.Compare(p.to, i) })
	for size := 0; n < len(f.parts) && size < pageSize; n++ {
		events, index = append(events, f.parts[n].events), f.parts[n].to
		size += len(f.parts[n].events)
	}
	if n == len(f.parts) {
		index = max(index, f.at)
	}
	return events, index, f.next, true
}

// id returns the id of an event after which a client that has lost its connection can go on at an index. It names the log,
// because indexes of another one mean nothing.
func (f *feed) id(index codec.Index) string { return fmt.Sprintf("%d-%s", index, f.log) }
