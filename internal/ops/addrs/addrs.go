// Package addrs says what the addresses of members mean for people: which lead through a relay, and which member may be
// behind a router. It reads the texts of multiaddrs. They come from peers, and may be malformed.
package addrs

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Relay returns the relay through which addr leads, and the relay's own address. Both may be empty. It reports
// false if addr leads directly to a node.
func Relay(addr string) (relay codec.PeerID, at string, ok bool) {
	before, _, ok := strings.Cut(addr, "/p2p-circuit")
	if !ok {
		return "", "", false
	}
	at, id, _ := strings.Cut(before, "/p2p/")
	return codec.PeerID(id), at, true
}

// Split returns the direct addresses among all, and the relays through which the others lead, each once.
func Split(all []string) (direct []string, relays []codec.PeerID) {
	for _, addr := range all {
		if relay, _, ok := Relay(addr); !ok {
			direct = append(direct, addr)
		} else if !slices.Contains(relays, relay) {
			relays = append(relays, relay)
		}
	}
	return direct, relays
}

// Own returns the direct addresses of this node, and its relays.
func Own(all []status.OwnAddress) (direct []status.OwnAddress, relays []codec.PeerID) {
	var texts []string
	for _, a := range all {
		if _, _, ok := Relay(a.Addr); !ok {
			direct = append(direct, a)
		}
		texts = append(texts, a.Addr)
	}
	_, relays = Split(texts)
	return direct, relays
}

// A Scope says from where an address can be dialled. A greater one includes the smaller ones.
type Scope int

// The scopes.
const (
	Machine  Scope = iota // loopback
	Network               // a private network
	Internet              // all other addresses, and DNS names
)

// carrier has the addresses behind the NAT of a provider (RFC 6598).
var carrier = netip.MustParsePrefix("100.64.0.0/10")

// ScopeOf returns the scope of an address. An address through a relay has the scope of the relay.
func ScopeOf(addr string) Scope {
	_, rest, _ := strings.Cut(strings.TrimPrefix(addr, "/"), "/")
	host, _, _ := strings.Cut(rest, "/")
	ip, _ := netip.ParseAddr(host) // a name is no address of any kind
	switch {
	case ip.IsLoopback(), host == "localhost":
		return Machine
	case ip.IsPrivate(), ip.IsLinkLocalUnicast(), carrier.Contains(ip):
		return Network
	}
	return Internet
}

// Widest returns the greatest scope among the best addresses of members, and their addresses through relays.
func Widest(members []status.MemberStatus) (widest Scope) {
	for _, m := range members {
		for i, addr := range m.Addrs {
			if _, _, relayed := Relay(addr); i == 0 || relayed {
				widest = max(widest, ScopeOf(addr))
			}
		}
	}
	return widest
}

// Hidden reports whether a member may run although others cannot dial it. Such a member names a relay, or its best
// address has less than the widest scope of the members.
func Hidden(m status.MemberStatus, members []status.MemberStatus) bool {
	if _, relays := Split(m.Addrs); len(relays) > 0 {
		return true
	}
	return len(m.Addrs) > 0 && ScopeOf(m.Addrs[0]) < Widest(members)
}
