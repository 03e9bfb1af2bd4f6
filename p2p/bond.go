package p2p

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	msmux "github.com/multiformats/go-multistream"

	"github.com/logmesh/logmesh/codec"
)

// nonce returns our incarnation for p and 16 fresh random bytes.
func (g *Group) nonce(p peer.ID) codec.Hash {
	var n codec.Hash
	copy(n[:], g.opened[:])
	g.mu.Lock()
	if l := g.links[p]; l != nil {
		binary.BigEndian.PutUint32(n[len(g.opened):], l.ended)
	}
	g.mu.Unlock()
	_, _ = rand.Read(n[len(incarnation{}):]) // it never fails
	return n
}

// dialBond proves a key to p and checks the proof of p. It tries its keys one after the other. Each wrong one ends the
// connection.
func (g *Group) dialBond(ctx context.Context, p peer.ID) (err error) {
	for i, key := range g.keysFor(p) {
		if i > 0 {
			if err := g.net.connect(ctx, p, nil); err != nil {
				return err
			}
		}
		if err = g.tryBond(ctx, p, key); !errors.Is(err, ErrWrongKey) {
			break
		}
	}
	if err != nil {
		err = g.bondFailed(p, err)
	}
	return err
}

// tryBond is dialBond with one key. It presumes protoQuickBond until the peer has told its protocols.
func (g *Group) tryBond(ctx context.Context, p peer.ID, key *derivedKey) error {
	n := g.net
	if g.speaks.newest >= codec.LinkVersion && (n.speaks(p, protoQuickBond) || !n.speaks(p, protoBond)) {
		err := g.bondOver(ctx, p, key, protoQuickBond)
		if err == nil || isRefusal(err) {
			return err
		}
		lacks := errors.Is(err, msmux.ErrNotSupported[protocol.ID]{})
		if n.identified(ctx, p); n.speaks(p, protoQuickBond) && !lacks || !n.connected(p) {
			return err
		}
	}
	return g.bondOver(ctx, p, key, protoBond)
}

// bondOver is tryBond with one protocol.
func (g *Group) bondOver(ctx context.Context, p peer.ID, key *derivedKey, proto protocol.ID) error {
	s, err := g.openOn(ctx, p, proto)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = s.ResetWithError(codeClosed) })()
	_ = s.SetDeadline(time.Now().Add(g.net.wait.bond))
	err = explain(g.askBond(s, p, key))
	switch duplicate, isDuplicate := errors.AsType[*DuplicateError](err); {
	case err == nil:
		_ = s.Close() // fails if the peer has closed its side already
		return nil
	case isDuplicate:
		_ = s.Close()
		if duplicate.Other == "" {
			err = g.verifyDuplicate(p, s.Conn(), duplicate)
			g.net.cut(p, codeClosed)
		}
	case errors.Is(err, ErrWrongKey):
		_ = s.ResetWithError(codeWrongKey)
		g.net.cut(p, codeWrongKey)
	default:
		_ = s.ResetWithError(codeProtocol)
	}
	return err
}

// askBond is the dialer's side.
func (g *Group) askBond(s network.Stream, p peer.ID, key *derivedKey) error {
	x := exchange{group: g.id, dialer: g.net.self, listener: encodePeer(p), dialerNonce: g.nonce(p)}
	if err := sendTo(s, &codec.Hello{Group: g.id, Nonce: x.dialerNonce}); err != nil {
		return err
	}
	h, ours := &handshake{exchange: x, stream: s, keys: []*derivedKey{key}}, g.claims()
	prove := func() error {
		ours.MAC = h.prove(key.proof, sideDialer, ours)
		return h.send(&ours)
	}
	var hello codec.Hello
	listen := func() error {
		if err := receive(s, &hello); err != nil {
			return err
		}
		if hello.Group != g.id {
			return fmt.Errorf("%w: it answered for another group", codec.ErrMessage)
		}
		h.listenerNonce = hello.Nonce
		return nil
	}
	first, second := listen, prove
	if s.Protocol() == protoQuickBond {
		first, second = prove, listen
	}
	if err := first(); err != nil {
		return err
	}
	if err := second(); err != nil {
		return err
	}
	theirs, err := h.accepted(ours)
	if err != nil {
		return err
	}
	if first := g.duplicate(p, s.Conn(), hello.Nonce); first != nil {
		return g.refuseDuplicate(p, s.Conn(), first)
	}
	if !g.establish(p, hello.Nonce, theirs, key.id) {
		return ErrNotBonded
	}
	return nil
}

// accepted reads the listener's answer to our proof, and returns its claims.
func (h *handshake) accepted(ours codec.Proof) (theirs codec.Proof, err error) {
	answer, err := h.next(&codec.Accept{}, &codec.Refuse{})
	if err != nil {
		return theirs, err
	}
	if refuse, ok := answer.(*codec.Refuse); ok {
		return theirs, refusedBy(refuse, ours)
	}
	accept := answer.(*codec.Accept)
	theirs = codec.Proof{MAC: accept.MAC, Log: accept.Log, Machine: accept.Machine, Version: accept.Version}
	if !h.proved(h.key().proof, sideListener, theirs) {
		return theirs, ErrWrongKey
	}
	if differs := differ(ours, theirs); differs != nil {
		return theirs, differs
	}
	return theirs, nil
}

