package raft

import (
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// readiness tells a supervisor that updates a group when it may stop the next node. A new node follows the log
// after a second, but the voter that it replaces is still configured. If the next voter stopped now, the group
// would have no quorum. So a node that did not vote when it started is ready only when no voter is away.
type readiness struct {
	ready bool // it stays so while Raft is open
}

// observe remembers that a view had no objection.
func (r *readiness) observe(v *View) { r.ready = r.ready || v.Open && v.Unready == "" }

// whyNot returns why no other member should be stopped yet, or "". id is that of this node.
func (r *readiness) whyNot(now time.Time, config codec.Configuration, id codec.RaftID, reports map[codec.RaftID]Report) string {
	if r.ready {
		return ""
	}
	self, member := config.Member(id)
	if !member {
		return "the group has not added this node yet"
	}
	if voters := config.Voters(); self.Role == codec.RoleStandby && voters < config.Target {
		return fmt.Sprintf("the group has %d of the %d voters that it wants: this node becomes one when it is up to date", voters, config.Target)
	}
	for _, m := range config.Members {
		if m.Role != codec.RoleVoter || m.RaftID == self.RaftID || self.Role == codec.RoleObserver {
			continue
		}
		report, ok := reports[m.RaftID]
		switch {
		case !ok || now.Sub(report.at) >= reportFresh:
			return fmt.Sprintf("voter %s is away: if it does not return, another member replaces it", m.Peer.Short())
		case report.RaftApplied < config.Index:
			return fmt.Sprintf("voter %s does not know the present members yet", m.Peer.Short())
		}
	}
	return ""
}
