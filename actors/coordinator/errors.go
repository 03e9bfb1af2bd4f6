package coordinator

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

var errNoSource = errors.New("no server or feeder answers that has the blocks of the signed head")

// Divergence says where this node's log differs from the one that the voters agree on.
type Divergence struct {
	Blocks       uint64 // the size at which the roots were compared
	Ours, Theirs codec.Hash
	Peer         codec.PeerID // the voter that was asked for more roots; empty: none was connected
	First        uint64       // the first block that differs, if Found
	Found        bool
}

// AgreementError says that a majority of the voters did not agree on a root in time, so
// no block could be verified.
type AgreementError struct {
	Voters []codec.PeerID // the voters; empty: no trusted peer named them
	Silent []codec.PeerID // the voters without an answer
}

func (e *AgreementError) Error() string {
	switch {
	case len(e.Voters) == 0:
		return "none of the peers that this node was told to join says who the voters are"
	case len(e.Silent) == 0:
		return fmt.Sprintf("no majority of the voters %v states the same root", e.Voters)
	}
	return fmt.Sprintf("a majority of the voters has to state the log's root; not heard: %v", e.Silent)
}
