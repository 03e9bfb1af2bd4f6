package membership

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// The limits on the calls of readers: for each reader, and for all together.
var (
	eachReader = rate{perSecond: 20, burst: 100}
	allReaders = rate{perSecond: 2000, burst: 10_000}
)

// rate is a limit by the generic cell rate algorithm. Its state is the time at which the whole burst is available again.
type rate struct{ perSecond, burst int }

// next returns the state after one more call, and whether the limit allows that call.
func (r rate) next(rested, now time.Time) (time.Time, bool) {
	gap := time.Second / time.Duration(r.perSecond)
	if rested.Before(now) {
		rested = now
	}
	rested = rested.Add(gap)
	return rested, rested.Sub(now) <= time.Duration(r.burst)*gap
}

// reader is a replica or a member that may only read, with all its clients, or one client of another member.
type reader struct {
	peer  codec.PeerID
	token [sha256.Size]byte
}

// readerLimits decides on the leader which commands of readers are executed.
type readerLimits struct {
	all     time.Time
	each    map[reader]time.Time // allReaders bounds their number
	sweepAt time.Time
}

// check returns the answer to a command that is not executed, or else a zero Answer. procedures is Rules.Procedures.
func (r *readerLimits) check(f *Facts, procedures map[string]codec.Right, peer codec.PeerID, m *codec.Invoke) codec.Answer {
	if !f.Leads {
		return notLeader(f)
	}
	c, err := codec.DecodeCommand(m.Command)
	if err != nil {
		return refuse("the command is damaged")
	}
	who := reader{peer: peer}
	if c.Opens() {
		if !slices.Contains(slices.Collect(maps.Values(procedures)), codec.RightRead) {
			return refuse("the leader's program has no procedure for readers")
		}
		return r.count(f.Now, who)
	}
	procedure, token := state.CallOf(c.Payload)
	switch need, known := procedures[procedure]; {
	case procedure == "":
		return refuse("a reader can only call procedures")
	case !known:
		return refuse(fmt.Sprintf("the leader does not know the procedure %.100q", procedure))
	case need > codec.RightRead:
		return refuse(fmt.Sprintf("in the leader's program, the procedure %.100q needs the right to %v", procedure, need))
	}
	if f.Rights.RightOf(peer) >= codec.RightWrite { // others could invent tokens
		who.token = sha256.Sum256([]byte(token))
	}
	return r.count(f.Now, who)
}

// count counts a call, or returns its refusal.
func (r *readerLimits) count(now time.Time, who reader) codec.Answer {
	if r.each == nil {
		r.each = map[reader]time.Time{}
	}
	if !now.Before(r.sweepAt) {
		maps.DeleteFunc(r.each, func(_ reader, rested time.Time) bool { return rested.Before(now) })
		r.sweepAt = now.Add(time.Second)
	}
	own, ok := eachReader.next(r.each[who], now)
	if !ok {
		return refuse(fmt.Sprintf("%s: each may make %d a second; try again later", state.RateRefusal, eachReader.perSecond))
	}
	all, ok := allReaders.next(r.all, now)
	if !ok {
		return refuse(fmt.Sprintf("%s: all together may make %d a second; try again later", state.RateRefusal, allReaders.perSecond))
	}
	r.each[who], r.all = own, all
	return codec.Answer{}
}

// ForToken returns the caller of a procedure. node is the node that has sent the call, perhaps for a client with a token.
func (v *Invitees) ForToken(tx *state.Tx, node codec.Caller, from state.Sender) (codec.Caller, error) {
	if from.Token == "" {
		return node, nil
	}
	t, err := access.FindToken(tx, v.log(), from.Token)
	if err != nil {
		return codec.Caller{}, fmt.Errorf("%w: %w", state.ErrDenied, err)
	}
	if t.Scope != nil && !slices.Contains(t.Scope.Calls, from.Procedure) {
		return codec.Caller{}, fmt.Errorf("%w: the token %s may not call %s", state.ErrDenied, t.Name, from.Procedure)
	}
	node.Token, node.Right = t.Name, min(node.Right, t.Right)
	return node, nil
}
