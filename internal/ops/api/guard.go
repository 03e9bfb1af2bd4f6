package api

import (
	"cmp"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

// guard refuses requests that a browser sends for a foreign web page. The API on
// loopback needs no password, so a page must not reach it: neither by a request to
// localhost, nor by a name that resolves to 127.0.0.1 (DNS rebinding).
//
// A browser sends no foreign Host. It names the page in Origin (with POST, PUT,
// DELETE and every fetch whose answer the page may read), and its relation to the node in
// Sec-Fetch-Site (with every request, since 2023). Programs send neither header.
//
// Old browsers may also send neither for a form or an image. A form can only use GET and
// POST, and never the media type application/json. So every POST must have that type. GET changes nothing.
type guard struct {
	bound   string   // host part of the bound address; empty or unspecified: any IP address is accepted
	anyHost bool     // accept any host name: a token or the owner of a socket is a stronger proof
	hosts   []string // of proxies
	origins []string // of web pages that may use the API
}

func newGuard(node Node, bound string) guard {
	return guard{
		bound: hostOnly(bound), anyHost: node.Token != "" || node.AskToken || strings.HasPrefix(bound, transport.UnixPrefix),
		hosts: node.Hosts, origins: node.Origins,
	}
}

func (g guard) check(r *http.Request) *Error {
	const hint = "use the address that the node prints at its start"
	if !g.anyHost && !g.allowed(hostOnly(r.Host)) {
		return fail(CodeForbidden, hint+", or allow the name of your proxy with the setting http-host (--http-host NAME)", "host %q is not this node", r.Host)
	}
	page := g.fromAllowedPage(r)
	for _, origin := range r.Header.Values("Origin") {
		if !page && !g.sameOrigin(origin, r) && !readsForItself(r) {
			return fail(CodeForbidden, hint+", or allow web pages that you trust with the setting http-origin (--http-origin ORIGIN)", "origin %q is not this node", origin)
		}
	}
	for _, site := range r.Header.Values("Sec-Fetch-Site") {
		if !page && site != "same-origin" && site != "none" && !followsLink(r) {
			return fail(CodeForbidden, "open it from the address bar", "the request comes from a web page that is not this node's")
		}
	}
	if r.Method == http.MethodPost && slices.Contains(routes[routeOf(r)].methods, r.Method) { // other routes refuse the method
		if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
			return fail(CodeForbidden, "with curl: --json '{}' instead of -X POST or -d", "a POST needs the header Content-Type: application/json, which no form of a web page can send")
		}
	}
	return nil
}

// sameOrigin reports whether a page of that origin was loaded from the request's host. The scheme
// is http, or https with TLS and where a proxy may stand in front.
func (g guard) sameOrigin(origin string, r *http.Request) bool {
	secure := r.TLS != nil || g.anyHost || g.isProxy(hostOnly(r.Host))
	return strings.EqualFold(origin, "http://"+r.Host) || secure && strings.EqualFold(origin, "https://"+r.Host)
}

// isProxy reports whether host is in the settings.
func (g guard) isProxy(host string) bool {
	return slices.ContainsFunc(g.hosts, func(name string) bool { return strings.EqualFold(name, host) })
}

// readsForItself reports whether the request only reads, and the browser says that it is for the
// page of the same address. A proxy may send the node another Host than that address. Browsers send
// the header Origin with some such requests: when they load a script module, for example.
func readsForItself(r *http.Request) bool {
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.Header.Get("Sec-Fetch-Site") == "same-origin"
}

