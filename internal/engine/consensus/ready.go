package consensus

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/logmesh/logmesh/codec"
)

type (
	// Ready is work to do, in the order of its fields; see the package comment.
	Ready struct {
		Now       []Message // may leave before the save: a leader's appends (thesis, section 10.2.1) and its leave, heartbeats and their answers
		Adopt     *Snapshot // adopt before the save
		Save      Save
		After     []Message // leave only after the save is done, and synced if Save.Sync
		Committed []codec.Entry
		Reads     []Read
		Dropped   []uint64 // tokens of ReadIndex that ended with the leadership: ask again
	}

	// Save is one batch for the ledger: tail entries from the first index on are
	// replaced. Hard is nil when it did not change.
	Save struct {
		Entries []codec.Entry
		Hard    *codec.HardState
		Sync    bool
	}

	// Message is a marshalled raftpb.Message for a member.
	Message struct {
		To        codec.RaftID
		Data      []byte
		Heartbeat bool // may be dropped, oldest first
		Snapshot  bool // the argument for SendFailed
		Notice    bool // an append without entries that may wait; see Driver.Notify
	}

	// Read answers a ReadIndex: a read at Index, or later, is linearizable.
	Read struct {
		Token uint64
		Index codec.Index
	}
)

// batch is a Ready with the later work of Advance.
type batch struct {
	Ready
	appended []*raftpb.Message // to ourselves, after the save
	applied  []*raftpb.Message // to ourselves, after the entries are applied
	early    int               // number of Committed entries that Early has returned
	decides  bool              // its hard state commits a configuration, so messages must wait for the save
}

func (b *batch) empty() bool {
	return len(b.Now)+len(b.After)+len(b.Save.Entries)+len(b.Committed)+len(b.Reads)+len(b.Dropped) == 0 &&
		b.Adopt == nil && b.Save.Hard == nil && len(b.appended)+len(b.applied) == 0
}

// append replaces the gathered entries from the first new index on.
func (b *batch) append(entries []codec.Entry) {
	if len(entries) == 0 {
		return
	}
	if old := b.Save.Entries; len(old) > 0 {
		if first := entries[0].Index; first > old[0].Index {
			b.Save.Entries = append(old[:first-old[0].Index:first-old[0].Index], entries...)
			return
		}
	}
	b.Save.Entries = entries
}

// Ready returns the gathered work. It reports false if there is none, or if the
// last Ready has not been advanced.
func (c *Core) Ready() (Ready, bool) {
	if c.failed != nil || c.out != nil {
		return Ready{}, false
	}
	if err := c.input(c.flushReads); err != nil || c.next.empty() {
		return Ready{}, false
	}
	out := c.next
	c.out, c.next = &out, batch{}
	r := out.Ready
	r.Committed = out.rest()
	return r, true
}

// Advance completes the last Ready, after all its work is done. Its configuration
// entries take effect here, so store Applied and Configuration afterwards.
func (c *Core) Advance() error {
	if c.out == nil {
		return c.failed
	}
	out := c.out
	return c.input(func() error {
		if err := c.adopted(out.Adopt); err != nil {
			return err
		}
		if err := c.apply(out.Committed); err != nil {
			return err
		}
		c.out = nil // its entries are in the log now
		for _, m := range append(out.appended, out.applied...) {
			_ = c.rn.Step(m) // an acknowledgement of a member that was just removed is refused
		}
		c.admitWaiting()
		return nil
	})
}

// drain takes all work from the library.
func (c *Core) drain() {
	for c.rn.HasReady() {
		c.gather(&c.next, c.rn.Ready())
	}
}

