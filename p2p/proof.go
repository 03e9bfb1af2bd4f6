package p2p

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/logmesh/logmesh/codec"
)

// bondLabel is the first field of a proof, and the label that derives the key of
// proofs from the group key. sealLabel has both uses for the seals of
// /logmesh/2/bond.
const (
	bondLabel = "logmesh/1/bond"
	sealLabel = "logmesh/2/bond"
)

// The sides of a bond. A proof covers its side, so a proof that is sent back to
// its author is invalid.
const (
	sideDialer   = 1
	sideListener = 2
)

// derive returns the 32-byte key for one purpose: HKDF-SHA-256 of the group key,
// without salt, with the label as info (RFC 5869).
func derive(groupKey []byte, label string) [32]byte {
	key, err := hkdf.Key(sha256.New, groupKey, nil, label, 32)
	if err != nil {
		panic("hkdf: " + err.Error()) // HKDF fails only for longer keys
	}
	return [32]byte(key)
}

// exchange has the values of a bond attempt that both sides know.
type exchange struct {
	group            codec.GroupID
	dialer, listener codec.PeerID
	// The nonces of Hello: an incarnation, and 16 bytes made for this attempt.
	dialerNonce, listenerNonce codec.Hash
}

// fields returns the first fields of a proof, and of the additional data of a
// seal. kind is the side that proves, or the type of the sealed frame. docs/wire.md has
// the byte table.
func (x *exchange) fields(label string, kind byte) []byte {
	return appendFields(nil, []byte(label), []byte{kind}, []byte(x.dialer), []byte(x.listener),
		x.dialerNonce[:], x.listenerNonce[:], x.group[:])
}

// appendFields appends each field after its length in 4 bytes, big endian.
func appendFields(dst []byte, fields ...[]byte) []byte {
	for _, f := range fields {
		dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(f))), f...)
	}
	return dst
}

// prove returns the MAC of one side over the exchange and its claims: the fields of the
// proof besides MAC and Oldest. Only the dialer states earlier logs.
func (x *exchange) prove(key [32]byte, side byte, c codec.Proof) codec.Hash {
	covered := appendFields(x.fields(bondLabel, side), c.Log[:], []byte(c.Machine), binary.BigEndian.AppendUint64(nil, c.Version))
	if side == sideDialer {
		var before []byte
		for _, r := range c.Before {
			before = binary.BigEndian.AppendUint64(append(before, r.Log[:]...), uint64(r.Index))
		}
		covered = appendFields(covered, before)
	}
	mac := hmac.New(sha256.New, key[:])
	_, _ = mac.Write(covered)
	return codec.Hash(mac.Sum(nil))
}

// proved reports, in constant time, whether the MAC of c is the proof of the given side.
func (x *exchange) proved(key [32]byte, side byte, c codec.Proof) bool {
	want := x.prove(key, side, c)
	return hmac.Equal(want[:], c.MAC[:])
}

// differ returns nil if the two sides can work together. They use the lower of
// their newest versions, which both must speak. A log id that is not known yet
// equals every log id.
func differ(ours, theirs codec.Proof) *RefusedError {
	switch {
	case min(ours.Version, theirs.Version) < max(ours.Oldest, theirs.Oldest):
		return &RefusedError{Field: "version", Ours: fmt.Sprint(ours.Version), Theirs: fmt.Sprint(theirs.Version)}
	case ours.Machine != theirs.Machine:
		return &RefusedError{Field: "machine", Ours: ours.Machine, Theirs: theirs.Machine}
	case logsDiffer(ours.Log, theirs.Log):
		return logDiffers(ours, theirs.Log, codec.Ended(theirs.Before, ours.Log))
	}
	return nil
}

