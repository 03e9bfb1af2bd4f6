package raft

import (
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/membership"
)

const (
	joinTimeout  = 10 * time.Second
	joinRetry    = 500 * time.Millisecond
	maxJoinRetry = 4 * time.Second // while other changes are under way
	refusedRetry = 5 * time.Second
)

// joiner asks to be added to the group until the configuration lists this node, in the role with which it was started, and
// with addresses. The first member of a restored group has none.
type joiner struct {
	*base
	role  codec.Role // that this node was started with
	addrs func() []string
	doubt func() // called if the leader says that this node was removed

	hint       codec.PeerID // the voter that led during the last catch-up; it may be empty
	asking     bool         // a Join is under way
	notBefore  time.Time
	backoff    time.Duration // the last one while other changes were under way
	answeredAt time.Time     // when a leader last answered; zero: never
	refusal    string        // why the group last refused to add this node
}

// tick sends a Join if one is due.
func (j *joiner) tick() {
	now := j.Sched.Now()
	if j.asking || now.Before(j.notBefore) || j.listed(j.core.Configuration(), j.Ledger.RaftID()) {
		return
	}
	applied, _ := j.Ledger.RaftApplied()
	term, err := j.Ledger.Term(applied)
	if err != nil && applied > 0 {
		j.Fail(fmt.Errorf("term of index %d: %w", applied, err))
		return
	}
	q := &codec.Join{RaftID: j.Ledger.RaftID(), Role: codec.RoleStandby, Addrs: j.addrs(), Cursor: codec.Cursor{Index: applied, Term: term}}
	if j.role == codec.RoleObserver {
		q.Role = codec.RoleObserver
	}
	j.asking = true
	if j.core.LeaderPeer() == j.Self { // no other member can change the configuration
		j.driver.Ask(j.Self, q, func(a codec.Answer) { j.answered(a, nil) })
		return
	}
	first := append([]codec.PeerID{j.core.LeaderPeer(), j.hint}, j.core.Voters()...)
	for _, p := range j.Network.Bonds() {
		if j.Trusted(p) { // before the others, whose answers cannot be trusted
			first = append(first, p)
		}
	}
	search := &leaderSearch{Env: &j.Env, m: q, until: now.Add(joinTimeout), done: func(a codec.Answer, err error) {
		j.Post(func() { j.answered(a, err) })
	}}
	search.begin(first)
}

// listed reports whether a configuration lists this node as it wants to be listed.
func (j *joiner) listed(config codec.Configuration, id codec.RaftID) bool {
	m, member := config.Member(id)
	observes := j.role == codec.RoleObserver || membership.MustObserve(config, m)
	return member && (m.Role == codec.RoleObserver) == observes && (len(m.Addrs) > 0 || len(j.addrs()) == 0)
}

func (j *joiner) answered(a codec.Answer, err error) {
	j.asking, j.refusal = false, ""
	if err == nil && a.Status != codec.CallNotLeader {
		j.answeredAt = j.Sched.Now()
	}
	pause := joinRetry
	switch {
	case err != nil:
		j.Logger.Debug("asking to join failed; trying again", "err", err)
	case a.Status == codec.CallRemoved:
		j.doubt()
	case a.Status == codec.CallRefused:
		j.refusal = a.Reason
		j.Logger.Warn("the group refuses to add this node; trying again", "reason", a.Reason)
		pause = refusedRetry
	case a.Status == codec.CallOK:
		pause = joinTimeout // the entry arrives through Raft
	case a.Status == codec.CallUnavailable: // the leader remembers the request for some seconds
		j.backoff = min(2*max(j.backoff, joinRetry), maxJoinRetry)
		pause = j.backoff
	}
	j.notBefore = j.Sched.Now().Add(pause)
}

// leaderChanged lets the next tick ask the new leader.
func (j *joiner) leaderChanged() { j.notBefore, j.backoff = time.Time{}, 0 }

// heardLeader reports whether a leader has answered lately.
func (j *joiner) heardLeader(now time.Time) bool { return now.Sub(j.answeredAt) < joinTimeout }

// votersStated looks at the configuration that a peer has stated to a new node.
func (j *joiner) votersStated(config codec.Configuration) {
	if membership.Redacted(config) && j.refusal == "" {
		j.refusal = membership.NotInvited(j.Self)
	}
}
