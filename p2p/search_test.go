package p2p

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// fakeDHT returns what a test has put there.
type fakeDHT struct {
	mu       sync.Mutex
	addrs    []string
	failures int // of the next publications
}

func (d *fakeDHT) Publish(_ context.Context, _, _ []byte, addrs []string) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failures > 0 {
		d.failures--
		return nil, errors.New("the DHT is down")
	}
	return addrs, nil
}

func (d *fakeDHT) Find(context.Context, []byte) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.addrs), nil
}

func withDHT(d DHT) func(*GroupConfig) { return func(c *GroupConfig) { c.DHT = d } }

// Four voters have moved, and have met only in pairs. No pair is a majority, so one that has a DHT finds the other.
func TestSearchJoinsParts(t *testing.T) {
	t.Parallel()
	d := &fakeDHT{}
	a := start(t, 1, withDHT(d))
	b, c := start(t, 2, nil, a), start(t, 3, nil)
	e := start(t, 4, nil, c)
	bonded(t, a, b)
	var members []codec.Member
	for _, m := range []*member{a, b, c, e} {
		members = append(members, codec.Member{Peer: m.id(), Role: codec.RoleVoter})
	}
	a.group.Know(members[:3])
	require.Equal(t, lack{members: 1}, a.group.lack())
	a.group.Know(members)
	require.Equal(t, lack{members: 2, group: true}, a.group.lack())
	d.mu.Lock()
	d.addrs = c.net.Addrs()
	d.mu.Unlock()
	bonded(t, a, b, c, e)
	require.Eventually(t, func() bool { return !a.group.DHT().Searching }, patience, tick)
}

// Old addresses lead to a node of another group with the same name. They leave no trace, and the right one is tried.
func TestSearchSkipsOldAddresses(t *testing.T) {
	t.Parallel()
	right, other := start(t, 1, nil), start(t, 2, func(c *GroupConfig) { c.Key = groupKey(2) })
	taken := strings.Replace(other.net.Addrs()[0], string(other.id()), string(right.id()), 1)
	d := &fakeDHT{addrs: slices.Concat([]string{"nonsense", "/p2p-circuit/p2p/" + string(right.id())}, slices.Repeat([]string{taken}, 40), right.net.Addrs())}
	joiner := start(t, 3, func(c *GroupConfig) {
		c.DHT, c.Log, c.Role = d, func() codec.LogID { return codec.LogID{} }, func() codec.Role { return 0 }
	})
	require.Eventually(t, joiner.group.Searched, patience, tick)
	joiner.mu.Lock()
	defer joiner.mu.Unlock()
	require.True(t, joiner.boots[right.id()], "the node joins through the peer that it has found")
	require.Empty(t, joiner.group.Refusals())
	require.Empty(t, joiner.group.Unreachable())
	require.Empty(t, joiner.group.Configured())
	require.False(t, joiner.net.connected(other.net.id))
}

func TestPublishesAfterFailure(t *testing.T) {
	t.Parallel()
	m := start(t, 1, withDHT(&fakeDHT{failures: 1}))
	require.Eventually(t, func() bool { s := m.group.DHT(); return len(s.Published) > 0 && s.Error == "" }, patience, tick)
}

func TestPublicationCovers(t *testing.T) {
	now, keys := time.Now(), [][32]byte{{1}}
	last := publication{[]string{"a", "b"}, keys, now}
	require.True(t, last.covers(publication{[]string{"b"}, keys, now.Add(11 * time.Hour)}))
	require.False(t, last.covers(publication{[]string{"b"}, keys, now.Add(12 * time.Hour)}))
	require.False(t, last.covers(publication{[]string{"c"}, keys, now}))
	require.False(t, last.covers(publication{[]string{"a"}, [][32]byte{{1}, {2}}, now}))
}

// hangingDHT answers no call.
type hangingDHT struct{ calls chan struct{} }

func (d hangingDHT) Publish(ctx context.Context, _, _ []byte, _ []string) ([]string, error) {
	return d.Find(ctx, nil)
}

func (d hangingDHT) Find(ctx context.Context, _ []byte) ([]string, error) {
	d.calls <- struct{}{}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestHangingDHTHoldsUpNothing(t *testing.T) {
	t.Parallel()
	d, first := hangingDHT{make(chan struct{}, 2)}, start(t, 1, nil)
	second := start(t, 2, withDHT(d), first)
	<-d.calls
	bonded(t, first, second)
	require.NoError(t, second.group.Close())
}

// The numbers of searches in docs/dht.md follow from what the group lacks.
func TestSearchPlan(t *testing.T) {
	var plan searchPlan
	now := time.Now()
	searches := func(l lack, d time.Duration) (n int) {
		for end := now.Add(d); now.Before(end); now = now.Add(time.Second) {
			if plan.due(l, now) {
				n++
				plan.next = now.Add(plan.waits.wait())
			}
		}
		return n
	}
	require.Zero(t, searches(lack{}, time.Hour))
	require.Zero(t, searches(lack{members: 1}, 7*time.Second), "a member restarts")
	require.Zero(t, searches(lack{}, time.Minute))
	require.Equal(t, 1, searches(lack{members: 1}, 14*time.Second))
	require.InDelta(t, 54, searches(lack{members: 1}, 24*time.Hour), 8)
	require.NotZero(t, searches(lack{members: 2}, 14*time.Second), "another one is missing")
	require.NotZero(t, searches(lack{members: 2, group: true}, 4*time.Second))
	require.InDelta(t, 294, searches(lack{members: 2, group: true}, 24*time.Hour), 20)
	require.Zero(t, searches(lack{}, time.Hour))
}
