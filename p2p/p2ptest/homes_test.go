package p2ptest

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// meetTime is how long two homes need to meet. Their firewalls do not show as a NAT does, so each waits for an announcement of
// the other, and then for the direct addresses.
const meetTime = 30 * time.Second

// world has servers, and homes behind firewalls, in virtual time. A round trip takes 40 ms.
type world struct {
	t     *testing.T
	net   *Network
	link  Link
	nodes []*site

	mu      sync.Mutex
	rights  map[codec.PeerID]codec.Right // not nil: the group is restricted
	invited map[codec.PeerID]bool
}

// site is a node with one group, and its Handler.
type site struct {
	p2p.Handler // nil: the other methods are not called
	place       int
	firewall    *Firewall
	net         *p2p.Net
	group       *p2p.Group

	unbonds  atomic.Int64
	asked    atomic.Uint64 // the nonce of the last request by gossip
	received atomic.Int64  // bytes of sync streams

	mu       sync.Mutex
	progress []codec.Index
}

func inWorld(t *testing.T, f func(*testing.T, *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, net: New(40 * time.Millisecond), link: Link{Up: 100 * Mbit, Down: 100 * Mbit}}
		t.Cleanup(func() {
			for _, s := range w.nodes {
				require.NoError(t, s.net.Close())
			}
			w.net.Close()
			time.Sleep(time.Minute) // in a bubble: the timers of libp2p end
		})
		f(t, w)
	})
}

func (w *world) server(change func(*p2p.Config), join ...*site) *site {
	return w.start(false, change, join)
}

func (w *world) home(change func(*p2p.Config), join ...*site) *site {
	return w.start(true, change, join)
}

func (w *world) start(hidden bool, change func(*p2p.Config), join []*site) *site {
	s := &site{place: len(w.nodes)}
	cfg := p2p.Config{Key: bytes.Repeat([]byte{byte(s.place + 1)}, p2p.SeedSize), Network: "test", Logger: slog.New(slog.DiscardHandler)}
	if os.Getenv("LOGMESH_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("place", s.place)
	}
	if hidden {
		s.firewall = w.net.ConnectBehind(&cfg, s.place, w.link)
	} else {
		w.net.Connect(&cfg, s.place, w.link)
	}
	for _, other := range join {
		cfg.Peers = append(cfg.Peers, other.net.Addrs()...)
	}
	if change != nil {
		change(&cfg)
	}
	var err error
	s.net, err = p2p.New(w.t.Context(), cfg)
	require.NoError(w.t, err)
	w.nodes = append(w.nodes, s)
	s.group, err = s.net.OpenGroup(p2p.GroupConfig{
		Name: "main", Key: make([]byte, p2p.GroupKeySize), Machine: "kv/1", Handler: s, Right: w.right, Invited: w.isInvited,
		Log: func() codec.LogID { return codec.LogID{1} }, Role: func() codec.Role { return codec.RoleVoter },
	})
	require.NoError(w.t, err)
	return s
}

// homes starts two homes that cannot punch.
func (w *world) homes(join ...*site) (a, b *site) {
	a = w.home(nil, join...)
	a.firewall.Block(a.place + 1)
	return a, w.home(nil, join...)
}

func (w *world) right(p codec.PeerID) (codec.Right, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rights == nil {
		return codec.RightOperate, false
	}
	return w.rights[p], true
}

func (w *world) isInvited(p codec.PeerID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.invited[p]
}

// configure makes some nodes the members, and tells all nodes. A restricted group gives the others no right.
func (w *world) configure(restricted bool, members ...*site) {
	var list []codec.Member
	rights := map[codec.PeerID]codec.Right{}
	for _, s := range members {
		list = append(list, codec.Member{Peer: s.net.ID(), Role: codec.RoleVoter, Addrs: []string{Listen(s.place)}})
		rights[s.net.ID()] = codec.RightOperate
	}
	w.mu.Lock()
	if restricted {
		w.rights = rights
	}
	w.mu.Unlock()
	for _, s := range w.nodes {
		s.group.Know(list)
	}
}

// within fails unless a condition holds within a time.
func (w *world) within(limit time.Duration, what string, holds func() bool) {
	w.t.Helper()
	for end := time.Now().Add(limit); !holds(); time.Sleep(20 * time.Millisecond) { // in a bubble
		require.True(w.t, time.Now().Before(end), "not within %v: %s", limit, what)
	}
}

// path returns the connection to another node. Its Peer is empty if there is none.
func (s *site) path(to *site) status.PeerStatus {
	peers := s.net.Peers()
	if i := slices.IndexFunc(peers, func(p status.PeerStatus) bool { return p.Peer == to.net.ID() }); i >= 0 {
		return peers[i]
	}
	return status.PeerStatus{}
}

// names reports whether a node has an address at a relay.
func (s *site) names(relay *site) bool {
	return slices.ContainsFunc(s.net.Addrs(), func(addr string) bool { return strings.Contains(addr, string(relay.net.ID())) })
}

func (s *site) answers(other *site) bool { return slices.Contains(s.group.Bonds(), other.net.ID()) }

// through returns the condition that two nodes have a bond that answers, through a relay or, if that is nil, directly.
func through(relay, a, b *site) func() bool {
	var id codec.PeerID
	if relay != nil {
		id = relay.net.ID()
	}
	return func() bool { return a.answers(b) && b.answers(a) && a.path(b).Relay == id && b.path(a).Relay == id }
}

func (s *site) Bonded(codec.PeerID, codec.LogID, bool)          {}
func (s *site) Unbonded(codec.PeerID)                           { s.unbonds.Add(1) }
func (s *site) AvailabilityAsked(req codec.AvailabilityRequest) { s.asked.Store(req.Nonce) }

func (*site) RaftArriving(codec.PeerID, codec.RaftOpen) {}

func (s *site) RaftReceived(_ codec.PeerID, _ codec.RaftOpen, m codec.Message) []codec.Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m, ok := m.(*codec.Progress); ok {
		s.progress = append(s.progress, m.RaftApplied)
	}
	return nil
}

func (s *site) ServeSync(_ codec.PeerID, stream p2p.Stream) {
	n, _ := io.Copy(io.Discard, stream)
	s.received.Add(n)
}

// Called takes five seconds.
func (s *site) Called(context.Context, codec.PeerID, codec.Message) codec.Answer {
	time.Sleep(5 * time.Second) // in a bubble
	return codec.Answer{Status: codec.CallOK}
}
