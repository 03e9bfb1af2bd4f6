package testnet

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/testnet/internet"
)

// relay is `logmesh relay` on a public host. It shares with a node only the handling of its process and its log.
type relay struct {
	*node
	addr string // that it tells the nodes to join
}

// relay starts a relay with the pass of the lab's key.
func (l *lab) relay(h *internet.Host, flags ...string) *relay {
	l.t.Helper()
	r := &relay{node: newNode(l.t, h.Name)}
	r.Host = h
	r.start(append(flags, "--pass", passOf(l.t, l.key))...)
	return r
}

func passOf(t *testing.T, keyFile string) string {
	t.Helper()
	out, exit := run(t, "relay", "pass", keyFile)
	require.Zero(t, exit, out)
	return strings.TrimSpace(out)
}

var joinLine = regexp.MustCompile(`join with .* --join (\S+)`)

// start runs the relay until it has printed its address.
func (r *relay) start(flags ...string) {
	r.t.Helper()
	printed := func() [][]string { return joinLine.FindAllStringSubmatch(r.Said(), -1) }
	before := len(printed())
	p, err := r.Spawn(append([]string{"relay", "--data", r.Dir}, flags...)...)
	require.NoError(r.t, err)
	r.run.Store(p)
	eventually(r.t, func() bool { return len(printed()) > before }, "the relay prints its address")
	r.addr = printed()[before][1]
}

func (r *relay) setPasses(passes ...string) {
	require.NoError(r.t, os.WriteFile(filepath.Join(r.Dir, "passes"), []byte(strings.Join(passes, "\n")), 0o600))
}

// home starts a node with addresses or tickets in --join, and waits until it is online.
func (l *lab) home(kind internet.Kind, name string, flags ...string) *node {
	l.t.Helper()
	n := l.node(l.behind(kind, name))
	n.start(flags...)
	n.until("is online", online)
	return n
}

func refusedByRelay(st logmesh.Status) bool {
	return slices.ContainsFunc(st.Unreachable, func(u logmesh.UnreachablePeer) bool { return strings.Contains(u.Reason, "the relay has no pass") })
}

// Three homes form a group through a relay, and outlast the restart of everything.
func TestNATKeylessRelay(t *testing.T) {
	l := newLab(t)
	r := l.relay(l.public("relay"))
	began := time.Now()
	a := l.home(internet.KeepsPorts, "a", "--found", "--join", r.addr)
	l.took(began, 3*time.Second, "the first home leads")
	began = time.Now()
	b := l.home(internet.KeepsPorts, "b", "--join", r.addr)
	l.took(began, 4*time.Second, "the second home is online")
	c := l.home(internet.RandomPorts, "c", "--join", a.Ready().Ticket)
	all := []*node{a, b, c}
	allVote(all...)
	allWrite(all...)
	a.reaches(b, "through a hole", punched)
	c.reaches(a, "through the relay", relayed)
	for _, n := range all {
		n.until("has no complaint", func(st logmesh.Status) bool { return len(st.Unreachable)+len(st.Alerts) == 0 })
		require.NotRegexp(t, r.addr[strings.LastIndex(r.addr, "/")+1:]+".*takes no part", n.Said())
		require.Contains(t, r.Said(), string(n.id()))
	}

	addr := r.addr
	r.kill()
	allWrite(a, b)
	r.start()
	require.Equal(t, addr, r.addr)
	began = time.Now()
	allWrite(c)
	l.took(began, 10*time.Second, "the relayed home writes again")

	r.stop()
	for _, n := range all {
		n.kill()
	}
	for _, n := range all {
		p, err := n.Spawn("run", "--data", n.Dir)
		require.NoError(t, err)
		n.run.Store(p)
		n.await(process{p})
	}
	r.start()
	began = time.Now()
	allWrite(all...)
	l.took(began, 15*time.Second, "all write again")
}

