package p2p

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// speaking is a node whose group speaks these versions.
func speaking(t *testing.T, id byte, v versions, dial ...*member) *member {
	t.Helper()
	var peers []string
	for _, m := range dial {
		peers = append(peers, m.net.Addrs()...)
	}
	m := &member{recorder: newRecorder(), net: startNet(t, config(id, peers...))}
	g, err := m.net.openGroup(groupConfig(m.recorder), v)
	require.NoError(t, err)
	m.group = g
	return m
}

// Two peers use the lower of their newest versions.
func TestVersionsAgree(t *testing.T) {
	a := start(t, 1, nil)
	b := speaking(t, 2, versions{oldest: 1, newest: codec.LatestVersion() + 3}, a)
	bonded(t, a, b)
	require.EqualValues(t, codec.LatestVersion(), a.group.Version(b.id()))
	require.EqualValues(t, codec.LatestVersion(), b.group.Version(a.id()))
	require.Zero(t, a.group.Version(a.id()), "no bond")
}

// A version below the oldest that a peer speaks is refused by name, on both sides.
func TestVersionTooOld(t *testing.T) {
	a := speaking(t, 1, versions{oldest: 1, newest: 7})
	b := speaking(t, 2, versions{oldest: 8, newest: 9}, a)
	refused(t, a, b, "version", "9")
	refused(t, b, a, "version", "7")
	require.Empty(t, b.group.Bonds())
}

// bondServer answers attempts to bond. It passes the dialer's Proof to answer if the group key opens it.
func bondServer(t *testing.T, key []byte, answer func(h *handshake, x codec.Proof) codec.Message) (*Net, <-chan codec.Proof) {
	n, told := startNet(t, config(9)), make(chan codec.Proof, 16)
	cfg := groupConfig(newRecorder())
	keys, err := cfg.validate()
	require.NoError(t, err)
	g := newGroup(n, cfg, keys, versions{1, 2})
	t.Cleanup(g.cancel)
	n.host.RemoveStreamHandler(protoQuickBond)
	n.host.SetStreamHandler(protoBond, func(s network.Stream) {
		defer s.Close()
		var hello codec.Hello
		if receive(s, &hello) != nil || sendTo(s, &codec.Hello{Group: hello.Group, Nonce: logID(5)}) != nil {
			return
		}
		h := &handshake{stream: s, keys: *g.keys.Load(), exchange: exchange{
			group: hello.Group, dialer: codec.PeerID(s.Conn().RemotePeer().String()), listener: n.self,
			dialerNonce: hello.Nonce, listenerNonce: logID(5),
		}}
		var proof codec.Proof
		if _, err := h.next(&proof); err == nil {
			told <- proof
		}
		h.keys = []*derivedKey{newDerivedKey(key)}
		_ = h.send(answer(h, proof))
	})
	return n, told
}

// A refusal counts only from a peer that has proved the group key. Only such a peer
// may claim that the log ended, or that a field differs.
func TestRefusalIsAuthenticated(t *testing.T) {
	lie := func(*handshake, codec.Proof) codec.Message {
		return &codec.Refuse{Field: "log", Ours: logID(9).String(), Theirs: logID(1).String(), Ended: 100}
	}
	for _, test := range []struct {
		name string
		key  []byte
		want error // nil: a *RefusedError
	}{
		{"sealed", groupKey(1), nil},
		{"sealed with another key", groupKey(2), ErrWrongKey},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := start(t, 1, nil)
			n, _ := bondServer(t, test.key, lie)
			a.group.Know([]codec.Member{{Peer: n.self, Addrs: texts(n.host.Addrs())}})
			a.until(t, "a refusal", func() bool { return len(a.refusals[n.self]) > 0 })
			err := see(a.recorder, func() error { return a.refusals[n.self][0] })
			var refused *RefusedError
			if test.want == nil {
				require.ErrorAs(t, err, &refused)
				require.EqualValues(t, 100, refused.OursEnded)
				return
			}
			require.ErrorIs(t, err, test.want)
			require.NotErrorAs(t, err, &refused)
		})
	}
}

// A peer that does not prove the key learns nothing.
func TestStrangerIsToldNothing(t *testing.T) {
	a := start(t, 1, nil)
	n, told := bondServer(t, groupKey(2), func(*handshake, codec.Proof) codec.Message { return &codec.Accept{} })
	require.NoError(t, a.net.connect(t.Context(), n.id, n.host.Addrs()))
	require.ErrorIs(t, a.group.dialBond(t.Context(), n.id), ErrWrongKey)
	require.NotContains(t, a.group.Bonds(), n.self)
	_ = told
}

// An older leader would reset the stream of an Invoke, and the client would repeat it without end.
func TestInvokeAtOlderLeader(t *testing.T) {
	t.Parallel()
	a := speaking(t, 1, versions{oldest: 1, newest: codec.CallerVersion - 1})
	b := speaking(t, 2, versions{oldest: 1, newest: codec.LatestVersion()}, a)
	answer, err := b.group.Call(t.Context(), a.id(), &codec.Invoke{Command: []byte{1}})
	require.NoError(t, err)
	require.Equal(t, codec.CallRefused, answer.Status)
	require.Contains(t, answer.Reason, "runs an older program")
}
