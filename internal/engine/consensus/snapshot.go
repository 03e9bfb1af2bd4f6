package consensus

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/logmesh/logmesh/codec"
)

// Snapshot is the metadata of a MsgSnap: a sealed cursor of the leader, and the
// members of the group there.
type Snapshot struct {
	Cursor codec.Cursor
	IDs    []codec.RaftID // voters and learners, sorted
	From   codec.RaftID   // the leader that sent it
	Term   codec.Term     // in which it was sent
}

func snapshotOf(s *raftpb.Snapshot, from codec.RaftID, term codec.Term) *Snapshot {
	meta := s.GetMetadata()
	return &Snapshot{
		Cursor: codec.Cursor{Index: codec.Index(meta.GetIndex()), Term: codec.Term(meta.GetTerm())},
		IDs:    idsOf(meta.GetConfState()), From: from, Term: term,
	}
}

// held is a MsgSnap that waits for the ledger. It is never stored: after a
// restart the leader sends another, see Bond.
type held struct {
	Snapshot
	message *raftpb.Message
}

// older compares by term, then by index.
func (h *held) older(s *Snapshot) bool {
	return h.Term < s.Term || h.Term == s.Term && h.Cursor.Index < s.Cursor.Index
}

// receiveSnapshot holds the newest MsgSnap. If the ledger need not catch up for
// it, receiveSnapshot steps it at once. This answers it without an adoption.
func (c *Core) receiveSnapshot(m *raftpb.Message) error {
	s := snapshotOf(m.GetSnapshot(), codec.RaftID(m.GetFrom()), codec.Term(m.GetTerm()))
	t, known := c.termAt(s.Cursor.Index)
	switch {
	case s.Term < c.term:
		return nil // from an old leader
	case s.Cursor.Index <= c.commit, known && t == s.Cursor.Term:
		if c.held != nil && c.held.older(s) {
			c.held = nil
		}
		return c.rn.Step(m)
	case c.held == nil || c.held.older(s):
		c.held = &held{Snapshot: *s, message: m}
	}
	return nil
}

// Held returns the MsgSnap that waits for the ledger.
func (c *Core) Held() (Snapshot, bool) {
	if c.held == nil {
		return Snapshot{}, false
	}
	return c.held.Snapshot, true
}

// StepHeld steps the held MsgSnap. The caller must have checked that the ledger
// reaches its cursor, with its term and ids, because the step cannot be undone.
// Raft answers the MsgSnap even if it is past the cursor already.
//
// If another leader was elected meanwhile, the answer goes to that leader, whose
// log has every committed cursor. Without a leader there is no answer, and the
// next leader asks again.
func (c *Core) StepHeld() error {
	return c.input(func() error {
		h := c.held
		if h == nil {
			return ErrNothingHeld
		}
		c.held = nil
		switch {
		case h.Term >= c.term:
			return c.rn.Step(h.message)
		case c.lead == 0 || c.leading():
			return nil
		}
		return c.rn.Step(c.snapshotMessage(c.lead, h.message.GetSnapshot()))
	})
}

// snapshotMessage makes a MsgSnap to ourselves that seems to come from the leader
// of our term.
func (c *Core) snapshotMessage(leader codec.RaftID, s *raftpb.Snapshot) *raftpb.Message {
	return &raftpb.Message{
		Type: raftpb.MsgSnap.Enum(), To: new(uint64(c.cfg.ID)), From: new(uint64(leader)),
		Term: new(uint64(c.term)), Snapshot: s,
	}
}

func newSnapshot(at codec.Cursor, config codec.Configuration) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(uint64(at.Index)), Term: new(uint64(at.Term)), ConfState: confState(config),
	}}
}

// adopted updates the Core after the ledger's adoption.
func (c *Core) adopted(s *Snapshot) error {
	if s == nil {
		return nil
	}
	index, members := c.cfg.Log.RaftApplied()
	if ids := idsOf(confState(members)); index != s.Cursor.Index || !slices.Equal(ids, s.IDs) {
		return &DivergenceError{
			From: s.From, Index: s.Cursor.Index,
			Ours: fmt.Sprintf("applied %d with members %v", index, ids), Other: fmt.Sprintf("members %v", s.IDs),
		}
	}
	c.applied, c.members = index, members
	c.roster.applied(members)
	return nil
}

// unpause tracks whether the leader may keep us in StateSnapshot by mistake.
type unpause struct {
	leader codec.RaftID // that sent the last append, so it does not
	term   codec.Term   // of that append
	again  uint64       // first tick for another answer
}

// unpauseLeader answers a leader that sends heartbeats but no appends, as if it
// had sent a MsgSnap at our own commit index. A member that was reopened at or
// above the leader's first index − 1 would otherwise wait for ever: the leader
// waits for the answer to a MsgSnap that this incarnation never saw. Our commit
// index is in every leader's log, so the answer is always true. It has no effect
// on a leader that does not wait.
func (c *Core) unpauseLeader(m *raftpb.Message) error {
	from, term := codec.RaftID(m.GetFrom()), codec.Term(m.GetTerm())
	switch u := &c.unpause; {
	case uint64(term) != c.rn.BasicStatus().GetTerm():
		return nil
	case m.GetType() == raftpb.MsgApp:
		*u = unpause{leader: from, term: term}
		return nil
	case m.GetType() != raftpb.MsgHeartbeat || u.leader == from && u.term == term || c.now < u.again:
		return nil
	}
	c.unpause.again = c.now + electionTicks
	c.observe()
	t, ok := c.termAt(c.commit)
	if c.commit == 0 || !ok {
		return nil
	}
	return c.rn.Step(c.snapshotMessage(from, newSnapshot(codec.Cursor{Index: c.commit, Term: t}, c.members)))
}