func (c *Core) gather(b *batch, rd raft.Ready) {
	if !raft.IsEmptySnap(rd.Snapshot) {
		st := c.rn.BasicStatus()
		b.Adopt = snapshotOf(rd.Snapshot, codec.RaftID(st.Lead), codec.Term(st.GetTerm()))
		// The log now begins after the cursor. The ledger and its configuration
		// include the earlier entries.
		b.Save.Entries, b.Committed, b.early = nil, nil, 0
		c.roster.later = nil
	}
	entries := fromProtos(rd.Entries)
	b.append(entries)
	c.roster.record(entries)
	if hs := rd.HardState; !raft.IsEmptyHardState(hs) {
		b.Save.Hard = &codec.HardState{
			Term: codec.Term(hs.GetTerm()), Vote: codec.RaftID(hs.GetVote()), Commit: codec.Index(hs.GetCommit()),
		}
	}
	b.decides = b.decides || c.decidesConfig(codec.Index(rd.HardState.GetCommit()))
	b.Save.Sync = b.Save.Sync || rd.MustSync || b.decides
	b.Committed = append(b.Committed, fromProtos(rd.CommittedEntries)...)
	c.answerReads(b, rd.ReadStates)
	c.gatherMessages(b, rd.Messages)
}

// decidesConfig reports whether commit is the first to reach the newest
// configuration of a leader's log. Such a commit index must be durable before
// other members learn of it. A voter that learns of its removal never returns. In
// a group of two, the remaining voter could not commit the removal again if a
// crash lost its commit index.
func (c *Core) decidesConfig(commit codec.Index) bool {
	return c.leading() && c.commit < c.pendingConfig && commit >= c.pendingConfig
}

// gatherMessages sorts messages into those that may leave before the save and
// those that must wait. The library sends its acknowledgements to its storage
// threads, whose role the Core has.
func (c *Core) gatherMessages(b *batch, messages []*raftpb.Message) {
	for _, m := range messages {
		switch m.GetType() {
		case raftpb.MsgStorageAppend:
			for _, r := range m.GetResponses() {
				if codec.RaftID(r.GetTo()) == c.cfg.ID {
					b.appended = append(b.appended, r)
				} else {
					b.After = append(b.After, newMessage(r))
				}
			}
		case raftpb.MsgStorageApply:
			b.applied = append(b.applied, m.GetResponses()...)
		case raftpb.MsgSnap:
			c.sendSnapshot(b, m)
		case raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow:
			b.Now = append(b.Now, newMessage(m))
		case raftpb.MsgApp:
			c.limitProbe(m)
			c.sendAppend(b, m)
		case raftpb.MsgHeartbeat:
			if c.beats(codec.RaftID(m.GetTo())) {
				c.replicate(b, m)
			}
		default:
			b.After = append(b.After, newMessage(m))
		}
	}
}

// replicate adds an append or heartbeat of a leader to b.
func (c *Core) replicate(b *batch, m *raftpb.Message) {
	out := newMessage(m)
	if b.decides || c.out != nil && c.out.decides {
		b.After = append(b.After, out)
		return
	}
	empty := m.GetType() == raftpb.MsgApp && len(m.GetEntries()) == 0
	changing := c.applied < c.pendingConfig // a removed member must learn of the commit while the leader still knows its peer
	out.Notice = empty && !changing && !c.asked(out.To, promptTime)
	b.Now = append(b.Now, out)
}

func newMessage(m *raftpb.Message) Message {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic(err) // the library made it
	}
	t := m.GetType()
	return Message{
		To: codec.RaftID(m.GetTo()), Data: data,
		Heartbeat: t == raftpb.MsgHeartbeat || t == raftpb.MsgHeartbeatResp,
		Snapshot:  t == raftpb.MsgSnap,
	}
}

// Span returns the indexes of an encoded append: it has the entries (after, last], and the leader's commit index. A message
// without entries has last equal to after. Simulations observe the network with it.
func Span(data []byte) (after, last, commit codec.Index) {
	var m raftpb.Message
	_ = proto.Unmarshal(data, &m) // a damaged message has no entries
	return codec.Index(m.GetIndex()), codec.Index(m.GetIndex()) + codec.Index(len(m.GetEntries())), codec.Index(m.GetCommit())
}

// apply applies the configuration entries among committed entries.
func (c *Core) apply(entries []codec.Entry) error {
	for _, e := range entries {
		if e.Kind == codec.KindConfig {
			if err := c.applyConfig(e); err != nil {
				return err
			}
		}
		c.applied = e.Index
	}
	return nil
}

