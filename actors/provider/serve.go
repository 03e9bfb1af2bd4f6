package provider

import (
	"time"

	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// source has blocks, or pages, and their tree.
type source interface {
	Encoded(number uint64, buf *[]byte) ([]byte, error)
	Leaves(from, to uint64) ([]codec.Hash, error)
	Range(from, to uint64) ([]codec.Hash, error)
}

// source returns what a lease is served from, and how many blocks that has.
func (p *provider) source(l *catchup.Served) (source, uint64, error) {
	if l.Checkpoint == 0 {
		return p.Ledger, p.Ledger.Head().Blocks, nil
	}
	if c := p.checkpoints.use(l.Checkpoint); c != nil {
		return c, c.Pages, nil
	}
	return nil, 0, codec.ErrUnavailable
}

// pump writes blocks to the streams in turn, as far as the rate limit and each stream's
// limit of unsent bytes allow.
func (p *provider) pump() {
	for idle := 0; idle < len(p.sessions); {
		p.turn %= len(p.sessions)
		if s := p.sessions[p.turn]; !s.ready() {
			idle++
		} else if wait := p.serve(s); wait == 0 {
			idle = 0
		} else {
			if p.wake == nil {
				p.wake = p.After(wait, func() { p.wake = nil })
			}
			return // its turn continues then
		}
		p.turn++
	}
	p.bucket.waiting = false
}

func (p *provider) stopWait() {
	if p.wake != nil {
		p.wake()
		p.wake = nil
	}
}

// ready reports whether the stream takes more. An empty list stays open until its last
// byte has been written, so that an Extend can continue it without a gap.
func (s *session) ready() bool {
	_, _, more := s.lease.Next()
	if _, due := s.outlines.Due(more); !due && (!more || s.outlines.Full()) {
		return s.lease.Open && s.unsent == 0 && !s.outlines.Owes()
	}
	return s.lease.Open && s.unsent < s.limit() && s.queued < maxQueued
}

// limit returns how many bytes may be unsent. It must be small, because a Trim or
// Cancel does not affect unsent bytes.
func (s *session) limit() int64 {
	if s.rate.perSec == 0 {
		return startUnsent
	}
	return min(int64(s.rate.perSec*unsentTime.Seconds())+1, maxUnsent)
}

// serve writes one block, outline or patch, or the leaves of one group, to the stream, or ends the lease.
// If the rate limit does not allow the block yet, serve returns how long it must wait.
func (p *provider) serve(s *session) (wait time.Duration) {
	number, proved, ok := s.lease.Next()
	if outlined, due := s.outlines.Due(ok); due {
		return p.sendPatch(s, outlined)
	}
	if !ok {
		p.end(s, s.lease.Done())
		return 0
	}
	if s.lease.LeavesOnly {
		if proved || p.sendLeaves(s, number) {
			s.lease.Pass(proved)
		}
		return 0
	}
	if s.lease.Tree > 0 && !proved && !s.leaves[number/codec.ProofGroup] && !p.sendLeaves(s, number) {
		return 0
	}
	out, ok := p.read(s, number)
	if !ok {
		return 0
	}
	if s.lease.Outlines && number > 0 { // no old row is like those of the first page
		if o := s.outlines.Outline(out.Data); o != nil {
			stream.Buffers.Put(out.Buffer)
			return p.sendOutline(s, number, o)
		}
	}
	wait, sent := p.send(s, out)
	if sent {
		s.lease.Advance(number)
		s.outlines.SentWhole(len(out.Data))
	}
	return wait
}

// read reads a block of the lease. If it cannot, it ends the lease and returns false.
func (p *provider) read(s *session, number uint64) (out stream.OutBlock, ok bool) {
	out = stream.OutBlock{Lease: s.lease.Number, Number: number, Buffer: stream.Buffers.Get().(*[]byte), Zstd: s.lease.Zstd}
	from, _, err := p.source(&s.lease)
	if s.replica && (s.lease.Checkpoint == 0 && number >= p.cfg.Replicas.Applied() || !p.cfg.MayFetch(s.peer)) { // in this order
		err = codec.ErrUnavailable
	}
	if err == nil {
		out.Data, err = from.Encoded(number, out.Buffer)
	}
	if err != nil {
		stream.Buffers.Put(out.Buffer)
		p.Logger.Debug("a block that was asked for is not here", "block", number, "err", err)
		p.end(s, codec.EndUnavailable)
	}
	return out, err == nil
}

// send gives a block to the stream, unless it must wait for the rate limit or the stream has ended.
func (p *provider) send(s *session, out stream.OutBlock) (wait time.Duration, sent bool) {
	size := int64(len(out.Data))
	if wait := p.bucket.wait(p.Sched.Now(), size); wait > 0 {
		stream.Buffers.Put(out.Buffer)
		return wait, false
	}
	if err := s.conn.SendBlock(out, p.written(s, size)); err != nil {
		p.remove(s)
		return 0, false
	}
	p.counts.Add(func(c *Counts) { c.Blocks++ })
	p.count(s, size)
	return 0, true
}

// count counts bytes that were given to the stream.
func (p *provider) count(s *session, size int64) {
	s.rate.begin(p.Sched.Now())
	s.queued++
	p.addUnsent(s, size)
	p.counts.Add(func(c *Counts) { c.Bytes += uint64(size) })
	p.bucket.take(size)
}

// written returns the function that the stream's writer calls when it has written size
// bytes.
func (p *provider) written(s *session, size int64) func() {
	return func() {
		p.Post(func() {
			if !s.closed {
				s.queued--
				p.addUnsent(s, -size)
				s.rate.add(p.Sched.Now(), size, s.unsent == 0)
			}
		})
	}
}

// sendLeaves sends the leaves of number's proof group. If it cannot, it ends the lease
// and returns false.
func (p *provider) sendLeaves(s *session, number uint64) bool {
	group := number / codec.ProofGroup
	from, tree := group*codec.ProofGroup, s.lease.Tree
	to := min(from+codec.ProofGroup, tree)
	m := &codec.Leaves{Lease: s.lease.Number, Group: group, Tree: tree}
	blocks, size, err := p.source(&s.lease)
	if err != nil || from >= to || tree > size {
		p.end(s, codec.EndUnavailable)
		return false
	}
	if m.Leaves, err = blocks.Leaves(from, to); err == nil {
		m.Left, err = blocks.Range(0, from)
	}
	if err == nil {
		m.Right, err = blocks.Range(to, tree)
	}
	if err != nil {
		p.Logger.Warn("leaves could not be read", "block", group*codec.ProofGroup, "err", err)
		p.end(s, codec.EndUnavailable)
		return false
	}
	s.leaves[group] = true
	if p.wantsDigests(s) {
		m.Digests = p.cfg.Digests(group)
	}
	bytes := int64(len(m.Leaves)+len(m.Left)+len(m.Right)+len(m.Digests)) * int64(len(codec.Hash{}))
	if err := s.conn.Send(m, p.written(s, bytes)); err != nil {
		p.remove(s)
		return false
	}
	p.count(s, bytes)
	return true
}

// wantsDigests reports whether digests help the peer to apply the blocks of its lease. If it asks for compression, the link
// limits it more than its processors do.
func (p *provider) wantsDigests(s *session) bool {
	return s.lease.Checkpoint == 0 && !s.lease.LeavesOnly && !s.lease.Zstd && p.Network.Version(s.peer) >= codec.LinkVersion
}
