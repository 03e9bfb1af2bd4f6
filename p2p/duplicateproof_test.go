package p2p

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

func connTo(t *testing.T, from, to *Net) network.Conn {
	conns := from.host.Network().ConnsToPeer(to.id)
	require.NotEmpty(t, conns)
	return conns[0]
}

// A copy that cannot dial the original gets its proof through a member, also if the original answers late. The member
// learns where both run.
func TestDuplicateOutOfReach(t *testing.T) {
	t.Parallel()
	a := open(t, startNet(t, config(1)), nil)
	waitsForOriginal(a)
	first := open(t, startNet(t, config(3, a.net.Addrs()...)), nil)
	bonded(t, a, first)
	serve := first.net.handler(first.net.serveChallenge)
	first.net.host.SetStreamHandler(protoDuplicate, func(s network.Stream) {
		<-time.After(a.net.wait.cut + 200*time.Millisecond)
		serve(s)
	})
	n := startNet(t, config(3, a.net.Addrs()...))
	n.newStranger = func() (*node, error) { return nil, errors.New("a router is in the way") }
	second := open(t, n, nil)
	require.Eventually(t, func() bool {
		e := second.duplicateOf(a.id())
		return e != nil && e.Proved && e.At == first.net.place()
	}, patience, tick)
	require.Eventually(t, func() bool {
		e := a.duplicateOf(first.id())
		return e != nil && e.At == first.net.place() && e.Other == n.place()
	}, patience, tick)
	require.NotEqual(t, first.net.place(), n.place())
	require.NotContains(t, see(a.recorder, func() []string { return a.events }), "unbonded "+string(first.id()))
}

// A copy dials the original if the member or the original does not know challenges.
func TestDuplicateBesideOlderNodes(t *testing.T) {
	t.Parallel()
	for older := range 2 {
		a := start(t, 1, nil)
		waitsForOriginal(a)
		first := start(t, 3, nil, a)
		bonded(t, a, first)
		[]*member{a, first}[older].net.host.RemoveStreamHandler(protoDuplicate)
		second := start(t, 3, nil, a)
		require.Eventually(t, func() bool {
			e := second.duplicateOf(a.id())
			return e != nil && e.Proved && a.duplicateOf(first.id()) != nil
		}, patience, tick)
	}
}

// A member cannot stop a node with a statement that it has forged, changed, got from that node, or kept.
func TestFalseStatements(t *testing.T) {
	t.Parallel()
	liar := start(t, 1, nil)
	b := start(t, 2, nil, liar)
	bonded(t, liar, b)
	toLiar, toB := connTo(t, b.net, liar.net), connTo(t, liar.net, b.net)
	type lie func(c *codec.Challenge) codec.Statement
	signedBy := func(n *Net) lie {
		return func(c *codec.Challenge) codec.Statement {
			s := codec.Statement{Process: []byte("twelve bytes"), Place: "there"}
			s.Signature, _ = n.host.Peerstore().PrivKey(n.id).Sign(signedBytes(c, &s))
			return s
		}
	}
	reflected := func(c *codec.Challenge) (s codec.Statement) {
		_ = exchangeOn(t.Context(), toB, protoDuplicate, patience, c, &s)
		return s
	}
	var answer atomic.Pointer[lie]
	liar.net.host.SetStreamHandler(protoDuplicate, func(s network.Stream) {
		var c codec.Challenge
		if receive(s, &c) == nil {
			statement := (*answer.Load())(&c)
			_ = sendTo(s, &statement)
		}
		_ = s.Close()
	})
	ask := func(f lie) error {
		answer.Store(&f)
		_, err := b.group.challengeDuplicate(toLiar)
		return err
	}
	var kept atomic.Value
	require.NoError(t, ask(func(c *codec.Challenge) codec.Statement {
		kept.Store(signedBy(b.net)(c))
		return kept.Load().(codec.Statement)
	}), "that of a true copy")
	require.ErrorContains(t, ask(func(*codec.Challenge) codec.Statement { return kept.Load().(codec.Statement) }), "not signed")
	require.ErrorContains(t, ask(signedBy(liar.net)), "not signed")
	require.ErrorContains(t, ask(reflected), "our own")
	require.ErrorContains(t, ask(func(c *codec.Challenge) codec.Statement {
		s := reflected(c)
		s.Process = []byte("twelve bytes")
		return s
	}), "not signed")
}

// A node signs nothing for a peer without a bond in the group, and does not tell it where it runs.
func TestChallengeNeedsBond(t *testing.T) {
	t.Parallel()
	a := start(t, 1, nil)
	stranger := startNet(t, config(2))
	require.NoError(t, stranger.connect(t.Context(), a.net.id, a.net.host.Addrs()))
	challenge := codec.Challenge{Group: a.group.id, Place: "here"}
	err := exchangeOn(t.Context(), connTo(t, stranger, a.net), protoDuplicate, patience, &challenge, &codec.Statement{})
	require.Equal(t, codeNotBonded, remoteCode(err))
}

// The signed bytes of docs/wire.md.
func TestSignedBytes(t *testing.T) {
	zeros := string(make([]byte, 31))
	got := signedBytes(&codec.Challenge{Group: logID(1), Nonce: logID(2), Place: "here"}, &codec.Statement{Process: []byte("twelve bytes"), Place: "there"})
	require.Equal(t, "\x00\x00\x00\x13logmesh/1/duplicate\x00\x00\x00\x20\x01"+zeros+"\x00\x00\x00\x20\x02"+zeros+"\x00\x00\x00\x0ctwelve bytes\x00\x00\x00\x05there", string(got))
}
