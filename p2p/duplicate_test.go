package p2p

import (
	"errors"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// duplicateOf returns the last DuplicateError that a member got from a peer.
func (r *recorder) duplicateOf(by codec.PeerID) *DuplicateError {
	r.mu.Lock()
	defer r.mu.Unlock()
	var found *DuplicateError
	for _, err := range r.refusals[by] {
		errors.As(err, &found)
	}
	return found
}

// waitsForOriginal keeps members from taking a slow first process for one that is gone.
func waitsForOriginal(members ...*member) {
	for _, m := range members {
		m.net.wait.who = patience
	}
}

// Of two processes with one identity the first keeps its bonds, and the second learns
// where the first is.
func TestDuplicateIsRefused(t *testing.T) {
	t.Parallel()
	a := start(t, 1, nil)
	b := start(t, 2, nil, a)
	waitsForOriginal(a, b)
	first := start(t, 3, nil, a)
	bonded(t, a, b, first)
	second := start(t, 3, nil, a, b)
	for _, m := range []*member{a, b} {
		require.Eventually(t, func() bool {
			e := second.duplicateOf(m.id())
			return e != nil && e.Proved && e.At == first.net.host.Addrs()[0].String()
		}, patience, tick, "the second learns where the first is")
		require.Eventually(t, func() bool {
			e := m.duplicateOf(first.id())
			return e != nil && e.At != "" && e.Other != ""
		}, patience, tick, "a member says that there are two")
		require.NotContains(t, see(m.recorder, func() []string { return m.events }), "unbonded "+string(first.id()))
	}
	require.Empty(t, second.group.Bonds())
	require.Len(t, first.group.Bonds(), 2)

	require.NoError(t, first.net.Close())
	require.Eventually(t, func() bool { return len(second.group.Bonds()) == 2 }, patience, tick, "the second takes its place")
}

// The connection of a process that is gone may stay open for a while. It does not keep
// the next process of the same node out.
func TestRestartIsNoDuplicate(t *testing.T) {
	t.Parallel()
	a := start(t, 1, nil)
	before := start(t, 3, nil, a)
	bonded(t, a, before)
	release := make(chan struct{})
	defer close(release)
	silent := func(s network.Stream) { <-release; _ = s.Reset() }
	before.net.host.SetStreamHandler(protoBond, silent)
	after := start(t, 3, nil, a)
	require.Eventually(t, func() bool { return len(after.group.Bonds()) == 1 }, patience, tick)
	require.Nil(t, after.duplicateOf(a.id()))
}

// A node does not trust a peer's claim that the node runs twice.
func TestDuplicateIsProved(t *testing.T) {
	a := start(t, 1, nil)
	b := start(t, 2, nil, a)
	bonded(t, a, b)
	addr := b.net.host.Addrs()[0].String()
	_, err := b.group.findDuplicate([]string{addr, a.net.host.Addrs()[0].String(), "/ip4/127.0.0.1/tcp/1"})
	require.Error(t, err, "at these addresses are we, another peer, and nobody")
	twin := start(t, 2, nil)
	at, err := b.group.findDuplicate([]string{addr, twin.net.host.Addrs()[0].String()})
	require.NoError(t, err)
	require.Equal(t, twin.net.host.Addrs()[0].String(), at)
}
