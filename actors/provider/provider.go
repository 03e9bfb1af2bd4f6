// Package provider has the actor that serves blocks and pages to peers that catch up. It is the other end of their fetch
// actors. It reads only sealed blocks and checkpoints, so it never holds up Raft.
//
// The mailbox has at most stream.MaxUnhandled frames of each stream, and a message for each write, which a session's
// limit of unsent bytes bounds.
package provider

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/diff"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	maxSessions    = 16              // limit of the sync sessions that are served at once
	memberSessions = 12              // part of maxSessions that is reserved for configured members
	sessionIdle    = 2 * time.Minute // maximum time without a frame from the requester
	busyRetry      = time.Second     // time after which a refused requester may return
	startUnsent    = 32 << 10        // limit of a session's unsent bytes while its rate is unknown
	maxUnsent      = 4 << 20
	maxQueued      = stream.MaxQueued / 2   // limit of a session's unsent blocks, which may be tiny
	unsentTime     = 400 * time.Millisecond // limit of a session's unsent bytes, as time at its rate
)

// Messages to the provider. Those about checkpoints are in checkpoints.go.
type (
	// StreamOpened says that a peer has opened a sync stream.
	StreamOpened struct {
		Peer codec.PeerID
		Conn stream.Conn
	}
	// RateChanged sets the limit of the bytes served per second; 0: no limit.
	RateChanged struct{ BytesPerSec int64 }
	// RightsChanged says that peers may have lost the right to catch up. Their sessions end.
	RightsChanged struct{}

	sessionFrame struct {
		s     *session
		frame stream.Frame
	}
)

// Config configures the provider. Its functions must return at once.
type Config struct {
	BytesPerSec int64 // see RateChanged
	Offer       func(codec.AvailabilityRequest) codec.AvailabilityReply
	IsMember    func(codec.PeerID) bool
	MayFetch    func(codec.PeerID) bool           // reports whether a peer has the right to catch up
	Digests     func(group uint64) []codec.Digest // see state.State.Digests; it may read the disk
	Replicas    Replicas
}

// Counts counts what this node served to peers that catch up.
type Counts struct {
	Blocks   uint64
	Bytes    uint64 // blocks, leaves, outlines and patches, before compression
	Ended    uint64 // leases that ended
	Busy     uint64 // leases that were refused because too many are served
	Sessions int64  // streams of peers now
	Leases   int64  // open leases now
	Unsent   int64  // bytes queued in streams now
}

// Actor is what others have of the provider: its address, and what it publishes. Any goroutine may use it.
type Actor struct {
	actor.Address
	offered atomic.Pointer[[]codec.Checkpoint] // the newest is the first
	counts  actor.Counter[Counts]
}

// Start starts the actor.
func (a *Actor) Start(env actor.Env, cfg Config) {
	p := newProvider(a, env, cfg)
	p.Spawn(&a.Address, "provider", p, env.Fail)
}

// Checkpoint returns the newest checkpoint that members can fetch. Its index is 0 if there is none.
func (a *Actor) Checkpoint() (c codec.Checkpoint) {
	if offered := a.offered.Load(); offered != nil && len(*offered) > 0 {
		c = (*offered)[0]
	}
	return c
}

// Holds reports whether peers can fetch a checkpoint, which need not be the newest.
func (a *Actor) Holds(c codec.Checkpoint) bool {
	offered := a.offered.Load()
	return offered != nil && slices.Contains(*offered, c)
}

// Counts returns the present counts.
func (a *Actor) Counts() Counts { return a.counts.Read() }

// provider is the actor itself.
type provider struct {
	actor.Env
	cfg    Config
	counts *actor.Counter[Counts]

	checkpoints checkpoints
	sessions    []*session // in round-robin order
	turn        int
	bucket      bucket
	wake        func() // stops the timer that waits for the rate limit; nil: none
}

func newProvider(a *Actor, env actor.Env, cfg Config) *provider {
	p := &provider{Env: env, cfg: cfg, counts: &a.counts}
	p.checkpoints = checkpoints{env: &p.Env, offered: &a.offered}
	p.bucket.setRate(env.Sched.Now(), cfg.BytesPerSec)
	return p
}

// session is the stream of one requester.
type session struct {
	peer    codec.PeerID
	conn    stream.Conn
	closed  bool
	replica bool  // the peer is one
	busy    bool  // over the limits: every Fetch is refused
	unsent  int64 // bytes that the stream has not written yet
	queued  int   // blocks and groups of leaves among these bytes
	rate    rateMeter

	lease    catchup.Served
	last     uint64 // greatest lease number so far
	leaves   map[uint64]bool
	outlines diff.Sender
}

