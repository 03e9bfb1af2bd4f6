package p2p

import (
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/text"
)

// PeerIDOf returns the peer id of the node whose identity has the given seed.
func PeerIDOf(seed []byte) (codec.PeerID, error) {
	_, id, err := identity(seed)
	if err != nil {
		return "", err
	}
	return encodePeer(id), nil
}

// encodePeer turns libp2p's peer id into ours.
func encodePeer(p peer.ID) codec.PeerID { return codec.PeerID(p.String()) }

// decoded has the peer ids that were decoded last: each message names one.
var decoded, _ = lru.New[codec.PeerID, peer.ID](1024) // the size is valid

// decodePeer turns a peer id into libp2p's.
func decodePeer(id codec.PeerID) (peer.ID, error) {
	if p, ok := decoded.Get(id); ok {
		return p, nil
	}
	p, err := peer.Decode(string(id))
	if err != nil {
		return "", fmt.Errorf("peer id %q: %w", id, err)
	}
	decoded.Add(id, p)
	return p, nil
}

// identity returns the private key and the peer id that derive from a seed.
func identity(seed []byte) (crypto.PrivKey, peer.ID, error) {
	if len(seed) != SeedSize {
		return nil, "", fmt.Errorf("the identity's seed has %d bytes, not %d", len(seed), SeedSize)
	}
	key, err := crypto.UnmarshalEd25519PrivateKey(ed25519.NewKeyFromSeed(seed))
	if err != nil {
		return nil, "", fmt.Errorf("identity: %w", err)
	}
	id, err := peer.IDFromPrivateKey(key)
	return key, id, err
}

// randomSeed returns the seed of an identity that no node has.
func randomSeed() []byte {
	seed := make([]byte, SeedSize)
	_, _ = rand.Read(seed) // it never fails
	return seed
}

// ParseListen checks a multiaddr to listen on. The error names the part that
// is bad.
func ParseListen(s string) (ma.Multiaddr, error) {
	addr, err := parseAddr(s)
	if err != nil {
		return nil, err
	}
	if _, err := addr.ValueForProtocol(ma.P_P2P); err == nil {
		return nil, fmt.Errorf("multiaddr %q: part /p2p names a peer; it is for dialling, not for listening", s)
	}
	if websocketScheme(addr) == "https" {
		return nil, fmt.Errorf("multiaddr %q: a node has no certificate; listen on /ws behind a proxy that has one, and announce the proxy's /wss", s)
	}
	return addr, nil
}

// maxAnnounce is the greatest length of an address for ParseAnnounce. A port and
// /p2p/ID still fit into codec.MaxAddrBytes.
const maxAnnounce = 180

// ParseAnnounce checks a multiaddr to announce: an IP address or a DNS name, with a
// port of TCP, WebSocket or QUIC, or without a port for those on which the node listens.
func ParseAnnounce(s string) (ma.Multiaddr, error) {
	addr, err := parseAddr(s)
	if err != nil {
		return nil, err
	}
	bad := func(why string) (ma.Multiaddr, error) { return nil, fmt.Errorf("multiaddr %q: %s", s, why) }
	switch addr[0].Protocol().Code {
	case ma.P_IP4, ma.P_IP6, ma.P_DNS, ma.P_DNS4, ma.P_DNS6:
	default:
		return bad("it must begin with /ip4, /ip6, /dns, /dns4 or /dns6")
	}
	switch {
	case len(s) > maxAnnounce:
		return bad(fmt.Sprintf("%d bytes, at most %d are allowed", len(s), maxAnnounce))
	case manet.IsIPUnspecified(addr):
		return bad("others cannot dial an unspecified address")
	case len(addr) > 1 && addr[1].Value() == "0":
		return bad("others cannot dial port 0")
	case len(addr) > 1 && !dialledByPeers(addr):
		return bad("after the host only /tcp/PORT, /tcp/PORT/ws, /tcp/PORT/wss or /udp/PORT/quic-v1 may follow")
	}
	return addr, nil
}