// A group that was founded without a relay gets one. Another group is refused until the relay has its pass.
func TestNATKeylessRelayAfterwards(t *testing.T) {
	l := newLab(t)
	r := l.relay(l.public("relay"))
	l.key = keyFile(t)
	a := l.home(internet.NoUDP, "a", "--found", "--network", "other")
	a.stop()
	a.start("--join", r.addr)
	a.until("is refused", refusedByRelay)
	b := l.node(l.behind(internet.NoUDP, "b"), "--network", "other")
	b.start("--join", r.addr[:strings.Index(r.addr, "/p2p/")])
	b.until("is refused", refusedByRelay)
	require.False(t, b.peer(a).Bonded)
	r.setPasses(passOf(t, l.key))
	allVote(a, b)
	allWrite(a, b)
}

// One home gets a relay, and the other one learns of it. Then they do without their server.
func TestNATKeylessRelayBesideServer(t *testing.T) {
	l := newLab(t)
	r := l.relay(l.public("relay"))
	server := l.found(l.public("server"), listenBoth...)
	a, b := l.join(server, l.behind(internet.NoUDP, "a")), l.join(server, l.behind(internet.NoUDP, "b"))
	allVote(server, a, b)
	a.stop()
	a.start("--join", r.addr)
	eventually(t, func() bool { return strings.Contains(r.Said(), string(b.id())) }, "the other home uses the relay")
	server.kill()
	allWrite(a, b)
}

// The group changes its key while all its traffic is relayed.
func TestNATKeylessRelayKeyChange(t *testing.T) {
	l := newLab(t)
	r := l.relay(l.public("relay"))
	a := l.home(internet.NoUDP, "a", "--found", "--join", r.addr)
	b := l.home(internet.NoUDP, "b", "--join", r.addr)
	allVote(a, b)
	next := keyFile(t)
	oldPass, newPass := passOf(t, l.key), passOf(t, next)
	var keys [2][]byte
	for i, file := range []string{l.key, next} {
		var err error
		keys[i], err = os.ReadFile(file)
		require.NoError(t, err)
	}
	r.setPasses(oldPass, newPass)
	for _, content := range [][]byte{slices.Concat(keys[0], keys[1]), keys[1]} {
		require.NoError(t, os.WriteFile(l.key, content, 0o600))
		out, exit := run(t, "key", "status", "--data", a.Dir, "--wait", l.key)
		require.Zero(t, exit, out)
		allWrite(a, b)
	}

	r.setPasses(oldPass)
	a.until("is refused, and cut off", func(st logmesh.Status) bool { return refusedByRelay(st) && len(st.Bonds) == 0 })
	r.setPasses(newPass)
	allWrite(a, b)
}

// All nodes may have --found with addresses that lack their ids. A relay does not know who is missing, so none founds.
func TestNATKeylessRelayFoundsNoList(t *testing.T) {
	l := newLab(t)
	r := l.relay(l.public("relay"))
	a := l.node(l.behind(internet.NoUDP, "a"))
	a.start("--found", "--join", r.addr[:strings.Index(r.addr, "/p2p/")])
	eventually(t, func() bool { return strings.Contains(a.Said(), "give them with /p2p/ID") }, "the node says what to do")
	allVote(a, l.home(internet.NoUDP, "b", "--found", "--join", r.addr))
}

// A guest of a restricted group needs nothing but its ticket. A node with only the key uses the relay, and is no member.
func TestNATKeylessRelayGuest(t *testing.T) {
	l := newLab(t)
	r := l.relay(l.public("relay"))
	a := l.home(internet.RandomPorts, "a", "--found", "--join", r.addr)
	a.command("access", "restrict")
	stranger := l.node(l.behind(internet.RandomPorts, "stranger"))
	stranger.start("--join", r.addr)
	stranger.reaches(a, "through the relay", relayed)
	guest := newNode(t, "guest", "--log-level", "debug")
	guest.Host = l.behind(internet.RandomPorts, "guest")
	guest.start("--join", regexp.MustCompile(`(?m)^\S{60,}$`).FindString(a.command("ticket", "--right", "write", "--name", "guest")))
	allWrite(guest)
	a.until("has only the guest as a further member", func(st logmesh.Status) bool { return len(st.Members) == 2 })
}

