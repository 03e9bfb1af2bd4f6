package p2p

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/time/rate"

	"github.com/logmesh/logmesh/codec"
)

// Relay is a node without groups and group keys. It relays between two peers that have shown the same pass, and
// introduces them to each other. It hears no gossip and dials nobody, so it serves groups of any network.
// Its methods are safe for concurrent use.
type Relay struct {
	*Net
	refusals *rate.Limiter // of log records: anybody can cause one

	mu     sync.Mutex
	passes []Pass
	users  map[peer.ID]relayUser // the connected peers that have sent a request
}

// relayUser has the last request of a peer. It is immutable.
type relayUser struct {
	claims []claim
	passes []*Pass // for each claim the pass that it proves, or nil
}

// passTag keeps the connection manager from closing the connections of peers with a pass.
const passTag = "pass"

// NewRelay starts a relay, as New starts a node. It uses neither the Network, the Peers nor the Relay of cfg.
func NewRelay(ctx context.Context, cfg Config, passes []Pass) (*Relay, error) {
	cfg.Network, cfg.Peers, cfg.Relay = rand.Text(), nil, RelayMembers
	n, err := New(ctx, cfg)
	if err != nil {
		return nil, err
	}
	r := &Relay{Net: n, refusals: rate.NewLimiter(rate.Every(10*time.Second), 16), passes: slices.Clone(passes), users: map[peer.ID]relayUser{}}
	n.relay.keyless.Store(r)
	n.host.Network().Notify(&network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) { r.forget(c.RemotePeer()) }})
	n.host.SetStreamHandler(protoPass, n.handler(r.serve))
	return r, nil
}

// SetPasses replaces the passes. Peers that are left without one lose their circuits within 5 s.
func (r *Relay) SetPasses(passes []Pass) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.passes = slices.Clone(passes)
	for p, u := range r.users {
		r.judgeLocked(p, u.claims)
	}
}

// serve answers a request. Anybody may send one, and it replaces only the sender's last one.
func (r *Relay) serve(s network.Stream) network.StreamErrorCode {
	_ = s.SetDeadline(time.Now().Add(passTime))
	claims, err := readClaims(s)
	if err != nil {
		return codeProtocol
	}
	p := s.Conn().RemotePeer()
	r.mu.Lock()
	_, seen := r.users[p]
	u := r.judgeLocked(p, claims)
	verdicts := make([]verdict, len(claims))
	for i, pass := range u.passes {
		if pass != nil {
			verdicts[i] = verdict{true, r.othersLocked(p, claims[i].group, *pass)}
		}
	}
	r.mu.Unlock()
	if !seen && len(claims) > 0 && len(u.names()) == 0 && r.refusals.Allow() {
		r.log.Warn("a node is refused: the relay has no pass of its group", "peer", p.String(), "addr", s.Conn().RemoteMultiaddr().String())
	}
	r.forget(p) // it may have disconnected meanwhile
	if _, err := s.Write(encodeVerdicts(verdicts)); err != nil {
		return codeProtocol
	}
	return 0
}

// judgeLocked records the claims of a peer, with the passes that they prove. r.mu is held.
func (r *Relay) judgeLocked(p peer.ID, claims []claim) relayUser {
	u := relayUser{claims, make([]*Pass, len(claims))}
	for _, pass := range r.passes {
		proof := pass.prove(p, r.id)
		for i, c := range claims {
			if hmac.Equal(c.proof[:], proof[:]) {
				u.passes[i] = &pass
			}
		}
	}
	switch was, now := r.users[p].names(), u.names(); {
	case len(was) == 0 && len(now) > 0:
		r.host.ConnManager().Protect(p, passTag)
		var from string
		for _, c := range r.host.Network().ConnsToPeer(p) {
			from = c.RemoteMultiaddr().String()
		}
		r.log.Info("a node uses the relay", "peer", p.String(), "addr", from, "passes", now)
	case len(was) > 0 && len(now) == 0:
		r.host.ConnManager().Unprotect(p, passTag)
		r.log.Info("a node no longer uses the relay", "peer", p.String(), "passes", was)
	}
	r.users[p] = u
	return u
}

// forget drops a peer unless it is connected.
func (r *Relay) forget(p peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.connected(p) {
		r.judgeLocked(p, nil)
		delete(r.users, p)
	}
}

// othersLocked returns some of the other peers that have shown a pass for a group. r.mu is held.
func (r *Relay) othersLocked(p peer.ID, group codec.GroupID, pass Pass) (out []peer.AddrInfo) {
	for other, u := range r.users { // in random order
		for i, c := range u.claims {
			if other != p && len(out) < maxIntroduced && c.group == group && u.passes[i] != nil && *u.passes[i] == pass {
				addrs := slices.DeleteFunc(r.host.Peerstore().Addrs(other), func(a ma.Multiaddr) bool {
					return !dialledByPeers(a) || len(a.String()) > codec.MaxAddrBytes
				})
				out = append(out, peer.AddrInfo{ID: other, Addrs: addrs[:min(len(addrs), introducedAt)]})
				break
			}
		}
	}
	return out
}

// serves reports whether two peers have shown the same pass. A nil Relay serves nobody.
func (r *Relay) serves(a, b peer.ID) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.users[a].passes, func(x *Pass) bool {
		return x != nil && slices.ContainsFunc(r.users[b].passes, func(y *Pass) bool { return y != nil && *x == *y })
	})
}

// names returns the names of the passes that a peer has shown.
func (u relayUser) names() (out []string) {
	for _, pass := range u.passes {
		if pass != nil && !slices.Contains(out, pass.String()) {
			out = append(out, pass.String())
		}
	}
	return out
}
