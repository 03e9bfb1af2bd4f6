package show

import (
	"fmt"
	"slices"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/addrs"
)

// Path returns how this node reaches a peer, in a few words.
func Path(p logmesh.PeerStatus) string {
	switch {
	case p.Relay != "":
		return "through " + p.Relay.Short()
	case p.Punched:
		return "direct, punched"
	}
	return "direct"
}

// PathRemark returns what a person should know about the path of a peer besides Path. It may be empty.
func PathRemark(p logmesh.PeerStatus) string {
	var parts []string
	if p.Relay != "" && p.SpareRelays == 0 {
		parts = append(parts, "no spare relay")
	} else if p.Relay != "" {
		parts = append(parts, Plural(p.SpareRelays, "spare relay"))
	}
	if p.PunchError != "" {
		parts = append(parts, "hole punching failed: "+p.PunchError)
	}
	if p.Circuits > 0 {
		parts = append(parts, fmt.Sprintf("this node relays %s for it", Plural(p.Circuits, "connection")))
	}
	return Clean(strings.Join(parts, "; "))
}

// Address returns a multiaddr without the id of its peer. An address through a relay begins with the word relay,
// so that nobody takes it for the peer's own, even if it is cut.
func Address(addr string) string {
	if relay, at, ok := addrs.Relay(addr); ok {
		return strings.TrimSuffix("relay "+relay.Short()+" at "+at, " at ")
	}
	addr, _, _ = strings.Cut(addr, "/p2p/")
	return addr
}

// MarkRelays returns a copy of peers in which the relays of this node have the role "relay", unless they are members.
func MarkRelays(peers []logmesh.PeerStatus, own []logmesh.OwnAddress) []logmesh.PeerStatus {
	_, relays := addrs.Own(own)
	peers = slices.Clone(peers)
	for i, p := range peers {
		if p.Role == "none" && slices.Contains(relays, p.Peer) {
			peers[i].Role = "relay"
		}
	}
	return peers
}
