package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
)

var errReset = errors.New("the stream was reset")

// stream is a sync stream: ordered, and lossless until it is reset. While the link is
// cut, data waits.
type stream struct {
	w    *World
	ends [2]*end // the side that opened it, and the provider
	dead bool

	checkpoints map[uint64]codec.Index // of the leases
}

// end is one end of a stream, the actors.Conn of its process.
type end struct {
	s       *stream
	p       *process
	other   *end
	started bool
	allowed []codec.FrameType
	deliver func(actors.Frame)
	ended   func(error)

	flow flow
	free time.Duration // when all queued data has been sent, at the rate of a stream
	last time.Duration // when the last data from the other end arrives here
	held []func()      // data that arrived before Start or during a cut
}

// open connects two processes. It returns nil if they have no bond.
func (n *network) open(from *process, to *member) *stream {
	p := n.pair(from.m, to)
	if !from.bonds[to.peer] || !p.up || to.life == nil {
		return nil
	}
	s := &stream{w: n.w, checkpoints: map[uint64]codec.Index{}}
	s.ends = [2]*end{{s: s, p: from}, {s: s, p: to.life}}
	s.ends[0].other, s.ends[1].other = s.ends[1], s.ends[0]
	p.streams = append(p.streams, s)
	accept := s.ends[1]
	accept.started = true // for the opening itself
	s.ends[0].carry(0, func() {
		accept.started = false
		if !accept.p.group.Handler().Serve(from.m.peer, accept) {
			s.reset()
		}
	}, nil)
	return s
}

// Start starts the delivery of frames. Idle streams have no timeout here.
func (e *end) Start(_ time.Duration, allowed []codec.FrameType, deliver func(actors.Frame), ended func(error)) {
	e.started, e.allowed, e.deliver, e.ended = true, allowed, deliver, ended
	if e.s.dead {
		e.p.after(0, func() { ended(errReset) })
		return
	}
	e.flush()
}

// Send sends a message.
func (e *end) Send(m codec.Message, written func()) error {
	e.s.w.reached[reachedBy[codec.TypeOf(m)]]++
	if f, ok := m.(*codec.Fetch); ok {
		e.s.checkpoints[f.Lease] = f.Checkpoint
	}
	m = e.p.falsify(m)
	return e.send(codec.TypeOf(m), e.s.w.encode(m), written)
}

// SendBlock sends a block.
func (e *end) SendBlock(b actors.OutBlock, written func()) error {
	if r := e.other.p.m.replica; r != nil && !e.s.dead {
		r.gotBlock(b.Data, e.s.checkpoints[b.Lease])
	}
	data := e.p.falsifyBlock(b.Number, b.Data)
	body := codec.AppendBlocksHead(make([]byte, 0, len(data)+32), b.Lease, b.Number, false, len(data))
	return e.send(codec.TypeBlocks, append(body, data...), written)
}

// reachedBy maps frame types to the events that they show.
var reachedBy = map[codec.FrameType]string{
	codec.TypeFetch: "fetch", codec.TypeExtend: "extend", codec.TypeTrim: "trim", codec.TypeCancel: "cancel", codec.TypeLeaves: "leaves",
	codec.TypeOutline: "outline",
}

func (e *end) send(kind codec.FrameType, body []byte, written func()) error {
	if e.s.dead {
		return errReset
	}
	to := e.other
	if e == e.s.ends[1] {
		e.p.gives(to.p.m, "a frame of a sync stream")
	}
	e.carry(len(body), func() {
		if !slices.Contains(to.allowed, kind) {
			e.s.w.violate("an honest message was refused", "member %d sends %v on a sync stream", e.p.m.number, kind)
			return
		}
		to.deliver(actors.Frame{Kind: kind, Body: body, Done: func() {}})
	}, written)
	return nil
}

// carry runs written, which may be nil, when size bytes are in the uplink's queue. It runs arrive at the other end when they are there.
func (e *end) carry(size int, arrive, written func()) {
	w, to := e.s.w, e.other
	e.free = max(e.free, w.time.now) + time.Duration(float64(size)/w.scenario.LinkRate*float64(time.Second))
	free := e.free
	w.net.uplinks[e.p.m.number].send(&e.flow, size, func(wait time.Duration) {
		to.last = max(to.last, max(free, w.time.now+wait)+w.net.delay(e.p.m, to.p.m))
		w.time.after(to.last-w.time.now, func() {
			to.held = append(to.held, arrive)
			to.p.deliver(to.flush)
		})
		if written != nil {
			e.p.after(free-w.time.now, written)
		}
	})
}

// flush handles the data that has arrived, unless the link to this end is cut.
func (e *end) flush() {
	for len(e.held) > 0 && e.started && !e.s.dead && !e.s.w.net.cut(e.other.p.m, e.p.m) {
		arrive := e.held[0]
		e.held = e.held[1:]
		arrive()
	}
}

// Close resets the stream.
func (e *end) Close() { e.s.reset() }

// reset ends the stream. Both sides are notified if they still run.
func (s *stream) reset() {
	if s.dead {
		return
	}
	s.dead = true
	for _, e := range s.ends {
		e.flow.drop()
		if e.ended != nil {
			e.p.after(0, func() { e.ended(errReset) })
		}
	}
}
