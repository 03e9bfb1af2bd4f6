package p2p

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"

	gorilla "github.com/gorilla/websocket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/net/http/httpproxy"
)

// A WebSocket carries the same encrypted bytes as a connection over TCP, but proxies for HTTP let it pass. A node
// listens on /ws. The TLS of /wss ends at the operator's proxy, which has the certificate.

const (
	// websocketDelay lets a dial over plain TCP win, which needs no proxy.
	websocketDelay = 250 * time.Millisecond
	// websocketBuffer holds an encrypted frame of yamux, in bytes, so that each needs only one frame of the WebSocket.
	websocketBuffer = 65 << 10
)

// The parts that may follow /tcp/PORT in the address of a WebSocket.
var (
	partWS    = ma.StringCast("/ws")
	partWSS   = ma.StringCast("/wss")
	partTLSWS = ma.StringCast("/tls/ws")
)

// websocketScheme returns http for HOST/tcp/PORT/ws, and https for the forms with TLS. For any other address it
// returns an empty text.
func websocketScheme(addr ma.Multiaddr) string {
	switch {
	case len(addr) < 3 || addr[1].Code() != ma.P_TCP:
		return ""
	case addr[2:].Equal(partWS):
		return "http"
	case addr[2:].Equal(partWSS), addr[2:].Equal(partTLSWS):
		return "https"
	}
	return ""
}

// overWebSocket reports whether an address leads over a WebSocket, to a peer or to its relay.
func overWebSocket(addr ma.Multiaddr) bool {
	return slices.ContainsFunc(addr, func(c ma.Component) bool { return c.Code() == ma.P_WS || c.Code() == ma.P_WSS })
}

// socketsBesideNames returns the WebSockets among the addresses of a peer, if another address has a DNS name. They need
// dials of their own: libp2p dials nothing until all names are resolved, and behind a proxy DNS may never answer.
func socketsBesideNames(addrs []ma.Multiaddr) (sockets []ma.Multiaddr) {
	named := false
	for _, addr := range ma.Unique(directAddrs(addrs)) {
		if _, numeric := addrIP(addr); overWebSocket(addr) {
			sockets = append(sockets, addr)
		} else if !numeric {
			named = true
		}
	}
	if !named {
		return nil
	}
	return sockets
}

// websockets is the transport for WebSockets. libp2p's transport listens. This one dials by itself, because libp2p's
// needs DNS even behind a proxy, takes the proxy's address for the peer's, and does not say why a server refused.
type websockets struct {
	*websocket.WebsocketTransport
	upgrader transport.Upgrader
	limits   network.ResourceManager
	proxyFor func(*url.URL) (*url.URL, error) // from HTTPS_PROXY, HTTP_PROXY and NO_PROXY
	roots    *x509.CertPool                   // nil: those of the system
}

func newWebSockets(up transport.Upgrader, limits network.ResourceManager) (*websockets, error) {
	listening, err := websocket.New(behindProxy{up, limits}, limits, nil)
	return &websockets{WebsocketTransport: listening, upgrader: up, limits: limits, proxyFor: httpproxy.FromEnvironment().ProxyFunc()}, err
}

// CanDial implements transport.Transport.
func (w *websockets) CanDial(addr ma.Multiaddr) bool {
	return websocketScheme(addr) != "" && w.WebsocketTransport.CanDial(addr)
}

// SkipResolve implements transport.SkipResolver. Servers and certificates need the name, and only a proxy may be able
// to resolve it.
func (w *websockets) SkipResolve(context.Context, ma.Multiaddr) bool { return true }

// Dial implements transport.Transport. The remote address of the connection is addr, also through a proxy.
func (w *websockets) Dial(ctx context.Context, addr ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	scope, err := w.limits.OpenConnection(network.DirOutbound, true, addr)
	if err != nil {
		return nil, err
	}
	var upgraded transport.CapableConn
	conn, err := w.open(ctx, addr)
	if err == nil {
		upgraded, err = w.upgrader.Upgrade(ctx, w, conn, network.DirOutbound, p, scope)
	}
	if err != nil {
		scope.Done()
	}
	return upgraded, err
}