const relayName = "relay.example.org"

// One home may only dial port 443. Another one has no DNS, and no way out but a proxy with a password.
func TestNATWebOnly(t *testing.T) {
	l := newLab(t)
	server := l.public("relay")
	byAddress, byName := fmt.Sprintf("/ip4/%s/tcp/443/wss", server.V4), "/dns/"+relayName+"/tcp/443/wss"
	trust := "SSL_CERT_FILE=" + startNginx(t, server)
	r := l.relay(server, slices.Concat(listenBoth, []string{"--listen", "/ip4/127.0.0.1/tcp/4002/ws"})...)
	a := l.home(internet.KeepsPorts, "a", "--found", "--join", r.addr)

	b := l.node(l.behind(internet.WebOnly, "b"))
	b.start("--join", byAddress)
	b.until("says what is wrong", func(st logmesh.Status) bool { return strings.Contains(st.Detail, "SSL_CERT_FILE") })
	b.stop()
	b.Env = []string{trust}
	b.start("--join", byAddress, "--join", a.Ready().Ticket)
	b.until("is online", online)

	c := l.node(l.behind(internet.WebOnly, "c"))
	c.Env = []string{trust, "HTTPS_PROXY=http://ada:secret@" + startProxy(t, l.public("proxy"), server)}
	id := r.addr[strings.Index(r.addr, "/p2p/"):]
	c.start("--join", "/dns4/"+relayName+"/tcp/4001"+id, "--join", byName+id)
	allVote(a, b, c)
	allWrite(a, b, c)
	b.reaches(c, "through the relay", relayed)
	st := c.until("names its relay", func(st logmesh.Status) bool { return strings.Contains(st.Addrs[len(st.Addrs)-1], "p2p-circuit") })
	require.True(t, strings.HasPrefix(st.Addrs[len(st.Addrs)-1], byName), st.Addrs)
	a.kill()
	allWrite(b, c)
}

// startNginx runs nginx on port 443 of a host, as docs/relay.md says. It returns the file of the certificate.
func startNginx(t *testing.T, h *internet.Host) string {
	program, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip(err)
	}
	manual, err := os.ReadFile("../docs/relay.md")
	require.NoError(t, err)
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0), DNSNames: []string{relayName}, IPAddresses: []net.IP{h.V4.AsSlice()}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"cert.pem": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		"key.pem":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"nginx.conf": fmt.Appendf(nil, `daemon off; master_process off; pid pid; events {}
			http {
				access_log off; proxy_temp_path t; client_body_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
				server { listen 443 ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem; %s }
			}`, regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(manual)[1]),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	cmd := h.Command(program, "-p", dir, "-e", "stderr", "-c", "nginx.conf")
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return filepath.Join(dir, "cert.pem")
}

// startProxy serves CONNECT on port 443 of a host, and returns that address. It knows one password, and relayName as the
// name of server.
func startProxy(t *testing.T, h, server *internet.Host) string {
	var l net.Listener
	require.NoError(t, h.Do(func() (err error) {
		l, err = net.Listen("tcp4", h.V4.String()+":443")
		return err
	}))
	proxy := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", r.Header.Get("Proxy-Authorization"))
		var to net.Conn
		if _, password, _ := r.BasicAuth(); password != "secret" || r.Host != relayName+":443" || h.Do(func() (err error) {
			to, err = net.Dial("tcp4", server.V4.String()+":443")
			return err
		}) != nil {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		from, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
		_, _ = io.Copy(from, to)
		_ = from.Close()
	})}
	go func() { _ = proxy.Serve(l) }()
	t.Cleanup(func() { _ = proxy.Close() })
	return l.Addr().String()
}
