package actors

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	maxRaft   = 64  // limit of the Raft messages that wait for consensus
	maxOffers = 256 // limit of the one-shot offers that wait for the coordinator

	// MaxCalls limits the calls that wait for consensus.
	MaxCalls = 4096

	callTimeout = 30 * time.Second // of a call without a deadline
)

// Answers without consensus.
var (
	lateAnswer   = codec.Answer{Status: codec.CallUnavailable, Reason: "no answer from consensus in time"}
	closedAnswer = codec.Answer{Status: codec.CallUnavailable, Reason: ErrClosed.Error()}
	busyAnswer   = codec.Answer{Status: codec.CallUnavailable, Reason: "too many calls at once"}
)

// asked answers a call; see consensus.Driver.Ask.
func (r *raftActor) asked(m asked) {
	if q, ok := m.m.(*codec.Join); ok {
		r.noteJoin(m.peer, q.RaftID)
	}
	// The configuration of a joiner may be old, and list its peer under an earlier raft id. Others must not rely on it.
	if _, members := m.m.(*codec.Members); r.core == nil || members && !r.wasMember {
		m.reply(codec.Answer{Status: codec.CallUnavailable, Reason: "this node is still joining", Config: r.ledger.HeadConfig()})
		return
	}
	if a, ok := r.entitled(m.peer, m.m); !ok {
		m.reply(a)
		return
	}
	switch q := m.m.(type) {
	case *codec.Propose:
		if len(q.Commands) == 0 { // see askRoom
			m.reply(r.hasRoom())
			return
		}
		r.requested(execute{peer: m.peer, commands: q.Commands, reply: m.reply})
		return
	case *codec.Return:
		m.reply(r.mayReturn(m.peer, q.RaftID))
		return
	case *codec.Restrict:
		if a := r.mayRestrict(); a.Status != 0 {
			m.reply(a)
			return
		}
	case *codec.Leave, *codec.Remove, *codec.SetRight, *codec.Revoke:
		if wait := r.prepareChange(m.peer, q); wait != "" {
			m.reply(codec.Answer{Status: codec.CallUnavailable, Reason: wait})
			return
		}
	}
	r.driver.Ask(m.peer, m.m, m.reply)
}

// requested gives a client's requests to replay, which executes them on the leader.
func (r *raftActor) requested(m execute) {
	if r.leading == 0 || !r.core.TakesCommands() { // replay does not know yet of a leadership that has just begun
		m.reply(codec.Answer{Status: codec.CallNotLeader, Leader: r.core.LeaderPeer()})
		return
	}
	if m.full = r.noRoom(); m.full != "" && r.sched.Now().Sub(r.disks.progressAt) >= spentAfter {
		m.refuse()
		return
	}
	r.core.Awaits(m.peer)
	r.replay.send(m)
}

// keepJoining asks to be added to the group until the configuration lists this node, in
// the role with which it was started, and with addresses. The first member of a restored group
// has none.
func (r *raftActor) keepJoining() {
	if r.joining || r.sched.Now().Before(r.joinAfter) {
		return
	}
	config := r.core.Configuration()
	m, ok := config.Member(r.ledger.RaftID())
	follows := r.role == codec.RoleObserver || ok && config.Restricted && !m.Granted().MayVote()
	if ok && (m.Role == codec.RoleObserver) == follows && (len(m.Addrs) > 0 || len(r.addrs()) == 0) {
		return
	}
	applied, _ := r.ledger.RaftApplied()
	term, err := r.ledger.Term(applied)
	if err != nil && applied > 0 {
		r.fail(fmt.Errorf("term of index %d: %w", applied, err))
		return
	}
	q := &codec.Join{RaftID: r.ledger.RaftID(), Role: codec.RoleStandby, Addrs: r.addrs(), Cursor: codec.Cursor{Index: applied, Term: term}}
	if r.role == codec.RoleObserver {
		q.Role = codec.RoleObserver
	}
	r.joining = true
	if r.core.LeaderPeer() == r.self { // no other member can change the configuration
		r.driver.Ask(r.self, q, func(a codec.Answer) { r.joined(a, nil) })
		return
	}
	first := append([]codec.PeerID{r.core.LeaderPeer()}, r.core.Voters()...)
	for _, p := range r.network.Bonds() {
		if r.trusted(p) { // before the others, whose answers cannot be trusted
			first = append(first, p)
		}
	}
	search := &leaderSearch{env: r.env, m: q, until: r.sched.Now().Add(joinTimeout), done: func(a codec.Answer, err error) {
		r.post(func() { r.joined(a, err) })
	}}
	search.begin(first)
}

