package consensus

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/logmesh/logmesh/codec"
)

// View is the state of the receiving member that Admit needs.
type View struct {
	ID      codec.RaftID
	Leader  codec.RaftID // 0: none known
	Term    codec.Term
	Commit  codec.Index
	Last    codec.Index // the end of the log, saved or not
	Leading bool
	Reads   uint64     // read rounds of this leadership so far
	Sender  codec.Role // of the sender, as this member knows it; 0: no member
	Demoted bool       // this leader has taken the sender's vote
	// TermAt is the term of the entry at an index; false: not in the raft view.
	TermAt func(codec.Index) (codec.Term, bool)
}

// admitted has the types of messages between members. The library uses all others
// only locally. Proposals, reads and transfers are calls.
var admitted = []raftpb.MessageType{
	raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
	raftpb.MsgSnap, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow,
}

// Bounds of numbers from outside.
const (
	maxNumber   = 1 << 62 // of terms and indexes: adding to them never overflows
	maxTermJump = 1 << 32 // of a message's term above ours: a century of elections
)

// errIgnored: the message is honest, but its sender is not entitled to its effect.
var errIgnored = errors.New("ignored")

// Admit returns an error if m must not be stepped. An *AdmitError means that the
// sender broke the protocol, and a *StrangerError that only a voter may send m. A
// *LostEntriesError or *DivergenceError means that the leader's message proves a
// fault, and this member must stop. An admitted message never makes the library
// panic.
func Admit(v View, from codec.RaftID, m *raftpb.Message) error {
	if why := v.header(from, m); why != "" {
		return &AdmitError{From: from, Why: why}
	}
	if err := v.entitled(from, m); err != nil {
		return err
	}
	return v.body(m)
}

// deny returns the error for a message that breaks the protocol.
func deny(m *raftpb.Message, format string, args ...any) error {
	return &AdmitError{From: codec.RaftID(m.GetFrom()), Why: fmt.Sprintf("%v: ", m.GetType()) + fmt.Sprintf(format, args...)}
}

// header checks the common fields of all messages.
func (v View) header(from codec.RaftID, m *raftpb.Message) string {
	switch {
	case !slices.Contains(admitted, m.GetType()):
		return fmt.Sprintf("%v does not travel", m.GetType())
	case !validID(from) || codec.RaftID(m.GetFrom()) != from:
		return fmt.Sprintf("it says that it is from %v", codec.RaftID(m.GetFrom()))
	case codec.RaftID(m.GetTo()) != v.ID || from == v.ID:
		return fmt.Sprintf("it is for %v", codec.RaftID(m.GetTo()))
	case m.GetTerm() == 0: // the library would take the message for a local one
		return "no term"
	case max(m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), m.GetRejectHint()) > maxNumber:
		return "a number too large"
	case m.GetTerm() > uint64(v.Term)+maxTermJump:
		return fmt.Sprintf("term %d, and ours is %d", m.GetTerm(), v.Term)
	case m.GetLogTerm() > m.GetTerm() && !m.GetReject():
		return fmt.Sprintf("log term %d in term %d", m.GetLogTerm(), m.GetTerm())
	case len(m.GetResponses()) != 0 || m.GetVote() != 0:
		return "fields of local messages"
	case len(m.GetEntries()) != 0 && m.GetType() != raftpb.MsgApp:
		return "entries"
	case m.GetSnapshot() != nil && m.GetType() != raftpb.MsgSnap:
		return "a snapshot"
	case v.Leading && m.GetTerm() == uint64(v.Term) && fromLeader(m.GetType()):
		return fmt.Sprintf("%v of another leader of our term %d", m.GetType(), v.Term)
	}
	return ""
}

// entitled checks whether the sender may send m. Only voters can lead or stand for
// election, so only they may change the log, the term or the vote. Any member
// answers a leader, but only a voter can announce a later term. So can a member that this
// leader has demoted: it may have stood for election meanwhile, and then follows no leader
// of an earlier term. That ends the leadership, so each demotion costs at most one election.
func (v View) entitled(from codec.RaftID, m *raftpb.Message) error {
	voter := v.Sender == codec.RoleVoter
	switch m.GetType() {
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		if !voter {
			return errIgnored
		}
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		if v.Sender == 0 || !voter && !v.Demoted && m.GetTerm() > uint64(v.Term) {
			return errIgnored
		}
	default:
		if !voter {
			return &StrangerError{From: from, Type: m.GetType().String()}
		}
		if fromLeader(m.GetType()) && v.Leader != 0 && v.Leader != from && m.GetTerm() == uint64(v.Term) {
			return &AdmitError{From: from, Why: fmt.Sprintf("%v: the leader of term %d is %v", m.GetType(), v.Term, v.Leader)}
		}
		if m.GetType() == raftpb.MsgTimeoutNow && (v.Leader != from || m.GetTerm() != uint64(v.Term)) {
			return errIgnored // only the leader that we follow can start our election
		}
	}
	return nil
}

func fromLeader(t raftpb.MessageType) bool {
	return t == raftpb.MsgApp || t == raftpb.MsgHeartbeat || t == raftpb.MsgSnap || t == raftpb.MsgTimeoutNow
}

