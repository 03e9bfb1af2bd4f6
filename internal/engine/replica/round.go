package replica

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// The leader's pace.
const (
	HeadGap   = 50 * time.Millisecond // between two heads, at least
	HeadEvery = time.Second           // the same, at most

	// For ChangeTime after a change of the voters, the leader waits up to StragglerWait for all signatures. So replicas that
	// know only earlier voters usually find a majority of them.
	ChangeTime    = time.Minute
	StragglerWait = time.Second
)

// Round collects the voters' signatures of one claim.
type Round struct {
	codec.Signed
	// Patient makes the round wait for all voters. Clear it after StragglerWait.
	Patient bool

	quorum  int
	pending []codec.PeerID
}

// NewRound returns a round in which no voter has answered yet.
func NewRound(claim codec.Claim, voters []codec.PeerID) *Round {
	return &Round{Signed: codec.Signed{Claim: claim}, quorum: len(voters)/2 + 1, pending: slices.Clone(voters)}
}

// Answered takes a voter's valid signature, or nil if the voter does not sign.
func (r *Round) Answered(voter codec.PeerID, signature []byte) {
	i := slices.Index(r.pending, voter)
	if i < 0 {
		return
	}
	if r.pending = slices.Delete(r.pending, i, i+1); signature != nil {
		r.Signatures = append(r.Signatures, codec.Signature{Peer: voter, Bytes: signature})
	}
}

// Over reports whether the round has ended, and whether a majority has signed.
func (r *Round) Over() (over, signed bool) {
	if len(r.Signatures) >= r.quorum {
		return len(r.pending) == 0 || !r.Patient, true
	}
	return len(r.Signatures)+len(r.pending) < r.quorum, false
}
