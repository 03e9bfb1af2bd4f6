package p2ptest

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// These tests are of package p2p's relays and paths. They are here because they need the simulated network.

func TestRelayedPeersGoDirect(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		a, b := w.homes(p)
		w.configure(false, p, a, b)
		w.within(meetTime, "a bond through the server", through(p, a, b))
		w.within(5*time.Second, "a reason", func() bool { return a.path(b).PunchError != "" && b.path(a).PunchError != "" })
		require.Equal(t, "relay", a.path(b).Transport)
		require.Contains(t, a.path(b).PunchError, "no packet got through")
		require.NotZero(t, p.path(a).Circuits)
		require.NotZero(t, p.net.Counts().Relay.Bytes)
		own := a.net.OwnAddrs()
		require.Equal(t, status.OwnAddress{Addr: p.net.Addrs()[0] + "/p2p-circuit", Source: p2p.AddrRelay}, own[len(own)-1])
		require.Equal(t, []string{Listen(a.place)}, a.net.Listening())
		require.Len(t, p.net.OwnAddrs(), 1, "the server needs no relay")

		time.Sleep(20 * time.Second) // in a bubble
		a.firewall.Block()
		w.within(time.Minute, "the punch is repeated", through(nil, a, b))
		require.True(t, a.path(b).Punched && b.path(a).Punched)
		require.Empty(t, a.path(b).PunchError)
		w.within(3*time.Second, "the circuit closes", func() bool { return p.net.Counts().Relay.Circuits == 0 })
		punches := a.net.Counts().Relay.Punches
		require.EqualValues(t, 1, punches["direct"])
		require.Less(t, punches["failed"], uint64(7), "the waits grow")

		w.net.Cut(p.place)
		time.Sleep(time.Minute) // in a bubble
		require.True(t, through(nil, a, b)(), "the homes outlive the server")
	})
}

// Raft messages and a running call lose nothing when a direct connection replaces a relayed one.
func TestMoveLosesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		a, b := w.homes(p)
		w.configure(false, p, a, b)
		w.within(meetTime, "a bond through the server", through(p, a, b))
		called := make(chan error)
		go func() {
			_, err := a.group.Call(t.Context(), b.net.ID(), &codec.Members{})
			called <- err
		}()
		a.firewall.Block()
		var sent []codec.Index
		for i := range codec.Index(2000) {
			require.True(t, a.group.SendRaft(b.net.ID(), 1, 2, &codec.Progress{RaftApplied: i}, false))
			sent = append(sent, i)
			if time.Sleep(4 * time.Millisecond); i == 1000 { // in a bubble
				require.True(t, through(nil, a, b)())
				require.NotZero(t, p.net.Counts().Relay.Circuits, "the call still runs on the circuit")
			}
		}
		require.NoError(t, <-called)
		time.Sleep(time.Second) // in a bubble
		require.Zero(t, p.net.Counts().Relay.Circuits)
		b.mu.Lock()
		defer b.mu.Unlock()
		require.Equal(t, sent, b.progress)
	})
}

// The server is not in the group's topic, so gossip has only the stream between the homes.
func TestGossipOutlastsFiftyChanges(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(func(c *p2p.Config) { c.Relay = p2p.RelayAll })
		require.NoError(t, p.group.Close())
		a, b := w.homes(p)
		w.nodes = w.nodes[1:]
		w.configure(false, a, b)
		w.nodes = append(w.nodes, p)
		w.within(meetTime, "a bond through the server", through(p, a, b))
		for change := uint64(1); change <= 50; change++ {
			if change%2 == 1 {
				a.firewall.Block()
				w.within(10*time.Second, "direct", func() bool { return through(nil, a, b)() && p.net.Counts().Relay.Circuits == 0 })
			} else {
				a.firewall.Block(b.place)
				w.within(5*time.Second, "relayed", func() bool { return through(p, a, b)() && a.net.Counts().Relay.Peers+b.net.Counts().Relay.Peers == 2 })
			}
			time.Sleep(500 * time.Millisecond) // in a bubble
			require.NoError(t, a.group.Broadcast(codec.AvailabilityRequest{Nonce: change}))
			require.NoError(t, b.group.Broadcast(codec.AvailabilityRequest{Nonce: change}))
			w.within(time.Second, "gossip", func() bool { return a.asked.Load() == change && b.asked.Load() == change })
		}
		require.Zero(t, a.unbonds.Load()+b.unbonds.Load(), "the bond outlasts all paths")
	})
}