// ParsePeer checks a multiaddr to dial, which ends in /p2p/ID, and returns the
// peer's id. The error names the part that is bad.
func ParsePeer(s string) (codec.PeerID, error) {
	info, err := parsePeer(s)
	if err != nil {
		return "", err
	}
	return encodePeer(info.ID), nil
}

func parsePeer(s string) (peer.AddrInfo, error) {
	where, id, err := splitPeer(s)
	if err == nil && id == "" {
		err = fmt.Errorf("multiaddr %q: it must end in /p2p/ and the peer's id", s)
	}
	return peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{where}}, err
}

// CheckPeer checks a multiaddr to dial, as Config.Peers has it. It may end in /p2p/ID. The error names the part that
// is bad.
func CheckPeer(s string) error {
	_, _, err := splitPeer(s)
	return err
}

// splitPeer splits a multiaddr to dial into the address and the peer's id, which may be missing.
func splitPeer(s string) (where ma.Multiaddr, id peer.ID, err error) {
	addr, err := parseAddr(s)
	if err != nil {
		return nil, "", err
	}
	where, id = peer.SplitAddr(addr)
	switch {
	case len(where) == 0:
		return nil, "", fmt.Errorf("multiaddr %q: nothing stands before /p2p that could be dialled", s)
	case id == "" && !dialledByPeers(where):
		return nil, "", fmt.Errorf("multiaddr %q: it must end in /tcp/PORT, /tcp/PORT/ws, /tcp/PORT/wss, /udp/PORT/quic-v1 or /p2p/ID", s)
	}
	return where, id, nil
}

// parseAddr parses a multiaddr; its error names the address, and the part that is bad.
func parseAddr(s string) (ma.Multiaddr, error) {
	if err := text.Slip(s); err != nil {
		return nil, fmt.Errorf("multiaddr %q: %w", s, err)
	}
	if !strings.HasPrefix(s, "/") {
		return nil, fmt.Errorf("multiaddr %q: it must begin with a slash, as in /ip4/127.0.0.1/tcp/4001", s)
	}
	return ma.NewMultiaddr(s)
}

// dialable parses the addresses that members state, and skips invalid ones. It
// removes the /p2p part, which must name the peer itself.
func dialable(id peer.ID, addrs []string) []ma.Multiaddr {
	var out []ma.Multiaddr
	for _, s := range addrs {
		addr, err := ma.NewMultiaddr(s)
		if err != nil {
			continue
		}
		where, named := peer.SplitAddr(addr)
		if len(where) != 0 && (named == "" || named == id) {
			out = append(out, where)
		}
	}
	return out
}

func texts(addrs []ma.Multiaddr) []string {
	out := make([]string, len(addrs))
	for i, a := range addrs {
		out[i] = a.String()
	}
	return out
}

// IsPublic reports whether a multiaddr can be dialled from the internet.
func IsPublic(s string) bool {
	addr, err := ma.NewMultiaddr(s)
	return err == nil && manet.IsPublicAddr(addr)
}

// Endpoint returns the network (tcp or udp) and the host:port of a multiaddr, for
// package net. It ignores later parts, such as /quic-v1 and /p2p.
func Endpoint(s string) (network, addr string, err error) {
	m, err := parseAddr(s)
	if err != nil {
		return "", "", err
	}
	at, _ := ma.SplitFunc(m, func(c ma.Component) bool {
		switch c.Protocol().Code {
		case ma.P_IP4, ma.P_IP6, ma.P_IP6ZONE, ma.P_DNS, ma.P_DNS4, ma.P_DNS6, ma.P_TCP, ma.P_UDP:
			return false
		}
		return true
	})
	network, addr, err = manet.DialArgs(at)
	if err != nil {
		return "", "", fmt.Errorf("multiaddr %q: %w", s, err)
	}
	if network = strings.TrimRight(network, "46"); network != "tcp" && network != "udp" {
		return "", "", fmt.Errorf("multiaddr %q: it has no port of TCP or UDP", s)
	}
	return network, addr, nil
}
