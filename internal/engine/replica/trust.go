package replica

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Voters returns the peer ids of the voters of a configuration, each once.
func Voters(c codec.Configuration) []codec.PeerID {
	return peers(c, func(r codec.Role) bool { return r == codec.RoleVoter })
}

// Servers returns the peer ids of the voters and standbys of a configuration, each once.
func Servers(c codec.Configuration) []codec.PeerID { return peers(c, Serves) }

// Serves reports whether members with a role are servers.
func Serves(r codec.Role) bool { return r == codec.RoleVoter || r == codec.RoleStandby }

func peers(c codec.Configuration, has func(codec.Role) bool) (list []codec.PeerID) {
	for _, m := range c.Members {
		if has(m.Role) {
			list = append(list, m.Peer)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Verdict says what signatures are worth.
type Verdict int

// The verdicts.
const (
	Counts  Verdict = iota // a majority of the voters has signed
	Unknown                // too few of the signers are known as voters, which may have changed
	Forged                 // the signature of a voter is wrong
)

// Judge returns the verdict on a claim about the log of a configuration. verify reports whether a peer has signed a text.
func Judge(c codec.Configuration, group codec.GroupID, s codec.Signed, verify func(p codec.PeerID, text, signature []byte) bool) Verdict {
	voters, text := Voters(c), s.Claim.Text(group)
	if s.Claim.Log != c.Log {
		return Unknown
	}
	missing := len(voters)/2 + 1
	for _, x := range s.Signatures {
		i := slices.Index(voters, x.Peer)
		if i < 0 {
			continue
		}
		if !verify(x.Peer, text, x.Bytes) {
			return Forged
		}
		voters = slices.Delete(voters, i, i+1) // it counts once
		if missing--; missing == 0 {
			return Counts
		}
	}
	return Unknown
}

// Witness is a peer that has stated a configuration.
type Witness struct {
	Peer     codec.PeerID
	Joined   bool // the replica was told to join it
	Anchored bool // it holds an invitation to operate for any number of nodes, which the replica's rows have
}

// Believed reports whether a replica that knows a configuration believes the witness. A new replica has none. Ask only
// peers at the addresses of the servers, and at those that the replica was told to join.
func (w Witness) Believed(known codec.Configuration) bool {
	if known.Voters() == 0 {
		return w.Joined
	}
	return !known.Restricted || w.Anchored || slices.Contains(Servers(known), w.Peer)
}

// Kinship says how a stated configuration relates to the one that a replica knows.
type Kinship int

// The kinships.
const (
	Outdated  Kinship = iota // it is no newer, or its log has ended
	Newer                    // it is a later one of the same log
	Successor                // a recovery or a restore has ended the known log
	Unrelated                // it belongs to a group that was founded anew
)

// Relate returns the kinship of a stated configuration.
func Relate(known, stated codec.Configuration) Kinship {
	shared := func(r codec.Recovery) bool { return r.Log == known.Log || codec.Ended(known.Before, r.Log) != 0 }
	switch {
	case stated.Voters() == 0 || stated.Log.IsZero(), codec.Ended(known.Before, stated.Log) != 0:
		return Outdated
	case known.Log.IsZero(), stated.Log == known.Log && stated.Index > known.Index:
		return Newer
	case stated.Log == known.Log:
		return Outdated
	case slices.ContainsFunc(stated.Before, shared):
		return Successor
	}
	return Unrelated
}

// Final reports whether a refusal comes from a leader that knows all of a replica's log, up to its last index. A deposed one
// does not, and neither does that of another log.
func Final(refusal codec.Answer, log codec.LogID, last codec.Index) bool {
	return refusal.Config.Log == log && refusal.Index >= last
}

// Age returns the time that has passed since at. The monotonic clock stops while a machine is suspended, and the wall clock
// may be set back, so the greater of both counts.
func Age(now, at time.Time) time.Duration { return max(now.Sub(at), now.Round(0).Sub(at.Round(0)), 0) }

// Millis returns a duration as messages have it.
func Millis(d time.Duration) uint32 { return uint32(min(max(d.Milliseconds(), 0), 1<<32-1)) }

// Duration undoes Millis.
func Duration(millis uint32) time.Duration { return time.Duration(millis) * time.Millisecond }
