package actors

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Status returns the state of the group, as its actors and its ledger have it now. The
// caller fills in what only it knows: names, addresses, round trips and alerts.
func (g *Group) Status() status.Status {
	l, x := g.cfg.Ledger, views{g: g, now: g.cfg.Scheduler.Now()}
	head := l.Head()
	s := status.Status{
		Log: l.LogID(), Peer: g.cfg.Self, RaftID: l.RaftID(), Role: "none",
		Committed: head.Last, Last: max(l.LastIndex(), head.Last), Blocks: head.Blocks, Root: head.Root,
		Horizon: l.FirstIndex(), Whole: l.Whole(), DiskBytes: l.DiskBytes(), Begin: l.Begin().Index, LogBytes: int64(l.Size()),
		KeepLog: g.cfg.KeepLog, StateBytes: g.cfg.State.Size(), Full: l.Full(x.now), ServeRate: g.serveRate.Load(),
	}
	for _, hole := range l.Holes() {
		s.Missing += hole.To - hole.From
	}
	if g.started.Load() {
		if !isDone(g.done) {
			s.Bonds = g.network.Bonds()
		}
		if v := g.view(); v != nil {
			x.raft = *v
		}
		if v := g.replicas.follower.View(); v != nil && v.Parent != "" && !isDone(g.done) {
			s.Bonds = []codec.PeerID{v.Parent}
		}
		s.Feed = g.replicas.feed.Status(x.now)
		x.replay, _ = g.replay.View()
		if last := g.coordinator.Session(); last != nil && last.Finished {
			s.LastSync = last
		} else {
			s.Sync = last
		}
	}
	v := &x.raft
	s.Alive, s.Open, s.Leader, s.Term, s.NoQuorum, s.Unsettled, s.SlowAt = v.At, v.Open, v.Leader, v.Term, v.NoQuorum, v.Unready, v.SlowAt
	s.Committed, s.CommitPerSec = max(s.Committed, v.Commit), v.PerSec
	s.Applied, s.Digest, s.BlockDigest, s.BlockEnd = x.replay.Applied, x.replay.Digest, x.replay.Block.Digest, x.replay.BlockEnd
	s.ConfigIndex, s.Target, s.Restricted = v.Members.Index, v.Members.Target, v.Members.Restricted
	if v.Lead {
		s.Role = "leader"
	} else if v.Role != 0 {
		s.Role = v.Role.String()
	}
	s.Members = make([]status.MemberStatus, 0, len(v.Members.Members))
	for _, m := range v.Members.Members {
		s.Members = append(s.Members, x.member(m, &s))
	}
	s.Damage = cmp.Or(g.replay.Damage().Problem("state", x.now), g.raft.Damage().Problem("log", x.now))
	s.Stalled = x.stalled()
	if g.replicas.is() {
		g.replicas.describe(&s, x.now)
	}
	var waits string
	if s.Replica != nil && !isDone(g.done) {
		s.Phase, waits = g.replicas.phase(&s, v.Wait)
	} else {
		s.Phase = x.phase(&s)
	}
	if s.Phase == status.PhaseReplaying {
		s.Replay = x.replay.Status(v.Commit, x.now)
	}
	if s.Detail = waits; waits == "" {
		s.Detail = x.detail(&s)
	}
	return s
}

// Counts returns the current counts.
func (g *Group) Counts() Counts {
	c := Counts{
		Raft: g.raft.Counts(), Commands: g.client.Counts(), Reads: g.reads.counts.Read(), Served: g.provider.Counts(),
		Synced: g.coordinator.Totals(), LogDamage: g.raft.Damage(), RowsDamage: g.replay.Damage(), Scrub: g.scrub.Read(), Window: g.cfg.Window,
	}
	if g.started.Load() {
		v, _ := g.replay.View()
		c.Mailboxes, c.ReplayTarget, c.ReplayBytes = g.system.Waiting(), v.Target, g.replay.Queued()
	}
	return c
}

// ScrubRead counts bytes that the scrub has read.
func (g *Group) ScrubRead(bytes int) { g.scrub.Add(func(c *ScrubCounts) { c.Bytes += uint64(bytes) }) }

// ScrubEnded counts a whole pass of the scrub.
func (g *Group) ScrubEnded() { g.scrub.Add(func(c *ScrubCounts) { c.Passes++ }) }