// Programs without a group have no bond by which to check a direct connection. A dead one must not push out its successor.
func TestDeadPathWithoutAGroup(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(func(c *p2p.Config) { c.Relay = p2p.RelayAll })
		a, b := w.homes(p)
		for _, s := range w.nodes {
			require.NoError(t, s.group.Close())
		}
		_, err := b.net.Mesh().Listen("function/wait", func(_ mesh.Peer, c io.ReadWriteCloser) { _, _ = io.Copy(io.Discard, c) })
		require.NoError(t, err)
		w.within(meetTime, "relayed", func() bool { return a.path(b).Relay != "" })
		a.firewall.Block()
		w.within(15*time.Second, "direct", func() bool {
			return a.path(b).Peer != "" && a.path(b).Relay == "" && p.net.Counts().Relay.Circuits == 0
		})
		c, err := a.net.Mesh().Dial(t.Context(), b.net.ID(), "function/wait")
		require.NoError(t, err)
		defer c.Close()
		a.firewall.Block(b.place)
		w.within(5*time.Second, "relayed", func() bool { return a.net.Counts().Relay.Peers == 1 })
	})
}

func TestRelayHangs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		q := w.server(nil, p)
		a, b := w.homes(p, q)
		w.configure(false, p, q, a, b)
		w.within(meetTime, "a spare relay", func() bool { return a.answers(b) && a.path(b).SpareRelays == 1 })
		if a.path(b).Relay == q.net.ID() {
			p, q = q, p
		}
		w.net.Cut(p.place)
		w.within(5*time.Second, "the other relay takes over", through(q, a, b))
		require.False(t, a.names(p), "a silent relay is not named")
	})
}

// A server that comes late reaches the homes through the first one. They must dial it all the same.
func TestLateServerBecomesARelay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		a, b := w.homes(p)
		w.configure(false, p, a, b)
		w.within(meetTime, "a bond through the server", through(p, a, b))
		time.Sleep(15 * time.Second) // in a bubble
		q := w.server(nil, p)
		w.configure(false, p, a, b, q)
		w.within(10*time.Second, "reservations", func() bool {
			return a.net.Counts().Relay.Reservations == 2 && b.net.Counts().Relay.Reservations == 2
		})
		w.net.Cut(p.place)
		w.within(5*time.Second, "the late server takes over", through(q, a, b))
	})
}

func TestCloseDoesNotWaitForADeadPeer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		a := w.home(nil, p)
		w.within(5*time.Second, "a bond", through(nil, p, a))
		w.net.Cut(a.place)
		began := time.Now()
		require.NoError(t, p.net.Close())
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestRelayChecksRights(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		a, guest := w.homes(p)
		w.configure(true, p, a)
		time.Sleep(20 * time.Second) // in a bubble
		require.True(t, p.answers(guest))
		require.Empty(t, a.path(guest).Peer, "the key alone gives no right")
		require.Zero(t, guest.net.Counts().Relay.Reservations)

		w.mu.Lock()
		w.invited = map[codec.PeerID]bool{guest.net.ID(): true}
		w.mu.Unlock()
		w.within(15*time.Second, "an invited guest is relayed", through(p, a, guest))
		w.configure(true, p, a, guest)
		w.mu.Lock()
		w.invited = nil
		w.mu.Unlock()
		time.Sleep(10 * time.Second) // in a bubble
		require.True(t, through(p, a, guest)())

		w.configure(true, p, a)
		w.within(7*time.Second, "a removed member is cut off", func() bool { return a.path(guest).Peer == "" })
		time.Sleep(time.Minute) // in a bubble
		require.Empty(t, a.path(guest).Peer)
	})
}

func TestRelayOff(t *testing.T) {
	off := func(c *p2p.Config) { c.Relay = p2p.RelayOff }
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(off)
		a, b := w.homes(p)
		w.configure(false, p, a, b)
		time.Sleep(30 * time.Second) // in a bubble
		require.Empty(t, a.path(b).Peer, "the server relays for nobody")

		c := w.home(func(c *p2p.Config) {
			off(c)
			c.Peers = []string{p.net.Addrs()[0] + "/p2p-circuit/p2p/" + string(a.net.ID())}
		})
		w.within(15*time.Second, "a reason", func() bool { return len(c.group.Unreachable()) > 0 })
		require.Contains(t, c.group.Unreachable()[0].Reason, "this node uses none")
	})
}

