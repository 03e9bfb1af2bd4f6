package p2p

import (
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/logmesh/logmesh/codec"
)

// SendRaft queues a *codec.RaftBatch or *codec.Progress for a bonded peer, on the
// stream for the raft ids (from, id). It never blocks. It reports false if it
// dropped the message, because there is no bond or the queue is full. A full
// queue first drops old droppable messages. m must not change afterwards. A
// queued message can still be lost with its stream.
//
// Droppable messages are signs of life. They have their own stream if the peer knows it, and then overtake the others.
func (g *Group) SendRaft(to codec.PeerID, from, id codec.RaftID, m codec.Message, droppable bool) bool {
	p, err := decodePeer(to)
	if err != nil {
		return false
	}
	g.mu.Lock()
	l := g.links[p]
	if g.closed || l == nil || l.bond == nil {
		g.mu.Unlock()
		return false
	}
	proto := protoRaft
	if droppable && l.bond.version >= codec.LinkVersion {
		proto = protoHeartbeat
	}
	q := l.raft[proto]
	if q == nil {
		q = newRaftQueue()
		l.raft[proto] = q
		g.wg.Go((&sender{group: g, bond: l.bond, proto: proto, queue: q}).run)
	}
	g.mu.Unlock()
	if _, beats := m.(*codec.RaftBatch); beats && droppable {
		g.net.liveness.beats(p)
	}
	return q.push(newOutgoing(from, id, m, droppable))
}

// DropAppends drops the large messages that wait for the Raft streams or are being written. A node calls it when it leads
// no more: on a slow link they would delay its votes, and their bytes would keep the followers from an election.
func (g *Group) DropAppends() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		if q := l.raft[protoRaft]; q != nil {
			q.dropLarge()
		}
	}
}

// drainTime limits the pause in a peer's messages while its stream moves. It is shorter than an election timeout.
const drainTime = 500 * time.Millisecond

// sender writes a Raft stream to one peer while there is a bond. It opens a new
// stream when the old one ends or is superseded, or the raft ids change.
type sender struct {
	// set once
	group *Group
	bond  *bond
	proto protocol.ID
	queue *raftQueue

	// owned by run
	out      *stream // nil: none
	from, to codec.RaftID
	ended    chan struct{} // closed when the peer's direction of out has ended
}

func (s *sender) run() {
	waits := dialBackoff()
	defer s.close()
	for {
		var superseded <-chan struct{}
		if s.out != nil {
			superseded = s.out.superseded
		}
		if isClosed(superseded) {
			s.drain()
			continue
		}
		o, ok := s.queue.take()
		if !ok {
			select {
			case <-s.queue.wake:
				continue
			case <-superseded:
				continue
			case <-s.bond.ctx.Done():
				return
			}
		}
		err := s.write(o)
		if err == nil {
			waits.reset()
			continue
		}
		s.group.net.log.Debug("raft stream failed", "peer", s.bond.name, "err", err)
		s.queue.dropLarge() // the peer would reject the appends behind a lost one
		s.close()
		if !sleep(s.bond.ctx, waits.wait()) {
			return
		}
	}
}

func (s *sender) write(o outgoing) error {
	if err := s.open(o.from, o.to); err != nil {
		return err
	}
	out := s.out
	if o.size <= largeBytes {
		return explain(out.send(o.m))
	}
	done := s.queue.writesLarge(func() { s.group.wg.Go(func() { _ = out.Reset() }) })
	err := out.send(o.m)
	if done() {
		_ = out.Reset()
		s.close()
		return nil
	}
	return explain(err)
}

// open opens a stream for the pair of ids if there is none.
func (s *sender) open(from, to codec.RaftID) error {
	if s.out != nil && s.from == from && s.to == to {
		select {
		case <-s.ended:
		default:
			return nil
		}
	}
	s.close()
	out, err := s.group.openStream(s.bond.ctx, s.bond, s.proto,
		&codec.RaftOpen{Group: s.group.id, Log: s.group.cfg.Log(), Nonce: rand.Uint64(), From: from, To: to})
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	s.out, s.from, s.to, s.ended = out, from, to, ended
	s.group.wg.Go(func() {
		defer close(ended)
		s.group.readAnswers(out)
	})
	return nil
}

// drain ends the stream when the peer has read all of it. The next stream would replace it there, and its last messages
// would be lost.
func (s *sender) drain() {
	_ = s.out.CloseWrite()
	select {
	case <-s.ended:
	case <-time.After(drainTime):
	}
	s.close()
}

// close ends the stream. Written bytes still arrive.
func (s *sender) close() {
	if s.out != nil {
		_ = s.out.Close()
		<-s.ended
		s.out = nil
	}
}

// readAnswers reads the peer's answers on our Raft stream until it ends.
func (g *Group) readAnswers(s *stream) {
	for {
		m, err := s.next(&codec.NotMe{}, &codec.RemovedAt{}, &codec.Progress{})
		if err != nil {
			_ = s.ResetWithError(codeProtocol)
			return
		}
		g.cfg.Handler.RaftAnswered(s.bond.name, m)
	}
}

// serveRaft reads a peer's Raft stream. A second one replaces the first.
func serveRaft(s *stream, open codec.RaftOpen) network.StreamErrorCode {
	defer s.group.replaceStream(s)()
	if s.Protocol() == protoRaft {
		s.arriving = func() { s.group.cfg.Handler.RaftArriving(s.bond.name, open) }
	}
	var m codec.Message = &open
	for {
		for _, answer := range s.group.cfg.Handler.RaftReceived(s.bond.name, open, m) {
			if err := s.send(answer); err != nil {
				return codeProtocol
			}
		}
		var err error
		m, err = s.next(&codec.RaftBatch{}, &codec.Progress{}, &codec.Compressed{})
		if compressed, ok := m.(*codec.Compressed); ok && err == nil {
			m = &codec.RaftBatch{}
			err = s.group.net.compressor.decompress(compressed, m)
		}
		if _, ok := m.(*codec.RaftBatch); ok && (s.Protocol() == protoHeartbeat || s.bond.version < codec.LinkVersion) {
			s.group.net.liveness.beats(s.bond.peer)
		}
		if err != nil {
			s.group.net.log.Debug("raft stream ended", "peer", s.bond.name, "err", err)
			return codeProtocol
		}
	}
}
