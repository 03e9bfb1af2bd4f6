package p2p

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/logmesh/logmesh/codec"
)

// A refused process cannot dial the first one if that is behind a router. So it sends a Challenge to the member that has
// refused it. The member passes it to the first process, which signs it with the identity key. The member cannot forge
// the Statement. It cannot repeat one either, because each Challenge has a new nonce.

const (
	protoDuplicate protocol.ID = "/logmesh/1/duplicate"
	// statementLabel is the first field of the signed bytes. libp2p signs nothing that begins like these.
	statementLabel = "logmesh/1/duplicate"
	challengeTime  = 2 * helloTime // for a Challenge to pass a member and return
)

// signedBytes returns what a Statement signs. docs/wire.md has the fields.
func signedBytes(c *codec.Challenge, s *codec.Statement) []byte {
	return appendFields(nil, []byte(statementLabel), c.Group[:], c.Nonce[:], s.Process, []byte(s.Place))
}

// challengeDuplicate asks the member at the other end of c for proof that another process has our identity. It returns
// where that process runs.
func (g *Group) challengeDuplicate(c network.Conn) (place string, err error) {
	challenge := codec.Challenge{Group: g.id, Place: g.net.place()}
	_, _ = rand.Read(challenge.Nonce[:]) // it never fails
	var s codec.Statement
	if err := exchangeOn(g.ctx, c, protoDuplicate, challengeTime, &challenge, &s); err != nil {
		return "", err
	}
	if ok, _ := g.net.host.Peerstore().PubKey(g.net.id).Verify(signedBytes(&challenge, &s), s.Signature); !ok {
		return "", errors.New("the statement is not signed with our identity")
	}
	if slices.Equal(s.Process, g.opened[:]) {
		return "", errors.New("the statement is our own")
	}
	return s.Place, nil
}

// serveChallenge passes on the Challenge of a refused process, and signs that of a bonded peer.
func (n *Net) serveChallenge(s network.Stream) network.StreamErrorCode {
	p := s.Conn().RemotePeer()
	if !n.linked(p, (*link).bonded) {
		return codeNotBonded // before any frame is read
	}
	if !n.known.enter(p) {
		return codeBusy
	}
	defer n.known.leave(p)
	refused := n.lines.refusedOn(s.Conn())
	if refused != nil {
		if !refused.enter() {
			return codeClosed
		}
		defer refused.challenges.Done()
	}
	_ = s.SetDeadline(time.Now().Add(challengeTime))
	var challenge codec.Challenge
	if err := receive(s, &challenge); err != nil {
		return codeProtocol
	}
	g := n.group(challenge.Group)
	if g == nil || !g.enter() {
		return codeNoGroup
	}
	defer g.wg.Done()
	defer context.AfterFunc(g.ctx, func() { _ = s.ResetWithError(codeClosed) })()
	var statement *codec.Statement
	var err error
	switch {
	case g.bond(p) == nil:
		return codeNotBonded
	case refused != nil:
		statement, err = g.passChallenge(p, refused, &challenge)
	default:
		statement = &codec.Statement{Process: g.opened[:], Place: n.place()}
		statement.Signature, err = n.host.Peerstore().PrivKey(n.id).Sign(signedBytes(&challenge, statement))
	}
	if err != nil || sendTo(s, statement) != nil {
		return codeClosed
	}
	_, _ = s.Read(make([]byte, 1)) // the connection stays open until the peer has the answer
	return 0
}

// passChallenge returns the answer of the first process of p to a refused one, and reports where the two run.
func (g *Group) passChallenge(p peer.ID, refused *refusedLine, challenge *codec.Challenge) (*codec.Statement, error) {
	found, ok := refused.groups.Load(g.id)
	if !ok {
		return nil, ErrNotBonded
	}
	d, s := found.(*refusedProcess), &codec.Statement{}
	err := exchangeOn(g.ctx, d.first, protoDuplicate, helloTime, challenge, s)
	e := &DuplicateError{Peer: encodePeer(p), At: s.Place, Other: challenge.Place}
	if err != nil {
		e.At = g.net.lines.where(d.first)[0] // it runs an older version
	}
	d.report.Do(func() { g.refuse(p, e) })
	return s, err
}

// place describes where this process runs, for people. Two homes may have the same private addresses, and two
// machines of a home have the same outer one. So a node that has no address for others names its host and process, too.
func (n *Net) place() string {
	text, hidden := "no address", true
	var own []ma.Multiaddr
	for _, a := range slices.Backward(n.OwnAddrs()) {
		if addr, err := ma.NewMultiaddr(a.Addr); err == nil && !isRelayed(addr) && (a.Source != AddrPeers || a.Reached > 0) {
			text, hidden, own = a.Addr, false, append(own, addr)
		}
	}
	var outer []string
	for p, r := range n.reports.all() {
		isOwn := func(a ma.Multiaddr) bool { ip, _ := addrIP(a); return ip == r.observed }
		if r.observed.IsValid() && !r.observed.IsLoopback() && n.relays.trusts(p) && !slices.ContainsFunc(own, isOwn) {
			outer = append(outer, r.observed.String())
		}
	}
	if len(outer) > 0 {
		text += " behind " + slices.Min(outer)
	}
	if hidden || len(outer) > 0 || len(n.relays.addrs()) > 0 {
		host, _ := os.Hostname() // without it the text is less precise
		text += fmt.Sprintf(" (host %s, process %d)", host, os.Getpid())
	}
	return codec.Printable(text)
}
