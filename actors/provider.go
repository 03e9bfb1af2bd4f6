package actors

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	maxSessions    = 16              // limit of the sync sessions that are served at once
	memberSessions = 12              // part of maxSessions that is reserved for configured members
	sessionIdle    = 2 * time.Minute // maximum time without a frame from the requester
	busyRetry      = time.Second     // time after which a refused requester may return
	startUnsent    = 32 << 10        // limit of a session's unsent bytes while its rate is unknown
	maxUnsent      = 4 << 20
	maxQueued      = connQueue / 2          // limit of a session's unsent blocks, which may be tiny
	unsentTime     = 400 * time.Millisecond // limit of a session's unsent bytes, as time at its rate
)

// Messages to the provider.
type (
	// sessionOpened: a peer opened a sync stream.
	sessionOpened struct {
		peer codec.PeerID
		conn Conn
	}
	sessionFrame struct {
		s     *session
		frame Frame
	}
	// rateChanged sets the limit of the bytes served per second; 0: no limit.
	rateChanged struct{ bytesPerSec int64 }
)

var providerFrames = []codec.FrameType{codec.TypeAvailabilityRequest, codec.TypeFetch, codec.TypeExtend, codec.TypeTrim, codec.TypeCancel}

// provider is the actor that serves blocks from the ledger. It reads only sealed
// blocks, so it never blocks consensus.
type provider struct {
	// set once
	env
	offer  func(codec.AvailabilityRequest) codec.AvailabilityReply
	named  *atomic.Pointer[codec.Checkpoint] // what offers say of checkpoint
	member func(codec.PeerID) bool
	may    func(codec.PeerID) bool // the peer has the right to catch up

	// owned by the actor
	checkpoints []*servedCheckpoint // the newest is the last
	stopTidy    func()              // stops the timer for tidy; may be nil
	sessions    []*session          // in round-robin order
	turn        int
	bucket      bucket
	wake        func() // stops the timer that waits for the rate limit; nil: none
}

// servedCheckpoint is a checkpoint that members can fetch.
type servedCheckpoint struct {
	*state.Checkpoint
	usedAt time.Time     // when it was made, or last read
	spare  time.Duration // see spaceWanted; 0: none has come
}

// session is the stream of one requester.
type session struct {
	peer   codec.PeerID
	conn   Conn
	closed bool
	busy   bool  // over the limits: every Fetch is refused
	unsent int64 // bytes that the stream has not written yet
	queued int   // blocks and groups of leaves among these bytes
	rate   rateMeter

	lease  catchup.Served
	last   uint64 // greatest lease number so far
	leaves map[uint64]bool
}

func (p *provider) Receive(m any) {
	switch m := m.(type) {
	case sessionOpened:
		p.opened(m)
	case sessionFrame:
		if !m.s.closed {
			p.frame(m.s, m.frame)
		}
		m.frame.Done()
	case checkpointMade:
		p.replace(m.Checkpoint)
	case spaceWanted:
		for _, c := range p.checkpoints {
			c.spare = m.rest
		}
		p.tidy()
	case rateChanged:
		p.stopWait() // the timer is based on the old rate
		p.bucket.setRate(p.sched.Now(), m.bytesPerSec)
	case run:
		m()
	case stopping:
		p.stopWait()
		for _, s := range p.sessions {
			s.conn.Close()
		}
		for _, c := range p.checkpoints {
			_ = c.Close() // it was only read
		}
		return
	}
	p.pump()
}

const (
	// checkpointRest is how long a checkpoint stays after its last use. Its files keep rows on the disk that
	// have changed.
	checkpointRest = 10 * time.Minute
	// replacedRest is how long a replaced checkpoint stays after its last use. A member may still be fetching it.
	replacedRest = time.Minute
	// spareRest replaces both when the disk needs the space.
	spareRest = 10 * time.Second
	// preparedRest replaces spareRest if no member has asked for the checkpoint.
	preparedRest = 2 * time.Second
	// maxCheckpoints is how many are kept: the newest, and those that were read last.
	maxCheckpoints = 3
)

// replace replaces the checkpoint that members begin to fetch. If next is nil, the log does not continue the
// old ones any more.
func (p *provider) replace(next *state.Checkpoint) {
	if next == nil {
		for _, c := range slices.Clone(p.checkpoints) {
			p.discard(c)
		}
	} else {
		if len(p.checkpoints) == maxCheckpoints {
			p.discard(slices.MinFunc(p.checkpoints, func(a, b *servedCheckpoint) int { return a.usedAt.Compare(b.usedAt) }))
		}
		p.checkpoints = append(p.checkpoints, &servedCheckpoint{Checkpoint: next, usedAt: p.sched.Now()})
	}
	p.tidy()
}

