package replica

import (
	"maps"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// A Hearing weighs the configurations that believed witnesses state to a replica. What a majority of the known voters states
// decides. Otherwise those that tell something new decide, unless they contradict each other.
type Hearing struct {
	known  codec.Configuration
	stated map[codec.PeerID]codec.Configuration
}

// NewHearing begins a hearing for a replica that knows a configuration.
func NewHearing(known codec.Configuration) *Hearing {
	return &Hearing{known: known, stated: map[codec.PeerID]codec.Configuration{}}
}

// Add records what a believed witness has stated.
func (h *Hearing) Add(witness codec.PeerID, stated codec.Configuration) { h.stated[witness] = stated }

// Finding is the result of a Hearing.
type Finding struct {
	Kinship  Kinship             // Outdated: the replica learns nothing
	Config   codec.Configuration // unless Outdated
	Witness  codec.PeerID        // one that has stated Config
	Disputed []codec.PeerID      // witnesses that contradict each other
}

// Find returns what the replica learns. complete says that all known voters have answered or failed.
func (h *Hearing) Find(complete bool) Finding {
	voters, news := Voters(h.known), []codec.PeerID{}
	unchanged := 0
	for _, p := range slices.Sorted(maps.Keys(h.stated)) {
		if Relate(h.known, h.stated[p]) != Outdated {
			news = append(news, p)
		} else if slices.Contains(voters, p) {
			unchanged++
		}
	}
	if len(news) == 0 || unchanged > len(voters)/2 {
		return Finding{}
	}
	for _, p := range news {
		agreeing := slices.DeleteFunc(slices.Clone(news), func(q codec.PeerID) bool { return !same(h.stated[p], h.stated[q]) })
		all := len(agreeing) == len(news)
		agreeing = slices.DeleteFunc(agreeing, func(q codec.PeerID) bool { return !slices.Contains(voters, q) })
		if len(voters) == 0 || all && complete || len(agreeing) > len(voters)/2 && slices.Contains(voters, p) {
			return Finding{Kinship: Relate(h.known, h.stated[p]), Config: h.stated[p], Witness: p}
		}
	}
	if complete {
		return Finding{Disputed: news}
	}
	return Finding{}
}

// same reports whether two configurations agree in all that a replica trusts. One of them may lack addresses and rights.
func same(a, b codec.Configuration) bool {
	return a.Log == b.Log && a.Index == b.Index && a.Restricted == b.Restricted && slices.Equal(a.Before, b.Before) &&
		slices.Equal(Voters(a), Voters(b)) && slices.Equal(Servers(a), Servers(b))
}

// WithAddrs returns a configuration in which members without addresses have those that another one has for them.
func WithAddrs(c, other codec.Configuration) codec.Configuration {
	c.Members = slices.Clone(c.Members)
	for i, m := range c.Members {
		if theirs, ok := other.ByPeer(m.Peer); ok && len(m.Addrs) == 0 {
			c.Members[i].Addrs = theirs.Addrs
		}
	}
	return c
}
