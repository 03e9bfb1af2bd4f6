package p2p

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/mesh"
)

// echo serves connections that return what they read.
func echo(_ mesh.Peer, c io.ReadWriteCloser) { _, _ = io.Copy(c, c) }

func listen(t *testing.T, m *Mesh, service string, accept func(mesh.Peer, io.ReadWriteCloser)) io.Closer {
	l, err := m.Listen(service, accept)
	require.NoError(t, err)
	return l
}

// listed waits until a node has heard of n peers with a service.
func listed(t *testing.T, m *Mesh, service string, n int) []mesh.Peer {
	var peers []mesh.Peer
	require.Eventually(t, func() bool {
		peers, _ = m.Lookup(service)
		return len(peers) == n
	}, patience, tick)
	return peers
}

func exchanged(c io.ReadWriter, text string) error {
	if _, err := io.WriteString(c, text); err != nil {
		return err
	}
	b := make([]byte, len(text))
	if _, err := io.ReadFull(c, b); err != nil {
		return err
	}
	if string(b) != text {
		return fmt.Errorf("read %q", b)
	}
	return nil
}

// A service is announced to all nodes, and withdrawn when its listener closes.
func TestMeshService(t *testing.T) {
	t.Parallel()
	a := startNet(t, config(1))
	b := startNet(t, config(2, a.Addrs()...))
	l := listen(t, a.mesh, "echo", echo)
	_, err := a.mesh.Listen("echo", echo)
	require.ErrorContains(t, err, "already")
	require.Equal(t, a.self, listed(t, b.mesh, "echo", 1)[0].ID)
	c, err := b.mesh.Dial(t.Context(), a.self, "echo")
	require.NoError(t, err)
	require.NoError(t, exchanged(c, "hello"))
	require.NoError(t, l.Close())
	require.NoError(t, exchanged(c, "an open connection goes on"))
	require.NoError(t, c.Close())
	listed(t, b.mesh, "echo", 0)
	c, err = b.mesh.Dial(t.Context(), a.self, "echo")
	require.NoError(t, err)
	require.ErrorIs(t, exchanged(c, "hello"), mesh.ErrRefused)
	require.NoError(t, c.Close())
	self, err := a.mesh.Dial(t.Context(), a.self, "none")
	require.Error(t, err)
	require.Nil(t, self)
}

// Closing an end also ends what the other end waits for. The accepting side's last data arrive.
func TestMeshClose(t *testing.T) {
	a := startNet(t, config(1))
	b := startNet(t, config(2, a.Addrs()...))
	blocked := make(chan error, 2)
	listen(t, a.mesh, "write", func(_ mesh.Peer, c io.ReadWriteCloser) {
		for {
			if _, err := c.Write(make([]byte, 1<<20)); err != nil {
				blocked <- err
				return
			}
		}
	})
	listen(t, a.mesh, "last", func(_ mesh.Peer, c io.ReadWriteCloser) { _, _ = io.WriteString(c, "the last words") })
	listed(t, b.mesh, "last", 1)
	c, err := b.mesh.Dial(t.Context(), a.self, "write")
	require.NoError(t, err)
	_, err = c.Write([]byte{1})
	require.NoError(t, err)
	_, err = io.ReadFull(c, make([]byte, 1<<20))
	require.NoError(t, err)
	require.NoError(t, c.Close())
	select {
	case err := <-blocked:
		require.Error(t, err)
	case <-time.After(patience):
		t.Fatal("the write still waits")
	}
	c, err = b.mesh.Dial(t.Context(), a.self, "last")
	require.NoError(t, err)
	_, err = c.Write([]byte{1})
	require.NoError(t, err)
	got, err := io.ReadAll(c)
	require.NoError(t, err)
	require.Equal(t, "the last words", string(got))
	require.NoError(t, c.Close())
}

