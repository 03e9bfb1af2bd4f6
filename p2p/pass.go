package p2p

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/logmesh/logmesh/codec"
)

// A pass lets a relay recognise the holders of a group key without knowing that key. This file has the pass and the
// messages of its protocol, which docs/wire.md describes. passrelay.go has the relay, and passholder.go the nodes that use it.

const protoPass protocol.ID = "/logmesh/1/pass"

const (
	passLabel     = "logmesh/1/relay pass" // derives a pass from a group key
	passNameLabel = "logmesh/1/pass name"
	passPrefix    = "lmpass_"
)

// Limits of the protocol.
const (
	passTime       = 5 * time.Second                 // for a request and its answer
	maxClaims      = codec.MaxGroups * codec.MaxKeys // in a request
	maxIntroduced  = 16                              // peers in the answer to one claim
	introducedAt   = strangerAddrs - 1               // addresses of each; the relay is one more
	maxVerdictText = 16 << 10                        // bytes in the answer to one claim
)

// A Pass derives from a group key, and does not reveal it. It is a secret, because its holders can use the relay.
type Pass [32]byte

// PassOf returns the pass of a group key.
func PassOf(groupKey []byte) Pass { return derive(groupKey, passLabel) }

// Text returns the form that ParsePass reads.
func (p Pass) Text() string { return passPrefix + hex.EncodeToString(p[:]) }

// String returns a short name, which does not reveal the pass.
func (p Pass) String() string {
	name := derive(p[:], passNameLabel)
	return hex.EncodeToString(name[:4])
}

// ParsePass reads what Pass.Text wrote. Its error does not repeat the text.
func ParsePass(text string) (Pass, error) {
	digits, ok := strings.CutPrefix(text, passPrefix)
	if !ok {
		return Pass{}, errors.New("a pass begins with " + passPrefix)
	}
	pass, err := hex.DecodeString(digits)
	if err != nil || len(pass) != len(Pass{}) {
		return Pass{}, errors.New("a part of the pass is missing or changed")
	}
	return Pass(pass), nil
}

// prove returns the proof that a node shows to a relay. It is of no use to any other node or relay, because their connection
// proves both ids.
func (p Pass) prove(node, relay peer.ID) [sha256.Size]byte {
	mac := hmac.New(sha256.New, p[:])
	_, _ = mac.Write(appendFields(nil, []byte(passLabel), []byte(node), []byte(relay))) // it never fails
	return [sha256.Size]byte(mac.Sum(nil))
}

// A claim says that a node has a key of a group. A request is a list of claims.
type claim struct {
	group codec.GroupID
	proof [sha256.Size]byte
}

const claimSize = len(codec.GroupID{}) + sha256.Size

func encodeClaims(claims []claim) (out []byte) {
	for _, c := range claims {
		out = append(append(out, c.group[:]...), c.proof[:]...)
	}
	return out
}

// readClaims reads a request to its end.
func readClaims(r io.Reader) (claims []claim, err error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(maxClaims*claimSize+1)))
	if err != nil {
		return nil, err
	}
	if len(data)%claimSize != 0 {
		return nil, fmt.Errorf("%w: a request for a relay has up to %d claims of %d bytes", codec.ErrMessage, maxClaims, claimSize)
	}
	for c := range slices.Chunk(data, claimSize) {
		claims = append(claims, claim{codec.GroupID(c), [sha256.Size]byte(c[len(codec.GroupID{}):])})
	}
	return claims, nil
}

// A verdict is the relay's answer to one claim.
type verdict struct {
	valid  bool
	others []peer.AddrInfo // that have shown the same pass for the same group
}

// encodeVerdicts returns a line for each verdict.
func encodeVerdicts(verdicts []verdict) (out []byte) {
	for _, v := range verdicts {
		words := []string{"no"}
		if v.valid {
			words[0] = "yes"
		}
		for _, other := range v.others {
			words = append(append(words, other.ID.String()), texts(other.Addrs)...)
		}
		out = append(out, strings.Join(words, " ")+"\n"...)
	}
	return out
}

// readVerdicts reads the answer to a number of claims. It skips addresses that it does not understand, and what
// exceeds the limits.
func readVerdicts(r io.Reader, claims int) (verdicts []verdict, err error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(claims)*maxVerdictText))
	if err != nil {
		return nil, err
	}
	bad := fmt.Errorf("%w: the relay's answer does not fit the request", codec.ErrMessage)
	for line := range strings.Lines(string(data)) {
		words := strings.Fields(line)
		if len(verdicts) == claims || len(line) > maxVerdictText || len(words) == 0 || words[0] != "yes" && words[0] != "no" {
			return nil, bad
		}
		v := verdict{valid: words[0] == "yes"}
		for _, word := range words[1:] {
			if id, err := peer.Decode(word); err == nil {
				v.others = append(v.others, peer.AddrInfo{ID: id})
			} else if addr, err := ma.NewMultiaddr(word); err == nil && len(v.others) > 0 && dialledByPeers(addr) {
				last := &v.others[len(v.others)-1]
				last.Addrs = append(last.Addrs, addr)[:min(len(last.Addrs)+1, introducedAt)]
			}
		}
		v.others = v.others[:min(len(v.others), maxIntroduced)]
		verdicts = append(verdicts, v)
	}
	if len(verdicts) != claims {
		return nil, bad
	}
	return verdicts, nil
}