func (c *Core) applyConfig(e codec.Entry) error {
	next, err := Fold(c.members, e)
	if err != nil {
		return err
	}
	cc := new(raftpb.ConfChangeV2)
	if err := proto.Unmarshal(e.Data, cc); err != nil {
		return err
	}
	id := codec.RaftID(cc.Changes[0].GetNodeId())
	peer, role := c.peerOf(id), "none"
	if m, ok := next.Member(id); ok {
		peer, role = m.Peer, m.Role.String()
		if old, _ := c.members.Member(id); c.leading() && old.Role == codec.RoleVoter && m.Role != codec.RoleVoter {
			c.peer(id).demoted = true
		}
	} else if next.Restricted {
		c.former[id] = former{peer, c.now}
	}
	c.members = next
	if _, known := c.seenAt[id]; !known {
		c.seenAt[id] = c.now // a new member is not away
	}
	c.roster.applied(next)
	if c.next.Adopt == nil { // otherwise the library has the cursor's configuration already
		c.rn.ApplyConfChange(cc)
		c.probeJoiner(id)
	}
	c.reads.askAgain()
	c.forget()
	c.cfg.Logger.Info("configuration", "index", uint64(e.Index), "peer", string(peer), "role", role)
	return nil
}

// peerOf returns the peer id of a member, which people know, unlike its raft id.
func (c *Core) peerOf(id codec.RaftID) codec.PeerID {
	m, _ := c.members.Member(id)
	return m.Peer
}

// termAt returns the term of the entry at i in the library's log: in next, in the
// current save, or in the saved log.
func (c *Core) termAt(i codec.Index) (codec.Term, bool) {
	for _, b := range c.unsaved() {
		if t, known, ok := b.termAt(i); known {
			return t, ok
		}
	}
	t, err := c.cfg.Log.Term(i)
	return t, err == nil
}

func (c *Core) last() codec.Index {
	for _, b := range c.unsaved() {
		if n := len(b.Save.Entries); n > 0 {
			return b.Save.Entries[n-1].Index
		}
		if b.Adopt != nil {
			return b.Adopt.Cursor.Index
		}
	}
	return c.cfg.Log.LastIndex()
}

// unsaved returns the batches that are not in the log yet, newest first.
func (c *Core) unsaved() []*batch {
	if c.out == nil {
		return []*batch{&c.next}
	}
	return []*batch{&c.next, c.out}
}

// termAt returns the term of entry i; known is false if an older batch may have
// the entry.
func (b *batch) termAt(i codec.Index) (t codec.Term, known, ok bool) {
	if n := len(b.Save.Entries); n > 0 && i >= b.Save.Entries[0].Index {
		if k := i - b.Save.Entries[0].Index; k < codec.Index(n) {
			return b.Save.Entries[k].Term, true, true
		}
		return 0, true, false
	}
	if b.Adopt != nil {
		return b.Adopt.Cursor.Term, true, i == b.Adopt.Cursor.Index
	}
	return 0, false, false
}

// Early returns the part of the next Ready that need not wait for a save: Now,
// Committed, Reads and Dropped. The next Ready then lacks this part. Early may be
// called at any time, also between Ready and Advance. So a leader replicates and
// commits during its save.
//
// This is safe for two reasons. A leader may send its appends before its own save
// (thesis, section 10.2.1). The library returns an entry as committed only if it
// is also saved here. The commit index need not be saved first, because a
// restarted member learns it again. Configuration entries still take effect in
// Advance.
//
// During an adoption Early returns no work, because the later entries continue a
// log that this ledger does not have yet.
func (c *Core) Early() (Ready, bool) {
	if c.failed != nil || c.out != nil && c.out.Adopt != nil {
		return Ready{}, false
	}
	if err := c.input(c.flushReads); err != nil || c.next.Adopt != nil {
		return Ready{}, false
	}
	n := &c.next
	r := Ready{Now: n.Now, Committed: n.rest(), Reads: n.Reads, Dropped: n.Dropped}
	n.Now, n.Reads, n.Dropped, n.early = nil, nil, nil, len(n.Committed)
	return r, len(r.Now)+len(r.Committed)+len(r.Reads)+len(r.Dropped) > 0
}

// rest returns the committed entries that Early has not returned.
func (b *batch) rest() []codec.Entry { return b.Committed[b.early:] }
