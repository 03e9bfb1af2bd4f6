package actors

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
)

const (
	// farTrip is the round trip from which on requests overlap. Below it, larger batches gain more than the wait costs.
	farTrip = 4 * time.Millisecond
	// groupOverlap limits the overlapping requests of one kind of all members together. The leader serves 1,024 calls at a time.
	groupOverlap = 256
)

var lateAnswer = codec.Answer{Status: codec.CallUnavailable, Reason: "no answer from consensus in time"}

// leaderCalls sends this node's requests to the leader. A leader that was replaced may be paused or cut off, so the calls to
// it are cancelled. Any goroutine may use it.
type leaderCalls struct {
	self    codec.PeerID
	sched   actor.Scheduler
	view    func() *raft.View
	local   func(from codec.PeerID, m codec.Message, reply func(codec.Answer)) // Handler.Ask
	network Port                                                               // set before view returns one

	mu     sync.Mutex
	last   int
	cancel map[int]func() // for each call to a remote leader that has no answer yet
}

// cancelAll cancels the calls that have no answer: there is another leader, or none.
func (l *leaderCalls) cancelAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(l.cancel)) { // sorted, so that simulations are reproducible
		l.cancel[id]()
	}
	clear(l.cancel)
}

// ask sends a request to the leader. If this node leads, it uses no network. It calls done once, later, with an error if there
// is no answer within timeout. It reports false if no leader is known: then nobody gets the request.
func (l *leaderCalls) ask(m codec.Message, timeout time.Duration, done func(codec.Answer, error)) (known bool) {
	if v := l.view(); v == nil || !v.Lead {
		return l.askRemote(m, timeout, done)
	}
	var once sync.Once
	answered := func(a codec.Answer) {
		once.Do(func() {
			l.sched.Go(func() {
				if a.Status == codec.CallNotLeader {
					l.askRemote(m, timeout, done)
				} else {
					done(a, nil)
				}
			})
		})
	}
	stop := l.sched.AfterFunc(timeout, func() { answered(lateAnswer) })
	l.local(l.self, m, func(a codec.Answer) { stop(); answered(a) })
	return true
}

func (l *leaderCalls) askRemote(m codec.Message, timeout time.Duration, done func(codec.Answer, error)) (known bool) {
	l.mu.Lock() // before the view is read: otherwise a change of the leader can be missed
	defer l.mu.Unlock()
	v := l.view()
	if v == nil || v.Leader == "" || v.Leader == l.self {
		l.sched.Go(func() { done(codec.Answer{Status: codec.CallNotLeader}, nil) })
		return false
	}
	l.last++
	id := l.last
	l.cancel[id] = l.network.Call(v.Leader, m, timeout, func(a codec.Answer, err error) {
		l.mu.Lock()
		delete(l.cancel, id)
		l.mu.Unlock()
		done(a, err)
	})
	return true
}

// proposalOverlap returns how many proposals may be in flight. A leader with an older program would not keep their order.
func (l *leaderCalls) proposalOverlap() int {
	v := l.view()
	if v == nil || v.Lead || l.network.Version(v.Leader) < codec.LinkVersion || l.network.RoundTrip(v.Leader) < farTrip {
		return 1
	}
	return overlapIn(v.Members)
}

// readOverlap returns how many ReadIndexes may be in flight. They wait for the leader's round trip to the other voters too.
func (l *leaderCalls) readOverlap() int {
	far := func(m codec.Member) bool { return m.Role == codec.RoleVoter && l.network.RoundTrip(m.Peer) >= farTrip }
	if v := l.view(); v != nil && slices.ContainsFunc(v.Members.Members, far) {
		return overlapIn(v.Members)
	}
	return 1
}

// overlapIn returns a member's share of groupOverlap.
func overlapIn(c codec.Configuration) int {
	return min(max(groupOverlap/max(len(c.Members), 1), 1), clientsession.MaxOverlap)
}
