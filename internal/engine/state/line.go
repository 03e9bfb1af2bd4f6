package state

import (
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// lines has the nodes that wait for locks and jobs. Without them, the leader's own node would always be the
// first to ask for a lock that becomes free. Each leader begins with none.
type lines struct {
	mu sync.Mutex // a procedure that was given up may still run
	of map[string]*line
}

// line has the nodes that wait for one lock or queue.
type line struct {
	peers []codec.PeerID // in the order in which they came
	free  int64          // since this group time, the first peer could take something; 0: nothing is free
}

// maxLines limits the memory. Above it, all nodes lose their places.
const maxLines = 1000

// Turn reports whether the node that has called the procedure may take one of n free things, such as jobs. It
// may not if as many other nodes have waited longer. Then it waits in the line, too, and asks again. Nodes that
// have not come within the timeout, although something was free, lose their places.
//
// Turn only reports whether n > 0 if the procedure does not run on the leader, or if no row can have such a long name.
func (t *Tx) Turn(name string, n int, timeout time.Duration) bool {
	t.check()
	if t.lines == nil || len(name) > maxKey {
		return n > 0
	}
	t.lines.mu.Lock()
	defer t.lines.mu.Unlock()
	return t.lines.turn(name, t.origin.Peer, n, t.Now.UnixNano(), int64(timeout))
}

// Freed starts the time in which the first node of a line has to come.
func (t *Tx) Freed(name string) {
	t.check()
	if t.lines == nil {
		return
	}
	t.lines.mu.Lock()
	defer t.lines.mu.Unlock()
	if l := t.lines.of[name]; l != nil {
		l.free = t.Now.UnixNano()
	}
}

func (all *lines) turn(name string, peer codec.PeerID, n int, now, timeout int64) bool {
	l := all.of[name]
	if l == nil {
		if n > 0 {
			return true
		}
		if len(all.of) >= maxLines {
			clear(all.of)
		}
		l = &line{}
		all.of[name] = l
	}
	place := slices.Index(l.peers, peer)
	waits := place >= 0
	if !waits {
		place = len(l.peers)
	}
	switch {
	case n == 0:
		l.free = 0
	case l.free == 0:
		l.free = now
	case now-l.free >= timeout:
		delete(all.of, name)
		return true
	}
	if n <= place {
		if !waits {
			l.peers = append(l.peers, peer)
		}
		return false
	}
	if waits {
		l.peers = slices.Delete(l.peers, place, place+1)
	}
	if place == 0 {
		l.free = 0
	}
	if len(l.peers) == 0 {
		delete(all.of, name)
	}
	return true
}
