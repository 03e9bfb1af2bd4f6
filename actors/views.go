package actors

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/status"
)

// views has what the actors have published at one moment, from which Group.Status tells the phase and the members.
type views struct {
	g      *Group
	now    time.Time
	raft   raft.View
	replay replay.View
}

func (x *views) member(m codec.Member, s *status.Status) status.MemberStatus {
	out := status.MemberStatus{Peer: m.Peer, RaftID: m.RaftID, Role: m.Role, Addrs: m.Addrs, Leader: m.Peer == s.Leader, Self: m.Peer == s.Peer, Trails: -1}
	out.Connected = out.Self || slices.Contains(s.Bonds, m.Peer)
	if s.Restricted && (x.raft.Open || m.Grant != (codec.Grant{})) { // a node that nobody has invited learns no rights
		out.Right, out.Invitation = m.Right(), m.Grant.Invitation
		if m.Grant.Ends != 0 {
			out.Ends = time.Unix(int64(m.Grant.Ends), 0).Add(x.g.cfg.State.Calendar().Offset).Truncate(time.Second).UTC()
		}
	}
	far := raft.Distant(x.raft.Members, x.raft.Role, m) // it does not report to this node, or not any more
	out.Distant = (far || x.g.replicas.is()) && !out.Connected
	if r, ok := x.raft.Reports[m.RaftID]; out.Self {
		out.Applied, out.Trails, out.Digest = x.replay.Applied, int64(x.raft.Commit-min(x.raft.Commit, x.replay.Applied)), x.replay.Block
		out.Priority = x.g.raft.Priority()
	} else if ok && !far {
		out.Priority = r.Priority
		out.Applied, out.Trails, out.PerSec, out.Digest = r.MachineApplied, r.Trails(x.raft.Commit, x.now), r.PerSec, r.Digest
	}
	if i := slices.IndexFunc(x.raft.Peers, func(p consensus.PeerStatus) bool { return p.ID == m.RaftID }); i >= 0 {
		if out.State = x.raft.Peers[i].State; !x.raft.Peers[i].Active {
			out.State = "silent"
		}
	}
	return out
}

// stallTime is how long a write may hang before the node counts as stalled.
const stallTime = 10 * time.Second

// stalled reports whether the Raft actor, the saver or replay has waited for a write since stallTime.
func (x *views) stalled() bool {
	if !x.raft.Open || !x.g.running() {
		return false
	}
	since := []time.Time{x.raft.At, x.raft.SavingAt, x.g.replay.Alive()}
	return slices.ContainsFunc(since, func(t time.Time) bool { return !t.IsZero() && x.now.Sub(t) > stallTime })
}

func (x *views) phase(s *status.Status) status.Phase {
	fetches := s.Sync != nil && s.Sync.Needed > 0
	lacksBlocks := fetches && s.Sync.Needed > s.Sync.Done && !x.g.coordinator.InBackground()
	switch {
	case isDone(x.g.done) && (errors.Is(x.g.Err(), ErrRemoved) || x.raft.Open && x.raft.Role == 0 && s.Replica == nil):
		return status.PhaseRemoved
	case isDone(x.g.done):
		return status.PhaseStopped
	case s.Missing > 0:
		return status.PhaseRepairing
	case lacksBlocks || fetches && !x.raft.Open:
		return status.PhaseCatchingUp
	case !x.raft.Open || x.raft.Role == 0:
		return status.PhaseJoining
	case s.Stalled || x.replay.Applied+replay.MaxLag < max(x.replay.Target, x.raft.Commit):
		return status.PhaseReplaying
	}
	return status.PhaseOnline
}

// detail returns what this node waits for in its phase.
func (x *views) detail(s *status.Status) string {
	switch s.Phase {
	case status.PhaseReplaying:
		if s.Stalled {
			return fmt.Sprintf("at index %d, the database has taken no write for more than %v", s.Applied, stallTime)
		}
		return fmt.Sprintf("replaying %d of %d", s.Applied, s.Replay.Of)
	case status.PhaseRepairing:
		return fmt.Sprintf("%d damaged blocks are missing, from index %d on: fetching them from peers", s.Missing, s.Whole+1)
	case status.PhaseJoining:
		switch {
		case x.raft.Wait != "":
			return x.raft.Wait
		case len(s.Bonds) == 0:
			return "" // the network knows why
		case s.NoQuorum != nil:
			return s.NoQuorum.String()
		case x.raft.Refusal != "":
			return "the group refuses to add this node: " + x.raft.Refusal
		case s.Open:
			return "asking to be added to the group"
		case s.Log.IsZero() && !x.g.cfg.FromList && !x.g.network.HearsLog():
			return "no node that this node reaches has the group yet: if the group is new, start one node with --found (Found)"
		case !x.g.handler.introduced():
			return "this node has found " + codec.ShortPeers(s.Bonds) + ", but no member that it was told to join. " +
				"It joins in a few seconds if the nodes that it has found have the same log"
		}
		return "asking peers what they have"
	case status.PhaseOnline:
		switch {
		case s.NoQuorum != nil:
			return "no quorum: writes and strong reads wait"
		case s.Leader == "":
			return "no leader: writes and strong reads wait"
		}
	}
	return ""
}
