package doctor

import (
	"slices"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/addrs"
	"github.com/logmesh/logmesh/p2p"
)

// anotherPath has the ways to a path that does not depend on one relay.
const anotherPath = "add a second member that all can dial, run a second relay (`logmesh relay` on a cheap server) and give its address to --join, " +
	"or forward a port of a router to a voter; docs/nat.md"

// reach reports how other members reach the node.
func reach(f *findings, st logmesh.Status) {
	const check = "address"
	own, relays := addrs.Own(st.Reach)
	local, elsewhere, missing := true, false, false
	var reached, open []string
	hidden, served := false, false // this node may be behind a router; it is connected to a member that is not
	for _, a := range own {
		local = local && addrs.ScopeOf(a.Addr) == addrs.Machine
		if a.Reached > 0 {
			reached = append(reached, a.Addr)
		} else {
			open = append(open, a.Addr)
		}
	}
	for _, m := range st.Members {
		if m.Self {
			hidden = addrs.Hidden(m, st.Members) && addrs.Widest(st.Members) == addrs.Internet
			continue
		}
		served = served || m.Connected && !addrs.Hidden(m, st.Members)
		elsewhere = elsewhere || slices.ContainsFunc(m.Addrs, func(a string) bool { return addrs.ScopeOf(a) != addrs.Machine })
		missing = missing || !m.Connected && !m.Distant
	}
	const listen = "listen on an address that others reach: --listen /ip4/0.0.0.0/tcp/4001; behind a router, this node needs a relay: docs/nat.md"
	unknown := "nobody has connected yet at " + strings.Join(open, ", ")
	switch {
	case len(st.Members) < 2 || len(st.Reach) == 0:
	case len(relays) > 0 && len(reached) == 0:
		f.ok(check, "others reach this node through a relay: %s", short(relays))
	case len(relays) > 0:
		f.ok(check, "members have connected at %s; others reach this node through a relay: %s", strings.Join(reached, ", "), short(relays))
	case hidden && !served && missing && len(reached) == 0:
		f.warn(check, "see whether this machine is online, and whether the server or relay runs; against the next failure, "+anotherPath,
			"this node seems to be behind a router, and no relay answers")
	case local && elsewhere && missing:
		f.fault(check, listen, "this node listens on this machine only, but other members are elsewhere")
	case local && elsewhere:
		f.warn(check, listen, "this node has dialled all members, but new ones cannot dial it: it listens on loopback, and has no relay")
	case len(reached) == 0 && missing:
		f.warn(check, "if a container or a router forwards a port to this node, name that address, as in --announce /ip4/203.0.113.7/tcp/4001; "+
			"behind other routers, this node needs a relay: docs/nat.md", "%s", unknown)
	case len(reached) == 0:
		f.ok(check, "%s", unknown)
	case len(open) == 0:
		f.ok(check, "members have connected at %s", strings.Join(reached, ", "))
	default:
		f.ok(check, "members have connected at %s; %s", strings.Join(reached, ", "), unknown)
	}
}

// configured reports the peers of --join that are no members, if the node needs them. The node cannot tell a relay
// that is down from a former member, so it needs such a peer only if nobody can dial it.
func configured(f *findings, st logmesh.Status) {
	const check = "join"
	own, relays := addrs.Own(st.Reach)
	stranded := len(own) > 0 && len(relays) == 0 &&
		!slices.ContainsFunc(own, func(a logmesh.OwnAddress) bool { return addrs.ScopeOf(a.Addr) != addrs.Machine })
	seen := map[codec.PeerID]bool{}
	for _, m := range st.Members {
		seen[m.Peer] = true
	}
	for _, u := range st.Unreachable {
		switch {
		case seen[u.Peer]:
		case p2p.KindOf(u.Reason) == p2p.ReasonNoPass:
			f.warn(check, "add the line that `logmesh relay pass` prints here to the relay's file of passes; docs/relay.md", "%s: %s", u.Peer, u.Reason)
		case st.Phase == logmesh.PhaseJoining: // phase has the reason
		case len(st.Members) > 1 && namesLoopback(u.Reason): // a former member of a group on one machine
		case stranded:
			f.warn(check, "if it is a relay, start it and open its port; if it is gone for good, give --join another relay or a member that all can dial",
				"%s of --join is not reached, and other machines have no way to this node: %s", u.Peer, u.Reason)
		}
		seen[u.Peer] = true
	}
}

