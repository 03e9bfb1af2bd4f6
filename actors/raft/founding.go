package raft

import (
	"strings"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
)

// Start says what a node waits for before it takes part in the group. The zero Start waits for nothing.
type Start struct {
	// FromList says that the first node of Port.Configured founds the group, if there is none yet.
	FromList bool
	Voters   int          // the number of voters that such a group gets
	Random   func([]byte) // for its nonce
	// Hold returns why this node must not take part yet. It is called at each tick, until it returns an empty string. It
	// may be nil, and does not count with FromList.
	Hold func() string
}

// foundingWait is how long a node that may found the group still listens. Members that are not in the list look at the
// addresses of lost ones every 5 s, and find this node.
const foundingWait = 12 * time.Second

const foundingSearch = "looking for members of the group before it is founded"

// founder holds this node back until it has founded the group, or may join it.
//
// All nodes of a new group can have the same list of addresses. The first node of the list founds the group, but only
// after every other one has answered that it has none. A majority is not enough: the others may already have a group,
// and the first node may have lost its directory.
type founder struct {
	*actor.Env
	start Start
	addrs func() []string

	wait       string    // what this node waits for; empty: nothing
	foundAfter time.Time // see foundingWait; zero: not known yet
}

func newFounder(env *actor.Env, start Start, addrs func() []string) founder {
	f := founder{Env: env, start: start, addrs: addrs}
	if start.FromList {
		f.wait = foundingSearch
	} else if start.Hold != nil {
		f.wait = start.Hold()
	}
	return f
}

// tick looks whether the wait is over.
func (f *founder) tick() {
	if f.start.FromList {
		f.wait = f.tryFounding()
	} else {
		f.wait = f.start.Hold()
	}
}

// tryFounding founds the group if this node has to. Otherwise this node joins as soon as it knows that another one has the
// group, or founds it. tryFounding returns what this node waits for until then.
func (f *founder) tryFounding() (wait string) {
	list := f.Network.Configured()
	if len(list) == 0 { // a relay knows only the nodes that run, so several of them could found a group
		f.Logger.Warn("this node founds no group, because all configured addresses are of relays: give them with /p2p/ID to the one node that founds")
		return ""
	}
	may, wait := mayFound(list)
	now := f.Sched.Now()
	if may && f.foundAfter.IsZero() {
		f.foundAfter = now.Add(foundingWait)
	}
	switch {
	case f.Network.HearsLog() || !f.Ledger.LogID().IsZero():
		may, wait = false, ""
	case may && now.Before(f.foundAfter):
		may, wait = false, foundingSearch
	}
	if may {
		var nonce [codec.FoundingNonce]byte
		f.start.Random(nonce[:])
		if err := groupdir.Found(f.Ledger, f.Self, f.addrs(), f.start.Voters, nonce); err != nil {
			f.Fail(err)
			return err.Error()
		}
	}
	return wait
}

// mayFound reports whether this node is the first one of a list, and all others answer. wait says which nodes have to
// answer before that is known.
func mayFound(list []actor.ConfiguredPeer) (may bool, wait string) {
	var away []string
	for i, c := range list {
		switch {
		case i == 0 && c.Peer != "" && !c.Self, i > 0 && c.Self:
			return false, ""
		case !c.Self && !c.Bonded:
			away = append(away, c.Addr)
		}
	}
	if len(away) > 0 {
		return false, "before the group is founded, each configured node has to answer; waiting for " + strings.Join(away, ", ")
	}
	return true, ""
}
