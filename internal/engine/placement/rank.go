// Package placement decides which voter should lead: one with the highest priority, and among those one that is near to a
// majority. It never affects an election. The leader hands over when its Policy names a better voter.
//
// The package is pure: the caller passes the time and all facts.
package placement

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Voter is what a node knows about a voter.
type Voter struct {
	Peer     codec.PeerID
	Reported bool // its Priority is known
	Priority codec.Priority
	Majority time.Duration // its round trip to a majority of the voters; 0: unknown
	Fit      bool          // it has reported lately, and would lead well
}

// nearerBy is the least gain for which the lead moves. Round trips in a local network differ by less.
const nearerBy = 10 * time.Millisecond

// height orders the priorities.
func height(p codec.Priority) int {
	switch p {
	case codec.PriorityHigh:
		return 1
	case codec.PriorityLow:
		return -1
	}
	return 0
}

// outranks reports whether v has a higher priority than other, or the same one and is much nearer to a majority. The relation
// has no cycles, so the lead comes to rest.
func (v Voter) outranks(other Voter) bool {
	if v.Priority != other.Priority {
		return height(v.Priority) > height(other.Priority)
	}
	return v.Majority > 0 && other.Majority >= v.Majority+v.Majority/2+nearerBy
}

// Ranks returns for each voter the number of voters that would lead better. A fit voter is better than an unfit one.
func Ranks(voters []Voter) map[codec.PeerID]int {
	ranks := make(map[codec.PeerID]int, len(voters))
	for _, v := range voters {
		for _, other := range voters {
			if other.Fit && !v.Fit || other.Fit == v.Fit && other.outranks(v) {
				ranks[v.Peer]++
			}
		}
	}
	return ranks
}

// Majority returns the round trip within which a voter reaches a quorum. trips are its round trips to the other voters that it
// reaches. The result is 0 if they are too few, or if the voter alone is a quorum.
func Majority(trips []time.Duration, quorum int) time.Duration {
	if quorum < 2 || len(trips) < quorum-1 {
		return 0
	}
	return slices.Sorted(slices.Values(trips))[quorum-2]
}