// namesLoopback reports whether a reason has an address of this machine.
func namesLoopback(reason string) bool {
	return slices.ContainsFunc(strings.Fields(reason), func(word string) bool {
		return strings.HasPrefix(word, "/") && addrs.ScopeOf(word) == addrs.Machine
	})
}

// An electorate has the voters as one node sees them.
type electorate struct {
	majority  int
	self      int                                   // 1 if the node votes
	connected map[codec.PeerID]logmesh.MemberStatus // the other voters that it reaches
}

func electorateOf(st logmesh.Status) electorate {
	e, voters := electorate{connected: map[codec.PeerID]logmesh.MemberStatus{}}, 0
	for _, m := range st.Members {
		if m.Role != codec.RoleVoter {
			continue
		}
		voters++
		if m.Self {
			e.self = 1
		} else if m.Connected {
			e.connected[m.Peer] = m
		}
	}
	e.majority = voters/2 + 1
	return e
}

func (e electorate) has(p codec.PeerID) bool {
	_, ok := e.connected[p]
	return ok
}

// relays reports the members that the node reaches through a relay, and warns if the majority depends on one relay.
func relays(f *findings, st logmesh.Status, peers []logmesh.PeerStatus) {
	const check = "relay"
	e := electorateOf(st)
	behind := map[codec.PeerID][]codec.PeerID{} // by relay: the voters without another path
	var used, relayed []codec.PeerID
	for _, p := range peers {
		if p.Relay == "" || !p.Bonded {
			continue
		}
		relayed = append(relayed, p.Peer)
		if !slices.Contains(used, p.Relay) {
			used = append(used, p.Relay)
		}
		if p.SpareRelays == 0 && e.has(p.Peer) {
			behind[p.Relay] = append(behind[p.Relay], p.Peer)
		}
	}
	before := len(*f)
	for _, relay := range used {
		left := e.self + len(e.connected)
		if e.has(relay) {
			left--
		}
		if left >= e.majority && left-len(behind[relay]) < e.majority { // otherwise no second relay would help
			f.warn(check, anotherPath, "the majority depends on one relay, …%s: without it this node cannot reach %s, and writes stop here",
				relay.Short(), short(behind[relay]))
		}
	}
	if dependent := e.relayedHere(st.Peer, peers); len(dependent) > 0 {
		f.warn(check, anotherPath, "the majority depends on one relay, this node: it connects the voters %s, which name no other relay", short(dependent))
	}
	if len(*f) == before && len(relayed) > 0 {
		f.ok(check, "this node reaches %s through a relay: %s; `logmesh peers` says why", short(relayed), short(used))
	}
}

// relayedHere returns the voters that reach each other only through the node self, if the others are no majority
// without them. A relay does not know the paths between other nodes, so this is an estimate.
func (e electorate) relayedHere(self codec.PeerID, peers []logmesh.PeerStatus) (dependent []codec.PeerID) {
	others := 0 // ends of circuits at peers without a vote
	for _, p := range peers {
		if !e.has(p.Peer) {
			others += p.Circuits
		}
	}
	for _, p := range peers {
		_, named := addrs.Split(e.connected[p.Peer].Addrs)
		if p.Circuits > others && slices.Equal(named, []codec.PeerID{self}) {
			dependent = append(dependent, p.Peer)
		}
	}
	if len(e.connected) < e.majority || len(e.connected)-len(dependent)+1 >= e.majority {
		return nil
	}
	return dependent
}