func (p *provider) Receive(m any) {
	switch m := m.(type) {
	case StreamOpened:
		p.opened(m)
	case sessionFrame:
		if !m.s.closed {
			p.frame(m.s, m.frame)
		}
		m.frame.Done()
	case RightsChanged:
		p.review()
	case CheckpointMade:
		p.checkpoints.add(m.Checkpoint)
	case CheckpointsOutdated:
		p.checkpoints.discardAll()
	case SpaceWanted:
		p.checkpoints.shorten(m.MaxIdle)
	case ReadLeaves:
		p.checkpoints.readLeaves(m)
	case ReadPage:
		p.checkpoints.readPage(m)
	case RateChanged:
		p.stopWait() // the timer is based on the old rate
		p.bucket.setRate(p.Sched.Now(), m.BytesPerSec)
	case actor.Callback:
		m.Run()
	case actor.Stopping:
		p.stopWait()
		for _, s := range p.sessions {
			s.conn.Close()
		}
		p.checkpoints.close()
		return
	}
	p.pump()
}

// review ends the sessions of peers that have lost the right to catch up.
func (p *provider) review() {
	for _, s := range slices.Clone(p.sessions) {
		if !p.cfg.MayFetch(s.peer) {
			p.remove(s)
		}
	}
}

func (p *provider) opened(m StreamOpened) {
	if !p.cfg.MayFetch(m.Peer) {
		m.Conn.Close()
		return
	}
	for _, s := range p.sessions {
		if s.peer == m.Peer { // a peer's new stream replaces its old one
			p.remove(s)
			break
		}
	}
	s := &session{peer: m.Peer, conn: m.Conn, replica: p.cfg.Replicas.Is != nil && p.cfg.Replicas.Is(m.Peer), leaves: map[uint64]bool{}}
	s.busy = p.full(s)
	s.conn.Start(sessionIdle, stream.ProviderFrames,
		func(f stream.Frame) { p.Address().Send(sessionFrame{s, f}) },
		func(error) { p.Post(func() { p.remove(s) }) })
	p.sessions = append(p.sessions, s)
	p.counts.Add(func(c *Counts) { c.Sessions++ })
	p.sendOffer(s, codec.AvailabilityRequest{})
}

// full reports whether it would exceed the limits to serve one more session.
func (p *provider) full(next *session) bool {
	if next.replica {
		return p.cfg.Replicas.full(p.sessions, next.peer)
	}
	served, strangers := 0, 0
	for _, s := range p.sessions {
		if s.busy || s.replica {
			continue
		}
		served++
		if !p.cfg.IsMember(s.peer) {
			strangers++
		}
	}
	return served >= maxSessions || !p.cfg.IsMember(next.peer) && strangers >= maxSessions-memberSessions
}

func (p *provider) remove(s *session) {
	if s.closed {
		return
	}
	s.closed = true
	s.conn.Close()
	p.addUnsent(s, -s.unsent)
	p.closeLease(s, codec.EndCancelled)
	p.counts.Add(func(c *Counts) { c.Sessions-- })
	p.sessions = slices.DeleteFunc(p.sessions, func(other *session) bool { return other == s })
}

func (p *provider) sendOffer(s *session, req codec.AvailabilityRequest) {
	reply := p.offer(s, req)
	p.answer(s, &reply)
}

// offer returns the offer for a session. A replica's mark asks for no checkpoint, but names the one that it fetches.
func (p *provider) offer(s *session, req codec.AvailabilityRequest) codec.AvailabilityReply {
	if !s.replica {
		return p.cfg.Offer(req)
	}
	wanted := p.checkpoints.use(req.Mark)
	req.Mark = 0
	reply := p.cfg.Offer(req)
	if reply.Held = p.cfg.Replicas.limit(reply.Held); wanted != nil {
		reply.Checkpoint = wanted.Checkpoint
	}
	return reply
}

func (p *provider) answer(s *session, m codec.Message) {
	if err := s.conn.Send(m, nil); err != nil {
		p.Logger.Debug("sync session given up", "peer", s.peer, "err", err)
		p.remove(s)
	}
}

