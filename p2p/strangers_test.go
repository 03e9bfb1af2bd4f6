package p2p

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// inventor announces peers that do not exist.
type inventor struct {
	t     *testing.T
	group codec.GroupID
	addrs []string
	made  int
}

// say gives n announcements to a node, relayed by relay, and returns how many new
// authors the node accepts.
func (i *inventor) say(to *Net, relay peer.ID, n int) (taken int) {
	for range n {
		i.made++
		author := peer.ID(fmt.Sprintf("invented %d", i.made))
		m := &codec.Announcement{
			Peer: codec.PeerID(author.String()), Addrs: i.addrs, Seq: 1, Groups: []codec.GroupTag{{Group: i.group}},
		}
		data, err := codec.Encode(m)
		require.NoError(i.t, err)
		if to.announcer.validate(i.t.Context(), relay, message(author, 1, data)) == pubsub.ValidationAccept {
			to.announcer.heard(author, newEntry(author, m, time.Now()))
			taken++
		}
	}
	return taken
}

// All strangers that relay made-up peers share one limit. Each member has its own.
func TestNewAuthorsAreBounded(t *testing.T) {
	a := start(t, 1, nil)
	b := start(t, 2, nil, a)
	bonded(t, a, b)
	i := &inventor{t: t, group: codec.GroupID{}}
	taken := 0
	for n := range 100 {
		taken += i.say(a.net, peer.ID(fmt.Sprintf("stranger %d", n)), 10)
	}
	require.GreaterOrEqual(t, taken, authorsAtOnce-1, "b may have been one of them")
	require.Less(t, taken, 2*authorsAtOnce)
	require.Equal(t, 100, i.say(a.net, b.net.id, 100), "through a member")

	x := a.net.announcer
	require.Eventually(t, func() bool { // b may announce itself at any time
		x.forget(time.Now().Add(time.Hour))
		x.sequences.mu.Lock()
		defer x.sequences.mu.Unlock()
		x.rates.mu.Lock()
		defer x.rates.mu.Unlock()
		x.relays.mu.Lock()
		defer x.relays.mu.Unlock()
		return len(x.sequences.last)+len(x.rates.of)+len(x.relays.of) == 0
	}, patience, tick)
}

// However many peers are made up, hardly any of their addresses are dialled.
func TestStrangersAreDialledSeldom(t *testing.T) {
	var dialled atomic.Int64
	i := &inventor{t: t}
	for range 16 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		i.addrs = append(i.addrs, fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", l.Addr().(*net.TCPAddr).Port))
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				dialled.Add(1)
				_ = c.Close()
			}
		}()
	}
	a := start(t, 1, nil)
	i.group = a.group.id
	require.Positive(t, i.say(a.net, "stranger", 100))
	require.Eventually(t, func() bool { return len(a.net.dials) == strangerDials && dialled.Load() >= strangerDials }, patience, tick)
	b := start(t, 2, nil, a) // and a real one is found meanwhile
	bonded(t, a, b)
	require.LessOrEqual(t, dialled.Load(), int64(strangerDials*strangerAddrs))
	require.Empty(t, a.net.host.Peerstore().Addrs(peer.ID("invented 100")), "kept for what was not dialled")
}

// The addresses of a stranger take turns. Its names are not resolved.
func TestFewAddrs(t *testing.T) {
	l := &link{addrs: dialable("p", []string{
		"/dns4/example.org/tcp/1", "/ip4/192.0.2.1/tcp/1", "/ip4/192.0.2.2/tcp/1", "/ip6/2001:db8::3/udp/1/quic-v1",
		"/ip4/192.0.2.4/tcp/1", "/ip4/192.0.2.5/tcp/1", "/dnsaddr/example.org", "/ip4/192.0.2.6/tcp/1",
	})}
	tried := map[string]bool{}
	for range 2 {
		addrs := l.fewAddrs()
		require.Len(t, addrs, strangerAddrs)
		for _, a := range addrs {
			tried[a.String()] = true
		}
	}
	require.Len(t, tried, 6)
	require.NotContains(t, tried, "/dns4/example.org/tcp/1")
}

// A node drops its state about disconnected peers, also if it reads one of their
// messages late.
func TestGoneStrangersAreForgotten(t *testing.T) {
	a := start(t, 1, nil)
	topic, yes := groupTopics+a.group.id.String(), true
	_, err := a.net.gossip.filter.FilterIncomingSubscriptions("gone", []*pb.RPC_SubOpts{{Topicid: &topic, Subscribe: &yes}})
	require.ErrorIs(t, err, errGone)
	require.Empty(t, a.net.gossip.filter.of)

	member := idOf(t, 9)
	a.group.Know([]codec.Member{{Peer: codec.PeerID(member.String())}})
	a.group.refuse(member, ErrWrongKey)
	for n := range maxRefused + 100 {
		a.group.refuse(peer.ID(fmt.Sprintf("stranger %d", n)), ErrWrongKey)
	}
	require.Len(t, a.group.Refusals(), maxRefused)
	a.group.forgetRefusals(time.Now().Add(forgetRefusal))
	require.Len(t, a.group.Refusals(), 1, "that of a member is kept")
}
