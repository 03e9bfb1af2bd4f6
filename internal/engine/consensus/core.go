package consensus

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/logmesh/logmesh/codec"
)

// Core is one member's consensus. One goroutine at a time may call it.
//
// Invariants:
//   - next has all work from the library that no Ready has taken yet; out is the last Ready, until Advance.
//   - members is the configuration at applied.
//   - leadership has only state of the current leadership, and is zero on a member that does not lead.
type Core struct {
	// Set once.
	cfg   Config
	rn    *raft.RawNode
	store *storage

	now     uint64 // ticks since Open
	members codec.Configuration
	applied codec.Index
	next    batch
	out     *batch
	failed  error

	// The library's last state.
	state  raft.StateType
	lead   codec.RaftID
	term   codec.Term
	commit codec.Index

	held      *held // the MsgSnap that waits for the ledger
	unpause   unpause
	reads     reads
	pace      []codec.Index        // commit index at each tick in the last machineLag, oldest first
	behind    codec.Index          // entries that our own machine lacks up to the commit index
	exhausted bool                 // no room for commands on our own disk
	allowed   int64                // bytes of commands that it stores nevertheless; see Allow
	suspended bool                 // another process may run as this member
	replaced  []codec.PeerID       // see Replaced
	ranks     map[codec.PeerID]int // see Prefer
	// seenAt has the tick of each member's last Progress. Unlike leadership, it lasts when the leader changes.
	seenAt    map[codec.RaftID]uint64
	former    map[codec.RaftID]former // the removals in members that this Core has applied in a restricted group
	roster    roster
	timer     timer
	challenge challenge
	heardAt   uint64 // tick of the last message from lead, or in which lead became known
	leadership
}

// Open starts a Core on the log of the ledger: a founded log, a log at an adopted
// cursor, or an empty one.
func Open(cfg Config) (_ *Core, err error) {
	cfg.defaults()
	if err := cfg.check(); err != nil {
		return nil, err
	}
	c := &Core{cfg: cfg, seenAt: map[codec.RaftID]uint64{}, former: map[codec.RaftID]former{}}
	c.applied, c.members = cfg.Log.RaftApplied()
	c.store = &storage{log: cfg.Log, snapshot: c.makeSnapshot}
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("open raft: %w", c.broken(v))
		}
	}()
	if c.rn, err = raft.NewRawNode(cfg.raft(c.store, c.applied)); err != nil {
		return nil, fmt.Errorf("open raft: %w", err)
	}
	c.observe()
	return c, c.input(c.loadRoster)
}

// input runs f, which handles one event, and then all work that follows. A panic
// of the library ends the Core with a *BrokenError.
func (c *Core) input(f func() error) (err error) {
	if c.failed != nil {
		return c.failed
	}
	defer func() {
		if v := recover(); v != nil {
			err = c.broken(v)
		}
	}()
	if err := f(); err != nil {
		return c.recordFatal(err)
	}
	c.runUntilStable()
	return nil
}

// runUntilStable takes the library's work and reacts to changes of its state.
func (c *Core) runUntilStable() {
	for again := true; again; again = c.fillBlock() {
		c.drain()
		c.observe()
	}
}

// recordFatal records err if it ends the Core, and returns it.
func (c *Core) recordFatal(err error) error {
	var divergence *DivergenceError
	var lost *LostEntriesError
	if errors.Is(err, errChange) || errors.As(err, &divergence) || errors.As(err, &lost) {
		c.failed = err
	}
	return err
}

func (c *Core) broken(v any) error {
	c.failed = &BrokenError{Value: v, Cause: c.store.failed, Stack: debug.Stack()}
	return c.failed
}

// Failed is the error that ended the Core, or nil.
func (c *Core) Failed() error { return c.failed }

// observe reads the library's state, and begins or ends a leadership. Call drain
// before, so that last is the log's end.
func (c *Core) observe() {
	st := c.rn.BasicStatus()
	led, term := c.leading(), c.term
	if codec.RaftID(st.Lead) != c.lead {
		c.heardAt = c.now
	}
	c.state, c.lead = st.RaftState, codec.RaftID(st.Lead)
	c.term, c.commit = codec.Term(st.GetTerm()), codec.Index(st.GetCommit())
	if led && (!c.leading() || c.term != term) {
		c.dropReads()
		c.leadership = leadership{}
	}
	if c.leading() && c.peers == nil {
		c.leadership = newLeadership(c.now)
		// No configuration entry of an earlier leader may be pending when this
		// leader proposes one. So wait until all entries in the log are applied,
		// our own no-op included.
		c.pendingConfig = c.last()
	}
}

func (c *Core) leading() bool { return c.state == raft.StateLeader }

// committedInTerm reports whether this leader has committed an entry of its own term.
// Before that, its commit index may be old (thesis, section 6.4).
func (c *Core) committedInTerm() bool {
	t, ok := c.termAt(c.commit)
	return c.leading() && ok && t == c.term
}

// Tick advances the time by Config.Tick. An error in it ends the Core, and Failed
// returns it.
func (c *Core) Tick() {
	_ = c.input(func() error {
		c.now++
		c.pace = append(c.pace[max(0, len(c.pace)+1-int(c.cfg.ticks(machineLag))):], c.commit)
		if !c.suspended {
			c.tickLibrary()
		}
		c.drain()
		c.observe()
		c.campaignAlone()
		c.answerChallenge()
		return c.steward()
	})
}