// open opens a WebSocket.
func (w *websockets) open(ctx context.Context, addr ma.Multiaddr) (manet.Conn, error) {
	family, host, err := manet.DialArgs(addr[:2])
	if err != nil {
		return nil, err
	}
	server := &url.URL{Scheme: websocketScheme(addr), Host: host}
	socket, err := w.dialSocket(ctx, family, server)
	if err != nil {
		return nil, err
	}
	local, err := manet.FromNetAddr(socket.LocalAddr())
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	conn, err := w.handshake(ctx, socket, server)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close() // it may be closed already
		return nil, err
	}
	return &dialledSocket{&websocket.Conn{Conn: conn, DefaultMessageType: gorilla.BinaryMessage}, socket, local.Encapsulate(addr[2:]), addr}, nil
}

// handshake asks the server at the other end of socket for a WebSocket. Its errors say what to do.
func (w *websockets) handshake(ctx context.Context, socket net.Conn, server *url.URL) (*gorilla.Conn, error) {
	head := &limitedHead{Conn: socket, left: maxHead}
	dialer := gorilla.Dialer{
		NetDial:         func(string, string) (net.Conn, error) { return head, nil },
		TLSClientConfig: &tls.Config{RootCAs: w.roots, MinVersion: tls.VersionTLS12},
		WriteBufferSize: websocketBuffer,
	}
	conn, answer, err := dialer.DialContext(ctx, "ws"+server.Scheme[len("http"):]+"://"+server.Host, nil) //nolint:bodyclose // the body is in memory
	head.left = unlimited
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return nil, errors.New("the authority of its certificate is unknown; name a file with the authority's certificate in SSL_CERT_FILE")
	case errors.As(err, new(tls.RecordHeaderError)):
		return nil, errors.New("the server speaks no TLS; its address may end in /ws")
	case errors.Is(err, gorilla.ErrBadHandshake) && answer.StatusCode >= 500:
		return nil, fmt.Errorf("the web server answers with status %d; check that the node behind it runs, and listens on /ws", answer.StatusCode)
	case errors.Is(err, gorilla.ErrBadHandshake):
		return nil, fmt.Errorf("the web server answers with status %d, and opens no WebSocket; it must pass the headers Upgrade and Connection on to the node", answer.StatusCode)
	}
	return conn, err
}

// dialledSocket is a WebSocket that this node has opened. It reads and writes as libp2p's does.
type dialledSocket struct {
	*websocket.Conn
	socket        net.Conn // below TLS
	local, remote ma.Multiaddr
}

func (c *dialledSocket) LocalMultiaddr() ma.Multiaddr  { return c.local }
func (c *dialledSocket) RemoteMultiaddr() ma.Multiaddr { return c.remote }

// Close sends nothing, so that it does not wait for a dead path.
func (c *dialledSocket) Close() error { return c.socket.Close() }

// behindProxy exempts WebSockets from private addresses from the limits for one address: all peers come from the address
// of the operator's proxy. The limits for all connections together stay.
type behindProxy struct {
	transport.Upgrader
	limits network.ResourceManager
}

// GateMaListener implements transport.Upgrader.
func (b behindProxy) GateMaListener(l manet.Listener) transport.GatedMaListener {
	return proxiedListener{tuningListener{l}, b.limits}
}

type proxiedListener struct {
	manet.Listener
	limits network.ResourceManager
}

func (l proxiedListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, nil, err
		}
		from := conn.RemoteMultiaddr()
		if manet.IsPrivateAddr(from) {
			from = manet.IP4Loopback // newLimits exempts it
		}
		if scope, err := l.limits.OpenConnection(network.DirInbound, true, from); err == nil {
			return conn, scope, nil
		}
		_ = conn.Close() // the limits have counted the refusal
	}
}