// H3: the number of connections that one peer can open is limited. The bond with it goes on, and others
// are served.
func TestMeshLimit(t *testing.T) {
	a := open(t, startNet(t, config(1)), nil) // over QUIC, libp2p has a lower limit
	b := start(t, 2, nil, a)
	c := start(t, 3, nil, a)
	bonded(t, a, b, c)
	listen(t, a.net.mesh, "echo", echo)
	listed(t, b.net.mesh, "echo", 1)
	before := runtime.NumGoroutine()
	var streams []network.Stream // without the limit of the calling side
	open, err := codec.AppendFrame(nil, &codec.Connect{Service: "echo"})
	require.NoError(t, err)
	refused := 0
	for range meshOfPeer + 200 {
		s, err := b.net.host.NewStream(t.Context(), a.net.id, protoMesh)
		if err != nil {
			refused++
			continue
		}
		streams = append(streams, s)
		_ = s.SetDeadline(time.Now().Add(patience))
		_, err = s.Write(open)
		require.NoError(t, err)
		if exchanged(s, "x") != nil {
			refused++
		}
	}
	require.Equal(t, 200, refused)
	require.True(t, a.has(b) && b.has(a), "the bond goes on")
	other, err := c.net.mesh.Dial(t.Context(), a.id(), "echo")
	require.NoError(t, err)
	require.NoError(t, exchanged(other, "others are served"))
	require.NoError(t, other.Close())
	for _, s := range streams {
		_ = s.Reset()
	}
	require.Eventually(t, func() bool { return runtime.NumGoroutine() < before+50 }, patience, tick)
	for range meshOfPeer {
		require.True(t, b.net.meshOut.enter(a.net.id))
	}
	_, err = b.net.mesh.Dial(t.Context(), a.id(), "echo")
	require.ErrorContains(t, err, "512 connections")
}

// A QUIC address that is listed twice is one address.
func TestListenTwiceOverQUIC(t *testing.T) {
	cfg := config(1)
	cfg.Listen = []string{overQUIC, overQUIC}
	require.Len(t, startNet(t, cfg).Listening(), 1)
}

// H6: only members see and use the services of a group.
func TestMeshOfGroup(t *testing.T) {
	t.Parallel()
	a := start(t, 1, nil)
	b := start(t, 2, nil, a)
	stranger := startNet(t, config(3, a.net.Addrs()...))
	bonded(t, a, b)
	listen(t, a.group.mesh, "secret", echo)
	listed(t, b.group.mesh, "secret", 1)
	c, err := b.group.mesh.Dial(t.Context(), a.id(), "secret")
	require.NoError(t, err)
	require.NoError(t, exchanged(c, "hello"))
	require.NoError(t, c.Close())

	listed(t, stranger.mesh, "", 3)
	for _, e := range stranger.nodes.all() {
		require.Empty(t, e.services)
		for _, tag := range e.groups {
			require.NotContains(t, string(tag.Services), "secret")
		}
	}
	s, err := stranger.host.NewStream(t.Context(), a.net.id, protoMesh)
	require.NoError(t, err)
	require.NoError(t, sendTo(s, &codec.Connect{Group: a.group.id, Service: "secret"}))
	_, err = s.Read(make([]byte, 1))
	require.Equal(t, codeNotBonded, remoteCode(err))

	// A sealed list is valid for its author alone.
	tags := []codec.GroupTag{{Group: a.group.id, Services: a.group.mesh.sealed[0]}}
	require.Equal(t, []string{"secret"}, b.group.openServices(&entry{name: a.id(), groups: tags}))
	require.Nil(t, b.group.openServices(&entry{name: stranger.self, groups: tags}))
}

// A node that offers more than an announcement holds learns it at once.
func TestTooManyServices(t *testing.T) {
	n := startNet(t, config(1))
	for i := range codec.MaxServices {
		listen(t, n.mesh, fmt.Sprint("service ", i), echo)
	}
	_, err := n.mesh.Listen("one more", echo)
	require.ErrorContains(t, err, "at most 64")
	_, err = n.mesh.Listen(strings.Repeat("x", codec.MaxServiceBytes+1), echo)
	require.Error(t, err)
	require.Error(t, n.SetTags([]string{"two\nlines"}))
	require.NoError(t, n.SetTags([]string{"eu"}))
	require.Equal(t, []string{"eu"}, n.Tags())
}

// A change wakes those who look for the service, and a new round trip wakes nobody.
func TestLookupWakes(t *testing.T) {
	t.Parallel()
	a := startNet(t, config(1))
	b := startNet(t, config(2, a.Addrs()...))
	listed(t, b.mesh, "", 2)
	peers, changed := b.mesh.Lookup("echo")
	_, other := b.mesh.Lookup("other")
	require.Empty(t, peers)
	listen(t, a.mesh, "echo", echo)
	select {
	case <-changed:
	case <-time.After(patience):
		t.Fatal("nobody is woken")
	}
	listed(t, b.mesh, "echo", 1)
	select {
	case <-other:
		t.Fatal("the other service has not changed")
	case <-time.After(2 * viewAge):
	}
	_, changed = b.mesh.Lookup("echo")
	require.NoError(t, b.Close())
	select {
	case <-changed:
	case <-time.After(patience):
		t.Fatal("a closed node wakes nobody")
	}
	_, changed = b.mesh.Lookup("echo")
	require.Nil(t, changed)
}
