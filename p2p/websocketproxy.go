package p2p

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/net/proxy"
)

// dialSocket connects to a web server, through the proxy that the environment names for it. family is tcp, tcp4 or
// tcp6.
func (w *websockets) dialSocket(ctx context.Context, family string, server *url.URL) (net.Conn, error) {
	via, err := w.proxyFor(server)
	if err != nil {
		return nil, err
	}
	if via == nil {
		return tunedDialer{}.DialContext(ctx, family, server.Host)
	}
	conn, err := w.tunnel(ctx, via, server.Host)
	if err != nil {
		// The cause is not wrapped: it would be taken for a failure at the peer's address.
		return nil, fmt.Errorf("the proxy %s of %s_PROXY: %s", via.Host, strings.ToUpper(server.Scheme), err.Error())
	}
	return conn, nil
}

// tunnel connects to target, a host with its port, through a proxy. The proxy resolves the name.
func (w *websockets) tunnel(ctx context.Context, via *url.URL, target string) (net.Conn, error) {
	port, web := map[string]string{"http": "80", "https": "443"}[via.Scheme]
	if !web {
		dialer, err := proxy.FromURL(via, tunedDialer{})
		socks, ok := dialer.(proxy.ContextDialer)
		if err != nil || !ok {
			return nil, errors.New("its address must begin with http://, https:// or socks5://")
		}
		return socks.DialContext(ctx, "tcp", target)
	}
	socket, err := tunedDialer{}.DialContext(ctx, "tcp", net.JoinHostPort(via.Hostname(), cmp.Or(via.Port(), port)))
	if err != nil {
		return nil, err
	}
	conn := socket
	if via.Scheme == "https" {
		conn = tls.Client(socket, &tls.Config{ServerName: via.Hostname(), RootCAs: w.roots, MinVersion: tls.VersionTLS12})
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	err = askForTunnel(conn, via.User, target)
	if !stop() {
		err = errors.New("no answer")
	}
	if err != nil {
		_ = socket.Close() // it may be closed already
		return nil, err
	}
	return conn, nil
}

// askForTunnel sends CONNECT (RFC 9110, section 9.3.6), and reads the answer. user may be nil.
func askForTunnel(conn net.Conn, user *url.Userinfo, target string) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: target}, Host: target, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	// The buffer takes no bytes of the tunnel, because a web server waits for its client.
	answer, err := http.ReadResponse(bufio.NewReader(&limitedHead{Conn: conn, left: maxHead}), request) //nolint:bodyclose // the body is the tunnel
	switch {
	case err != nil:
		return err
	case answer.StatusCode == http.StatusProxyAuthRequired:
		return errors.New("it wants a name and a password that it knows, as in http://NAME:PASSWORD@HOST:PORT")
	case answer.StatusCode/100 != 2:
		return fmt.Errorf("it answers with status %d, and does not connect to %s", answer.StatusCode, target)
	}
	return nil
}

const (
	maxHead   = 256 << 10 // bytes of a server's certificates and HTTP headers
	unlimited = -1
)

// limitedHead bounds what a server sends before a connection is open. net/http would keep any amount of headers.
type limitedHead struct {
	net.Conn
	left int // bytes, or unlimited
}

func (c *limitedHead) Read(b []byte) (int, error) {
	switch c.left {
	case unlimited:
		return c.Conn.Read(b)
	case 0:
		return 0, fmt.Errorf("the answer has more than %d bytes of headers", maxHead)
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}
