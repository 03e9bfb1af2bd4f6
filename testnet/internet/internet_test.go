package internet

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const patience = time.Minute

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func build(t *testing.T) *Internet {
	t.Helper()
	in, err := New()
	if errors.Is(err, ErrUnavailable) {
		t.Skip(err)
	}
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, in.Close()) })
	return in
}

// socket is a UDP socket on port 4001 of a host.
type socket struct {
	*net.UDPConn
	t *testing.T
}

func listen(t *testing.T, h *Host) (s socket) {
	t.Helper()
	require.NoError(t, h.Do(func() (err error) {
		s.UDPConn, err = net.ListenUDP("udp", &net.UDPAddr{Port: 4001})
		return err
	}))
	t.Cleanup(func() { _ = s.Close() })
	s.t = t
	return s
}

func port(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, 4001) }

func (s socket) send(to netip.AddrPort, text string) {
	must(s.WriteToUDPAddrPort([]byte(text), to))
}

// expect reads the next packet, and returns its sender. A test shows that a packet was dropped by expecting a later one.
func (s socket) expect(text string) netip.AddrPort {
	s.t.Helper()
	require.NoError(s.t, s.SetReadDeadline(time.Now().Add(patience)))
	data := make([]byte, 100)
	n, from, err := s.ReadFromUDPAddrPort(data)
	require.NoError(s.t, err)
	require.Equal(s.t, text, string(data[:n]))
	return netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
}

// A usual router keeps the port, admits only answers, forgets, gets another address, and blocks UDP.
func TestRouter(t *testing.T) {
	t.Parallel()
	in := build(t)
	server, home := must(in.Public("server", IPv4)), must(in.Home("router", KeepsPorts, IPv4))
	host := must(home.Host("host"))
	outside, inside := listen(t, server), listen(t, host)
	exchange := func() {
		t.Helper()
		inside.send(port(server.V4), "question")
		require.Equal(t, port(home.Router.V4), outside.expect("question"))
		outside.send(port(home.Router.V4), "answer")
		inside.expect("answer")
	}
	exchange()
	require.NoError(t, home.Forget())
	outside.send(port(home.Router.V4), "forgotten")
	outside.send(port(host.V4), "private")
	exchange()
	old := home.Router.V4
	require.NoError(t, home.Renumber())
	require.NotEqual(t, old, home.Router.V4)
	exchange()
	outside.send(port(old), "to the former address")
	require.NoError(t, home.BlockUDP(true))
	inside.send(port(server.V4), "blocked")
	outside.send(port(home.Router.V4), "blocked")
	require.NoError(t, home.BlockUDP(false))
	exchange()

	listen(t, must(home.Host("neighbour"))).send(port(server.V4), "the port is taken")
	require.NotEqual(t, port(home.Router.V4), outside.expect("the port is taken"))
}

func TestKinds(t *testing.T) {
	t.Parallel()
	in := build(t)
	server := must(in.Public("server", IPv4))
	outside := listen(t, server)
	behind := func(kind Kind) *Host {
		return must(must(in.Home(string(kind)+"-r", kind, IPv4)).Host(string(kind)))
	}
	listen(t, behind(NoUDP)).send(port(server.V4), "blocked")
	web := behind(WebOnly)
	listen(t, web).send(port(server.V4), "blocked")
	var l net.Listener
	require.NoError(t, server.Do(func() (err error) { l, err = net.Listen("tcp", ":443"); return err }))
	defer l.Close()
	require.NoError(t, web.Do(func() error {
		return must(net.DialTimeout("tcp", server.V4.String()+":443", patience)).Close()
	}))

	random, ports := behind(RandomPorts), map[uint16]bool{}
	inside := listen(t, random)
	for range 3 {
		inside.send(port(server.V4), "random")
		ports[outside.expect("random").Port()] = true
		require.NoError(t, random.Home.Forget())
	}
	require.Greater(t, len(ports), 1)

	open := behind(NoFirewall)
	router := listen(t, open.Home.Router)
	outside.send(port(open.Home.Router.V4), "early")
	router.expect("early")
	listen(t, open).send(port(server.V4), "late")
	require.NotEqual(t, port(open.Home.Router.V4), outside.expect("late"))

	_, err := in.Home("x", "cone", IPv4)
	require.ErrorContains(t, err, "the kinds are")
	_, err = in.Public("../x", IPv4)
	require.ErrorContains(t, err, "lower-case letters")
}

// With IPv6 a host keeps its address, and the router admits only answers. A delay holds for both versions.
func TestIPv6AndDelay(t *testing.T) {
	t.Parallel()
	in := build(t)
	server, home := must(in.Public("server", Dual)), must(in.Home("router", KeepsPorts, IPv6))
	host := must(home.Host("host"))
	require.False(t, host.V4.IsValid())
	outside, inside := listen(t, server), listen(t, host)
	inside.send(port(server.V6), "question")
	require.Equal(t, port(host.V6), outside.expect("question"))
	outside.send(port(host.V6), "answer")
	inside.expect("answer")
	require.NoError(t, home.Forget())
	outside.send(port(host.V6), "forgotten")

	const d = 40 * time.Millisecond
	if err := in.Delay(d); errors.Is(err, ErrUnavailable) {
		t.Skip(err)
	} else {
		require.NoError(t, err)
	}
	for to, s := range map[netip.Addr]socket{server.V6: inside, server.V4: listen(t, must(in.Public("other", IPv4)))} {
		began := time.Now()
		s.send(port(to), "question")
		outside.send(outside.expect("question"), "answer")
		s.expect("answer")
		require.GreaterOrEqual(t, time.Since(began), 2*d)
	}
}

// The next internet removes one whose maker was killed, with its processes. It leaves those that have an owner.
func TestSweep(t *testing.T) {
	if os.Getenv("INTERNET_MAKER") != "" {
		h := must(must(New()).Public("host", IPv4))
		fmt.Println(h.Name, h.in.id)
		_, _ = os.Stdin.Read(make([]byte, 1))
		return
	}
	t.Parallel()
	alive := build(t)
	file := filepath.Join(t.TempDir(), "owner")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	kept := must(Open(file))
	defer kept.Close()
	must(kept.Public("host", IPv4))
	require.NoError(t, kept.lock.Unlock()) // as at the end of the process

	maker := exec.Command(os.Args[0], "-test.run", "^TestSweep$")
	maker.Env = append(os.Environ(), "INTERNET_MAKER=1")
	defer must(maker.StdinPipe()).Close()
	out := bufio.NewReader(must(maker.StdoutPipe()))
	require.NoError(t, maker.Start())
	words := strings.Fields(must(out.ReadString('\n')))
	left := named(words[1]).Find(words[0])
	process := left.Command("sh", "-c", "echo; exec sleep 600")
	started := bufio.NewReader(must(process.StdoutPipe()))
	require.NoError(t, process.Start())
	must(started.ReadString('\n'))
	require.NoError(t, maker.Process.Kill())
	require.Error(t, maker.Wait())

	build(t)
	require.False(t, left.exists())
	require.NoDirExists(t, left.in.dir())
	require.ErrorContains(t, process.Wait(), "killed")
	require.True(t, alive.core.exists())
	require.NotNil(t, kept.Find("host"))
	require.NoError(t, os.Remove(file))
	build(t)
	require.Nil(t, kept.Find("host"))
}
