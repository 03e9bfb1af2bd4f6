package consensus

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/logmesh/logmesh/codec"
)

// reads gathers ReadIndex tokens. All waiting tokens share one round of
// heartbeats (thesis, section 6.4).
type reads struct {
	waiting []uint64            // tokens without a round yet
	asked   map[uint64][]uint64 // request number → its tokens
	request uint64              // number of the last request
	rounds  uint64              // total requests of this leadership that needed heartbeats
}

// ReadIndex asks for an index at which a read is linearizable. The answer comes
// in Ready.Reads under token, or the token in Ready.Dropped.
func (c *Core) ReadIndex(token uint64) error {
	if c.failed != nil {
		return c.failed
	}
	if !c.leading() || c.suspended {
		return ErrNotLeader
	}
	c.reads.waiting = append(c.reads.waiting, token)
	return nil
}

// flushReads starts one round for all waiting tokens. It waits until the leader
// has committed in its term. The library would answer a sole voter earlier, with
// a commit index that may be old.
func (c *Core) flushReads() error {
	r := &c.reads
	if len(r.waiting) == 0 || !c.committedInTerm() {
		return nil
	}
	if r.asked == nil {
		r.asked = make(map[uint64][]uint64)
	}
	r.request++
	r.asked[r.request] = r.waiting
	r.waiting = nil
	if c.members.Voters() > 1 {
		r.rounds++ // the library counts in the same way
	}
	c.rn.ReadIndex(binary.LittleEndian.AppendUint64(nil, r.request))
	return nil
}

func (c *Core) answerReads(b *batch, states []raft.ReadState) {
	for _, s := range states {
		request := roundOf(s.RequestCtx)
		for _, token := range c.reads.asked[request] {
			b.Reads = append(b.Reads, Read{Token: token, Index: codec.Index(s.Index)})
		}
		delete(c.reads.asked, request)
	}
}

// askAgain moves the tokens of all open rounds to a new round under the current
// configuration. A leader that became the only voter gets no more answers, and
// the library does not check old rounds again.
func (r *reads) askAgain() {
	var tokens []uint64
	for _, asked := range r.asked {
		tokens = append(tokens, asked...)
	}
	slices.Sort(tokens)
	r.waiting, r.asked = append(tokens, r.waiting...), nil
}

// dropReads drops all open tokens at the end of a leadership.
func (c *Core) dropReads() {
	r := &c.reads
	dropped := r.waiting
	for _, tokens := range r.asked {
		dropped = append(dropped, tokens...)
	}
	slices.Sort(dropped)
	c.next.Dropped = append(c.next.Dropped, dropped...)
	r.waiting, r.asked, r.rounds = nil, nil, 0
}

// roundOf reads the number in a heartbeat's or a request's context.
func roundOf(ctx []byte) uint64 { return binary.LittleEndian.Uint64(ctx) }
