package actors

import (
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
)

// presenter is the Port of a node that was invited to a restricted group. Until the node is a member, it presents its
// invitation to each peer before its requests there. The peers refuse requests of others.
type presenter struct {
	Port
	sched   actor.Scheduler
	present codec.Present
	member  func() bool
	refused func(why string) // called with a peer's reason why this node may not join, or an empty string

	mu    sync.Mutex
	known map[codec.PeerID]time.Time // when a peer got the invitation
}

// knownTime is how long a node relies on it that a peer has its invitation. The peer forgets it with the bond, whose end
// this node may not notice.
const knownTime = time.Second

// first presents the invitation to a peer if that does not have it yet, and then calls do. cancel ends whichever of the
// two requests is under way.
func (p *presenter) first(to codec.PeerID, timeout time.Duration, do func() (cancel func())) (cancel func()) {
	p.mu.Lock()
	known := p.sched.Now().Sub(p.known[to]) < knownTime
	p.mu.Unlock()
	if known || p.member() {
		return do()
	}
	var mu sync.Mutex
	var end func() // ends the present step
	cancelled := false
	present := p.Port.Call(to, &p.present, timeout, func(a codec.Answer, err error) {
		if err == nil {
			p.refused(a.Reason)
		}
		p.mu.Lock()
		if p.known[to] = p.sched.Now(); err != nil {
			delete(p.known, to)
		}
		p.mu.Unlock()
		next := do() // without the invitation, the peer refuses the request
		mu.Lock()
		end = next
		late := cancelled
		mu.Unlock()
		if late {
			next()
		}
	})
	mu.Lock()
	defer mu.Unlock()
	if end == nil {
		end = present
	}
	return func() {
		mu.Lock()
		cancelled = true
		f := end
		mu.Unlock()
		f()
	}
}

// Call implements Port.
func (p *presenter) Call(to codec.PeerID, m codec.Message, timeout time.Duration, done func(codec.Answer, error)) (cancel func()) {
	return p.first(to, timeout, func() func() { return p.Port.Call(to, m, timeout, done) })
}

// OpenSync implements Port.
func (p *presenter) OpenSync(to codec.PeerID, timeout time.Duration, done func(Conn, error)) (cancel func()) {
	return p.first(to, timeout, func() func() { return p.Port.OpenSync(to, timeout, done) })
}
