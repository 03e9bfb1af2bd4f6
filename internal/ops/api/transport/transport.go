// Package transport connects clients with the HTTP API: addresses, TLS, proxies, Unix sockets and server-sent events. It imports nothing
// of a node, so that programs with package client stay small.
package transport

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// IdleTimeout is how long a node keeps a connection between two requests.
	IdleTimeout = 2 * time.Minute
	// AliveEvery is the longest silence in a stream of events.
	AliveEvery = 15 * time.Second
	// MaxAnswer limits an answer or an event, in bytes. The largest is a page of the largest items.
	MaxAnswer = 64 << 20
	// IndexHeader has the index at which a key was read.
	IndexHeader = "Logmesh-Index"
	// SecondAuthorization has the token of a request if Authorization has the password of a proxy.
	SecondAuthorization = "Logmesh-Authorization"
	// AddressForms says how an address is written.
	AddressForms = "an API address is host:port, as in 127.0.0.1:6171, unix:PATH, or a URL, as in https://ops.example/logmesh. " +
		"A proxy's USER:PASSWORD@ before the host is percent-encoded"
)

// ExtraTime returns what a default timeout gains for a write of some bytes: a second for each 8 KiB, up to 1 MiB. A value travels
// to the leader and then to two followers, which takes less than that on links of 0.25 Mbit/s.
func ExtraTime(bytes int64) time.Duration {
	return time.Duration(min(max(bytes, 0), 1<<20)>>13) * time.Second
}

// Address is where a node serves its API.
type Address struct {
	Name string        // host:port, unix:PATH or a URL. It has no password
	Base string        // URL before the paths of the API
	User *url.Userinfo // for a proxy; nil: none

	bare bool // it was written as host:port
}

// Parse parses an address. It returns false if text has none of the AddressForms.
func Parse(text string) (Address, bool) {
	if path, ok := strings.CutPrefix(text, UnixPrefix); ok && path != "" {
		return Address{Name: text, Base: "http://localhost"}, true
	}
	host := strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/")
	if _, port, err := net.SplitHostPort(host); err == nil && port != "" && !strings.ContainsAny(host, "/?#@ ") {
		return Address{Name: host, Base: "http://" + host, bare: !strings.HasPrefix(text, "http://")}, true
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.ContainsAny(text, "?# ") {
		return Address{}, false
	}
	a := Address{Name: Redact(text), User: u.User}
	u.User = nil
	a.Base = strings.TrimSuffix(u.String(), "/")
	_, hasPassword := a.User.Password()
	return a, a.User == nil || hasPassword
}

// Redact returns an address for a message, without user and password. The address may be malformed.
func Redact(text string) string {
	at := strings.LastIndex(text, "@")
	if at < 0 || strings.HasPrefix(text, UnixPrefix) {
		return text
	}
	for _, scheme := range []string{"http://", "https://"} {
		if strings.HasPrefix(text, scheme) {
			return scheme + "***" + text[at:]
		}
	}
	return "***" + text[at:]
}

// IsURL reports whether the address has more than a host and a port, as most addresses of proxies do.
func (a Address) IsURL() bool { return strings.Contains(a.Name, "://") }

// Secure reports whether the address is for HTTPS.
func (a Address) Secure() bool { return strings.HasPrefix(a.Base, "https://") }

// WithTLS returns https://host:port for host:port, and other addresses as they are.
func (a Address) WithTLS() Address {
	if !a.bare {
		return a
	}
	return Address{Name: "https://" + a.Name, Base: "https://" + a.Name, User: a.User}
}

// Authorize adds the proxy's password and the token, which may be empty, to a request.
func (a Address) Authorize(r *http.Request, token string) {
	header := "Authorization"
	if password, ok := a.User.Password(); ok {
		r.SetBasicAuth(a.User.Username(), password)
		header = SecondAuthorization
	}
	if token != "" {
		r.Header.Set(header, "Bearer "+token)
	}
}

// Dial is the DialContext of an http.Transport for URLs that begin with a.Base.
func (a Address) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if path, ok := strings.CutPrefix(a.Name, UnixPrefix); ok {
		return dialUnix(ctx, path)
	}
	return (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, addr)
}

// NewClient completes t, and returns a client with it that follows no redirects.
func NewClient(t *http.Transport) *http.Client {
	t.DisableCompression, t.IdleConnTimeout = true, IdleTimeout/2 // earlier than the node
	t.TLSHandshakeTimeout = handshakeTimeout                      // a handshake goes on when its request has ended
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// KeyPath returns the path of a key, escaped so that no client, proxy or server changes it. It escapes
// slashes, and keys that consist of dots.
func KeyPath(key string) string {
	escaped := url.PathEscape(key)
	if key == "." || key == ".." {
		escaped = strings.ReplaceAll(key, ".", "%2E")
	}
	return "/v1/kv/" + escaped
}
