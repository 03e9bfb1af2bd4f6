package sim

import (
	"bytes"
	"context"
	"crypto/sha512"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
)

// dialTimeout is how long a replica tries to reach a node that is cut off or paused.
const dialTimeout = 5 * time.Second

// feedPort is the Port of a process in a scenario with replicas. A replica dials when a request needs it, and nobody dials a leaf.
type feedPort struct{ *process }

var _ actors.FeedPort = feedPort{}

// port returns the network of the process. In a scenario without replicas it carries no messages for them.
func (p *process) port() actors.Port {
	if len(p.m.w.replicas()) == 0 {
		return p
	}
	return feedPort{p}
}

// addrs returns where the node listens. A node that replaces it has the same address.
func (m *member) addrs() []string {
	if len(m.w.replicas()) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("/dns4/node%d/tcp/1", m.number)}
}

// signature stands in for that of a peer's identity key. A liar calls it only for the keys that it has.
func signature(peer codec.PeerID, text []byte) []byte {
	sum := sha512.Sum512(append([]byte(peer+"\n"), text...))
	return sum[:]
}

func (p feedPort) Sign(text []byte) []byte { return signature(p.m.peer, text) }

func (feedPort) Verify(peer codec.PeerID, text, signed []byte) bool {
	return bytes.Equal(signed, signature(peer, text))
}

func (p feedPort) IsReplica(peer codec.PeerID) bool { return p.children[peer] }
func (feedPort) Keys() []codec.Hash                 { return nil }

// A peer's id is enough to dial it here.

func (feedPort) SetServers([]codec.Contact) {}
func (feedPort) Introduce([]codec.Contact)  {}

func (p feedPort) Offers(members []codec.PeerID) (list []codec.Contact) {
	for _, peer := range members {
		list = append(list, codec.Contact{Peer: peer})
	}
	return list
}

func (p feedPort) Version(peer codec.PeerID) uint64 {
	if p.m.replica != nil || p.children[peer] {
		return codec.LatestVersion()
	}
	return p.process.Version(peer)
}

// Configured names no ids on a replica: it has the members' addresses, as from a DNS name.
func (p feedPort) Configured() []actors.ConfiguredPeer {
	if p.m.replica != nil {
		return nil
	}
	return p.process.Configured()
}

// Search finds the members that run, the feeders if the replica was told to join them, and the impostor.
func (p feedPort) Search(_ []string, done func(joined, found []codec.PeerID)) {
	w := p.m.w
	p.after(spread(p.m.dice, time.Millisecond, time.Second), func() {
		var joined []codec.PeerID
		for _, m := range w.nodes {
			if m != p.m && p.reaches(m) && (m.replica == nil || m.replica.Places > 0 && p.m.replica.JoinsFeeders) {
				joined = append(joined, m.peer)
			}
		}
		done(joined, append(slices.Clone(joined), impostor))
	})
}

func (p *process) reaches(m *member) bool {
	return m.life != nil && m.frozen == 0 && !m.w.net.cut(p.m, m) && !m.w.net.cut(m, p.m)
}

// dial calls then when a replica has a bond with a peer, or has failed to make one. A member uses the bonds that it has.
func (p feedPort) dial(peer codec.PeerID, then func()) {
	w, to := p.m.w, p.m.w.byPeer[peer]
	switch {
	case p.bonds[peer] || p.m.replica == nil:
		then()
	case to == nil || to.peer != peer || to == p.m || to.life == nil:
		p.after(fair.delayMax, then)
	case !p.reaches(to):
		p.after(dialTimeout, then)
	default:
		p.after(handshakes*2*w.net.delay(p.m, to), func() {
			if !p.bonds[peer] && p.reaches(to) {
				w.net.pair(p.m, to).up, p.bonds[peer], to.life.children[p.m.peer] = true, true, true
				to.life.group.Handler().ReplicaBonded(p.m.peer, p.m.invitation())
			}
			then()
		})
	}
}

// dialled reports whether the pair is connected only on the demand of a replica.
func (p *pair) dialled() bool { return p.b.replica != nil }

