package sim

import (
	"errors"
	"reflect"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
)

var (
	errNoBond    = errors.New("no bond with the peer")
	errTimeout   = errors.New("no answer in time")
	errCancelled = errors.New("cancelled")
)

// Bonds returns the connected peers in a fixed order.
func (p *process) Bonds() []codec.PeerID {
	var out []codec.PeerID
	for _, other := range p.m.w.members {
		if p.bonds[other.peer] {
			out = append(out, other.peer)
		}
	}
	return out
}

// Replaced lists the members to which there was a bond, and whose processes have ended. Their addresses are free
// for others.
func (p *process) Replaced() (out []codec.PeerID) {
	for _, other := range p.m.w.members {
		if p.met[other.peer] && (other.life == nil || p.m.w.faults.Impostors) {
			out = append(out, other.peer)
		}
	}
	return out
}

// Configured returns the members that have one list.
func (p *process) Configured() (out []actors.ConfiguredPeer) {
	for _, other := range p.m.w.members[:p.m.w.scenario.List] {
		c := actors.ConfiguredPeer{Addr: string(other.peer), Self: other == p.m, Bonded: p.bonds[other.peer]}
		if c.Self || p.met[other.peer] {
			c.Peer = other.peer
		}
		out = append(out, c)
	}
	return out
}

// HearsLog reports whether a member had a log when it connected.
func (p *process) HearsLog() bool { return p.hearsLog }

// Version returns the newest version, which all members speak.
func (p *process) Version(peer codec.PeerID) uint64 {
	if p.bonds[peer] {
		return codec.LatestVersion()
	}
	return 0
}

// RoundTrip returns the round trip to a connected member: the distance, and the queues as pings have met them.
func (p *process) RoundTrip(peer codec.PeerID) time.Duration {
	if !p.bonds[peer] {
		return 0
	}
	n, other := p.m.w.net, p.m.w.byPeer[peer]
	return 2*(n.weather.delayMin+n.distance(p.m, other)) + n.pair(p.m, other).queued
}

// Distance returns the round trip to a connected member with the queues, and without them.
func (p *process) Distance(peer codec.PeerID) (recent, least time.Duration) {
	if !p.bonds[peer] {
		return 0, 0
	}
	return p.RoundTrip(peer), 2 * (fair.delayMin + p.m.w.net.distance(p.m, p.m.w.byPeer[peer]))
}

// DropAppends does nothing: the messages that wait are few and small.
func (p *process) DropAppends() {}

// Know does nothing: the network connects all members by itself.
func (p *process) Know([]codec.Member) {}

// Broadcast sends a gossip request to all connected members.
func (p *process) Broadcast(q codec.AvailabilityRequest) error {
	data := p.m.w.encode(&q)
	for _, to := range p.m.w.members {
		if p.bonds[to.peer] {
			p.m.w.net.datagram(p.m, to, len(data), func(other *process) {
				var q codec.AvailabilityRequest
				p.m.w.decode(data, &q)
				if other.bonds[p.m.peer] {
					other.group.Handler().AvailabilityAsked(q)
				}
			})
		}
	}
	return nil
}

// Reply answers a gossip request.
func (p *process) Reply(to codec.PeerID, r codec.AvailabilityReply, _ time.Duration, done func(error)) {
	p.gives(p.m.w.byPeer[to], "an offer")
	data := p.m.w.encode(p.falsify(&r))
	p.m.w.net.datagram(p.m, p.m.w.byPeer[to], len(data), func(other *process) {
		var r codec.AvailabilityReply
		p.m.w.decode(data, &r)
		other.group.Handler().AvailabilityReplied(p.m.peer, r)
	})
	p.after(0, func() { done(nil) })
}

