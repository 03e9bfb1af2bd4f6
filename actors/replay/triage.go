package replay

import (
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	// lastRoom is the part of Ledger.Left, in bytes, that only requests which make the rows smaller may use.
	lastRoom = 8 << 20
	// triagePending limits the entries that are not applied yet while disks are full, in bytes. The free space does not
	// show them.
	triagePending = 256 << 10
)

// triage has the proposals that come while the group's disks are full. The leader takes a request then only if it frees
// space, which shows when it has run. So the answer to a proposal waits for the execution, and is about its first
// request alone. actors.MaxCalls bounds the proposals. Triage is a part of execution.
type triage struct {
	waiting []Execute
	running *Execute // its request is the last one of the running batch, or of what the last batch has left
}

func (t *triage) add(m Execute) {
	m.Commands = m.Commands[:1]
	t.waiting = append(t.waiting, m)
}

// fill adds the next request to a batch, and refuses those for which there is no room at all.
func (t *triage) fill(x *execution, b *state.Batch, now time.Time) {
	for t.running == nil && len(t.waiting) > 0 {
		m, before := t.waiting[0], b.Remaining()
		t.waiting[0] = Execute{}
		t.waiting = t.waiting[1:]
		switch left := x.env.Ledger.Left(now); {
		case left <= 0 || x.executor.Pending() > triagePending:
			m.Refuse()
		case !x.executor.Add(b, m.Peer, m.Commands): // the client repeats it, when this node has its session
			m.Reply(codec.Answer{Status: codec.CallOK, Leader: x.env.Self, Reason: m.Full})
		case b.Remaining() == before: // it is in the log already, and has not been committed for a while
			m.Refuse()
		case left <= lastRoom:
			b.Limit(state.RoomForLast)
			t.running = &m
		default:
			b.Limit(state.RoomForDeletes)
			t.running = &m
		}
	}
}

// executed answers the running proposal, if a batch has come to its request. See Executor.End for valid.
func (t *triage) executed(b *state.Batch, valid bool, self codec.PeerID) {
	m := t.running
	if m == nil || valid && b.Remaining() > 0 {
		return
	}
	if t.running = nil; !valid || b.LackedRoom() {
		m.Refuse()
		return
	}
	m.Reply(codec.Answer{Status: codec.CallOK, Leader: self, Index: 1, Reason: m.Full})
}

// refuseWaiting refuses the proposals that wait.
func (t *triage) refuseWaiting() {
	for _, m := range t.waiting {
		m.Refuse()
	}
	t.waiting = nil
}

// end answers all proposals, because the leadership is over.
func (t *triage) end() {
	t.refuseWaiting()
	if t.running != nil {
		t.running.Reply(codec.Answer{Status: codec.CallUnavailable, Reason: "the leader has changed"}) // its batch may still reach the log
	}
	t.running = nil
}

// Refuse answers that disks are full.
func (m *Execute) Refuse() { m.Reply(codec.Answer{Status: codec.CallNoQuorum, Reason: m.Full}) }