func (p *provider) discard(c *servedCheckpoint) {
	if err := c.Discard(); err != nil {
		p.log.Warn("an old checkpoint was not deleted", "index", uint64(c.Index), "err", err)
	}
	p.checkpoints = slices.DeleteFunc(p.checkpoints, func(other *servedCheckpoint) bool { return other == c })
}

// tidy discards the checkpoints that were not used for a while.
func (p *provider) tidy() {
	named, next := codec.Checkpoint{}, checkpointRest
	for i, c := range slices.Backward(slices.Clone(p.checkpoints)) {
		rest := replacedRest
		if c.spare != 0 {
			rest = c.spare
		} else if i == len(p.checkpoints)-1 {
			rest = checkpointRest
		}
		if rest -= p.sched.Now().Sub(c.usedAt); rest <= 0 {
			p.discard(c)
			continue
		}
		next = min(next, rest)
		if named.Index == 0 {
			named = c.Checkpoint.Checkpoint
		}
	}
	p.named.Store(&named)
	if p.stopTidy != nil {
		p.stopTidy()
	}
	if len(p.checkpoints) > 0 {
		p.stopTidy = p.after(next, p.tidy)
	}
}

// source has blocks, or pages, and their tree.
type source interface {
	Encoded(number uint64, buf *[]byte) ([]byte, error)
	Leaves(from, to uint64) ([]codec.Hash, error)
	Range(from, to uint64) ([]codec.Hash, error)
}

// use returns the checkpoint at an index, or nil.
func (p *provider) use(at codec.Index) *state.Checkpoint {
	for _, c := range p.checkpoints {
		if c.Index == at {
			c.usedAt = p.sched.Now()
			return c.Checkpoint
		}
	}
	return nil
}

// source returns what a lease is served from, and how many blocks that has.
func (p *provider) source(l *catchup.Served) (source, uint64, error) {
	if l.Checkpoint == 0 {
		return p.ledger, p.ledger.Head().Blocks, nil
	}
	if c := p.use(l.Checkpoint); c != nil {
		return c, c.Pages, nil
	}
	return nil, 0, codec.ErrUnavailable
}

// review ends the sessions of peers that have lost the right to catch up.
func (p *provider) review() {
	for _, s := range slices.Clone(p.sessions) {
		if !p.may(s.peer) {
			p.remove(s)
		}
	}
}

func (p *provider) opened(m sessionOpened) {
	if !p.may(m.peer) {
		m.conn.Close()
		return
	}
	for _, s := range p.sessions {
		if s.peer == m.peer { // a peer's new stream replaces its old one
			p.remove(s)
			break
		}
	}
	s := &session{peer: m.peer, conn: m.conn, busy: p.full(m.peer), leaves: map[uint64]bool{}}
	s.conn.Start(sessionIdle, providerFrames,
		func(f Frame) { p.send(sessionFrame{s, f}) },
		func(error) { p.post(func() { p.remove(s) }) })
	p.sessions = append(p.sessions, s)
	p.counters.add(func(c *Counts) { c.Served.Sessions++ })
	p.sendOffer(s, codec.AvailabilityRequest{})
}

// full reports whether one more session, for this peer, would exceed the limits.
func (p *provider) full(peer codec.PeerID) bool {
	served, strangers := 0, 0
	for _, s := range p.sessions {
		if s.busy {
			continue
		}
		served++
		if !p.member(s.peer) {
			strangers++
		}
	}
	return served >= maxSessions || !p.member(peer) && strangers >= maxSessions-memberSessions
}

func (p *provider) remove(s *session) {
	if s.closed {
		return
	}
	s.closed = true
	s.conn.Close()
	p.addUnsent(s, -s.unsent)
	p.closeLease(s)
	p.counters.add(func(c *Counts) { c.Served.Sessions-- })
	p.sessions = slices.DeleteFunc(p.sessions, func(other *session) bool { return other == s })
}

func (p *provider) sendOffer(s *session, req codec.AvailabilityRequest) {
	reply := p.offer(req)
	p.answer(s, &reply)
}

func (p *provider) answer(s *session, m codec.Message) {
	if err := s.conn.Send(m, nil); err != nil {
		p.log.Debug("sync session given up", "peer", s.peer, "err", err)
		p.remove(s)
	}
}

