package p2p

import (
	"bytes"
	"context"
	"io"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/mesh"
)

// feeder is a FeedHandler that records its calls. It answers a Follow with its index as Mark, or never if it may wait.
type feeder struct {
	waiting atomic.Int64

	mu     sync.Mutex
	events []string
}

func (f *feeder) record(event string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events = append(f.events, event)
}

func (f *feeder) story() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.events, ", ")
}

func (f *feeder) ReplicaBonded(_ codec.PeerID, m *codec.Present) {
	if m == nil {
		f.record("bonded")
	} else {
		f.record("bonded by " + m.Invitation)
	}
}

func (f *feeder) ReplicaUnbonded(codec.PeerID) { f.record("unbonded") }

func (f *feeder) Followed(ctx context.Context, _ codec.PeerID, m *codec.Follow) *codec.Feed {
	if m.Wait > 0 {
		f.waiting.Add(1)
		defer f.waiting.Add(-1)
		<-ctx.Done()
	}
	if m.Wait > 0 || m.Ask == codec.AskProbe {
		return nil
	}
	return &codec.Feed{Status: codec.FeedOK, Mark: m.Index, Entries: make([]byte, m.Index)}
}

func startParent(t *testing.T, id byte, change func(*GroupConfig)) (*member, *feeder) {
	f := &feeder{}
	return open(t, startNet(t, config(id)), func(cfg *GroupConfig) {
		if cfg.Feed = f; change != nil {
			change(cfg)
		}
	}), f
}

// startChild starts a replica that does not listen, and has another log than its parents.
func startChild(t *testing.T, id byte, change func(*GroupConfig), peers ...string) *member {
	cfg := config(id, peers...)
	cfg.Replica, cfg.Listen = true, nil
	return open(t, startNet(t, cfg), func(cfg *GroupConfig) {
		if cfg.Log = func() codec.LogID { return logID(9) }; change != nil {
			change(cfg)
		}
	})
}

func (m *member) follows(t *testing.T, parent *member, index codec.Index) error {
	feed, err := m.group.Follow(t.Context(), parent.id(), &codec.Follow{Ask: codec.AskEntries, Index: index}, patience)
	if err == nil && (feed.Mark != index || len(feed.Entries) != int(index)) {
		t.Errorf("the answer to %d has the mark %d and %d bytes", index, feed.Mark, len(feed.Entries))
	}
	return err
}

var parked = &codec.Follow{Ask: codec.AskEntries, Wait: codec.MaxWait}

