package provider

import (
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/diff"
)

// sendOutline sends the outline of the lease's next page in place of the page. Its result is that of serve.
func (p *provider) sendOutline(s *session, number uint64, o *codec.Outline) (wait time.Duration) {
	size := int64(diff.Size(o))
	if wait := p.bucket.wait(p.Sched.Now(), size); wait > 0 {
		return wait
	}
	o.Lease, o.Number = s.lease.Number, number
	if err := s.conn.Send(o, p.written(s, size)); err != nil {
		p.remove(s)
		return 0
	}
	s.lease.Advance(number)
	s.outlines.SentOutline(o)
	p.count(s, size)
	return 0
}

// sendPatch sends the rows that the requester lacks of an outlined page. Its result is that of serve.
func (p *provider) sendPatch(s *session, number uint64) (wait time.Duration) {
	out, ok := p.read(s, number)
	if !ok {
		return 0
	}
	page := len(out.Data)
	var err error
	if out.Data, err = s.outlines.Patch(out.Data); err != nil {
		p.Logger.Warn("a peer broke the sync protocol", "peer", s.peer, "err", err)
		p.end(s, codec.EndRefused)
		return 0
	}
	wait, sent := p.send(s, out)
	if sent {
		s.outlines.SentPatch(page, len(out.Data))
	}
	return wait
}
