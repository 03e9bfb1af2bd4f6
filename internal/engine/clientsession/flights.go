package clientsession

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// The proposals in flight have as many bytes as the link has lately carried in flightTime, but at least minFlightBytes. More
// would only wait in buffers, ahead of this node's other messages.
const (
	flightTime     = 2 * time.Second
	minFlightBytes = 256 << 10
)

// proposal is a batch of commands for the leader.
type proposal struct {
	codec.Propose
	calls []*Call // one for each command; nil: it opens the client's session
	size  int     // bytes of the commands
	// invokes says that its only command travels in a codec.Invoke, outside the order of the others.
	invokes bool

	began  time.Time
	queued int // bytes in flight when it began, with its own
}

// add adds a command. It returns false if there is no room.
func (p *proposal) add(call *Call, data []byte) bool {
	if p.size > 0 && p.size+len(data) > codec.MaxProposal || len(p.calls) == codec.MaxProposals {
		return false
	}
	p.size += len(data)
	p.Commands, p.calls = append(p.Commands, data), append(p.calls, call)
	return true
}

// flights has the proposals without an answer. Each names the one before it, so that the leader's Sequencer keeps their order.
type flights struct {
	pace   Pace
	chain  []*proposal // in order; without those to an earlier leader, and those behind a proposal that failed
	number uint64      // of the last proposal
	size   int         // bytes of all proposals
	window int         // no proposal begins while size is above it
	resume time.Time   // no proposal begins earlier
	// invoked says that the last proposal was an Invoke.
	invoked bool
}

// wait returns the time until the next proposal may begin. It returns false if an answer has to come first, which it always
// has to if alone is set.
func (f *flights) wait(now time.Time, alone bool) (time.Duration, bool) {
	if len(f.chain) == 0 { // the leader may hold dropped proposals until the next one arrives
		return f.resume.Sub(now), true
	}
	if alone || f.size >= max(f.window, minFlightBytes) {
		return 0, false
	}
	wait, ok := f.pace.Wait(now)
	return max(wait, f.resume.Sub(now)), ok
}

// begin numbers a proposal, and records that it is in flight.
func (f *flights) begin(p *proposal, now time.Time) {
	f.pace.Begin(now)
	f.number++
	f.size += p.size
	p.began, p.queued = now, f.size
	if f.invoked = p.invokes; p.calls[0] != nil && !p.invokes { // the opening of a session has no order
		p.Number = f.number
		for _, earlier := range f.chain {
			if !earlier.invokes {
				p.After = earlier.Number
			}
		}
	}
	f.chain = append(f.chain, p)
	for _, call := range p.calls {
		if call != nil {
			call.flying++
			call.sent = true
		}
	}
}

// end records the answer to a proposal. If the leader did not accept all of it, the commands of the later proposals are
// due again too. end returns false for a proposal that was dropped.
func (f *flights) end(p *proposal, accepted bool, now time.Time) (current bool) {
	took := now.Sub(p.began)
	f.pace.End(took, accepted)
	f.size -= p.size
	for _, call := range p.calls {
		if call != nil {
			call.flying--
		}
	}
	from := slices.Index(f.chain, p)
	if from < 0 {
		return false
	}
	to := len(f.chain)
	if accepted {
		to = from + 1
		f.window = int(min(float64(p.queued)*flightTime.Seconds()/max(took, minGap).Seconds(), sessionBytes))
	}
	f.drop(from, to)
	return true
}

// drop removes proposals from the chain. Their commands may be proposed again.
func (f *flights) drop(from, to int) {
	for _, ended := range f.chain[from:to] {
		for _, call := range ended.calls {
			if call != nil {
				call.sent = false
			}
		}
	}
	f.chain = slices.Delete(f.chain, from, to)
}