// SendRaft puts a frame on the Raft stream to a member. It returns false without a
// bond.
func (p *process) SendRaft(to codec.PeerID, from, id codec.RaftID, m codec.Message, droppable bool) bool {
	if !p.bonds[to] || p.crashes(beforeSend) {
		return false
	}
	w := p.m.w
	if progress, ok := m.(*codec.Progress); ok {
		w.blockDigest(p.m, progress.Digest)
	}
	p.gives(w.byPeer[to], "a frame of a Raft stream")
	open, data := codec.RaftOpen{From: from, To: id}, w.encode(m)
	l := w.net.link(p.m, w.byPeer[to])
	w.countSpare(l, m)
	f := &l.datagrams
	if droppable {
		f = &l.heartbeats
	} else if f.bytes > packetSize && w.time.now-l.arrivingAt >= arrivingEvery { // an earlier frame is on its way
		l.arrivingAt = w.time.now
		w.net.carry(&l.heartbeats, p.m, w.byPeer[to], 0, func(other *process) { other.group.Handler().RaftArriving(p.m.peer, open) })
	}
	w.net.datagramIn(f, p.m, w.byPeer[to], len(data), func(other *process) {
		other.heard[p.m] = w.time.now
		in := fresh(m)
		w.decode(data, in)
		for _, answer := range other.group.Handler().TakeRaft(p.m.peer, open, in, func() {}) {
			w.net.datagram(other.m, p.m, 0, func(now *process) {
				if now == p {
					p.group.Handler().RaftAnswered(to, answer)
				}
			})
		}
	})
	return true
}

// Call sends a request and passes the answer to done, once. The answer is an error
// without a bond, if the connection breaks, or after timeout.
func (p *process) Call(peer codec.PeerID, q codec.Message, timeout time.Duration, done func(codec.Answer, error)) (cancel func()) {
	w, to, over := p.m.w, p.m.w.byPeer[peer], false
	var there, back flow
	end := func(a codec.Answer, err error) {
		if !over {
			over = true
			there.drop()
			back.drop()
			p.calls--
			done(a, err)
		}
	}
	p.calls++
	cancel = func() { p.after(0, func() { end(codec.Answer{}, errCancelled) }) }
	if !p.bonds[peer] {
		p.after(0, func() { end(codec.Answer{}, errNoBond) })
		return cancel
	}
	p.after(timeout, func() { end(codec.Answer{}, errTimeout) })
	data := w.encode(q)
	if _, ok := q.(*codec.Members); ok {
		w.reached["voters asked"]++
	}
	w.net.carry(&there, p.m, to, len(data), func(other *process) {
		q := fresh(q)
		w.decode(data, q)
		_, write := q.(*codec.Propose)
		stranger := write && other.refuses(p.m)
		other.group.Handler().Ask(p.m.peer, q, func(a codec.Answer) {
			if stranger && a.Status == codec.CallOK {
				w.violate("a removed node writes", "member %d, through member %d", p.m.number, to.number)
			}
			data := w.encode(&a)
			w.net.carry(&back, to, p.m, len(data), func(now *process) {
				if now == p {
					var a codec.Answer
					w.decode(data, &a)
					end(a, nil)
				}
			})
		})
	})
	return cancel
}

// OpenSync opens a sync stream. The other side learns of it with the first data.
func (p *process) OpenSync(peer codec.PeerID, _ time.Duration, done func(actors.Conn, error)) (cancel func()) {
	to, over := p.m.w.byPeer[peer], false
	s := p.m.w.net.open(p, to)
	p.after(p.short(), func() {
		switch {
		case over:
			done(nil, errCancelled)
		case s == nil || s.dead:
			done(nil, errNoBond)
		default:
			done(s.ends[0], nil)
		}
		over = true
	})
	return func() {
		if !over && s != nil {
			s.reset()
		}
		over = true
	}
}

// encode returns the bytes of a message. Every message crosses the simulated network as
// bytes.
func (w *World) encode(m codec.Message) []byte {
	data, err := codec.Encode(m)
	if err != nil {
		w.violate("codec", "encode: %v", err)
	}
	return data
}

func (w *World) decode(data []byte, m codec.Message) {
	if err := codec.Decode(data, m); err != nil {
		w.violate("codec", "decode: %v", err)
	}
}

// fresh returns an empty message of m's type.
func fresh(m codec.Message) codec.Message {
	return reflect.New(reflect.TypeOf(m).Elem()).Interface().(codec.Message)
}
