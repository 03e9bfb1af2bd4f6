package follower

import (
	"cmp"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

const (
	firstWitnesses = 3  // that are asked beside the voters, before all addresses are dialled
	maxWitnesses   = 32 // that are asked afterwards
	witnessTimeout = 5 * time.Second
)

// anchor finds the present voters for a replica that is new, or whose voters sign no more. It asks the servers and the peers
// that the replica was told to join, and then all that answer at their addresses.
type anchor struct {
	f       *follower
	stated  codec.Configuration // the newest one that witnesses have stated
	found   []codec.PeerID      // that the replica was told to join, according to the last search
	backoff replica.Backoff

	hearing *replica.Hearing // of the running round; nil: there is none
	running bool             // a round or the pause after it
	ended   bool             // the log has ended
	problem string
}

// known returns the newest configuration that the replica believes. One that was never current may have an old part of the
// log, whose voters have long been replaced. It relies on a witness.
func (a *anchor) known() codec.Configuration {
	own := a.f.store.config()
	if own.Log == a.f.Ledger.LogID() && own.Index >= a.stated.Index && (a.f.cfg.Loaded || a.stated.Index > 0) {
		return own
	}
	return a.stated
}

// joined returns the peers that the replica was told to join, as far as their ids are known.
func (a *anchor) joined() []codec.PeerID {
	peers := slices.Clone(a.found)
	for _, c := range a.f.Network.Configured() {
		if c.Peer != "" && !c.Self {
			peers = append(peers, c.Peer)
		}
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}

// need starts a round, unless one runs or has just ended.
func (a *anchor) need() {
	f := a.f
	if a.running || a.ended {
		return
	}
	a.running = true
	known := a.knownLog()
	voters := replica.Voters(known)
	others := slices.DeleteFunc(replica.Servers(known), func(p codec.PeerID) bool { return slices.Contains(voters, p) })
	if len(voters) == 0 {
		others = a.joined()
	}
	f.dice.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	hearing := replica.NewHearing(known)
	a.hearing = hearing
	a.ask(append(voters, others[:min(len(others), firstWitnesses)]...), func() {
		var addrs []string
		for _, m := range known.Members {
			if replica.Serves(m.Role) {
				addrs = append(addrs, m.Addrs...)
			}
		}
		f.cfg.Network.Search(addrs, func(joined, found []codec.PeerID) {
			f.Post(func() {
				if a.found = joined; a.hearing == hearing {
					a.ask(found[:min(len(found), maxWitnesses)], a.pause)
				}
			})
		})
	})
}

// knownLog is known, with the ledger's log id if the replica knows no configuration.
func (a *anchor) knownLog() codec.Configuration {
	known := a.known()
	if known.Log.IsZero() {
		known.Log = a.f.Ledger.LogID()
	}
	return known
}

// pause ends the round.
func (a *anchor) pause() {
	a.hearing = nil
	a.f.After(a.backoff.Wait(a.f.dice), func() { a.running = false })
}

// ask asks witnesses at once. It calls otherwise if none tells anything new.
func (a *anchor) ask(witnesses []codec.PeerID, otherwise func()) {
	f, hearing, left := a.f, a.hearing, len(witnesses)
	if left == 0 {
		otherwise()
	}
	for _, p := range witnesses {
		f.cfg.Network.Follow(p, &codec.Follow{Ask: codec.AskConfig}, witnessTimeout, func(m *codec.Feed, err error) {
			f.Post(func() {
				if left--; a.hearing != hearing || a.ended {
					return
				}
				if err == nil && m.Status == codec.FeedOK {
					a.hear(p, m)
				} else if a.known().Voters() == 0 {
					a.problem = p.Short() + ": " + reason(m, err)
				}
				switch {
				case a.take(hearing.Find(left == 0)):
					a.backoff.Reset()
					a.pause()
				case left == 0:
					otherwise()
				}
			})
		})
	}
}

func reason(m *codec.Feed, err error) string {
	if err != nil {
		return err.Error()
	}
	return cmp.Or(m.Reason, "it refuses")
}

// hear records the answer of a witness, if the replica believes it.
func (a *anchor) hear(p codec.PeerID, m *codec.Feed) {
	f, known := a.f, a.knownLog()
	w := replica.Witness{Peer: p, Joined: slices.Contains(a.joined(), p), Anchored: m.Invitation.Invitation != "" && f.cfg.Anchors(p, &m.Invitation)}
	if !w.Believed(known) {
		if replica.Relate(known, m.Config) != replica.Outdated {
			a.problem = p.Short() + " names other voters, but this replica does not know it as a server, and it has no invitation for servers " +
				"that this replica knows: start it with one, or give this replica an empty directory and a new ticket"
		}
		return
	}
	a.hearing.Add(p, m.Config)
	if m.Config.Log == known.Log && m.Config.Index == known.Index {
		a.stated, a.problem = replica.WithAddrs(a.stated, m.Config), "" // a server that lags may have withheld them
		f.Network.Know(a.known().Members)
	}
}

// take takes the result of the hearing, and reports whether the replica has learned something.
func (a *anchor) take(x replica.Finding) bool {
	f, known := a.f, a.knownLog()
	x.Config = replica.WithAddrs(x.Config, known)
	switch {
	case len(x.Disputed) > 0:
		a.problem = "these servers contradict each other about the voters: " + codec.ShortPeers(x.Disputed)
	case x.Kinship == replica.Outdated, replica.Relate(known, x.Config) == replica.Outdated: // entries may have come meanwhile
	case x.Kinship == replica.Unrelated:
		a.problem = x.Witness.Short() + " has a group of this name that was founded anew: move this replica's directory aside to follow that one"
	case x.Kinship == replica.Successor:
		a.ended, a.problem = true, "the group was recovered or restored"
		f.Logger.Warn("the group goes on with another log; this replica keeps its rows until it has the new ones", "peer", x.Witness, "log_id", x.Config.Log.Short())
		f.Announce(LogEnded{Next: x.Config})
		if f.cancel != nil {
			f.cancel()
		}
		return true
	default:
		if err := f.Ledger.SetLogID(x.Config.Log); err != nil {
			f.Fail(err)
		}
		a.stated, a.problem = x.Config, ""
		f.child.Hurry(f.Sched.Now())
		return true
	}
	return false
}
