package p2p

import "context"

// Proposals that shared a link evenly would all arrive late, so they are written one after the other. But each has a new
// stream, which stops for a round trip at the end of its first window. The next proposal must use that time.
//
// So a proposal is written in parts, and only the parts with the same number wait for each other.

const (
	// proposalPart is the size of a part in bytes. It fits into the first window of yamux, with the name of the protocol.
	proposalPart = 255 << 10
	// proposalParts is the number of parts of the largest proposal.
	proposalParts = 5
)

// proposalQueue orders the proposals to a peer. Each channel holds a token while a part with its number is written.
type proposalQueue [proposalParts]chan struct{}

func newProposalQueue() (q proposalQueue) {
	for i := range q {
		q[i] = make(chan struct{}, 1)
	}
	return q
}

// enter returns the functions of one proposal. await waits until the proposal may write the bytes before end, or until ctx ends.
// leave ends its turn.
func (q *proposalQueue) enter(ctx context.Context) (await func(end int) error, leave func()) {
	var held chan struct{}
	leave = func() {
		if held != nil {
			<-held
			held = nil
		}
	}
	return func(end int) error {
		next := q[min(end/proposalPart, proposalParts-1)]
		if next == held {
			return nil
		}
		leave()
		select {
		case next <- struct{}{}:
			held = next
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}, leave
}
