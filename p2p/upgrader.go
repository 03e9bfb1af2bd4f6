package p2p

import (
	"context"
	"net"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/logmesh/logmesh/internal/engine/socket"
)

// tuning tunes the sockets of connections, both dialled and accepted ones.
type tuning struct{ transport.Upgrader }

func (u tuning) Upgrade(ctx context.Context, t transport.Transport, c manet.Conn, dir network.Direction, p peer.ID,
	scope network.ConnManagementScope,
) (transport.CapableConn, error) {
	socket.Tune(c)
	return u.Upgrader.Upgrade(ctx, t, c, dir, p, scope)
}

func (u tuning) GateMaListener(l manet.Listener) transport.GatedMaListener {
	return u.Upgrader.GateMaListener(tuningListener{l})
}

type tuningListener struct{ manet.Listener }

func (l tuningListener) Accept() (manet.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		socket.Tune(c)
	}
	return c, err
}

// tunedDialer dials the sockets below WebSockets, which no upgrader sees.
type tunedDialer struct{}

func (d tunedDialer) Dial(family, addr string) (net.Conn, error) {
	return d.DialContext(context.Background(), family, addr)
}

func (tunedDialer) DialContext(ctx context.Context, family, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, family, addr)
	if err == nil {
		socket.Tune(c)
	}
	return c, err
}

// releasing makes each accepted connection release its resources when it closes. libp2p v0.51
// keeps them for ever if the peer closes the connection before the swarm accepts it; then
// the limit of connections soon shuts the peer out.
type releasing struct{ transport.Upgrader }

func (r releasing) UpgradeGatedMaListener(t transport.Transport, l transport.GatedMaListener) transport.Listener {
	return r.Upgrader.UpgradeGatedMaListener(t, releasingListener{l})
}

type releasingListener struct{ transport.GatedMaListener }

func (l releasingListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	conn, scope, err := l.GatedMaListener.Accept()
	if err != nil {
		return nil, nil, err
	}
	return releasingConn{conn, scope}, scope, nil
}

type releasingConn struct {
	manet.Conn
	scope network.ConnManagementScope
}

func (c releasingConn) Close() error {
	defer c.scope.Done()
	return c.Conn.Close()
}
