package actors

import (
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
)

// All nodes of a new group can have the same list of addresses. The first node of the list founds the group, but only
// after every other one has answered that it has none. A majority is not enough: the others may already have a group,
// and the first node may have lost its directory.

// ConfiguredPeer is a node of that list.
type ConfiguredPeer struct {
	Addr   string
	Peer   codec.PeerID // empty: nobody has answered there yet
	Self   bool         // this node answers there
	Bonded bool
}

// foundingWait is how long a node that may found the group still listens. Members that are not in the list look at the
// addresses of lost ones every 5 s, and find this node.
const foundingWait = 12 * time.Second

const foundingSearch = "looking for members of the group before it is founded"

// tryFounding founds the group if this node has to. Otherwise this node joins as soon as it knows that another one has the
// group, or founds it. tryFounding returns what this node waits for until then.
func (r *raftActor) tryFounding() (wait string) {
	list := r.network.Configured()
	if len(list) == 0 { // a relay knows only the nodes that run, so several of them could found a group
		r.log.Warn("this node founds no group, because all configured addresses are of relays: give them with /p2p/ID to the one node that founds")
		return ""
	}
	may, wait := mayFound(list)
	now := r.sched.Now()
	if may && r.foundAfter.IsZero() {
		r.foundAfter = now.Add(foundingWait)
	}
	switch {
	case r.network.HearsLog() || !r.ledger.LogID().IsZero():
		may, wait = false, ""
	case may && now.Before(r.foundAfter):
		may, wait = false, foundingSearch
	}
	if may {
		var nonce [codec.FoundingNonce]byte
		r.random(nonce[:])
		if err := groupdir.Found(r.ledger, r.self, r.addrs(), r.voters, nonce); err != nil {
			r.fail(err)
			return err.Error()
		}
	}
	return wait
}

// mayFound reports whether this node is the first one of a list, and all others answer. wait says which nodes have to
// answer before that is known.
func mayFound(list []ConfiguredPeer) (may bool, wait string) {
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