// reviewDialled closes a replica's connection a while after a cut.
func (n *network) reviewDialled(p *pair) {
	if p.up && !p.wish() {
		n.w.time.after(spread(n.link(p.a, p.b).dice, noticeMin, noticeMax), func() {
			if !p.wish() {
				p.hangUp()
			}
		})
	}
}

// hangUp closes a replica's connection.
func (p *pair) hangUp() {
	p.up = false
	for _, m := range []*member{p.a, p.b} {
		if life, other := m.life, p.other(m).peer; life != nil {
			delete(life.bonds, other)
			if life.children[other] {
				delete(life.children, other)
				life.group.Handler().ReplicaUnbonded(other)
			}
		}
	}
	p.resetStreams()
}

// dialFor starts a request after the dial, unless it is cancelled before. Then it calls cancelled.
func (p feedPort) dialFor(peer codec.PeerID, start func() (cancel func()), cancelled func()) (cancel func()) {
	wanted := true
	stop := func() { wanted = false }
	p.dial(peer, func() {
		if wanted {
			stop = start()
		} else {
			cancelled()
		}
	})
	return func() { stop() }
}

func (p feedPort) Call(peer codec.PeerID, q codec.Message, timeout time.Duration, done func(codec.Answer, error)) (cancel func()) {
	return p.dialFor(peer, func() func() { return p.process.Call(peer, q, timeout, done) }, func() { done(codec.Answer{}, errCancelled) })
}

func (p feedPort) OpenSync(peer codec.PeerID, timeout time.Duration, done func(actors.Conn, error)) (cancel func()) {
	return p.dialFor(peer, func() func() {
		if !p.bonds[peer] {
			p.after(0, func() { done(nil, errNoBond) })
			return func() {}
		}
		return p.process.OpenSync(peer, timeout, done)
	}, func() { done(nil, errCancelled) })
}

func (p feedPort) Follow(peer codec.PeerID, m *codec.Follow, patience time.Duration, done func(*codec.Feed, error)) (cancel func()) {
	if peer == impostor {
		p.after(fair.delayMin, func() { done(p.askImpostor(), nil) })
		return func() {}
	}
	data := p.m.w.encode(m)
	return p.dialFor(peer, func() func() { return p.follow(peer, data, patience, done) }, func() { done(nil, errCancelled) })
}

// follow sends an encoded Follow over a bond. A replica closes the connection if no answer comes.
func (p *process) follow(peer codec.PeerID, request []byte, patience time.Duration, done func(*codec.Feed, error)) (cancel func()) {
	if !p.bonds[peer] {
		p.after(0, func() { done(nil, errNoBond) })
		return func() {}
	}
	w, to, over, gone := p.m.w, p.m.w.byPeer[peer], false, func() {}
	var there, back flow
	end := func(a *codec.Feed, err error) {
		if !over {
			if over = true; err != nil {
				gone()
			}
			p.after(0, func() { done(a, err) })
		}
	}
	bond := w.net.pair(p.m, to)
	bond.follows = append(bond.follows, func() { end(nil, errReset) })
	p.after(patience, func() {
		silent := !over
		if end(nil, context.DeadlineExceeded); silent && bond.dialled() {
			bond.hangUp()
		}
	})
	w.net.carry(&there, p.m, to, len(request), func(other *process) {
		if over {
			return
		}
		var m codec.Follow
		w.decode(request, &m)
		gone = other.group.Handler().Follow(p.m.peer, &m, func(a *codec.Feed) {
			if over || other.over {
				return
			}
			if r := p.m.replica; r != nil && len(a.Entries) > 0 {
				r.given = max(r.given, a.Head.Claim.Index)
			}
			data := w.encode(a)
			w.net.carry(&back, to, p.m, len(data), func(now *process) {
				if now == p && !over {
					a := new(codec.Feed)
					w.decode(data, a)
					to.deceive(p, &m, a)
					end(a, nil)
				}
			})
		})
	})
	return func() { end(nil, errCancelled) }
}
