package p2ptest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/p2p"
)

const (
	patience = longtest.Patience
	tick     = 5 * time.Millisecond
)

// member is a node that can be cut from others, and the calls of its Handler.
type member struct {
	p2p.Handler // nil: the test causes no other calls
	cut         Cut
	net         *p2p.Net
	group       *p2p.Group

	mu   sync.Mutex
	raft int // messages
}

func (m *member) Bonded(codec.PeerID, codec.LogID, bool)  {}
func (m *member) Unbonded(codec.PeerID)                   {}
func (*member) RaftArriving(codec.PeerID, codec.RaftOpen) {}

func (m *member) RaftReceived(_ codec.PeerID, _ codec.RaftOpen, x codec.Message) []codec.Message {
	if _, ok := x.(*codec.Progress); ok {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.raft++
	}
	return nil
}

func (m *member) Called(context.Context, codec.PeerID, codec.Message) codec.Answer {
	return codec.Answer{Status: codec.CallOK}
}

func start(t *testing.T, seed byte, dial ...*member) *member {
	m := &member{}
	cfg := p2p.Config{Key: make([]byte, p2p.SeedSize), Network: "test", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Over: m.cut.Over}
	cfg.Key[0] = seed
	for _, other := range dial {
		cfg.Peers = append(cfg.Peers, other.net.Addrs()...)
	}
	var err error
	m.net, err = p2p.New(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.net.Close()) })
	m.group, err = m.net.OpenGroup(p2p.GroupConfig{
		Name: "main", Key: make([]byte, p2p.GroupKeySize), Machine: "kv/1", Handler: m,
		Log: func() codec.LogID { return codec.LogID{1} }, Role: func() codec.Role { return codec.RoleVoter },
	})
	require.NoError(t, err)
	return m
}

func (m *member) has(n int) func() bool { return func() bool { return len(m.group.Bonds()) == n } }

func (m *member) heard(n int) func() bool {
	return func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.raft == n
	}
}

// ask calls another member, for as long as limit.
func (m *member) ask(other *member, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	_, err := m.group.Call(ctx, other.net.ID(), &codec.Members{})
	return err
}

// N6: a blocked peer loses its bond at once, and cannot connect however often it
// dials. After the cut it bonds again by itself.
func TestBlock(t *testing.T) {
	a := start(t, 1)
	b := start(t, 2, a)
	c := start(t, 3, a, b)
	for _, m := range []*member{a, b, c} {
		require.Eventually(t, m.has(2), patience, tick)
	}
	a.cut.From(b.net.ID())
	parted := func() bool { return a.has(1)() && b.has(1)() }
	require.Eventually(t, parted, patience, tick, "both see that the bond ended")
	require.Error(t, a.ask(b, patience))
	require.Error(t, b.ask(a, time.Second))
	require.Never(t, func() bool { return !parted() }, time.Second, tick, "it is let in again")
	require.True(t, c.has(2)(), "the other links stay")
	a.cut.From()
	for _, m := range []*member{a, b, c} {
		require.Eventually(t, m.has(2), patience, tick)
	}
	require.NoError(t, b.ask(a, patience))
}

// N2: a muted peer keeps its bond and gets our messages. Its own messages arrive
// when it is not muted any more, unless they were lost with their stream.
func TestMute(t *testing.T) {
	a := start(t, 1)
	b := start(t, 2, a)
	require.Eventually(t, a.has(1), patience, tick)
	require.Eventually(t, b.has(1), patience, tick)
	say := func(from, to *member) {
		require.True(t, from.group.SendRaft(to.net.ID(), 1, 2, &codec.Progress{}, false))
	}
	say(a, b)
	say(b, a)
	require.Eventually(t, a.heard(1), patience, tick)
	require.Eventually(t, b.heard(1), patience, tick)

	a.cut.Mute(b.net.ID())
	say(a, b)
	say(b, a)
	require.Eventually(t, b.heard(2), patience, tick, "still hears")
	require.Error(t, a.ask(b, 200*time.Millisecond), "the answer is not heard")
	require.True(t, a.heard(1)(), "something of a muted peer was heard")
	require.True(t, a.has(1)() && b.has(1)())

	a.cut.Mute()
	require.Eventually(t, func() bool {
		say(b, a)
		return !a.heard(1)()
	}, patience, tick, "hears again")
	require.NoError(t, a.ask(b, patience))
}