// drawingTime limits how long Syncs waits for the coordinator, which may have other messages to handle first.
const drawingTime = time.Second

// Syncs returns the running session, if there is one, and then the last sessions that
// ended and had something to fetch, newest first. If cells > 0, each has a map of at
// most that many cells.
func (g *Group) Syncs(cells int) []status.SyncStatus {
	running := g.runningSync(cells)
	ended := g.coordinator.Ended(cells)
	if running == nil {
		return ended
	}
	ended = slices.DeleteFunc(ended, func(s status.SyncStatus) bool { return s.Session == running.Session }) // it has ended since
	return append([]status.SyncStatus{*running}, ended...)
}

// runningSync returns the running session, or nil. It lacks the map if the coordinator does not answer in time.
func (g *Group) runningSync(cells int) *status.SyncStatus {
	shown := g.coordinator.Session()
	if shown == nil || shown.Finished {
		return nil
	}
	if cells <= 0 {
		return shown
	}
	ctx, cancel := context.WithTimeout(g.ctx, drawingTime)
	defer cancel()
	s, err := await(ctx, g, func(done func(*status.SyncStatus)) {
		g.send(&g.coordinator.Address, coordinator.Draw{Cells: cells, Done: done})
	})
	if err != nil {
		return shown
	}
	return s
}

// Role returns the role of this node in the group, or 0 if it is not a member.
func (g *Group) Role() codec.Role {
	if v := g.view(); v != nil {
		return v.Role
	}
	return 0
}

// roleOf returns the role of a peer according to the applied configuration, or 0 if it is not a member.
func (g *Group) roleOf(p codec.PeerID) codec.Role {
	if v := g.view(); v != nil {
		m, _ := v.Config.ByPeer(p)
		return m.Role
	}
	return 0
}

// Restricted reports whether the group is restricted, as far as this node knows.
func (g *Group) Restricted() bool {
	v := g.view()
	return v != nil && (v.Rights.Restricted && !g.replicas.is() || g.replicas.is() && v.Members.Restricted)
}

// RightOf returns what a peer may do in the group. It is 0 for a peer that is neither a member nor a replica of a restricted group.
func (g *Group) RightOf(peer codec.PeerID) codec.Right {
	v := g.view()
	if v == nil {
		return codec.RightOperate
	}
	if right := v.Rights.RightOf(peer); right != 0 {
		return right
	}
	right := g.replicas.grant(peer).Right
	if peer != g.cfg.Self && !g.replicas.isReplica(peer) {
		return min(right, codec.RightRead) // on a member's bond, the right to write would let it offer functions
	}
	return right
}

// GrantOf returns what a restricted group knows about a member or a replica. It is zero for other peers.
func (g *Group) GrantOf(peer codec.PeerID) codec.Grant {
	if v := g.view(); v != nil {
		if m, ok := v.Rights.ByPeer(peer); ok {
			return m.Grant
		}
	}
	return g.replicas.grant(peer)
}

// Replicas returns the replicas that follow a server or its feeders, sorted by id, and the servers that did not answer.
// The error is a *RefusedError on a node that is no member, ErrClosed, or that of ctx.
func (g *Group) Replicas(ctx context.Context) (list []codec.Replica, silent []codec.PeerID, err error) {
	return g.replicas.list(ctx)
}

// Invited reports whether a peer may join the restricted group, or is a member.
func (g *Group) Invited(peer codec.PeerID) bool {
	v := g.view()
	return v != nil && g.invitees.RightOf(g.cfg.Scheduler.Now(), v.Rights, peer) != 0
}

// Denied returns a *DeniedError if this node may not send a message of a type. It returns nil before the node is a member, or a loaded replica.
func (g *Group) Denied(t codec.FrameType) error {
	if v := g.view(); g.Role() == 0 && (!g.replicas.is() || v == nil || !v.Open) {
		return nil
	}
	return g.denied(g.cfg.Self, t)
}

// denied returns a *DeniedError if a peer may not send a message of a type.
func (g *Group) denied(from codec.PeerID, t codec.FrameType) error {
	if v := g.view(); v != nil {
		if d := g.invitees.Denied(g.cfg.Scheduler.Now(), v.Rights, from, t); d != nil {
			return (*DeniedError)(d)
		}
	}
	return nil
}