func TestReplicaIsNoMember(t *testing.T) {
	t.Parallel()
	for _, listen := range []string{overTCP, overQUIC, overTCP + "/ws"} {
		cfg, f := config(1), &feeder{}
		cfg.Listen = []string{listen}
		a := open(t, startNet(t, cfg), func(cfg *GroupConfig) { cfg.Feed = f })
		a.sync = func(_ codec.PeerID, s Stream) { _, _ = s.Write([]byte("blocks")) }
		a.called = func(context.Context, codec.Message) codec.Answer { return codec.Answer{Status: codec.CallOK} }
		r := startChild(t, 2, func(cfg *GroupConfig) {
			cfg.Invitation = &codec.Present{Invitation: "shops", Signature: make([]byte, 64)}
		}, a.net.Addrs()...)
		for _, size := range []codec.Index{0, 1, readStep, codec.MaxFeedBytes, 7} {
			require.NoError(t, r.follows(t, a, size), listen)
		}
		require.Equal(t, "bonded by shops", f.story())
		require.True(t, a.group.IsReplica(r.id()))
		require.False(t, r.group.IsReplica(a.id()))
		require.True(t, r.group.Alive(a.id()))

		require.Empty(t, a.group.Bonds())
		require.Empty(t, a.net.Peers())
		require.Empty(t, see(a.recorder, func() []string { return a.events }))
		require.False(t, a.group.linked(r.net.id, func(*link) bool { return true }))
		require.NoError(t, a.net.base.resources.ViewSystem(func(s network.ResourceScope) error {
			require.Zero(t, s.Stat().NumConnsInbound, "the room of members")
			return nil
		}))
		require.Equal(t, 1, a.net.Counts().Conns["inbound"])
		if listen != overQUIC {
			require.EqualValues(t, quietYamux, a.net.host.Network().Conns()[0].ConnState().StreamMultiplexer)
		}

		for question, want := range map[codec.Message]codec.CallStatus{
			&codec.Enroll{}: codec.CallOK, &codec.Sign{}: codec.CallRefused, &codec.ReadIndex{}: codec.CallUnavailable, // it has another log
			&codec.Present{Invitation: "shops", Signature: make([]byte, 64)}: codec.CallRefused,
		} {
			answer, err := r.group.Call(t.Context(), a.id(), question)
			require.NoError(t, err)
			require.Equal(t, want, answer.Status, "%T", question)
		}
		s, err := r.group.OpenSync(t.Context(), a.id())
		require.NoError(t, err)
		got, err := io.ReadAll(s)
		require.NoError(t, err)
		require.Equal(t, "blocks", string(got))
		_ = s.Close() // fails if the peer has closed its side already

		for proto, open := range map[protocol.ID]codec.Message{protoRaft: &codec.RaftOpen{Group: r.group.id, From: 1, To: 2}, protoReply: r.group.newOpen()} {
			s, err := r.group.openStream(t.Context(), r.group.parents.bond(a.net.id), proto, open)
			require.NoError(t, err)
			_, err = io.ReadAll(s)
			require.Equal(t, codeNoRight, remoteCode(err), proto)
			require.NoError(t, s.Reset())
		}
		require.NoError(t, r.group.Broadcast(codec.AvailabilityRequest{}))
		require.NoError(t, r.net.Close())
		require.Eventually(t, func() bool { return f.story() == "bonded by shops, unbonded" }, patience, tick)
		require.Eventually(t, func() bool { return !a.net.base.resources.isReplica(r.net.id) }, patience, tick)
	}
}

func TestMembersFollowAndSign(t *testing.T) {
	t.Parallel()
	a, f := startParent(t, 1, nil)
	a.called = func(_ context.Context, m codec.Message) codec.Answer {
		return codec.Answer{Status: codec.CallOK, Signature: a.group.Sign(m.(*codec.Sign).Claim.Text(a.group.id))}
	}
	b := open(t, startNet(t, config(2, a.net.Addrs()...)), nil)
	bonded(t, a, b)
	require.NoError(t, b.follows(t, a, 3))
	require.ErrorIs(t, a.follows(t, b, 3), errNoFeed)
	require.Empty(t, f.story())
	require.NotEqualValues(t, quietYamux, a.net.host.Network().Conns()[0].ConnState().StreamMultiplexer)

	claim := codec.Claim{Log: logID(1), Index: 5}
	answer, err := b.group.Call(t.Context(), a.id(), &codec.Sign{Claim: claim})
	require.NoError(t, err)
	text := claim.Text(a.group.id)
	require.True(t, b.group.Verify(a.id(), text, answer.Signature))
	require.False(t, b.group.Verify(b.id(), text, answer.Signature))
	require.False(t, b.group.Verify(a.id(), text[1:], answer.Signature))
	require.False(t, b.group.Verify(a.id(), text, nil))
	require.False(t, b.group.Verify("nobody", text, answer.Signature))
}

