package provider

import (
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// Replicas have sessions of their own, and never take those of the members.
const (
	replicaSessions = 64
	feederSessions  = 8 // part of replicaSessions that is reserved for feeders
	besideMember    = 4 // leases that replicas may open while a member has one
)

// Replicas tells a provider about replicas. Its functions must return at once.
type Replicas struct {
	Is       func(codec.PeerID) bool // reports whether a peer is a replica; nil: none is
	IsFeeder func(codec.PeerID) bool
	// Applied returns the number of blocks that this node has applied. A replica gets no others: they may have its revocation.
	Applied func() uint64
}

// full reports whether one more of the sessions, that of a replica, would exceed their limit.
func (r *Replicas) full(sessions []*session, peer codec.PeerID) bool {
	served := 0
	for _, s := range sessions {
		if s.replica && !s.busy {
			served++
		}
	}
	return served >= replicaSessions || served >= replicaSessions-feederSessions && !r.IsFeeder(peer)
}

// crowds reports whether one more lease of a replica would slow the catch-up of a member down too much.
func (*Replicas) crowds(sessions []*session) bool {
	leases, member := 0, false
	for _, s := range sessions {
		if s.lease.Open && s.replica {
			leases++
		}
		member = member || s.lease.Open && !s.replica
	}
	return member && leases >= besideMember
}

// limit returns the ranges without the blocks that a replica may not get yet.
func (r *Replicas) limit(held []codec.BlockRange) []codec.BlockRange {
	applied := r.Applied()
	held = slices.DeleteFunc(slices.Clone(held), func(x codec.BlockRange) bool { return x.From >= applied })
	for i := range held {
		held[i].To = min(held[i].To, applied)
	}
	return held
}
