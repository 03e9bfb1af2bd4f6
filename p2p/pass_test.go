package p2p

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// startRelay starts a relay with the passes of some group keys.
func startRelay(t *testing.T, keys ...byte) *Relay {
	t.Helper()
	r, err := NewRelay(t.Context(), config(200), passesOf(keys...))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	return r
}

func passesOf(keys ...byte) (passes []Pass) {
	for _, key := range keys {
		passes = append(passes, PassOf(groupKey(key)))
	}
	return passes
}

// relayedMember starts a node that knows only a relay, and waits for the relay's answer.
func relayedMember(t *testing.T, r *Relay, id byte, change func(*GroupConfig)) *member {
	t.Helper()
	m := open(t, startNet(t, config(id, r.Addrs()...)), change)
	require.Eventually(t, func() bool { answered, _ := m.group.onlyRelays(); return answered }, patience, tick)
	return m
}

func withKey(key byte) func(*GroupConfig) { return func(c *GroupConfig) { c.Key = groupKey(key) } }

// Relays store passes, so the derivation and the text never change.
func TestPassFormat(t *testing.T) {
	t.Parallel()
	pass := PassOf(groupKey(1))
	require.Equal(t, "lmpass_1bf1466dc22f357781129ea61fbfef6de9bcd30bbcc316d79bee97b9b1fc5cf8", pass.Text())
	proof := pass.prove("node", "relay")
	require.Equal(t, "fed0374080c1eaebe7c8cf9ff8b52b6a8e91a9807effb2c60b17a26c19a72024", hex.EncodeToString(proof[:]))
	parsed, err := ParsePass(pass.Text())
	require.NoError(t, err)
	require.Equal(t, pass, parsed)
	for _, bad := range []string{"", pass.Text()[1:], pass.Text()[:40], pass.Text() + "00", pass.Text() + "\n"} {
		_, err := ParsePass(bad)
		require.Error(t, err, bad)
	}
}

func TestRelayConnectsOnlyHoldersOfOnePass(t *testing.T) {
	t.Parallel()
	r := startRelay(t, 1, 2)
	a := relayedMember(t, r, 1, nil)
	require.True(t, a.group.Alone())
	b, other, refused := relayedMember(t, r, 2, nil), relayedMember(t, r, 3, withKey(2)), relayedMember(t, r, 4, withKey(3))
	namesake := relayedMember(t, r, 5, func(c *GroupConfig) { c.Name = "second" })
	bonded(t, a, b)
	require.False(t, b.group.Alone())
	require.True(t, other.group.Alone(), "another key")
	require.True(t, namesake.group.Alone(), "another group")
	require.Empty(t, b.group.Unreachable())
	require.False(t, b.group.Undecided())
	require.Equal(t, errNoPass.Error(), refused.group.Unreachable()[0].Reason)

	reserve := func(m *member) error {
		_, err := client.Reserve(t.Context(), m.net.host, peer.AddrInfo{ID: r.id})
		return err
	}
	require.NoError(t, reserve(a))
	require.ErrorContains(t, reserve(refused), "PERMISSION_DENIED")
	for from, allowed := range map[*member]bool{b: true, other: false, refused: false} {
		conn, err := from.net.dialCircuit(t.Context(), r.id, a.net.id)
		if !allowed {
			require.ErrorContains(t, err, "PERMISSION_DENIED")
			continue
		}
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}

	// A proof counts only for its node, and only at its relay.
	pass := PassOf(groupKey(1))
	verdicts, err := refused.net.passes.ask(r.id, []claim{{proof: pass.prove(a.net.id, r.id)}, {proof: pass.prove(refused.net.id, a.net.id)}})
	require.NoError(t, err)
	require.Equal(t, []verdict{{}, {}}, verdicts)

	require.NoError(t, b.net.Close())
	require.Eventually(t, func() bool { return !r.serves(b.net.id, b.net.id) }, patience, tick, "the relay forgets a node that has left")
}