func TestReplicaLearnsWhyItIsRefused(t *testing.T) {
	t.Parallel()
	a, f := startParent(t, 1, nil)
	r := startChild(t, 2, func(cfg *GroupConfig) { cfg.Key = groupKey(2) }, a.net.Addrs()...)
	require.ErrorIs(t, r.follows(t, a, 1), ErrWrongKey)
	require.ErrorIs(t, r.group.Refusals()[0].Err, ErrWrongKey)
	require.ErrorContains(t, startChild(t, 3, func(cfg *GroupConfig) { cfg.Machine = "kv/2" }, a.net.Addrs()...).follows(t, a, 1), "the machine differs")
	require.ErrorIs(t, startChild(t, 4, func(cfg *GroupConfig) { cfg.Name = "other" }, a.net.Addrs()...).follows(t, a, 1), ErrNoGroup)
	require.Empty(t, f.story())
	require.Empty(t, a.group.Refusals())

	require.NoError(t, r.group.SetKeys(groupKey(2), groupKey(3), groupKey(1)))
	require.NoError(t, r.follows(t, a, 1), "the last key")
	require.Empty(t, r.group.Refusals())
	require.NoError(t, a.group.SetKeys(groupKey(3)))
	require.False(t, a.group.IsReplica(r.id()))
	require.NoError(t, r.follows(t, a, 1), "a new bond, without an error")
	require.Equal(t, "bonded, unbonded, bonded", f.story())
	_, err := r.group.Follow(t.Context(), a.id(), &codec.Follow{Ask: codec.AskProbe}, patience)
	require.ErrorIs(t, err, errNoFeed)

	older, _ := startParent(t, 5, nil)
	older.net.host.RemoveStreamHandler(protoReplica)
	none := open(t, startNet(t, config(6)), nil)
	gone, _ := startParent(t, 7, nil)
	r = startChild(t, 8, nil, older.net.Addrs()[0], none.net.Addrs()[0], gone.net.Addrs()[0])
	require.NoError(t, gone.net.Close())
	require.ErrorIs(t, r.follows(t, older, 1), errNoReplicas)
	require.ErrorIs(t, r.follows(t, none, 1), errNoFeed)
	require.Error(t, r.follows(t, gone, 1))
	require.Len(t, r.group.Unreachable(), 3)
	require.ErrorContains(t, r.follows(t, a, 1), "no address of it is known")
}

// A request ends at the parent with its context. That keeps the connection, and the end of patience does not.
func TestFollowEnds(t *testing.T) {
	t.Parallel()
	a, f := startParent(t, 1, nil)
	r := startChild(t, 2, nil, a.net.Addrs()...)
	ctx, cancel := context.WithCancel(t.Context())
	errs := make(chan error, feedsOfPeer)
	for range feedsOfPeer {
		go func() { _, err := r.group.Follow(ctx, a.id(), parked, patience); errs <- err }()
	}
	require.Eventually(t, func() bool { return f.waiting.Load() == feedsOfPeer }, patience, tick)
	require.ErrorIs(t, r.follows(t, a, 1), ErrBusy)
	cancel()
	for range feedsOfPeer {
		require.ErrorIs(t, <-errs, context.Canceled)
	}
	require.Eventually(t, func() bool { return f.waiting.Load() == 0 && r.follows(t, a, 1) == nil }, patience, tick)
	require.Equal(t, "bonded", f.story())

	_, err := r.group.Follow(t.Context(), a.id(), parked, tick)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.False(t, r.net.connected(a.net.id))
	require.NoError(t, r.follows(t, a, 1))
}

// leaveRoomFor limits the connections of replicas at a node.
func (m *member) leaveRoomFor(t *testing.T, replicas int) {
	require.NoError(t, m.net.base.resources.ofReplicas.ViewSystem(func(s network.ResourceScope) error {
		s.(rcmgr.ResourceScopeLimiter).SetLimit(&rcmgr.BaseLimit{
			Conns: replicas, ConnsInbound: replicas, FD: replicas, Streams: 100, StreamsInbound: 100, StreamsOutbound: 100, Memory: memoryMax,
		})
		return nil
	}))
}

func TestFullParent(t *testing.T) {
	t.Parallel()
	guestID, err := PeerIDOf(seed(2))
	require.NoError(t, err)
	a, _ := startParent(t, 1, func(cfg *GroupConfig) {
		cfg.Right = func(p codec.PeerID) (codec.Right, bool) {
			if p == guestID {
				return 0, true
			}
			return codec.RightRead, true
		}
	})
	a.leaveRoomFor(t, 1)
	guest, first := startChild(t, 2, nil, a.net.Addrs()...), startChild(t, 3, nil, a.net.Addrs()...)
	require.NoError(t, guest.follows(t, a, 1))
	require.NoError(t, first.follows(t, a, 1), "it displaces a replica without a right")
	require.False(t, a.group.IsReplica(guestID))
	require.ErrorIs(t, startChild(t, 4, nil, a.net.Addrs()...).follows(t, a, 1), ErrBusy)
	require.NoError(t, startChild(t, 3, nil, a.net.Addrs()...).follows(t, a, 1), "it takes the place of its own connection")
	require.Eventually(t, func() bool { return !first.net.connected(a.net.id) }, patience, tick)
	bonded(t, a, open(t, startNet(t, config(5, a.net.Addrs()...)), nil))
}

