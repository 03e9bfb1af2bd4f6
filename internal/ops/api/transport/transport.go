// Package transport connects clients with the HTTP API: addresses, Unix sockets and server-sent events. It imports nothing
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
	// AddressForms says how an address is written.
	AddressForms = "an API address is host:port, as in 127.0.0.1:6171, unix:PATH, or the URL of a proxy, as in https://ops.example/logmesh"
)

// Address is where a node serves its API.
type Address struct {
	Name string // host:port, unix:PATH or the URL of a proxy
	Base string // URL before the paths of the API
}

// Parse parses an address. It returns false if text has none of the AddressForms.
func Parse(text string) (Address, bool) {
	if path, ok := strings.CutPrefix(text, UnixPrefix); ok && path != "" {
		return Address{text, "http://localhost"}, true
	}
	host := strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/")
	if _, port, err := net.SplitHostPort(host); err == nil && port != "" && !strings.ContainsAny(host, "/?#@ ") {
		return Address{host, "http://" + host}, true
	}
	u, err := url.Parse(text)
	ok := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil && !strings.ContainsAny(text, "?# ")
	return Address{text, strings.TrimSuffix(text, "/")}, ok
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
