package p2p

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	manet "github.com/multiformats/go-multiaddr/net"
	msmux "github.com/multiformats/go-multistream"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A node begins the handshake of TLS before its peer has said anything. After a refusal it negotiates.
func TestDialPresumesTLS(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	addr, err := manet.FromNetAddr(l.Addr())
	require.NoError(t, err)
	_, id, err := identity(seed(2))
	require.NoError(t, err)
	open(t, startNet(t, config(1, addr.String()+"/p2p/"+id.String())), nil)
	accept := func() net.Conn {
		c, err := l.Accept()
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
		proposal := make([]byte, len(tlsAgreed()))
		_, err = io.ReadFull(c, proposal)
		require.NoError(t, err)
		require.Equal(t, tlsAgreed(), proposal)
		return c
	}
	const refusal = "\x13" + msmux.ProtocolID + "\n\x03na\n"

	c := accept()
	_, err = io.ReadFull(c, make([]byte, 5+32)) // the header of a record, and a part of the first message
	require.NoError(t, err)
	_, err = io.WriteString(c, refusal)
	require.NoError(t, err)

	c = accept()
	_, err = io.WriteString(c, refusal)
	require.NoError(t, err)
	next, err := msmux.ReadNextToken[string](c)
	require.NoError(t, err)
	require.Equal(t, "/noise", next)
}

// The dialer sends its Proof before the listener has answered its Hello.
func TestQuickBondDoesNotWait(t *testing.T) {
	a, listener := start(t, 1, nil), startNet(t, config(2))
	got := make(chan error, 1)
	listener.host.SetStreamHandler(protoQuickBond, func(s network.Stream) {
		defer s.Close()
		err := receive(s, new(codec.Hello))
		if err == nil {
			_, _, err = codec.ReadFrame(s, nil, codec.TypeProof)
		}
		select {
		case got <- err:
		default:
		}
	})
	a.group.Know([]codec.Member{{Peer: listener.self, Addrs: texts(listener.host.Addrs())}})
	require.NoError(t, <-got)
}

// One attempt is enough for a bond with a peer that lacks the quick protocol.
func TestBondWithoutTheQuickProtocol(t *testing.T) {
	older := startNet(t, config(2))
	older.host.RemoveStreamHandler(protoQuickBond)
	b := open(t, older, nil)
	a := open(t, startNet(t, config(1)), nil)
	require.NoError(t, a.net.connectBy(t.Context(), older.id, older.host.Addrs(), a.net.dialPeer))
	if err := a.group.dialBond(t.Context(), older.id); err != nil {
		require.NotNil(t, a.group.bond(older.id), "%v", err) // the other side was faster
	}
	bonded(t, a, b)
}