// makeSnapshot returns the last sealed cursor. The library asks for it when a
// follower needs entries below the horizon, but does not name the follower; see
// sendSnapshot.
func (c *Core) makeSnapshot() (*raftpb.Snapshot, error) {
	at, config := c.cfg.Log.Sealed()
	if at.Index == 0 {
		c.wantSealed = c.members.Index
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return newSnapshot(at, config), nil
}

// sendSnapshot sends a MsgSnap if its configuration includes the receiver, which
// would refuse it otherwise. If it does not, the block with the newest
// configuration must be sealed first. Only the receiver matters. If the
// configuration had to include all members, a group could block for ever: a voter
// needs the snapshot, the quorum needs that voter, and another member is new.
func (c *Core) sendSnapshot(b *batch, m *raftpb.Message) {
	if slices.Contains(idsOf(m.GetSnapshot().GetMetadata().GetConfState()), codec.RaftID(m.GetTo())) {
		b.After = append(b.After, newMessage(m))
		return
	}
	c.wantSealed = c.members.Index
	c.rn.ReportSnapshot(m.GetTo(), raft.SnapshotFailure) // the library tries again after the next heartbeat
}

// fillBlock proposes no-ops, once, to complete the block with the configuration
// that a snapshot needs. A block is complete at the latest with its 128th entry.
// fillBlock reports whether it proposed any.
func (c *Core) fillBlock() bool {
	want := c.wantSealed
	c.wantSealed = 0
	if want == 0 || !c.leading() || c.transferring() {
		return false
	}
	end, last := want+codec.BlockEntries-1, c.last()
	if last >= end {
		return false // the no-ops are in the log and commit with the next entries
	}
	return c.propose(make([][]byte, end-last)) == nil
}

// snapshotTimeout is how long a member may make no progress towards a MsgSnap.
const snapshotTimeout = 10 * time.Second

// After a MsgSnap the leader waits in StateSnapshot, and sends no entries, until
// the member answers. A restart or the network may have lost the MsgSnap. So the
// Core calls ReportSnapshot(failure) in four cases: the member has a new bond,
// the send failed, there was no progress for snapshotTimeout, or an
// acknowledgement at or above the pending snapshot did not end the state, because
// we compacted past it. The library then probes, and sends a new MsgSnap if
// necessary.

// Bond reports a new or a lost connection to a member.
func (c *Core) Bond(id codec.RaftID, up bool) {
	_ = c.input(func() error {
		c.rn.ReportUnreachable(uint64(id))
		if up {
			c.rn.ReportSnapshot(uint64(id), raft.SnapshotFailure)
			if p := c.peers[id]; p != nil {
				p.pending, p.report.Rests = 0, false
			}
		}
		if id == c.unpause.leader {
			c.unpause = unpause{} // the leader may have sent us a snapshot that was lost
		}
		return nil
	})
}

// SendFailed reports that a message to a member was not sent. Failed heartbeats
// need no report.
func (c *Core) SendFailed(to codec.RaftID, snapshot bool) {
	_ = c.input(func() error {
		if snapshot {
			c.rn.ReportSnapshot(uint64(to), raft.SnapshotFailure)
		} else {
			c.rn.ReportUnreachable(uint64(to))
		}
		return nil
	})
}

// Progressed handles a member's progress report. Most of it is for the leader.
func (c *Core) Progressed(from codec.RaftID, p codec.Progress) {
	sender, ok := c.members.Member(from)
	if !ok || c.failed != nil {
		return
	}
	c.seenAt[from] = c.now
	if !c.leading() {
		return
	}
	peer := c.peer(from)
	p.Rests = p.Rests && sender.Role == codec.RoleObserver
	if p.PendingSnapshot != 0 && (p.PendingSnapshot != peer.report.PendingSnapshot || p.Blocks > peer.report.Blocks) {
		peer.moved = c.now
	}
	peer.report, peer.reportedAt, peer.heardAt = p, c.now, c.now
	peer.caughtUp = c.caughtUp(p.MachineApplied)
}

// watchSnapshots makes the third and fourth report.
func (c *Core) watchSnapshots() {
	timeout := c.cfg.ticks(snapshotTimeout)
	c.others(func(id codec.RaftID, peer *peer, pr tracker.Progress) {
		switch {
		case pr.State != tracker.StateSnapshot:
			peer.pending = 0
		case peer.pending != codec.Index(pr.PendingSnapshot):
			peer.pending, peer.moved = codec.Index(pr.PendingSnapshot), c.now
		case pr.Match >= pr.PendingSnapshot, c.now-peer.moved >= timeout:
			c.rn.ReportSnapshot(uint64(id), raft.SnapshotFailure)
			peer.pending = 0
		}
	})
}