func (v View) body(m *raftpb.Message) error {
	switch m.GetType() {
	case raftpb.MsgApp:
		return v.append(m)
	case raftpb.MsgAppResp:
		// A member acknowledges only entries that we sent.
		if v.Leading && m.GetTerm() == uint64(v.Term) && max(m.GetIndex(), m.GetRejectHint()) > uint64(v.Last) {
			return deny(m, "index %d, hint %d, and the log ends at %d", m.GetIndex(), m.GetRejectHint(), v.Last)
		}
	case raftpb.MsgHeartbeat:
		return v.heartbeat(m)
	case raftpb.MsgHeartbeatResp:
		// The context has the number of one of our read rounds. The library uses it as an
		// index into a slice.
		ctx := m.GetContext()
		if len(ctx) != 0 && len(ctx) != 8 {
			return deny(m, "a context of %d bytes", len(ctx))
		}
		if len(ctx) != 0 && v.Leading && m.GetTerm() == uint64(v.Term) && roundOf(ctx) > v.Reads {
			return deny(m, "read round %d of %d", roundOf(ctx), v.Reads)
		}
	case raftpb.MsgSnap:
		return v.snapshot(m)
	case raftpb.MsgVote, raftpb.MsgPreVote:
		if c := string(m.GetContext()); c != "" && c != "CampaignTransfer" {
			return deny(m, "unknown context")
		}
	}
	return nil
}

// append checks that entries are consecutive, that their terms never fall, that
// their kinds and sizes are valid, and that none contradicts a committed entry. A
// leader of our term or a later one has every entry that is committed here (thesis,
// section 3.6.3). A message of an earlier leader proves no fault.
func (v View) append(m *raftpb.Message) error {
	last := codec.Cursor{Index: codec.Index(m.GetIndex()), Term: codec.Term(m.GetLogTerm())}
	if (last.Index == 0) != (last.Term == 0) {
		return deny(m, "entries after %v", last)
	}
	if err := v.committed(m, last); err != nil {
		return err
	}
	for _, pe := range m.GetEntries() {
		e, err := fromProto(pe)
		if err == nil {
			err = codec.CheckEntry(e)
		}
		if err == nil && e.Kind == codec.KindConfig {
			_, err = decodeChange(e)
		}
		if err != nil {
			return deny(m, "%v", err)
		}
		if e.Index != last.Index+1 || e.Term < last.Term || e.Term == 0 || uint64(e.Term) > m.GetTerm() {
			return deny(m, "entry %v after %v", e.Cursor(), last)
		}
		last = e.Cursor()
		if err := v.committed(m, last); err != nil {
			return err
		}
	}
	return nil
}

// committed compares a position in a message of the leader with the committed log.
func (v View) committed(m *raftpb.Message, at codec.Cursor) error {
	if m.GetTerm() < uint64(v.Term) || at.Index == 0 || at.Index > v.Commit {
		return nil
	}
	if term, ok := v.TermAt(at.Index); ok && term != at.Term {
		return &DivergenceError{
			From: codec.RaftID(m.GetFrom()), Index: at.Index,
			Ours: fmt.Sprintf("term %d, committed,", term), Other: fmt.Sprintf("term %d", at.Term),
		}
	}
	return nil
}

// heartbeat checks the commit index: a leader never commits an entry for us that we
// did not acknowledge in its term.
func (v View) heartbeat(m *raftpb.Message) error {
	if n := len(m.GetContext()); n != 0 && n != 8 {
		return deny(m, "a context of %d bytes", n)
	}
	if m.GetTerm() >= uint64(v.Term) && m.GetCommit() > uint64(v.Last) {
		return &LostEntriesError{
			From: codec.RaftID(m.GetFrom()), Term: codec.Term(m.GetTerm()), Commit: codec.Index(m.GetCommit()), Last: v.Last,
		}
	}
	return nil
}

// snapshot checks that a MsgSnap has only metadata, includes us, and has no joint
// configuration.
func (v View) snapshot(m *raftpb.Message) error {
	meta := m.GetSnapshot().GetMetadata()
	cs := meta.GetConfState()
	ids := idsOf(cs)
	at := codec.Cursor{Index: codec.Index(meta.GetIndex()), Term: codec.Term(meta.GetTerm())}
	switch {
	case at.Index == 0 || at.Index > maxNumber || at.Term == 0 || uint64(at.Term) > m.GetTerm():
		return deny(m, "position %v in term %d", at, m.GetTerm())
	case len(m.GetSnapshot().GetData()) != 0:
		return deny(m, "it carries data")
	case len(cs.GetVoters()) == 0 || len(ids) > codec.MaxMembers:
		return deny(m, "%d voters of %d members", len(cs.GetVoters()), len(ids))
	case len(cs.GetVotersOutgoing()) != 0 || len(cs.GetLearnersNext()) != 0 || cs.GetAutoLeave():
		return deny(m, "joint consensus")
	case len(slices.Compact(slices.Clone(ids))) != len(ids) || !validID(ids[0]) || !validID(ids[len(ids)-1]):
		return deny(m, "an id twice, or one that cannot be")
	case !slices.Contains(ids, v.ID):
		return deny(m, "we are not in it")
	}
	return v.committed(m, at)
}