// One identity is a member or a replica. The copy of a member must not push it out.
func TestReplicaWithTheIdentityOfAMember(t *testing.T) {
	t.Parallel()
	a, _ := startParent(t, 1, nil)
	r := startChild(t, 2, nil, a.net.Addrs()...)
	require.NoError(t, r.follows(t, a, 1))
	b := open(t, startNet(t, config(2, a.net.Addrs()...)), nil)
	bonded(t, a, b)
	require.False(t, a.group.IsReplica(b.id()))
	require.Eventually(t, func() bool { return len(a.net.Peers()) == 1 && !r.net.connected(a.net.id) }, patience, tick)
	require.ErrorAs(t, r.follows(t, a, 1), new(*DuplicateError))
	require.NotNil(t, a.group.bond(b.net.id))
}

func TestFeederServesLeaves(t *testing.T) {
	t.Parallel()
	a, _ := startParent(t, 1, nil)
	cfg := config(2, a.net.Addrs()...)
	cfg.Replica = true
	f := open(t, startNet(t, cfg), func(cfg *GroupConfig) { cfg.Feed = &feeder{} })
	f.sync = func(_ codec.PeerID, s Stream) { _, _ = s.Write([]byte("blocks")) }
	require.NoError(t, f.follows(t, a, 1))

	leaf := startChild(t, 3, nil)
	leaf.group.SetServers(a.group.Offers([]codec.PeerID{a.id()}))
	for i := range byte(2 * maxFeedersKnown) {
		other, err := PeerIDOf(seed(100 + i))
		require.NoError(t, err)
		leaf.group.Introduce([]codec.Contact{{Peer: other, Addrs: f.net.Listening()}})
	}
	require.Len(t, leaf.group.parents.contacts.feeders, maxFeedersKnown)
	leaf.group.Introduce([]codec.Contact{{Peer: a.id(), Addrs: f.net.Listening()}, {Peer: f.id(), Addrs: f.net.Listening()}})
	require.NoError(t, leaf.follows(t, a, 1), "a wrong address does not displace the server's")
	require.NoError(t, leaf.follows(t, f, 1))
	s, err := leaf.group.OpenSync(t.Context(), f.id())
	require.NoError(t, err)
	got, _ := io.ReadAll(s)
	require.Equal(t, "blocks", string(got))
	_ = s.Close() // fails if the peer has closed its side already
	require.Len(t, f.net.Peers(), 1, "its server")
}

func TestSearch(t *testing.T) {
	t.Parallel()
	var servers []*member
	for id := range byte(4) {
		s, _ := startParent(t, 1+id, nil)
		servers = append(servers, s)
	}
	unnamed, named, replaced, listed := servers[0], servers[1], servers[2], servers[3]
	former, err := PeerIDOf(seed(9))
	require.NoError(t, err)
	r := startChild(t, 5, nil, unnamed.net.Listening()[0], named.net.Addrs()[0], replaced.net.Listening()[0]+"/p2p/"+string(former))
	ids := func() (out []codec.PeerID) {
		for _, c := range r.group.Configured() {
			out = append(out, c.Peer)
		}
		return out
	}
	require.Equal(t, []codec.PeerID{"", named.id(), former}, ids())
	var joined, found []codec.PeerID
	require.Eventually(t, func() bool { // on a busy machine, some may answer much later than the first
		joined, found = r.group.Search(t.Context(), []string{listed.net.Listening()[0], "no address"})
		return len(found) == len(servers)
	}, patience, tick)
	require.ElementsMatch(t, []codec.PeerID{unnamed.id(), named.id()}, joined)
	require.Equal(t, []codec.PeerID{unnamed.id(), named.id(), former}, ids())
	for _, s := range servers {
		require.NoError(t, r.follows(t, s, 1))
	}
}