// followsLink reports whether the request comes from a link to the node's page.
func followsLink(r *http.Request) bool {
	return r.URL.Path == "/" && r.Method == http.MethodGet &&
		r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

func (g guard) allowed(host string) bool {
	if host == "" {
		return false
	}
	if strings.EqualFold(host, "localhost") || strings.EqualFold(host, g.bound) || g.isProxy(host) {
		return true
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	bound, err := netip.ParseAddr(g.bound)
	return ip.IsLoopback() || g.bound == "" || err == nil && (bound.IsUnspecified() || bound.Unmap() == ip.Unmap())
}

// Web pages of other origins can use the API if Node.Origins has their origin (Fetch
// standard, section 3.3). A browser then sends an OPTIONS request first, without a token.
const (
	corsMethods = "GET, HEAD, PUT, POST, DELETE"
	corsHeaders = "Authorization, Content-Type, " + requestHeader + ", If-Match, If-None-Match, Last-Event-ID"
	corsExposed = "Allow, ETag, " + transport.IndexHeader + ", Retry-After, WWW-Authenticate"
	corsSeconds = "600" // for which a browser need not ask again
)

// allowPage writes the headers with which a browser lets a page of an allowed origin read
// the answer, also if that is an error.
func (g guard) allowPage(w http.ResponseWriter, r *http.Request) {
	if len(g.origins) == 0 {
		return
	}
	w.Header().Add("Vary", "Origin")
	if g.fromAllowedPage(r) {
		w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		w.Header().Set("Access-Control-Expose-Headers", corsExposed)
	}
}

func (g guard) fromAllowedPage(r *http.Request) bool {
	origins := r.Header.Values("Origin")
	return len(origins) == 1 && slices.ContainsFunc(g.origins, func(o string) bool { return strings.EqualFold(o, origins[0]) })
}

// preflight answers a browser that asks whether a page may send a request. It returns false
// for other requests.
func (g guard) preflight(w http.ResponseWriter, r *http.Request) bool {
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" || !g.fromAllowedPage(r) {
		return false
	}
	w.Header().Set("Access-Control-Allow-Methods", corsMethods)
	w.Header().Set("Access-Control-Allow-Headers", corsHeaders)
	w.Header().Set("Access-Control-Max-Age", corsSeconds)
	w.WriteHeader(http.StatusNoContent)
	return true
}

// CheckOrigin returns an error if text is not the origin of a web page.
func CheckOrigin(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || CheckHost(hostOnly(u.Host)) != nil || u.Scheme+"://"+u.Host != text ||
		u.Port() == map[string]string{"http": "80", "https": "443"}[u.Scheme] && u.Port() != "" {
		return fail(CodeBadRequest, "", "an origin is as browsers write it: http or https, a host, and the port unless it is the usual one, as in https://ops.example:8443")
	}
	return nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?$`)

// CheckHost returns an error if text is not the name or IP address of a host.
func CheckHost(text string) error {
	if _, err := netip.ParseAddr(text); err != nil && !hostName.MatchString(text) {
		return fail(CodeBadRequest, "", "a host is a name or an IP address, without scheme and port, as in ops.example")
	}
	return nil
}

var prefixPath = regexp.MustCompile(`^(/[A-Za-z0-9_.~-]+)+/?$`)

// CheckPrefix returns an error if text is not a path that can precede those of the API.
func CheckPrefix(text string) error {
	if !prefixPath.MatchString(text) {
		return fail(CodeBadRequest, "", "a prefix is a path of letters, digits and . _ ~ -, as in /logmesh")
	}
	return nil
}

// withoutPrefix returns the request without the prefix of its path. A proxy may also have
// removed it.
func (s *Server) withoutPrefix(r *http.Request) *http.Request {
	prefix := strings.TrimSuffix(s.node.Prefix, "/")
	rest, ok := strings.CutPrefix(r.URL.EscapedPath(), prefix)
	if prefix == "" || !ok || rest != "" && rest[0] != '/' {
		return r
	}
	u := *r.URL
	u.RawPath = cmp.Or(rest, "/")
	u.Path, _ = url.PathUnescape(u.RawPath) // it was decoded before
	out := *r
	out.URL = &u
	return &out
}

// withSecondAuthorization returns the request with its token in Authorization, if a proxy's password had that header.
func withSecondAuthorization(r *http.Request) *http.Request {
	second := r.Header.Get(transport.SecondAuthorization)
	if _, ok := bearerToken(r); ok || second == "" {
		return r
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", second)
	return r
}

// hostOnly returns a Host header without its port and brackets.
func hostOnly(hostport string) string {
	if host, _, err := net.SplitHostPort(hostport); err == nil {
		return host
	}
	return strings.TrimSuffix(strings.TrimPrefix(hostport, "["), "]")
}

// isLocal reports whether a request came from this machine, or over a Unix socket.
func isLocal(r *http.Request) bool {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return true // a client on a Unix socket has no address
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