// logDiffers returns the refusal of a peer with another log. ended is the index
// of the recovery that ended our log, as the peer stated it, or 0.
func logDiffers(ours codec.Proof, theirs codec.LogID, ended codec.Index) *RefusedError {
	e := &RefusedError{Field: "log", Ours: ours.Log.String(), Theirs: theirs.String(), TheirsEnded: codec.Ended(ours.Before, theirs)}
	if e.TheirsEnded == 0 {
		e.OursEnded = ended
	}
	return e
}

func logsDiffer(a, b codec.LogID) bool { return !a.IsZero() && !b.IsZero() && a != b }

// handshake carries the frames of one bond attempt that follow the Hellos. They are
// sealed with the group key. So a stranger can neither read a node's claims nor forge a
// Refuse.
type handshake struct {
	exchange
	stream network.Stream
	keys   []*derivedKey // that the peer may use. Its first frame tells which
}

// key returns the key of the handshake.
func (h *handshake) key() *derivedKey { return h.keys[0] }

// bound returns the additional data of a sealed frame. The frame is valid only in
// this attempt, and only as this type of message.
func (h *handshake) bound(t codec.FrameType) []byte { return h.fields(sealLabel, byte(t)) }

func (h *handshake) send(m codec.Message) error {
	plaintext, err := codec.Encode(m)
	if err != nil {
		return err
	}
	t := codec.TypeOf(m)
	body := h.key().bond.close(plaintext, h.bound(t))
	_, err = h.stream.Write(append(codec.AppendFrameHead(nil, t, len(body)), body...))
	return err
}

// next reads a frame into that of the messages which has its type. A frame that was
// sealed with another key is ErrWrongKey.
func (h *handshake) next(one ...codec.Message) (codec.Message, error) {
	m, body, err := readOne(h.stream, nil, one...)
	if err != nil {
		return nil, err
	}
	for _, k := range h.keys {
		if plaintext, err := k.bond.open(body, h.bound(codec.TypeOf(m))); err == nil {
			h.keys = []*derivedKey{k}
			return m, codec.Decode(plaintext, m)
		}
	}
	return nil, ErrWrongKey
}

// gossipLabel derives the gossip key from the group key. It is also the first
// field of a gossip message's additional data.
const gossipLabel = "logmesh/1/gossip"

// seal encrypts and authenticates messages with a key derived from the group key:
// XChaCha20-Poly1305, with a random nonce of 24 bytes in front. Only a peer that
// knows the group key can read or write them. The additional data binds a message
// to its context, so that it is invalid elsewhere.
type seal struct{ aead cipher.AEAD }

// newSeal derives the key for one purpose from its label.
func newSeal(groupKey []byte, label string) *seal {
	key := derive(groupKey, label)
	aead, err := chacha20poly1305.NewX(key[:])
	if err != nil {
		panic("seal: " + err.Error()) // the key has the right length
	}
	return &seal{aead}
}

// close seals plaintext, bound to the additional data.
func (s *seal) close(plaintext, bound []byte) []byte {
	out := make([]byte, chacha20poly1305.NonceSizeX, chacha20poly1305.NonceSizeX+len(plaintext)+s.aead.Overhead())
	_, _ = rand.Read(out) // it never fails
	return s.aead.Seal(out, out, plaintext, bound)
}

var errSealed = errors.New("sealed with another key, or for another place")

// open returns the plaintext. bound must be the additional data with which it
// was sealed.
func (s *seal) open(sealed, bound []byte) ([]byte, error) {
	const n = chacha20poly1305.NonceSizeX
	if len(sealed) < n {
		return nil, errSealed
	}
	plaintext, err := s.aead.Open(nil, sealed[:n], sealed[n:], bound)
	if err != nil {
		return nil, errSealed
	}
	return plaintext, nil
}

// boundTo returns the additional data of what a member seals for the group. It has the purpose,
// the group and the author, so that no other author can send the same bytes.
func boundTo(label string, group codec.GroupID, author codec.PeerID) []byte {
	b := append([]byte(label), group[:]...)
	return append(b, author...)
}