// campaignAlone starts an election at once if this member is the only voter.
func (c *Core) campaignAlone() {
	m, ok := c.members.Member(c.cfg.ID)
	onlyVoter := ok && m.Role == codec.RoleVoter && c.members.Voters() == 1
	if !onlyVoter || c.suspended || c.state != raft.StateFollower {
		return
	}
	if c.applied == c.commit && c.next.Adopt == nil && c.out == nil {
		_ = c.rn.Campaign()
	}
}

// Step handles one message from the member from. The caller has checked that this
// raft id belongs to the connection's peer, see Peer. The errors are those of
// Admit. A *LostEntriesError or *DivergenceError ends the Core.
func (c *Core) Step(from codec.RaftID, data []byte) error {
	if c.failed != nil {
		return c.failed
	}
	m := new(raftpb.Message)
	if err := proto.Unmarshal(data, m); err != nil {
		return &AdmitError{From: from, Why: err.Error()}
	}
	var stranger *StrangerError
	switch err := Admit(c.view(from), from, m); {
	case errors.Is(err, errIgnored):
		return nil
	case errors.As(err, &stranger):
		c.Doubt()
		return err
	case err != nil:
		return c.recordFatal(err)
	}
	return c.input(func() error { return c.receive(from, m) })
}

// view returns the View for a message of from.
func (c *Core) view(from codec.RaftID) View {
	m, _ := c.members.Member(from)
	if _, ok := c.voter(from); ok {
		m.Role = codec.RoleVoter
	}
	p := c.peers[from]
	return View{
		ID: c.cfg.ID, Leader: c.lead, Term: c.term, Commit: c.commit, Last: c.last(),
		Leading: c.leading(), Reads: c.reads.rounds, Sender: m.Role, Demoted: p != nil && p.demoted, TermAt: c.termAt,
	}
}

func (c *Core) receive(from codec.RaftID, m *raftpb.Message) error {
	if c.suspended && (!fromLeader(m.GetType()) || m.GetType() == raftpb.MsgTimeoutNow) {
		return nil // it must neither vote nor count as alive
	}
	c.heard(from)
	if from == c.lead && fromLeader(m.GetType()) {
		c.heardAt = c.now
	}
	switch m.GetType() {
	case raftpb.MsgSnap:
		return c.receiveSnapshot(m)
	case raftpb.MsgTimeoutNow:
		if c.replaying() {
			return nil // a replaying member never takes leadership
		}
	case raftpb.MsgAppResp:
		c.acknowledged(from, m)
	case raftpb.MsgPreVote:
		defer c.challenged(from, m)
	case raftpb.MsgApp:
		if c.exhausted && c.needsRoom(m) {
			if c.allowed <= 0 {
				return nil // drop it: the leader sends it again
			}
			for _, e := range m.GetEntries() {
				c.allowed -= int64(len(e.GetData()))
			}
		}
	}
	switch err := c.rn.Step(m); {
	case errors.Is(err, raft.ErrStepPeerNotFound):
		return nil // the answer of a removed member
	case err != nil:
		return err
	}
	return c.unpauseLeader(m)
}

// Propose appends commands to the leader's log: all of them, or none if it returns an
// error. Each command is the data of one entry. They are not committed yet.
func (c *Core) Propose(commands [][]byte) error {
	for _, data := range commands {
		if err := codec.CheckEntry(codec.Entry{Kind: codec.KindCommand, Data: data}); err != nil {
			return fmt.Errorf("propose: %w", err)
		}
	}
	if len(commands) == 0 {
		return nil // the library panics on an empty proposal
	}
	return c.input(func() error { return c.propose(commands) })
}

// TakesCommands reports whether this member leads, and neither hands over nor is suspended.
func (c *Core) TakesCommands() bool { return c.leading() && !c.transferring() && !c.suspended }

func (c *Core) propose(data [][]byte) error {
	if !c.TakesCommands() {
		return ErrNotLeader
	}
	entries := make([]*raftpb.Entry, len(data))
	for i, d := range data {
		entries[i] = &raftpb.Entry{Data: d}
	}
	return c.appendEntries(entries)
}

// appendEntries adds entries to the log of this leader.
func (c *Core) appendEntries(entries []*raftpb.Entry) error {
	err := c.rn.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(uint64(c.cfg.ID)), Entries: entries})
	if errors.Is(err, raft.ErrProposalDropped) {
		return ErrNoQuorum
	}
	return err
}

func (c *Core) transferring() bool { return c.Transferee() != 0 }

// Applied returns raft-applied: the index of the last entry that Advance applied.
func (c *Core) Applied() codec.Index { return c.applied }

// Configuration returns the configuration at Applied.
func (c *Core) Configuration() codec.Configuration { return c.members }

// Suspend pauses a member while another process may run as the same member. A
// suspended member neither votes nor stands for election. As a leader it accepts
// no proposals and answers no reads. It still follows a leader, which counts only
// one of the two processes.
func (c *Core) Suspend(suspended bool) { c.suspended = suspended }

// DiskExhausted sets whether our own disk has no room for commands. The Core then drops
// appends with commands, so that it never acknowledges entries that it cannot
// store. Votes, no-ops and changes of the membership are small, and continue. So
// the group keeps a leader that answers reads.
func (c *Core) DiskExhausted(exhausted bool) { c.exhausted, c.allowed = exhausted, 0 }

// Allow lets a member with an exhausted disk store about this many bytes of commands, until the next call of DiskExhausted.
func (c *Core) Allow(bytes int64) { c.allowed = bytes }

// needsRoom reports whether an append has new commands, or follows entries that are
// not here. An answer to the latter would make the leader send those entries again
// and again.
func (c *Core) needsRoom(m *raftpb.Message) bool {
	last := uint64(c.last())
	return m.GetIndex() > last || slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool {
		return e.GetIndex() > last && e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0
	})
}
