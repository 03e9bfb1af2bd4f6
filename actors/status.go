package actors

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/status"
)

// Status returns the state of the group, as its actors and its ledger have it now. The
// caller fills in what only it knows: names, addresses, round trips and alerts.
func (g *Group) Status() status.Status {
	l, now := g.cfg.Ledger, g.cfg.Scheduler.Now()
	head := l.Head()
	s := status.Status{
		Log: l.LogID(), Peer: g.cfg.Self, RaftID: l.RaftID(), Role: "none",
		Committed: head.Last, Last: max(l.LastIndex(), head.Last), Blocks: head.Blocks, Root: head.Root,
		Horizon: l.FirstIndex(), Whole: l.Whole(), DiskBytes: l.DiskBytes(), Begin: l.Begin().Index, LogBytes: int64(l.Size()), KeepLog: g.cfg.KeepLog, StateBytes: g.cfg.State.Size(), Full: l.Full(now), ServeRate: g.rate.Load(),
	}
	for _, hole := range l.Holes() {
		s.Missing += hole.To - hole.From
	}
	var raft raftView
	var replay replayView
	if g.started.Load() {
		if !isDone(g.done) {
			s.Bonds = g.network.Bonds()
		}
		if v := g.consensus.view.Load(); v != nil {
			raft = *v
		}
		if v := g.replay.view.Load(); v != nil {
			replay = *v
		}
		if sync := g.coordinator.view.Load(); sync != nil && sync.Finished {
			s.LastSync = sync
		} else {
			s.Sync = sync
		}
	}
	s.Alive, s.Open, s.Leader, s.Term, s.NoQuorum, s.Unsettled, s.SlowAt = raft.at, raft.open, raft.Leader, raft.Term, raft.noQuorum, raft.unsettled, raft.slowAt
	s.Committed, s.CommitPerSec = max(s.Committed, raft.Commit), raft.perSec
	s.Applied, s.Digest, s.BlockDigest, s.BlockEnd = replay.applied, replay.digest, replay.block.Digest, replay.blockEnd
	s.ConfigIndex, s.Target, s.Restricted = raft.members.Index, raft.members.Target, raft.members.Restricted
	if raft.Lead {
		s.Role = "leader"
	} else if raft.role != 0 {
		s.Role = raft.role.String()
	}
	s.Members = make([]status.MemberStatus, 0, len(raft.members.Members))
	for _, m := range raft.members.Members {
		s.Members = append(s.Members, g.memberStatus(m, &s, &raft, &replay, now))
	}
	counts := g.counters.read()
	s.Damage = cmp.Or(counts.RowsDamage.problem("state", now), counts.LogDamage.problem("log", now))
	s.Stalled = g.stalled(&raft, now)
	s.Phase = g.phase(&s, &raft, &replay)
	if s.Phase == status.PhaseReplaying {
		s.Replay = replay.status(raft.Commit, now)
	}
	s.Detail = g.detail(&s, &raft)
	return s
}

func (g *Group) memberStatus(m codec.Member, s *status.Status, raft *raftView, replay *replayView, now time.Time) status.MemberStatus {
	out := status.MemberStatus{Peer: m.Peer, RaftID: m.RaftID, Role: m.Role, Addrs: m.Addrs, Leader: m.Peer == s.Leader, Self: m.Peer == s.Peer, Trails: -1}
	out.Connected = out.Self || slices.Contains(s.Bonds, m.Peer)
	if s.Restricted && (raft.open || m.Grant != (codec.Grant{})) { // a node that nobody has invited learns no rights
		out.Right, out.Invitation = m.Right(), m.Grant.Invitation
		if m.Grant.Ends != 0 {
			out.Ends = time.Unix(int64(m.Grant.Ends), 0).Add(g.cfg.State.Calendar().Offset).Truncate(time.Second).UTC()
		}
	}
	far := distant(raft.members, raft.role, m) // it does not report to this node, or not any more
	out.Distant = far && !out.Connected
	if r, ok := raft.reports[m.RaftID]; out.Self {
		out.Applied, out.Trails, out.Digest = replay.applied, int64(raft.Commit-min(raft.Commit, replay.applied)), replay.block
	} else if ok && !far {
		out.Applied, out.Trails, out.PerSec, out.Digest = r.MachineApplied, r.trails(raft.Commit, now), r.perSec, r.Digest
	}
	if i := slices.IndexFunc(raft.Peers, func(p consensus.PeerStatus) bool { return p.ID == m.RaftID }); i >= 0 {
		if out.State = raft.Peers[i].State; !raft.Peers[i].Active {
			out.State = "silent"
		}
	}
	return out
}

// stallTime is how long a write may hang before the node counts as stalled.
const stallTime = 10 * time.Second

// stalled reports whether consensus, the saver or replay has waited for a write since stallTime.
func (g *Group) stalled(raft *raftView, now time.Time) bool {
	if !raft.open || !g.running() {
		return false
	}
	since := []time.Time{raft.at, raft.savingAt}
	if alive := g.replay.alive.Load(); alive != nil {
		since = append(since, *alive)
	}
	return slices.ContainsFunc(since, func(t time.Time) bool { return !t.IsZero() && now.Sub(t) > stallTime })
}

// level is how many entries the machine of an online member may lack.
const level = 1024

func (g *Group) phase(s *status.Status, raft *raftView, replay *replayView) status.Phase {
	switch {
	case isDone(g.done) && (errors.Is(g.Err(), ErrRemoved) || raft.open && raft.role == 0):
		return status.PhaseRemoved
	case isDone(g.done):
		return status.PhaseStopped
	case s.Missing > 0:
		return status.PhaseRepairing
	case s.Sync != nil && s.Sync.Needed > 0 && (!raft.open || s.Sync.Needed > s.Sync.Done && !g.coordinator.mends.Load()):
		return status.PhaseCatchingUp
	case !raft.open || raft.role == 0:
		return status.PhaseJoining
	case s.Stalled || replay.applied+level < max(replay.target, raft.Commit):
		return status.PhaseReplaying
	}
	return status.PhaseOnline
}

// detail returns what this node waits for in its phase.
func (g *Group) detail(s *status.Status, raft *raftView) string {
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
		case raft.founding != "":
			return raft.founding
		case len(s.Bonds) == 0:
			return "" // the network knows why
		case s.NoQuorum != nil:
			return s.NoQuorum.String()
		case raft.refusal != "":
			return "the group refuses to add this node: " + raft.refusal
		case s.Open:
			return "asking to be added to the group"
		case s.Log.IsZero() && !g.cfg.FromList && !g.network.HearsLog():
			return "no node that this node reaches has the group yet: if the group is new, start one node with --found (Found)"
		case !g.introduced():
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

// status returns how far replay is on its way to the commit index.
func (v *replayView) status(committed codec.Index, now time.Time) *status.ReplayStatus {
	s := &status.ReplayStatus{Index: v.applied, Of: max(v.target, committed), Left: -1}
	if !v.started.IsZero() {
		s.PerSec, s.Elapsed = v.perSec, now.Sub(v.started)
	}
	if s.PerSec > 0 {
		s.Left = time.Duration(float64(s.Of-s.Index) / s.PerSec * float64(time.Second))
	}
	return s
}

// Role returns the role of this node in the group, or 0 if it is not a member.
func (g *Group) Role() codec.Role {
	if v := g.view(); v != nil {
		return v.role
	}
	return 0
}

func isDone(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
