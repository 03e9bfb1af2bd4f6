package p2p

import (
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	"github.com/stretchr/testify/require"
)

// forgetfulProxy passes connections on to a port. After forget it drops the bytes of the connections that it has.
type forgetfulProxy struct {
	port    int
	forgets atomic.Int64
}

func newForgetfulProxy(t *testing.T, to string) *forgetfulProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &forgetfulProxy{port: l.Addr().(*net.TCPAddr).Port}
	var all sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	pass := func(to, from net.Conn, born int64) {
		for buf := make([]byte, 64<<10); ; {
			n, err := from.Read(buf)
			if p.forgets.Load() != born {
				_, _ = io.Copy(io.Discard, from)
				_ = from.Close()
				return
			}
			if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
				_ = to.Close()
				return
			}
		}
	}
	all.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", "127.0.0.1:"+to)
			if err != nil {
				_ = near.Close()
				continue
			}
			born := p.forgets.Load()
			all.Go(func() { pass(near, far, born) })
			all.Go(func() { pass(far, near, born) })
		}
	})
	return p
}

// All WebSockets come from a web server on the node's machine. Their paths die all the same.
func TestDeadPathBehindALocalProxy(t *testing.T) {
	t.Parallel()
	server := config(1)
	server.Listen = []string{overWS}
	a := open(t, startNet(t, server), nil)
	port, err := ma.StringCast(a.net.Listening()[0]).ValueForProtocol(ma.P_TCP)
	require.NoError(t, err)
	proxy := newForgetfulProxy(t, port)
	client := config(2, fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/ws/p2p/%s", proxy.port, a.net.id))
	client.Listen = nil
	b := open(t, startNet(t, client), nil)
	bonded(t, a, b)
	awaitProtocol(t, a.net, b.net, protoPunch)
	awaitProtocol(t, b.net, a.net, protoPunch)
	old := a.net.host.Network().ConnsToPeer(b.net.id)[0]
	proxy.forgets.Add(1)
	require.Eventually(t, old.IsClosed, 25*time.Second, tick, "before yamux gives it up")
	require.NotContains(t, see(a.recorder, func() []string { return a.events }), "unbonded "+string(b.id()))
}
