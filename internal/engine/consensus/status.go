package consensus

import (
	"go.etcd.io/raft/v3/tracker"

	"github.com/logmesh/logmesh/codec"
)

type (
	// Status is the state of a Core at one moment.
	Status struct {
		LeaderID codec.RaftID // 0: unknown
		Leader   codec.PeerID // empty: unknown
		Lead     bool         // this member leads
		Term     codec.Term
		Commit   codec.Index
		Last     codec.Index
		Config   codec.Configuration
		Peers    []PeerStatus // on the leader: of the other members, by id
	}

	// PeerStatus is a leader's view of a member.
	PeerStatus struct {
		ID     codec.RaftID
		Match  codec.Index
		State  string // probe, replicate, snapshot
		Active bool   // heard within two election timeouts
	}
)

// Status returns the current state of the Core.
func (c *Core) Status() Status {
	s := Status{
		LeaderID: c.leader(), Leader: c.LeaderPeer(), Lead: c.leading(),
		Term: c.term, Commit: c.commit, Last: c.last(), Config: c.members,
	}
	if !c.leading() {
		return s
	}
	s.Peers = make([]PeerStatus, 0, len(c.members.Members))
	c.others(func(id codec.RaftID, _ *peer, pr tracker.Progress) {
		s.Peers = append(s.Peers, PeerStatus{ID: id, Match: codec.Index(pr.Match), State: stateNames[pr.State], Active: c.active(id)})
	})
	return s
}

// stateNames has short forms of the library's names for states.
var stateNames = [...]string{tracker.StateProbe: "probe", tracker.StateReplicate: "replicate", tracker.StateSnapshot: "snapshot"}

// leader returns the leader that this member follows, or 0. A voter that loses its
// leader stands for election. A standby or observer never does, and the library would
// report the dead leader for ever.
func (c *Core) leader() codec.RaftID {
	timeout := 3 * c.timeout()
	if m, _ := c.members.Member(c.cfg.ID); m.Role == codec.RoleObserver {
		timeout = max(observerTimeout, restBeat+c.timeout())
	}
	if !c.leading() && c.now-c.heardAt > timeout {
		return 0
	}
	return c.lead
}
