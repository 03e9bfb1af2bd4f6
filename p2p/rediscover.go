package p2p

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/logmesh/logmesh/codec"
)

// Limits of Group.Search.
const (
	maxSearched  = 128 // addresses, and remembered answers
	searchedIPs  = 16  // of one DNS name
	searchDials  = 32  // at a time
	searchLinger = 2 * time.Second
)

// A searchTarget is an address at which a replica looks for a server.
type searchTarget struct {
	addr  ma.Multiaddr
	named peer.ID // empty: the address names no id
	index int     // in Config.Peers, or -1
}

// A searchResult says who answers at an address.
type searchResult struct {
	id     peer.ID
	target ma.Multiaddr
	at     ma.Multiaddr // target with its name resolved
	joined bool         // see Group.Search
}

// Search finds out who answers at Config.Peers and at addrs, for a replica, and remembers the addresses. found has everybody
// who answers, also under another id than an address names. joined has those that answer at an address of Config.Peers
// which names them or nobody. Both are sorted. Once somebody has answered, Search waits only a few seconds for the others.
func (g *Group) Search(ctx context.Context, addrs []string) (joined, found []codec.PeerID) {
	ctx, cancel := context.WithTimeout(ctx, 2*dialTimeout)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	s := &peerSearch{net: g.net, began: time.Now(), cancel: cancel, room: make(chan struct{}, searchDials)}
	if _, s.nobody, _ = identity(randomSeed()); s.nobody == "" {
		return nil, nil
	}
	for _, t := range g.net.searchTargets(addrs) {
		s.wg.Go(func() { s.ask(ctx, t) })
	}
	s.wg.Wait()
	if s.linger != nil {
		s.linger.Stop()
	}
	g.parents.contacts.remember(s.results)
	for _, r := range s.results {
		if r.id == g.net.id {
			continue
		}
		if found = append(found, encodePeer(r.id)); r.joined {
			joined = append(joined, encodePeer(r.id))
		}
	}
	slices.Sort(joined)
	slices.Sort(found)
	return slices.Compact(joined), slices.Compact(found)
}

// searchTargets returns the direct addresses of Config.Peers, and then further ones.
func (n *Net) searchTargets(more []string) (out []searchTarget) {
	n.bootstrap.mu.Lock()
	for i, a := range n.bootstrap.list {
		out = append(out, searchTarget{a.addr, a.id, i})
	}
	n.bootstrap.mu.Unlock()
	for _, s := range more {
		addr, id, err := splitPeer(s)
		if err == nil && len(out) < maxSearched && !slices.ContainsFunc(out, func(t searchTarget) bool { return t.addr.Equal(addr) }) {
			out = append(out, searchTarget{addr, id, -1})
		}
	}
	return slices.DeleteFunc(out, func(t searchTarget) bool { return isRelayed(t.addr) })
}

// peerSearch is one call of Group.Search.
type peerSearch struct {
	net    *Net
	nobody peer.ID // the answer names the id that is there instead
	began  time.Time
	cancel context.CancelFunc
	room   chan struct{}
	wg     sync.WaitGroup

	mu      sync.Mutex
	results []searchResult
	linger  *time.Timer // ends the search; nil: no dial has got an answer yet
}

// ask asks at each IP address of a target.
func (s *peerSearch) ask(ctx context.Context, t searchTarget) {
	resolved := []ma.Multiaddr{t.addr}
	if skip, ok := s.net.swarm().TransportForDialing(t.addr).(transport.SkipResolver); !ok || !skip.SkipResolve(ctx, t.addr) {
		var err error
		if resolved, err = (swarm.ResolverFromMaDNS{Resolver: madns.DefaultResolver}).ResolveDNSComponent(ctx, t.addr, searchedIPs); err != nil {
			s.failed(t, attemptFailure{cause: causeNoName, addr: t.addr[0].Value()})
		}
	}
	for _, at := range resolved {
		s.wg.Go(func() {
			id, dialled, err := s.whoAnswers(ctx, at)
			if err != nil {
				s.failed(t, failureAt(at, err))
				return
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.results = append(s.results, searchResult{id, t.addr, at, t.index >= 0 && (t.named == "" || t.named == id)})
			if s.linger == nil && dialled && id != s.net.id {
				s.linger = time.AfterFunc(searchLinger+2*time.Since(s.began), s.cancel)
			}
		})
	}
}

// whoAnswers returns the peer at an address. It dials unless there is a connection to the address.
func (s *peerSearch) whoAnswers(ctx context.Context, at ma.Multiaddr) (id peer.ID, dialled bool, err error) {
	for _, c := range s.net.conns() {
		if c.Stat().Direction == network.DirOutbound && c.RemoteMultiaddr().Equal(at) {
			return c.RemotePeer(), false, nil
		}
	}
	select {
	case s.room <- struct{}{}:
		defer func() { <-s.room }()
	case <-ctx.Done():
		return "", false, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, err = s.net.dialAt(ctx, at, s.nobody) // it always fails
	if other, ok := errors.AsType[sec.ErrPeerIDMismatch](err); ok {
		return other.Actual, true, nil
	}
	return "", true, err
}

// failed records why nobody answers at one of Config.Peers.
func (s *peerSearch) failed(t searchTarget, f attemptFailure) {
	if b := s.net.bootstrap; t.index >= 0 && f.cause != causeNone {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.list[t.index].why = f.String()
	}
}

// remember records the results of a search. They replace the older ones of the same targets.
func (cs *contacts) remember(results []searchResult) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	older := slices.DeleteFunc(cs.found, func(old searchResult) bool {
		return slices.ContainsFunc(results, func(r searchResult) bool { return r.target.Equal(old.target) })
	})
	all := slices.Concat(results, older)
	cs.found = all[:min(len(all), maxSearched)]
}