// A founder with a slow disk reaches the relay before its group is open. It must not print a ticket without that relay.
func TestRefusalBeforeTheGroupIsOpen(t *testing.T) {
	t.Parallel()
	r := startRelay(t, 1)
	n := startNet(t, config(1, r.Addrs()...))
	require.Eventually(t, func() bool { return n.passes.isRelay(r.id) }, patience, tick)
	x := &reservation{conn: n.host.Network().ConnsToPeer(r.id)[0], waits: dialBackoff()} // on loopback the node reserves nothing itself
	n.relays.reserve(x)
	require.True(t, x.refused && n.relays.decided(x))

	open(t, n, nil)
	require.Eventually(t, func() bool { return n.passes.last(r.id).accepts() }, patience, tick)
	require.False(t, n.relays.decided(x))
	n.relays.reserve(x)
	require.True(t, x.held && n.relays.decided(x))
}

func TestRelayFollowsKeysAndPasses(t *testing.T) {
	t.Parallel()
	r := startRelay(t, 1)
	a := relayedMember(t, r, 1, nil)
	served := func() bool { return r.serves(a.net.id, a.net.id) }
	require.NoError(t, a.group.SetKeys(groupKey(2)))
	require.Eventually(t, func() bool { return !served() }, patience, tick)
	r.SetPasses(passesOf(1, 2))
	require.True(t, served())
	r.SetPasses(passesOf(1))
	require.False(t, served())
}

// A relay is no peer that has to answer before a group is founded from a list, or before a restored node leads.
func TestRelayAmongConfiguredPeers(t *testing.T) {
	t.Parallel()
	r := startRelay(t, 1)
	ids := func(m *member) (out []codec.PeerID) {
		for _, c := range m.group.Configured() {
			out = append(out, c.Peer)
		}
		return out
	}
	a := relayedMember(t, r, 1, nil)
	require.Empty(t, ids(a))
	c := open(t, startNet(t, config(3, slices.Concat(r.Addrs(), a.net.Addrs())...)), nil)
	require.Eventually(t, func() bool { return slices.Equal(ids(c), []codec.PeerID{a.id()}) }, patience, tick)
	require.False(t, c.group.Alone())
}

func TestRelayIntroducesFew(t *testing.T) {
	t.Parallel()
	r := startRelay(t, 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range byte(10 * maxIntroduced) {
		r.judgeLocked(idOf(t, id), []claim{{proof: r.passes[0].prove(idOf(t, id), r.id)}})
	}
	require.Len(t, r.othersLocked(idOf(t, 0), codec.GroupID{}, r.passes[0]), maxIntroduced)
}

func TestPassMessages(t *testing.T) {
	t.Parallel()
	for size, ok := range map[int]bool{0: true, claimSize - 1: false, maxClaims * claimSize: true, (maxClaims + 1) * claimSize: false} {
		_, err := readClaims(bytes.NewReader(make([]byte, size)))
		require.Equal(t, ok, err == nil, size)
	}
	want := []verdict{{}, {true, []peer.AddrInfo{{ID: idOf(t, 1)}, {ID: idOf(t, 2), Addrs: []ma.Multiaddr{ma.StringCast(webAddr)}}}}}
	got, err := readVerdicts(bytes.NewReader(encodeVerdicts(want)), 2)
	require.NoError(t, err)
	require.Equal(t, want, got)
	for _, bad := range []string{"", "\n", "maybe\n", "no\nno\n"} {
		_, err := readVerdicts(strings.NewReader(bad), 1)
		require.ErrorIs(t, err, codec.ErrMessage, bad)
	}
}

func FuzzVerdicts(f *testing.F) {
	id := " 12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"
	f.Add("yes" + strings.Repeat(id+strings.Repeat(" "+overTCP, 5), 20))
	f.Add("yes " + overTCP + id + " /p2p-circuit /")
	f.Fuzz(func(t *testing.T, text string) {
		verdicts, _ := readVerdicts(strings.NewReader(text), 1)
		for _, v := range verdicts {
			require.LessOrEqual(t, len(v.others), maxIntroduced)
			for _, other := range v.others {
				require.LessOrEqual(t, len(other.Addrs), introducedAt)
				require.False(t, slices.ContainsFunc(other.Addrs, isRelayed))
			}
		}
	})
}