func (p *provider) frame(s *session, f stream.Frame) {
	if !p.cfg.MayFetch(s.peer) {
		p.remove(s) // its invitation has ended
		return
	}
	var err error
	switch f.Kind {
	case codec.TypeAvailabilityRequest:
		var m codec.AvailabilityRequest
		if err = codec.Decode(f.Body, &m); err == nil {
			p.sendOffer(s, m)
		}
	case codec.TypeFetch:
		var m codec.Fetch
		if err = codec.Decode(f.Body, &m); err == nil {
			p.fetch(s, m)
		}
	case codec.TypeExtend:
		var m codec.Extend
		if err = codec.Decode(f.Body, &m); err == nil {
			err = p.extend(s, m)
		}
	case codec.TypeTrim:
		var m codec.Trim
		if err = codec.Decode(f.Body, &m); err == nil && s.lease.Is(m.Lease) {
			err = s.lease.Trim(m)
		}
	case codec.TypeWantRows:
		var m codec.WantRows
		if err = codec.Decode(f.Body, &m); err == nil && s.lease.Is(m.Lease) {
			err = s.outlines.Want(m)
		}
	case codec.TypeCancel:
		var m codec.Cancel
		if err = codec.Decode(f.Body, &m); err == nil && s.lease.Is(m.Lease) {
			p.end(s, codec.EndCancelled)
		}
	}
	if err != nil {
		p.Logger.Warn("a peer broke the sync protocol", "peer", s.peer, "err", err)
		p.end(s, codec.EndRefused)
	}
}

var errLease = errors.New("a Fetch while a lease is open, or a lease number that was used")

func (p *provider) fetch(s *session, m codec.Fetch) {
	if s.lease.Open || m.Lease <= s.last {
		p.Logger.Warn("a peer broke the sync protocol", "peer", s.peer, "err", errLease)
		p.refuse(s, m.Lease)
		return
	}
	s.busy = s.busy && p.full(s)
	refused := s.busy || s.replica && p.cfg.Replicas.crowds(p.sessions)
	s.last, s.lease = m.Lease, catchup.Serve(m)
	clear(s.leaves)
	p.counts.Add(func(c *Counts) { c.Leases++ })
	if refused {
		p.counts.Add(func(c *Counts) { c.Busy++ })
		p.end(s, codec.EndBusy)
	}
}

// extend adds to the lease. Socket buffers may take a whole lease at once, so its End can leave long before its blocks arrive.
func (p *provider) extend(s *session, m codec.Extend) error {
	reopens := s.lease.Reopens(m)
	if !reopens && !s.lease.Is(m.Lease) {
		return nil
	}
	err := s.lease.Extend(m)
	if err == nil && reopens {
		p.counts.Add(func(c *Counts) { c.Leases++ })
	}
	return err
}

// closeLease marks the lease as ended.
func (p *provider) closeLease(s *session, reason codec.EndReason) {
	if s.lease.Open {
		s.outlines.Reset()
		p.counts.Add(func(c *Counts) {
			c.Leases--
			c.Ended++
		})
	}
	s.lease.End(reason)
}

// addUnsent counts bytes that were given to the stream. A negative size says that they
// were written.
func (p *provider) addUnsent(s *session, size int64) {
	s.unsent += size
	p.counts.Add(func(c *Counts) { c.Unsent += size })
}

// refuse answers a Fetch that breaks the protocol. It ends the open lease and the
// requested one.
func (p *provider) refuse(s *session, number uint64) {
	if s.lease.Open {
		p.end(s, codec.EndRefused)
	}
	if s.lease.Number != number {
		s.lease = catchup.Served{Number: number}
		p.end(s, codec.EndRefused)
	}
}

// end closes the lease with an End, which includes this node's present blocks.
func (p *provider) end(s *session, reason codec.EndReason) {
	l := &s.lease
	var now codec.AvailabilityReply
	if l.Checkpoint == 0 {
		now = p.offer(s, codec.AvailabilityRequest{})
	} else if from, pages, err := p.source(l); err == nil {
		now.Held, now.Head = []codec.BlockRange{{To: pages}}, codec.Head{Blocks: pages, Root: from.(*state.Checkpoint).Root}
	}
	m := &codec.End{
		Lease: l.Number, Seq: l.Seq, Sent: l.Sent, Last: l.Last, Reason: reason,
		Held: now.Held, Head: now.Head, Horizon: now.Horizon, Digest: now.Digest,
	}
	if reason == codec.EndBusy {
		m.RetryAfter = uint64(busyRetry.Milliseconds())
	}
	p.closeLease(s, reason)
	p.answer(s, m)
}
