package doctor

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

func through(relay codec.PeerID) string {
	return "/ip4/192.0.2.2/tcp/4001/p2p/" + string(relay) + "/p2p-circuit"
}

// atHome makes the node a voter behind a router that listens on loopback. The voter peer-aaaaaa is a server, and the
// only path to the voter peer-bbbbbb.
func atHome(n *fakeNode) {
	const loopback = "/ip4/127.0.0.1/tcp/4001"
	st := &n.status
	st.Peer, st.Reach = "self", []logmesh.OwnAddress{{Addr: loopback, Source: "loopback"}, {Addr: through("peer-aaaaaa"), Source: "relay"}}
	for i := range st.Members {
		st.Members[i].Role = codec.RoleVoter
		if i != 1 {
			st.Members[i].Addrs = []string{loopback, through("peer-aaaaaa")}
		}
	}
	n.peers[1].Relay = "peer-aaaaaa"
}

// asServer makes the node the voter that relays between the two others.
func asServer(n *fakeNode) {
	n.status.Peer = "self"
	for i := range n.status.Members {
		n.status.Members[i].Role = codec.RoleVoter
		if i > 0 {
			n.status.Members[i].Addrs, n.peers[i-1].Circuits = []string{"/ip4/10.0.0.2/tcp/4001", through("self")}, 1
		}
	}
}

func TestMajorityAndRelays(t *testing.T) {
	for name, c := range map[string]struct {
		plant func(*fakeNode)
		warns string // empty: all is well
	}{
		"home":        {atHome, "one relay, …aaaaaa: without it this node cannot reach …bbbbbb"},
		"spare relay": {func(n *fakeNode) { atHome(n); n.peers[1].SpareRelays = 1 }, ""},
		"punched":     {func(n *fakeNode) { atHome(n); n.peers[1].Relay, n.peers[1].Punched = "", true }, ""},
		"relayed observer": {func(n *fakeNode) {
			atHome(n)
			n.status.Members[2].Role = codec.RoleObserver
		}, ""},
		"observer of two voters, one of which relays": {func(n *fakeNode) {
			atHome(n)
			n.status.Members[0].Role = codec.RoleObserver
		}, ""},
		"one of two through a relay that is no member": {func(n *fakeNode) { atHome(n); n.peers[1].Relay = "keyless" }, ""},
		"both through a relay that is no member": {func(n *fakeNode) {
			atHome(n)
			n.peers[0].Relay, n.peers[1].Relay = "keyless", "keyless"
		}, "one relay, …eyless: without it this node cannot reach …aaaaaa, …bbbbbb"},
		"server": {asServer, "one relay, this node: it connects the voters …aaaaaa, …bbbbbb"},
		"one of two servers": {func(n *fakeNode) {
			asServer(n)
			n.status.Members[1].Addrs = append(n.status.Members[1].Addrs, through("other"))
		}, ""},
		"server between a guest and voters that have punched": {func(n *fakeNode) {
			asServer(n)
			n.peers = append(n.peers, logmesh.PeerStatus{Peer: "guest", Circuits: 2})
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := healthy(t)
			c.plant(n)
			var wrong []Finding
			for _, f := range Examine(t.Context(), s) {
				if f.Level != OK {
					wrong = append(wrong, f)
				}
			}
			if c.warns == "" {
				require.Empty(t, wrong)
				return
			}
			require.Len(t, wrong, 1)
			require.Equal(t, Warning, wrong[0].Level)
			require.Contains(t, wrong[0].Text, c.warns)
			require.Regexp(t, "a second relay .*`logmesh relay`.* --join", wrong[0].Mend)
		})
	}
}

// A home that lacks another home gets no advice to start it, to listen elsewhere, or to announce an address.
func TestAdviceAtHome(t *testing.T) {
	s, n := healthy(t)
	atHome(n)
	n.status.Members[2].Connected, n.peers = false, n.peers[:1]
	require.NotRegexp(t, "start it|--listen|--announce", fmt.Sprint(Examine(t.Context(), s)))

	n.status.Members[1].Connected, n.peers, n.status.Reach = false, nil, n.status.Reach[:1]
	n.status.Members[0].Addrs = n.status.Members[0].Addrs[:1]
	var all []Finding
	for _, f := range Examine(t.Context(), s) {
		if f.Level != OK {
			all = append(all, f)
		}
	}
	require.Len(t, all, 3)
	require.Contains(t, all[0].Mend, "start it", "the server")
	require.Contains(t, all[1].Mend, "its relay aaaaaa")
	require.Contains(t, all[2].Text, "behind a router, and no relay answers")
	require.NotRegexp(t, "start it|--listen|--announce", fmt.Sprint(all[1:]))
}

// A peer of --join that is no member gets a warning only if the node needs it.
func TestConfiguredPeers(t *testing.T) {
	const (
		down, downHere   = "connection refused at /ip4/192.0.2.9/tcp/4001", "connection refused at /ip4/127.0.0.1/tcp/4002"
		noPass           = "the relay has no pass of this group"
		loopback, public = "/ip4/127.0.0.1/tcp/4001", "/ip4/192.0.2.1/tcp/4001"
	)
	for name, c := range map[string]struct {
		peer    codec.PeerID
		reason  string
		own     []string
		members int
		mend    string // empty: no warning
	}{
		"no pass":                      {"relay", noPass, []string{public}, 3, "logmesh relay pass"},
		"founder whose relay is down":  {"relay", down, []string{loopback}, 1, "start it"},
		"the same on one machine":      {"relay", downHere, []string{loopback}, 1, "start it"},
		"member whose relay is down":   {"relay", down, []string{loopback}, 3, "start it"},
		"another relay works":          {"relay", down, []string{loopback, through("other")}, 3, ""},
		"former member":                {"gone", down, []string{public, loopback}, 3, ""},
		"former member on one machine": {"gone", downHere, []string{loopback}, 3, ""},
		"member":                       {"peer-aaaaaa", down, []string{loopback}, 3, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := healthy(t)
			st, u := &n.status, logmesh.UnreachablePeer{Peer: c.peer, Reason: c.reason}
			st.Members, st.Reach, st.Unreachable = st.Members[:c.members], nil, []logmesh.UnreachablePeer{u, u}
			for _, addr := range c.own {
				st.Reach = append(st.Reach, logmesh.OwnAddress{Addr: addr})
			}
			found := slices.DeleteFunc(Examine(t.Context(), s), func(f Finding) bool { return f.Check != "join" })
			if c.mend == "" {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, Warning, found[0].Level)
			require.Contains(t, found[0].Text, c.reason)
			require.Contains(t, found[0].Mend, c.mend)
		})
	}
}