func TestWhyARelayDoesNotLead(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		gone := w.home(nil, p)
		w.configure(false, p, gone)
		require.NoError(t, gone.net.Close())
		a := w.home(func(c *p2p.Config) {
			c.Peers = []string{p.net.Addrs()[0] + "/p2p-circuit/p2p/" + string(gone.net.ID())}
		})
		says := func(text string) func() bool {
			return func() bool {
				return slices.ContainsFunc(a.group.Unreachable(), func(u status.UnreachablePeer) bool { return strings.Contains(u.Reason, text) })
			}
		}
		w.within(15*time.Second, "the reason", says("the peer is not connected to the relay "+p.net.ID().Short()))
		p.group.Know([]codec.Member{{Peer: gone.net.ID(), Addrs: []string{"/ip4/127.0.0.1/udp/9/quic-v1", p.net.Addrs()[0] + "/p2p-circuit"}}})
		w.within(30*time.Second, "the relay's own reason", func() bool {
			all := p.group.Unreachable()
			return len(all) == 1 && strings.HasPrefix(all[0].Reason, "it is behind a router") && !strings.Contains(all[0].Reason, "127.0.0.1")
		})
		w.configure(true, p, gone)
		w.within(30*time.Second, "the reason", says("the relay "+p.net.ID().Short()+" does not relay between"))
		require.NoError(t, p.net.Close())
		w.within(30*time.Second, "the reason", says("its relay "+p.net.ID().Short()+" does not answer"))
	})
}

// On a slow line the pings of a sender wait for seconds behind its data. Its connection is not dead.
func TestFullLineIsNoDeadPath(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		w.link.Down = Mbit / 2
		a, b := w.homes(p)
		w.configure(false, p, a, b)
		w.within(meetTime, "a bond through the server", through(p, a, b))
		s, err := a.group.OpenSync(t.Context(), b.net.ID())
		require.NoError(t, err)
		const size = 400 << 10
		go func() {
			_, _ = s.Write(make([]byte, size)) // the count below shows an error
			_ = s.Close()
		}()
		w.within(30*time.Second, "the data", func() bool {
			require.True(t, a.answers(b))
			return b.received.Load() > 0
		})
		require.EqualValues(t, size, b.received.Load())
	})
}

// Five transfers share a slow uplink, so that each circuit is silent for seconds. No circuit is dead.
func TestSharedLineIsNoDeadPath(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		q := w.server(nil, p)
		w.link.Up = Mbit
		a := w.home(nil, p, q)
		var others []*site
		a.firewall.Block(a.place+1, a.place+2, a.place+3, a.place+4, a.place+5)
		for range 5 {
			others = append(others, w.home(nil, p, q))
		}
		w.configure(false, w.nodes...)
		time.Sleep(meetTime) // in a bubble
		const size = 400 << 10
		for _, b := range others {
			s, err := a.group.OpenSync(t.Context(), b.net.ID())
			require.NoError(t, err)
			go func() {
				_, _ = s.Write(make([]byte, size)) // the count below shows an error
				_ = s.Close()
			}()
		}
		for _, b := range others {
			w.within(time.Minute, "the data", func() bool { return b.received.Load() > 0 })
			require.EqualValues(t, size, b.received.Load())
		}
	})
}

// Only one home loses its way to a relay. The other one still hears that relay, and must leave the circuit all the same.
func TestOneHalfOfACircuitDies(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		q := w.server(nil, p)
		a, b := w.homes(p, q)
		w.configure(false, p, q, a, b)
		w.within(meetTime, "a spare relay", func() bool { return a.answers(b) && a.path(b).SpareRelays == 1 })
		if a.path(b).Relay == q.net.ID() {
			p, q = q, p
		}
		b.firewall.Block(p.place)
		w.within(6*time.Second, "the other relay takes over", through(q, a, b))
	})
}

// The addresses of a member that is away still name a server that was removed. A node behind a firewall names relays only
// while it needs one, so a third home stays.
func TestRemovedServerIsNoRelay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		q := w.server(nil, p)
		a, b := w.homes(p)
		a.firewall.Block(b.place, b.place+1)
		c := w.home(nil, p)
		w.configure(true, p, q, a, b, c)
		w.within(30*time.Second, "both name the server", func() bool { return a.names(q) && b.names(q) })
		time.Sleep(20 * time.Second) // in a bubble
		w.net.Cut(b.place)
		w.configure(true, p, a, b, c)
		time.Sleep(30 * time.Second) // in a bubble
		require.True(t, a.answers(c))
		require.True(t, a.names(p))
		require.False(t, a.names(q))
	})
}

func TestShortOutageNeedsNoRelay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		a, b := w.server(nil, p), w.server(nil, p)
		w.configure(false, p, a, b)
		for outage := time.Second; outage < 4*time.Second; outage += 300 * time.Millisecond {
			time.Sleep(10 * time.Second) // in a bubble
			w.net.Cut(a.place)
			time.Sleep(outage) // in a bubble
			w.net.Mend()
		}
		w.within(5*time.Second, "direct", through(nil, a, b))
		for _, s := range w.nodes {
			require.Zero(t, s.net.Counts().Relay.Bytes)
			require.Len(t, s.net.Addrs(), 1)
		}
	})
}
