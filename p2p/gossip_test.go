package p2p

import (
	"context"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A request that is broadcast reaches all members, and their replies come back,
// although each node knew only the first.
func TestRequestAndReply(t *testing.T) {
	t.Parallel()
	a := start(t, 1, nil)
	b := start(t, 2, nil, a)
	c := start(t, 3, nil, a)
	asks := func(m *member) func() bool { return func() bool { return len(m.asked) > 0 } }
	require.Eventually(t, func() bool {
		require.NoError(t, c.group.Broadcast(codec.AvailabilityRequest{Nonce: 7, Sizes: []uint64{32}}))
		return see(a.recorder, asks(a)) && see(b.recorder, asks(b))
	}, patience, 100*time.Millisecond)
	req := see(b.recorder, func() codec.AvailabilityRequest { return b.asked[0] })
	require.Equal(t, codec.AvailabilityRequest{
		Group: c.group.id, Log: logID(1), Nonce: 7, Requester: c.id(), Sizes: []uint64{32},
	}, req)
	require.Empty(t, see(c.recorder, func() []codec.AvailabilityRequest { return c.asked }), "not our own")

	reply := codec.AvailabilityReply{
		Nonce: 7, Held: []codec.BlockRange{{From: 0, To: 3}}, Head: codec.Head{Blocks: 3, Last: 300},
	}
	bonded(t, a, b, c) // gossip may bring the request before the requester's addresses
	for _, m := range []*member{a, b} {
		require.NoError(t, m.group.Reply(t.Context(), c.id(), reply))
		c.until(t, "a reply", func() bool { return len(c.replies[m.id()]) == 1 })
		require.Equal(t, reply.Held, c.replies[m.id()][0].Held)
	}
}

// A node that opens the group later than its peers is found too.
func TestGroupOpenedLater(t *testing.T) {
	t.Parallel()
	n := startNet(t, config(1))
	b := start(t, 2, nil, &member{net: n})
	c := start(t, 3, nil, &member{net: n})
	bonded(t, b, c)
	a := open(t, n, nil)
	bonded(t, a, b, c)
}

func TestSeal(t *testing.T) {
	s, bound := newSeal(groupKey(1), gossipLabel), boundTo(gossipLabel, logID(1), "author")
	sealed := s.close([]byte("hello"), bound)
	plain, err := s.open(sealed, bound)
	require.NoError(t, err)
	require.Equal(t, "hello", string(plain))
	require.NotEqual(t, sealed, s.close([]byte("hello"), bound), "the nonce is fresh")
	for name, open := range map[string]func() ([]byte, error){
		"key":       func() ([]byte, error) { return newSeal(groupKey(2), gossipLabel).open(sealed, bound) },
		"purpose":   func() ([]byte, error) { return newSeal(groupKey(1), bondLabel).open(sealed, bound) },
		"group":     func() ([]byte, error) { return s.open(sealed, boundTo(gossipLabel, logID(2), "author")) },
		"author":    func() ([]byte, error) { return s.open(sealed, boundTo(gossipLabel, logID(1), "other")) },
		"cut":       func() ([]byte, error) { return s.open(sealed[:20], bound) },
		"cut later": func() ([]byte, error) { return s.open(sealed[:len(sealed)-1], bound) },
		"empty":     func() ([]byte, error) { return s.open(nil, bound) },
	} {
		_, err := open()
		require.ErrorIs(t, err, errSealed, name)
	}
}

// Fault H5: the validator accepts, rejects or ignores each message. Only a
// rejection lowers the relay's score.
func TestRequestValidator(t *testing.T) {
	a := start(t, 1, nil)
	author := idOf(t, 2)
	name := codec.PeerID(author.String())
	s, bound := newSeal(groupKey(1), gossipLabel), boundTo(gossipLabel, a.group.id, name)
	request := func(change func(*codec.AvailabilityRequest)) []byte {
		m := codec.AvailabilityRequest{Group: a.group.id, Requester: name}
		if change != nil {
			change(&m)
		}
		plain, err := codec.Encode(&m)
		require.NoError(t, err)
		return plain
	}
	good := s.close(request(nil), bound)
	check := func(seq byte, data []byte) pubsub.ValidationResult {
		return a.group.topic.validate(t.Context(), author, message(author, seq, data))
	}
	require.Equal(t, pubsub.ValidationAccept, check(5, good))
	require.Equal(t, pubsub.ValidationIgnore, check(5, good), "replayed")
	require.Equal(t, pubsub.ValidationIgnore, check(4, good), "older")
	require.Equal(t, pubsub.ValidationAccept, check(6, good), "repeated")
	require.Equal(t, pubsub.ValidationIgnore, check(7, newSeal(groupKey(2), gossipLabel).close(request(nil), bound)), "another key")
	require.Equal(t, pubsub.ValidationIgnore, check(7, s.close(request(nil), boundTo(gossipLabel, a.group.id, "other"))), "another author's seal")
	require.Equal(t, pubsub.ValidationReject, check(7, s.close([]byte{1, 2, 3}, bound)), "no message")
	require.Equal(t, pubsub.ValidationReject, check(7, s.close(request(func(m *codec.AvailabilityRequest) { m.Requester = "other" }), bound)), "another requester")
	require.Equal(t, pubsub.ValidationReject, check(7, s.close(request(func(m *codec.AvailabilityRequest) { m.Group = logID(9) }), bound)), "another group")
}

func TestAnnouncementValidator(t *testing.T) {
	a := startNet(t, config(1))
	author := idOf(t, 2)
	data := func(p codec.PeerID, seq uint64) []byte {
		b, err := codec.Encode(&codec.Announcement{Peer: p, Seq: seq})
		require.NoError(t, err)
		return b
	}
	name := codec.PeerID(author.String())
	check := func(data []byte) pubsub.ValidationResult {
		return a.announcer.validate(context.Background(), author, message(author, 1, data))
	}
	require.Equal(t, pubsub.ValidationAccept, check(data(name, 10)))
	require.Equal(t, pubsub.ValidationIgnore, check(data(name, 10)), "replayed")
	require.Equal(t, pubsub.ValidationIgnore, check(data(name, 9)), "older")
	require.Equal(t, pubsub.ValidationReject, check(data("other", 11)), "for another peer")
	require.Equal(t, pubsub.ValidationReject, check([]byte("hello")), "no message")
	var ignored int
	for seq := range uint64(3 * authorBurst) {
		if check(data(name, 20+seq)) == pubsub.ValidationIgnore {
			ignored++
		}
	}
	require.Greater(t, ignored, authorBurst, "too many")
}

// A node restarts, and its wall clock is behind that of its last run. Its messages count at once, unless they may be replays.
func TestRestartWithEarlierClock(t *testing.T) {
	t.Parallel()
	a, author, relay := start(t, 1, nil), idOf(t, 2), idOf(t, 3)
	s := newSequences(a.net.connectedAt)
	require.True(t, s.advance(author, author, 1000))
	require.False(t, s.advance(author, author, 5), "there is no new connection")
	bonded(t, a, start(t, 2, nil, a))
	s.last[author] = sequence{1000, a.net.connectedAt(author).Add(-time.Millisecond)}
	require.False(t, s.advance(author, relay, 5), "another peer relays it")
	require.True(t, s.advance(author, author, 5))
	require.False(t, s.advance(author, author, 4), "the connection is not new any more")
	require.True(t, s.advance(author, relay, 6))
}

func message(author peer.ID, seq byte, data []byte) *pubsub.Message {
	return &pubsub.Message{Message: &pb.Message{From: []byte(author), Seqno: []byte{seq}, Data: data}}
}

func idOf(t *testing.T, b byte) peer.ID {
	t.Helper()
	_, p, err := identity(seed(b))
	require.NoError(t, err)
	return p
}

// Fault H4: subscriptions are limited to topics of ours, and in number.
func TestSubscriptionFilter(t *testing.T) {
	f := &filter{of: map[peer.ID]map[string]bool{}, connected: func(peer.ID) bool { return true }}
	require.True(t, f.CanSubscribe(networkTopics+logID(1).String()))
	require.True(t, f.CanSubscribe(groupTopics+logID(1).String()))
	require.False(t, f.CanSubscribe(groupTopics+"main"))
	require.False(t, f.CanSubscribe("/other/"+logID(1).String()))

	subs := func(from, to int) (out []*pb.RPC_SubOpts) {
		for i := from; i < to; i++ {
			topic, yes := groupTopics+codec.Hash{byte(i), byte(i >> 8)}.String(), true
			out = append(out, &pb.RPC_SubOpts{Topicid: &topic, Subscribe: &yes})
		}
		return out
	}
	got, err := f.FilterIncomingSubscriptions("p", subs(0, 30))
	require.NoError(t, err)
	require.Len(t, got, 30)
	got, err = f.FilterIncomingSubscriptions("p", subs(30, 60))
	require.NoError(t, err)
	require.Len(t, got, maxTopics-30)
	_, err = f.FilterIncomingSubscriptions("p", subs(0, 350))
	require.ErrorIs(t, err, errTopics)
	f.forget("p")
	require.Empty(t, f.of)
}

func TestSequencesAreBounded(t *testing.T) {
	s := newSequences(nil)
	for i := range maxAuthors + 100 {
		require.True(t, s.advance(peer.ID(rune(i)), "relay", 1))
	}
	require.LessOrEqual(t, len(s.last), maxAuthors)
}

// A reply to a requester that cannot be reached yet waits for it a moment.
func TestReplyWaitsForItsRequester(t *testing.T) {
	a := start(t, 1, nil)
	b := start(t, 2, nil)
	done := make(chan error, 1)
	go func() { done <- a.group.Reply(context.Background(), b.id(), codec.AvailabilityReply{Nonce: 3}) }()
	require.Eventually(t, func() bool {
		a.group.mu.Lock()
		defer a.group.mu.Unlock()
		l := a.group.links[b.net.id]
		return l != nil && l.keeping
	}, patience, tick, "the first attempt has failed")
	b.group.Know([]codec.Member{{RaftID: 1, Peer: a.id(), Role: codec.RoleVoter, Addrs: texts(a.net.host.Addrs())}})
	require.NoError(t, <-done)
	b.until(t, "the reply", func() bool { return len(b.replies[a.id()]) == 1 })
}
