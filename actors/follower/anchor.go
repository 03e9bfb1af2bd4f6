package follower

import (
	"cmp"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

const (
	firstWitnesses = 3  // that are asked before all addresses are dialled
	maxWitnesses   = 32 // that are asked afterwards
	witnessTimeout = 5 * time.Second
)

// anchor finds the present voters for a replica that is new, or whose voters sign no more. It asks the servers and the peers
// that the replica was told to join, and then all that answer at their addresses.
type anchor struct {
	f       *follower
	stated  codec.Configuration // the newest one that a witness has stated
	found   []codec.PeerID      // that the replica was told to join, according to the last search
	backoff replica.Backoff

	round   int  // number of the running round or pause
	running bool // one of both runs
	ended   bool // the log has ended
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
	a.round++
	known, joined := a.known(), a.joined()
	first := replica.Servers(known)
	if len(first) == 0 {
		first = slices.Clone(joined)
	}
	f.dice.Shuffle(len(first), func(i, j int) { first[i], first[j] = first[j], first[i] })
	round := a.round
	a.ask(first[:min(len(first), firstWitnesses)], func() {
		var addrs []string
		for _, m := range known.Members {
			if replica.Serves(m.Role) {
				addrs = append(addrs, m.Addrs...)
			}
		}
		f.cfg.Network.Search(addrs, func(joined, found []codec.PeerID) {
			f.Post(func() {
				if a.found = joined; a.round == round {
					a.ask(found[:min(len(found), maxWitnesses)], a.pause)
				}
			})
		})
	})
}

// pause ends the round.
func (a *anchor) pause() {
	a.round++
	a.f.After(a.backoff.Wait(a.f.dice), func() { a.running = false })
}

// ask asks witnesses at once. It calls otherwise if none tells anything new.
func (a *anchor) ask(witnesses []codec.PeerID, otherwise func()) {
	f, round, left := a.f, a.round, len(witnesses)
	if left == 0 {
		otherwise()
	}
	for _, p := range witnesses {
		f.cfg.Network.Follow(p, &codec.Follow{Ask: codec.AskConfig}, witnessTimeout, func(m *codec.Feed, err error) {
			f.Post(func() {
				learned := false
				if err == nil && m.Status == codec.FeedOK {
					learned = a.take(p, m)
				} else if a.known().Voters() == 0 {
					a.problem = p.Short() + ": " + reason(m, err)
				}
				switch left--; {
				case a.round != round:
				case learned:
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

// take takes the configuration of a witness, and reports whether the replica has learned something.
func (a *anchor) take(p codec.PeerID, m *codec.Feed) bool {
	f, known := a.f, a.known()
	w := replica.Witness{Peer: p, Joined: slices.Contains(a.joined(), p), Anchored: m.Invitation.Invitation != "" && f.cfg.Anchors(p, &m.Invitation)}
	if known.Log.IsZero() {
		known.Log = f.Ledger.LogID()
	}
	kinship := replica.Relate(known, m.Config)
	switch {
	case a.ended:
	case kinship == replica.Outdated:
		if w.Believed(known) && m.Config.Index == known.Index {
			a.problem = ""
		}
	case !w.Believed(known):
		a.problem = p.Short() + " names other voters, but this replica does not know it as a server, and it has no invitation for servers " +
			"that this replica knows: start it with one, or give this replica an empty directory and a new ticket"
	case kinship == replica.Unrelated:
		a.problem = p.Short() + " has a group of this name that was founded anew: move this replica's directory aside to follow that one"
	case kinship == replica.Successor:
		a.ended, a.problem = true, "the group was recovered or restored"
		f.Logger.Warn("the group goes on with another log; this replica keeps its rows until it has the new ones", "peer", p, "log_id", m.Config.Log.Short())
		f.Announce(LogEnded{Next: m.Config})
		if f.cancel != nil {
			f.cancel()
		}
		return true
	default:
		if err := f.Ledger.SetLogID(m.Config.Log); err != nil {
			f.Fail(err)
		}
		a.stated, a.problem = m.Config, ""
		f.child.Hurry(f.Sched.Now())
		return true
	}
	return false
}
