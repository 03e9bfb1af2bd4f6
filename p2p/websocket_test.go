package p2p

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/stretchr/testify/require"
)

const (
	overWS = "/ip4/127.0.0.1/tcp/0/ws"
	// webName is a name that only the tests' proxy resolves.
	webName = "node.invalid"
	webAddr = "/dns/" + webName + "/tcp/443/wss"
)

// tlsServer starts a web server with a certificate for webName and 127.0.0.1, which it adds to roots.
func tlsServer(t *testing.T, roots *x509.CertPool, h http.Handler) *httptest.Server {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := timelessCertificate()
	template.DNSNames, template.IPAddresses = []string{webName}, []net.IP{net.IPv4(127, 0, 0, 1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	roots.AddCert(leaf)
	s := httptest.NewUnstartedServer(h)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// forwardTo is the operator's proxy before a node that listens on /ws.
func forwardTo(t *testing.T, n *Net) http.Handler {
	_, host, err := Endpoint(n.Listening()[0])
	require.NoError(t, err)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: host})
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	return forward
}

// tunnelTo is a proxy that leads ada, with her password, from webName to a server.
func tunnelTo(server *httptest.Server) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", r.Header.Get("Proxy-Authorization"))
		if user, password, _ := r.BasicAuth(); user != "ada" || password != "p@ss" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		if r.Method != http.MethodConnect || r.Host != webName+":443" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		to, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			return
		}
		from, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(from, "HTTP/1.1 200\r\n\r\n")
		go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
		_, _ = io.Copy(from, to)
		_ = from.Close()
	})
}

// webClient starts a node that trusts roots, with proxy in HTTPS_PROXY.
func webClient(t *testing.T, id byte, roots *x509.CertPool, proxy string) *Net {
	for _, name := range []string{"https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy"} {
		t.Setenv(name, "")
	}
	t.Setenv("HTTPS_PROXY", proxy)
	n := startNet(t, config(id))
	n.host.Network().(*swarm.Swarm).TransportForDialing(ma.StringCast(webAddr)).(*websockets).roots = roots
	return n
}

func addrOf(t *testing.T, s *httptest.Server, suffix string) string {
	addr, err := manet.FromNetAddr(s.Listener.Addr())
	require.NoError(t, err)
	return addr.String() + suffix
}

func TestBondOverWebSocket(t *testing.T) {
	t.Parallel()
	for name, key := range map[string][]byte{"open": nil, "private": groupKey(9)} {
		t.Run(name, func(t *testing.T) {
			server := config(1)
			server.Listen, server.NetworkKey = []string{overWS}, key
			a := open(t, startNet(t, server), nil)
			client := config(2, a.net.Listening()[0]) // without the id
			client.Listen, client.NetworkKey = nil, key
			b := open(t, startNet(t, client), nil)
			bonded(t, a, b)
			for from, to := range map[*Net]*Net{a.net: b.net, b.net: a.net} {
				require.Equal(t, "websocket", from.Peers()[0].Transport)
				signs, _ := from.received(to.id)
				require.NotZero(t, signs, "signs of life")
			}
		})
	}
}

// A node that can neither resolve the name nor dial it connects through its proxy, and through the operator's.
func TestWebSocketThroughProxies(t *testing.T) {
	cfg := config(1)
	cfg.Listen, cfg.Announce = []string{overWS}, []string{webAddr}
	server, roots := startNet(t, cfg), x509.NewCertPool()
	require.Equal(t, []string{webAddr + "/p2p/" + string(server.ID())}, server.Addrs())
	tunnel := tunnelTo(tlsServer(t, roots, forwardTo(t, server)))
	plain := httptest.NewServer(tunnel)
	t.Cleanup(plain.Close)
	for i, test := range []struct{ proxy, addr string }{
		{plain.URL, webAddr},
		{plain.URL, strings.Replace(webAddr, "/wss", "/tls/ws", 1)},
		{tlsServer(t, roots, tunnel).URL, webAddr},
	} {
		n, addr := webClient(t, byte(2+i), roots, strings.Replace(test.proxy, "//", "//ada:p%40ss@", 1)), ma.StringCast(test.addr)
		require.Equal(t, server.id, n.whoAnswers(t.Context(), addr, idOf(t, 99)))
		require.NoError(t, n.connect(t.Context(), server.id, []ma.Multiaddr{addr}))
		require.Equal(t, test.addr, n.host.Network().ConnsToPeer(server.id)[0].RemoteMultiaddr().String())
	}
}

