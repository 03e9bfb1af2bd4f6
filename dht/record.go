package dht

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Anybody who has seen a record's key can add records under it, and a DHT node can invent any answer. So each address
// in a record ends in a tag, which only holders of the secret can make. A false address is never dialled, and no number
// of them hides a true one. docs/wire.md has the format.

// tagBytes is the length of a tag before it is written in hexadecimal.
const tagBytes = 12

// records makes and checks the provider records of one secret.
type records struct{ secret []byte }

func (r records) mac(parts ...[]byte) []byte {
	h := hmac.New(sha256.New, r.secret)
	h.Write(slices.Concat(parts...))
	return h.Sum(nil)
}

// key returns the key of the records. It has the form of a SHA-256 multihash, like the key of any content.
func (r records) key() []byte { return append([]byte{0x12, sha256.Size}, r.mac([]byte("key"))...) }

// tagged returns an address of a peer as a record has it. The tag is a part that all implementations can parse, and that
// leads to no DNS query.
func (r records) tagged(id peer.ID, addr ma.Multiaddr) ma.Multiaddr {
	tag := r.mac([]byte("addr"), []byte{byte(len(id))}, []byte(id), addr.Bytes())[:tagBytes]
	return slices.Concat(addr, ma.StringCast("/sni/"+hex.EncodeToString(tag)))
}

// record returns the record of a peer.
func (r records) record(id peer.ID, addrs []ma.Multiaddr) *pb.Message_Peer {
	out := &pb.Message_Peer{Id: []byte(id)}
	for _, addr := range addrs {
		out.Addrs = append(out.Addrs, r.tagged(id, addr).Bytes())
	}
	return out
}

// open returns the addresses of a record that have the right tag, without it.
func (r records) open(record *pb.Message_Peer) peer.AddrInfo {
	out := peer.AddrInfo{ID: peer.ID(record.GetId())}
	for _, raw := range record.GetAddrs() {
		addr, err := ma.NewMultiaddrBytes(raw)
		if err != nil {
			continue
		}
		addr, _ = peer.SplitAddr(addr) // some implementations add the id
		if len(addr) < 2 {
			continue
		}
		if bare := addr[:len(addr)-1]; hmac.Equal(r.tagged(out.ID, bare).Bytes(), addr.Bytes()) {
			out.Addrs = append(out.Addrs, bare)
		}
	}
	return out
}

// scope says from where an address can be dialled. A DHT node is told, and may name, only addresses whose scope is at
// least that of its own. So a node on the internet neither learns private addresses nor has them dialled.
type scope int

const (
	scopeNone    scope = iota // nobody should dial it: unspecified, multicast or link-local
	scopeMachine              // loopback
	scopePrivate
	scopePublic
)

// scopeOf returns the scope of an address. That of a relayed address is the relay's.
func scopeOf(addr ma.Multiaddr) scope {
	ip, err := manet.ToIP(addr)
	switch {
	case err == nil && ip.IsLoopback():
		return scopeMachine
	case err == nil && !ip.IsGlobalUnicast():
		return scopeNone
	case manet.IsPublicAddr(addr):
		return scopePublic
	}
	return scopePrivate
}

// filter returns the addresses that have at least this scope.
func (s scope) filter(addrs []ma.Multiaddr) []ma.Multiaddr {
	return slices.DeleteFunc(slices.Clone(addrs), func(addr ma.Multiaddr) bool { return scopeOf(addr) < max(s, scopeMachine) })
}