func (r *raftActor) joined(a codec.Answer, err error) {
	r.joining, r.refusal = false, ""
	if err == nil && a.Status != codec.CallNotLeader {
		r.answeredAt = r.sched.Now()
	}
	pause := joinRetry
	switch {
	case err != nil:
		r.log.Debug("asking to join failed; trying again", "err", err)
	case a.Status == codec.CallRemoved:
		r.core.Doubt() // the core asks the voters
		r.askMembers()
	case a.Status == codec.CallRefused:
		r.refusal = a.Reason
		r.log.Warn("the group refuses to add this node; trying again", "reason", a.Reason)
		pause = 10 * joinRetry
	case a.Status == codec.CallOK:
		pause = joinTimeout // the entry arrives through Raft
	case a.Status == codec.CallUnavailable: // the leader remembers the request for some seconds
		r.joinPause = min(2*max(r.joinPause, joinRetry), maxJoinRetry)
		pause = r.joinPause
	}
	r.joinAfter = r.sched.Now().Add(pause)
}

// maxHints bounds how many peers a leaderSearch asks: an answer can name any peer as the
// leader.
const maxHints = 2 * codec.MaxMembers

var errNobody = errors.New("no peer answers")

// leaderSearch sends a request to the leader when this node does not know it. It asks
// one peer after the other. If an answer names the leader, that peer is next.
type leaderSearch struct {
	env
	m     codec.Message
	until time.Time
	done  func(codec.Answer, error)

	first      []codec.PeerID // they end the search if they say that they lead
	tried      map[codec.PeerID]bool
	candidates []codec.PeerID
	last       codec.Answer
	err        error
}

// begin asks the peers in first, and then all bonded ones. Of those in first it asks the
// bonded ones first: the others may be dead, and a dial to one of them takes seconds.
func (s *leaderSearch) begin(first []codec.PeerID) {
	bonds := s.network.Bonds()
	for _, p := range first {
		if slices.Contains(bonds, p) {
			s.candidates = append(s.candidates, p)
		}
	}
	s.first, s.candidates = first, slices.Concat(s.candidates, first, bonds)
	s.tried = map[codec.PeerID]bool{s.self: true, "": true}
	s.last, s.err = codec.Answer{Status: codec.CallNotLeader}, errNobody
	s.next()
}

func (s *leaderSearch) next() {
	s.candidates = slices.DeleteFunc(s.candidates, func(p codec.PeerID) bool { return s.tried[p] })
	left := s.until.Sub(s.sched.Now())
	if len(s.candidates) == 0 || len(s.tried) >= maxHints || left <= 0 {
		if s.last.Status != codec.CallNotLeader || s.last.Leader != "" {
			s.err = nil
		}
		s.done(s.last, s.err)
		return
	}
	peer := s.candidates[0]
	s.tried[peer] = true
	s.network.Call(peer, s.m, left, func(a codec.Answer, err error) {
		if s.err = err; err == nil {
			if a.Status != codec.CallNotLeader && (a.Status != codec.CallUnavailable || a.Leader == peer && slices.Contains(s.first, peer)) {
				s.done(a, nil)
				return
			}
			if s.last.Status != codec.CallUnavailable { // which only a leader says
				s.last = a
			}
			s.candidates = append([]codec.PeerID{a.Leader}, s.candidates...)
		}
		s.next()
	})
}

// leaderCalls are the calls to the present leader that have no answer yet. A leader that
// was replaced may be paused or cut off, so its calls are cancelled.
type leaderCalls struct {
	mu     sync.Mutex
	last   int
	cancel map[int]func()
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

// askLeader sends a request to the leader. If this node leads, it uses no network. It
// calls done once, later, with an error if there is no answer within timeout. It reports
// false if no leader is known: then nobody gets the request.
func (g *Group) askLeader(m codec.Message, timeout time.Duration, done func(codec.Answer, error)) (known bool) {
	if v := g.view(); v == nil || !v.Lead {
		return g.askRemoteLeader(m, timeout, done)
	}
	var once sync.Once
	answered := func(a codec.Answer) {
		once.Do(func() {
			g.cfg.Scheduler.Go(func() {
				if a.Status == codec.CallNotLeader {
					g.askRemoteLeader(m, timeout, done)
				} else {
					done(a, nil)
				}
			})
		})
	}
	stop := g.cfg.Scheduler.AfterFunc(timeout, func() { answered(lateAnswer) })
	g.Ask(g.cfg.Self, m, func(a codec.Answer) { stop(); answered(a) })
	return true
}

func (g *Group) askRemoteLeader(m codec.Message, timeout time.Duration, done func(codec.Answer, error)) (known bool) {
	l := &g.leaderCalls
	l.mu.Lock() // before the view is read: otherwise a change of the leader can be missed
	defer l.mu.Unlock()
	v := g.view()
	if v == nil || v.Leader == "" || v.Leader == g.cfg.Self {
		g.cfg.Scheduler.Go(func() { done(codec.Answer{Status: codec.CallNotLeader}, nil) })
		return false
	}
	l.last++
	id := l.last
	l.cancel[id] = g.network.Call(v.Leader, m, timeout, func(a codec.Answer, err error) {
		l.mu.Lock()
		delete(l.cancel, id)
		l.mu.Unlock()
		done(a, err)
	})
	return true
}