func (p *provider) frame(s *session, f Frame) {
	if !p.may(s.peer) {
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
		if err = codec.Decode(f.Body, &m); err == nil && s.lease.Is(m.Lease) {
			err = s.lease.Extend(m)
		}
	case codec.TypeTrim:
		var m codec.Trim
		if err = codec.Decode(f.Body, &m); err == nil && s.lease.Is(m.Lease) {
			err = s.lease.Trim(m)
		}
	case codec.TypeCancel:
		var m codec.Cancel
		if err = codec.Decode(f.Body, &m); err == nil && s.lease.Is(m.Lease) {
			p.end(s, codec.EndCancelled)
		}
	}
	if err != nil {
		p.log.Warn("a peer broke the sync protocol", "peer", s.peer, "err", err)
		p.end(s, codec.EndRefused)
	}
}

var errLease = errors.New("a Fetch while a lease is open, or a lease number that was used")

func (p *provider) fetch(s *session, m codec.Fetch) {
	if s.lease.Open || m.Lease <= s.last {
		p.log.Warn("a peer broke the sync protocol", "peer", s.peer, "err", errLease)
		p.refuse(s, m.Lease)
		return
	}
	s.busy = s.busy && p.full(s.peer)
	s.last, s.lease = m.Lease, catchup.Serve(m)
	clear(s.leaves)
	p.counters.add(func(c *Counts) { c.Served.Leases++ })
	if s.busy {
		p.counters.add(func(c *Counts) { c.Served.Busy++ })
		p.end(s, codec.EndBusy)
	}
}

// closeLease marks the lease as ended, if it is open.
func (p *provider) closeLease(s *session) {
	if s.lease.Open {
		s.lease.Open = false
		p.counters.add(func(c *Counts) {
			c.Served.Leases--
			c.Served.Ended++
		})
	}
}

// addUnsent counts bytes that were given to the stream. A negative size says that they
// were written.
func (p *provider) addUnsent(s *session, size int64) {
	s.unsent += size
	p.counters.add(func(c *Counts) { c.Served.Unsent += size })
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
		now = p.offer(codec.AvailabilityRequest{})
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
	p.closeLease(s)
	p.answer(s, m)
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
				p.wake = p.after(wait, func() { p.wake = nil })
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
	if _, _, more := s.lease.Next(); !more {
		return s.lease.Open && s.unsent == 0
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

// serve writes one block or the leaves of one group to the stream, or ends the lease.
// If the rate limit does not allow the block yet, serve returns how long it must wait.
func (p *provider) serve(s *session) (wait time.Duration) {
	number, proved, ok := s.lease.Next()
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
	buf := readBuffers.Get().(*[]byte)
	from, _, err := p.source(&s.lease)
	var block []byte
	if err == nil {
		block, err = from.Encoded(number, buf)
	}
	if err != nil {
		readBuffers.Put(buf)
		p.log.Debug("a block that was asked for is not here", "block", number, "err", err)
		p.end(s, codec.EndUnavailable)
		return 0
	}
	size := int64(len(block))
	if wait := p.bucket.wait(p.sched.Now(), size); wait > 0 {
		readBuffers.Put(buf)
		return wait
	}
	if err := s.conn.SendBlock(OutBlock{Lease: s.lease.Number, Number: number, Data: block, buf: buf, Zstd: s.lease.Zstd}, p.written(s, size)); err != nil {
		p.remove(s)
		return 0
	}
	s.lease.Advance(number)
	p.counters.add(func(c *Counts) { c.Served.Blocks++ })
	p.count(s, size)
	return 0
}

// count counts bytes that were given to the stream.
func (p *provider) count(s *session, size int64) {
	s.rate.begin(p.sched.Now())
	s.queued++
	p.addUnsent(s, size)
	p.counters.add(func(c *Counts) { c.Served.Bytes += uint64(size) })
	p.bucket.take(size)
}

// written returns the function that the stream's writer calls when it has written size
// bytes.
func (p *provider) written(s *session, size int64) func() {
	return func() {
		p.post(func() {
			if !s.closed {
				s.queued--
				p.addUnsent(s, -size)
				s.rate.add(p.sched.Now(), size, s.unsent == 0)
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
		p.log.Warn("leaves could not be read", "block", group*codec.ProofGroup, "err", err)
		p.end(s, codec.EndUnavailable)
		return false
	}
	s.leaves[group] = true
	bytes := int64(len(m.Leaves)+len(m.Left)+len(m.Right)) * int64(len(codec.Hash{}))
	if err := s.conn.Send(m, p.written(s, bytes)); err != nil {
		p.remove(s)
		return false
	}
	p.count(s, bytes)
	return true
}
