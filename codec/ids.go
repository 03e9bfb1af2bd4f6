package codec

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/zeebo/blake3"
)

// Domain separation bytes: the first byte of every hash input says what is hashed.
const (
	domainLeaf  = 0x00
	domainNode  = 0x01
	domainLogID = 0x02
	domainOpen  = 0x08
)

// Hash is a BLAKE3-256 value.
type Hash [32]byte

func taggedHash(domain byte, data []byte) (out Hash) {
	h := blake3.New()
	_, _ = h.Write([]byte{domain})
	_, _ = h.Write(data)
	h.Sum(out[:0])
	return out
}

// String returns the hash as 64 lower-case hexadecimal digits.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// Short returns the first 8 hexadecimal digits, for people.
func (h Hash) Short() string { return hex.EncodeToString(h[:4]) }

// IsZero reports whether h is the zero value, which means "none".
func (h Hash) IsZero() bool { return h == Hash{} }

// MarshalText returns the text of String, so that JSON has a hash as text.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (h *Hash) UnmarshalText(text []byte) (err error) {
	*h, err = ParseHash(string(text))
	return err
}

// ParseHash parses the output of Hash.String.
func ParseHash(s string) (Hash, error) {
	var h Hash
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(h) {
		return h, fmt.Errorf("%q is not a hash of 64 hexadecimal characters", s)
	}
	copy(h[:], b)
	return h, nil
}

// Digest is the digest of a machine's state and its client sessions. Members at the
// same applied index have the same digest.
type Digest = Hash

// LogID identifies a log of a group. Another founding with the same names begins
// another log, and so does a recovery after the loss of a majority. A node that does
// not know its log yet states the zero LogID.
type LogID = Hash

// LogIDOf returns the id of the log that begins with a founding or recovery entry with
// this data. The data has a random nonce.
func LogIDOf(data []byte) LogID {
	return taggedHash(domainLogID, data)
}

// NetworkID is a hash of a network's name.
type NetworkID = Hash

// GroupID is a hash of a network's id and a group's name. Equal names give equal ids.
// So groups that differ only in their key, machine or log still meet, and the handshake
// names the difference.
type GroupID = Hash

// NetworkIDOf returns the id of the network called name.
func NetworkIDOf(name string) NetworkID {
	return blake3.Sum256([]byte("logmesh/1/network/" + name))
}

// GroupIDOf returns the id of the group called name in network.
func GroupIDOf(network NetworkID, name string) GroupID {
	return blake3.Sum256([]byte("logmesh/1/group/" + string(network[:]) + name))
}

// PeerID is a libp2p peer id in its text form (base58). It is a string, so that only
// package p2p needs libp2p's types.
type PeerID string

// Short returns the last 6 characters, for people.
func (p PeerID) Short() string {
	if len(p) <= 6 {
		return string(p)
	}
	return string(p[len(p)-6:])
}

// ShortPeers lists the short forms of peer ids.
func ShortPeers(peers []PeerID) string {
	names := make([]string, len(peers))
	for i, p := range peers {
		names[i] = p.Short()
	}
	return strings.Join(names, ", ")
}

// RaftID identifies one incarnation of a member. A node whose directory was lost
// returns with another one. 0 means none.
type RaftID uint64

// String returns the id as 16 hexadecimal digits.
func (id RaftID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// MarshalText returns the text of String, so that JSON has an id as text. Some readers
// of JSON keep only 53 bits of a number.
func (id RaftID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (id *RaftID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	if err != nil || len(text) != 16 {
		return fmt.Errorf("%q is not a raft id of 16 hexadecimal digits", text)
	}
	*id = RaftID(n)
	return nil
}

// RaftIDOf derives a raft id: the first 8 bytes of BLAKE3(peer id ‖ salt). The salt is
// made once, with the ledger.
func RaftIDOf(peer PeerID, salt [16]byte) RaftID {
	sum := blake3.Sum256(append([]byte(peer), salt[:]...))
	return max(1, RaftID(binary.BigEndian.Uint64(sum[:8]))) // 0 means none
}