// refusedBy turns a Refuse into our error. It uses our own value, not the one in the
// message.
func refusedBy(m *codec.Refuse, ours codec.Proof) error {
	switch m.Field {
	case "machine":
		return &RefusedError{Field: m.Field, Ours: ours.Machine, Theirs: m.Ours}
	case "version":
		return &RefusedError{Field: m.Field, Ours: fmt.Sprint(ours.Version), Theirs: m.Ours}
	case "log":
		theirs, err := codec.ParseHash(m.Ours)
		if err != nil {
			return fmt.Errorf("%w: refused because of log %w", codec.ErrMessage, err)
		}
		return logDiffers(ours, theirs, m.Ended)
	case "busy":
		return ErrBusy
	case "identity":
		return &DuplicateError{At: m.Ours}
	}
	return fmt.Errorf("%w: refused because of %q", codec.ErrMessage, m.Field)
}

// isRefusal reports whether one side refused the other for good.
func isRefusal(err error) bool {
	_, refused := errors.AsType[*RefusedError](err)
	return refused || errors.Is(err, ErrWrongKey)
}

// bondFailed records a refusal. The backoff handles other failures.
func (g *Group) bondFailed(p peer.ID, err error) error {
	if isRefusal(err) {
		if errors.Is(err, ErrWrongKey) {
			err = ErrWrongKey // without the error of the stream, which differs each time
		}
		g.unbond(p, nil)
		g.refuse(p, err)
	}
	return fmt.Errorf("bond with %s: %w", p, err)
}

// serveBond is the listener's side.
func (n *Net) serveBond(s network.Stream) network.StreamErrorCode {
	p := s.Conn().RemotePeer()
	gate := n.gate(p, n.known, n.strangers)
	if !gate.enter(p) {
		return codeBusy
	}
	defer gate.leave(p)
	return n.serveHello(s, func(g *Group, hello codec.Hello) (network.StreamErrorCode, error) { return g.answerBond(s, p, hello) })
}

// serveHello reads the first frame of a bond, and lets answer go on in the group that it names.
func (n *Net) serveHello(s network.Stream, answer func(*Group, codec.Hello) (network.StreamErrorCode, error)) network.StreamErrorCode {
	_ = s.SetDeadline(time.Now().Add(n.wait.bond))
	var hello codec.Hello
	if err := receive(s, &hello); err != nil {
		return codeProtocol
	}
	g := n.group(hello.Group)
	if g == nil || !g.enter() {
		return codeNoGroup
	}
	defer g.wg.Done()
	defer context.AfterFunc(g.ctx, func() { _ = s.ResetWithError(codeClosed) })()
	code, err := answer(g, hello)
	if err != nil {
		n.log.Debug("bond refused", "group", g.cfg.Name, "peer", s.Conn().RemotePeer(), "err", err)
	}
	return code
}

// answerBond proves our key only to a peer that has proved it to us. After a wrong
// proof it closes the connection without an answer.
func (g *Group) answerBond(s network.Stream, p peer.ID, hello codec.Hello) (network.StreamErrorCode, error) {
	h := &handshake{stream: s, keys: *g.keys.Load(), exchange: exchange{
		group: g.id, dialer: encodePeer(p), listener: g.net.self, dialerNonce: hello.Nonce,
	}}
	nonce := g.nonce(p)
	if err := sendTo(s, &codec.Hello{Group: g.id, Nonce: nonce}); err != nil {
		return codeProtocol, err
	}
	// A quick Proof lacks our nonce. It names both peer ids, which the connection has authenticated, so only its author can repeat it.
	if s.Protocol() != protoQuickBond {
		h.listenerNonce = nonce
	}
	var theirs codec.Proof
	_, err := h.next(&theirs)
	if err == nil && !h.proved(h.key().proof, sideDialer, theirs) {
		err = ErrWrongKey
	}
	h.listenerNonce = nonce
	if errors.Is(err, ErrWrongKey) {
		// The dialer closes the connection when it has read the reason. If we closed
		// it at once, the reset and its reason could be lost. Meanwhile the dialer may try another key.
		g.wg.Go(func() {
			g.pause(g.net.wait.cut, nil, nil)
			if g.linked(p, (*link).bonded) {
				return
			}
			if !s.Conn().IsClosed() {
				g.net.cut(p, codeWrongKey)
			}
			_ = g.bondFailed(p, err) // it records the refusal
		})
		return codeWrongKey, err
	}
	if err != nil {
		return codeProtocol, err
	}
	if first := g.duplicate(p, s.Conn(), hello.Nonce); first != nil {
		refused := g.refuseDuplicate(p, s.Conn(), first) // before the process can send its challenge
		return 0, errors.Join(refused, h.send(&codec.Refuse{Field: "identity", Ours: strings.Join(g.net.lines.where(first), " ")}))
	}
	ours := g.claims()
	if e := differ(ours, theirs); e != nil {
		err := h.send(&codec.Refuse{Field: e.Field, Ours: e.Ours, Theirs: e.Theirs, Ended: e.TheirsEnded})
		return 0, errors.Join(g.bondFailed(p, e), err)
	}
	// Establish the bond before the dialer learns of it, so that the dialer's first
	// stream finds it.
	if !g.establish(p, hello.Nonce, theirs, h.key().id) {
		return codeClosed, ErrNotBonded
	}
	return 0, h.send(&codec.Accept{MAC: h.prove(h.key().proof, sideListener, ours), Log: ours.Log, Machine: ours.Machine, Version: ours.Version})
}