func TestReplicaCallsFunctions(t *testing.T) {
	t.Parallel()
	rID, err := PeerIDOf(seed(2))
	require.NoError(t, err)
	var right atomic.Uint32
	right.Store(uint32(codec.RightRead))
	rights := func(cfg *GroupConfig) {
		cfg.Grant = func(codec.PeerID) codec.Grant { return codec.Grant{Invitation: "shops"} }
		cfg.Right = func(p codec.PeerID) (codec.Right, bool) {
			if p == rID {
				return codec.Right(right.Load()), true
			}
			return codec.RightOperate, true
		}
	}
	a, _ := startParent(t, 1, rights)
	r := startChild(t, 2, rights)
	report, order := mesh.Function[bool, string]{Name: "report", Right: codec.RightRead}, mesh.Function[bool, string]{Name: "order"}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	var servers sync.WaitGroup
	defer servers.Wait()
	defer cancel()
	for _, f := range []mesh.Function[bool, string]{report, order} {
		servers.Go(func() {
			_ = f.ServeSeq(ctx, a.group.Mesh(), func(ctx context.Context, wait bool, send func(string) error) error {
				if err := send(mesh.Caller(ctx).Invitation); err != nil || !wait {
					return err
				}
				<-ctx.Done()
				return nil
			})
		})
		_, err := f.Servers(ctx, a.group.Mesh(), 1)
		require.NoError(t, err)
	}
	offers := a.group.Offers([]codec.PeerID{a.id(), "nobody", a.id()})
	require.Equal(t, []codec.Contact{{Peer: a.id(), Addrs: a.net.Listening(), Services: []string{"function/order", "function/report"}}}, offers)
	r.group.SetServers(offers)
	require.Len(t, r.group.Mesh().Services(), 2)

	invitation, err := report.Call(ctx, r.group.Mesh(), false)
	require.NoError(t, err)
	require.Equal(t, "shops", invitation)
	_, err = order.Call(ctx, r.group.Mesh(), false)
	require.ErrorIs(t, err, mesh.ErrDenied)
	require.ErrorIs(t, report.Serve(ctx, r.group.Mesh(), nil), errReplica)

	a.group.children.end(r.net.id, nil)
	for _, err = range report.CallSeq(ctx, r.group.Mesh(), true) { // it bonds again
		right.Store(0)
	}
	require.ErrorContains(t, err, "the connection failed", "the call ends with the right")
}

func TestFeedFrame(t *testing.T) {
	for _, size := range []int{0, readStep - 1, readStep, 0xffff, 0x10000, codec.MaxFeedBytes} {
		for _, m := range []*codec.Feed{{Status: codec.FeedOK}, {Status: codec.FeedOK, Reason: "why", Age: 1, Mark: 7, ServersSum: 9}} {
			m.Entries = bytes.Repeat([]byte{7}, size)
			want, err := codec.AppendFrame(nil, m)
			require.NoError(t, err)
			parts, err := feedFrame(m)
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, bytes.Join(parts, nil)), size)
		}
	}
	_, err := feedFrame(&codec.Feed{Status: codec.FeedOK, Entries: make([]byte, codec.TypeFeed.Limit())})
	require.ErrorIs(t, err, codec.ErrFrame)
}

func TestAddressRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r addressRates
		ip := netip.MustParseAddr("2001:db8::1")
		takes := func(ip netip.Addr) (n int) {
			for n <= connsIP && r.add(ip, -1) {
				n++
			}
			return n
		}
		r.add(ip, 1)
		require.Equal(t, connsIP, takes(ip), "a full bucket takes nothing back")
		require.Zero(t, takes(ip.Next()), "the same /56")
		require.Equal(t, connsIP, takes(netip.MustParseAddr("192.0.2.1")))
		r.add(ip, 1)
		require.Equal(t, 1, takes(ip))
		time.Sleep(time.Second)
		require.Equal(t, connsIPPer, takes(ip))
		time.Sleep(time.Minute)
		require.Equal(t, connsIP, takes(ip))
		require.Len(t, r.full, 1)
	})
}