func TestWebSocketFailuresSayWhatToDo(t *testing.T) {
	roots := x509.NewCertPool()
	answering := func(status int) *httptest.Server {
		return tlsServer(t, roots, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	}
	endless := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Filler", string(bytes.Repeat([]byte("x"), 2*maxHead)))
	}))
	t.Cleanup(endless.Close)
	proxy := httptest.NewServer(tunnelTo(answering(http.StatusOK)))
	t.Cleanup(proxy.Close)
	as := func(user string) string { return strings.Replace(proxy.URL, "//", "//"+user+"@", 1) }
	for _, test := range []struct{ proxy, addr, want string }{
		{"", addrOf(t, answering(http.StatusBadGateway), "/wss"), "status 502; check that the node behind it runs"},
		{"", addrOf(t, answering(http.StatusNotFound), "/wss"), "status 404, and opens no WebSocket"},
		{"", addrOf(t, tlsServer(t, x509.NewCertPool(), nil), "/wss"), "SSL_CERT_FILE"},
		{"", addrOf(t, proxy, "/wss"), "speaks no TLS"},
		{"", addrOf(t, endless, "/ws"), "bytes of headers"},
		{endless.URL, webAddr, "bytes of headers"},
		{as("ada:secret"), webAddr, "of HTTPS_PROXY: it wants a name and a password"},
		{as("ada:p%40ss"), "/dns/" + webName + "/tcp/8443/wss", "status 403, and does not connect to " + webName + ":8443"},
		{"ftp://ada:secret@127.0.0.1:1", webAddr, "must begin with http://"},
	} {
		n, p := webClient(t, 1, roots, test.proxy), idOf(t, 2)
		_, reason := n.explainFailure(t.Context(), p, nil, n.connect(t.Context(), p, []ma.Multiaddr{ma.StringCast(test.addr)}))
		require.Contains(t, reason, test.want)
		require.NotContains(t, reason, "resolve")
		require.NotContains(t, reason, "secret")
	}
}

// A server or a proxy that accepts the connection and says nothing does not hold a dial that has ended.
func TestWebSocketDialEnds(t *testing.T) {
	l, err := manet.Listen(ma.StringCast(overTCP))
	require.NoError(t, err)
	defer l.Close()
	for proxy, addr := range map[string]string{"": l.Multiaddr().String() + "/ws", "http://" + l.Addr().String(): webAddr} {
		n := webClient(t, 1, nil, proxy)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			addr := ma.StringCast(addr)
			_, err := n.host.Network().(*swarm.Swarm).TransportForDialing(addr).Dial(ctx, addr, idOf(t, 2))
			ended <- err
		}()
		conn, err := l.Accept()
		require.NoError(t, err)
		_, err = conn.Read(make([]byte, 1))
		require.NoError(t, err)
		cancel()
		require.Error(t, <-ended)
		require.NoError(t, conn.Close())
	}
}

// fromOneAddress is a listener that has a number of connections from one address.
type fromOneAddress struct {
	manet.Listener
	manet.Conn
	from ma.Multiaddr
	left int
}

func (l *fromOneAddress) Close() error                  { return nil }
func (l *fromOneAddress) RemoteMultiaddr() ma.Multiaddr { return l.from }

func (l *fromOneAddress) Accept() (manet.Conn, error) {
	if l.left--; l.left < 0 {
		return nil, net.ErrClosed
	}
	return l, nil
}

func TestProxyIsNotLimitedAsOnePeer(t *testing.T) {
	t.Parallel()
	for from, want := range map[string]int{"/ip4/10.0.0.1/tcp/1": 3 * connsIP, "/ip4/203.0.113.1/tcp/1": connsIP} {
		limits, err := newLimits(4096, &blockedCounts{})
		require.NoError(t, err)
		l := behindProxy{limits: limits}.GateMaListener(&fromOneAddress{from: ma.StringCast(from), left: 3 * connsIP})
		accepted := 0
		for _, _, err := l.Accept(); err == nil; _, _, err = l.Accept() {
			accepted++
		}
		require.Equal(t, want, accepted, from)
		require.NoError(t, limits.Close())
	}
}

// dialledConn is a connection that this node has opened.
type dialledConn struct {
	network.Conn
	to string
}

func (c dialledConn) RemoteMultiaddr() ma.Multiaddr { return ma.StringCast(c.to) }
func (c dialledConn) Stat() (s network.ConnStats)   { s.Direction = network.DirOutbound; return s }

func TestProxyIsNoOwnAddress(t *testing.T) {
	t.Parallel()
	listening := []ma.Multiaddr{ma.StringCast("/ip4/192.168.1.2/tcp/4001")}
	for to, want := range map[string]int{webAddr: 0, "/ip4/203.0.113.1/tcp/4001": 1} {
		var r reports
		r.identified(event.EvtPeerIdentificationCompleted{Conn: dialledConn{to: to}, ObservedAddr: ma.StringCast("/ip4/10.0.0.1/tcp/5000/ws")}, listening)
		require.Len(t, r.all()[""].addrs(listening), want, to)
	}
}
