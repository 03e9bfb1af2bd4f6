package actortest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// Peer serves a log on sync streams, and records violations of the protocol.
type Peer struct {
	ID  codec.PeerID
	Log *Log

	mu     sync.Mutex
	Head   int  // number of its blocks
	Leader bool // it claims to lead
	Mute   bool // it makes offers, but never serves
	Rate   int  // bytes/s; 0: no limit
	Forge  bool // it sends leaves that do not prove
	Flip   bool // each block that it serves has a flipped bit
	Rebel  *Log // it states the roots of this log instead, if set

	Streams  int
	Served   int // number of blocks
	Fetches  []uint64
	Faults   []string
	ShutDown bool // its streams end at the next message, and none can be opened
}

// Set lets f change the peer while it serves.
func (p *Peer) Set(f func(*Peer)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f(p)
}

// Get lets f read the peer while it serves.
func (p *Peer) Get(f func(*Peer) int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return f(p)
}

// Offer returns what the peer has, with the roots at some sizes.
func (p *Peer) Offer(nonce uint64, sizes []uint64) codec.AvailabilityReply {
	p.mu.Lock()
	defer p.mu.Unlock()
	log := p.Log
	if p.Rebel != nil {
		log = p.Rebel
	}
	r := codec.AvailabilityReply{Nonce: nonce, Head: log.Head(p.Head), Leader: p.Leader, Voter: true}
	if p.Head > 0 {
		r.Held = []codec.BlockRange{{To: uint64(p.Head)}}
	}
	for _, n := range sizes {
		if n <= uint64(p.Head) {
			r.Roots = append(r.Roots, codec.SizedRoot{Blocks: n, Root: log.Tree[n]})
		}
	}
	return r
}

// Received is a frame that a peer read.
type Received struct {
	Kind codec.FrameType
	Body []byte
}

// Frames reads frames until the stream ends.
func Frames(s io.Reader, allowed ...codec.FrameType) <-chan Received {
	out := make(chan Received, 64)
	go func() {
		defer close(out)
		for {
			kind, body, err := codec.ReadFrame(s, nil, allowed...)
			if err != nil {
				return
			}
			out <- Received{kind, body}
		}
	}()
	return out
}

// Write writes a frame, unless the stream has ended.
func Write(s io.Writer, m codec.Message) {
	frame, err := codec.AppendFrame(nil, m)
	if err != nil {
		panic(err)
	}
	_, _ = s.Write(frame)
}

// Serve serves a stream until it ends.
func (p *Peer) Serve(s stream.Stream) {
	defer func() { _ = s.Reset() }()
	in := Frames(s, stream.ProviderFrames...)
	defer func() {
		_ = s.Reset()
		for range in { // let the reader end
		}
	}()
	first := p.Offer(0, nil)
	Write(s, &first)
	var l catchup.Served
	for {
		p.mu.Lock()
		serving, down := l.Open && !p.Mute, p.ShutDown
		p.mu.Unlock()
		if down {
			return
		}
		var (
			f  Received
			ok bool
		)
		if serving {
			select {
			case f, ok = <-in:
			default:
				p.step(s, &l)
				continue
			}
		} else {
			f, ok = <-in
		}
		if !ok {
			return
		}
		p.handle(s, &l, f)
	}
}

func (p *Peer) handle(s stream.Stream, l *catchup.Served, f Received) {
	var err error
	switch f.Kind {
	case codec.TypeAvailabilityRequest:
		var m codec.AvailabilityRequest
		err = codec.Decode(f.Body, &m)
		r := p.Offer(m.Nonce, m.Sizes)
		Write(s, &r)
	case codec.TypeFetch:
		var m codec.Fetch
		err = codec.Decode(f.Body, &m)
		p.Set(func(p *Peer) {
			if l.Open || m.Lease <= l.Number {
				p.Faults = append(p.Faults, "a Fetch on an open lease, or a number that was used")
			}
			p.Fetches = append(p.Fetches, m.Lease)
		})
		*l = catchup.Serve(m)
	case codec.TypeExtend:
		var m codec.Extend
		if err = codec.Decode(f.Body, &m); l.Is(m.Lease) {
			err = errors.Join(err, l.Extend(m))
		}
	case codec.TypeTrim:
		var m codec.Trim
		if err = codec.Decode(f.Body, &m); l.Is(m.Lease) {
			err = errors.Join(err, l.Trim(m))
		}
	case codec.TypeCancel:
		var m codec.Cancel
		if err = codec.Decode(f.Body, &m); l.Is(m.Lease) {
			p.end(s, l, codec.EndCancelled)
		}
	}
	if err != nil {
		p.Set(func(p *Peer) { p.Faults = append(p.Faults, err.Error()) })
	}
}

func (p *Peer) end(s stream.Stream, l *catchup.Served, reason codec.EndReason) {
	l.Open = false
	now := p.Offer(0, nil)
	Write(s, &codec.End{Lease: l.Number, Seq: l.Seq, Sent: l.Sent, Last: l.Last, Reason: reason, Held: now.Held, Head: now.Head})
}

// step serves one block, after the leaves of its group.
func (p *Peer) step(s stream.Stream, l *catchup.Served) {
	number, proved, ok := l.Next()
	if !ok {
		p.end(s, l, l.Done())
		return
	}
	if l.Tree > 0 && !proved {
		p.prove(s, l, number)
	}
	if l.LeavesOnly {
		l.Pass(proved)
		return
	}
	p.mu.Lock()
	head, rate, flip := p.Head, p.Rate, p.Flip
	p.Served++
	p.mu.Unlock()
	if number >= uint64(head) {
		p.end(s, l, codec.EndUnavailable)
		return
	}
	data := p.Log.Blocks[number]
	if flip {
		data = slices.Clone(data)
		data[0] ^= 1
	}
	if rate > 0 {
		time.Sleep(time.Duration(len(data)) * time.Second / time.Duration(rate)) // in a bubble
	}
	Write(s, &codec.Blocks{Lease: l.Number, Number: number, Data: data})
	l.Advance(number)
}

// prove sends a group's leaves with its first block, or again.
func (p *Peer) prove(s stream.Stream, l *catchup.Served, number uint64) {
	group := number / codec.ProofGroup
	if number%codec.ProofGroup > 0 && l.Sent > 0 && l.Last/codec.ProofGroup == group {
		return
	}
	m := p.Log.Leaves(l.Tree, group)
	m.Lease = l.Number
	if p.Forge {
		m.Leaves[0][0] ^= 1
	}
	Write(s, m)
}

// RequireNoFaults fails the test if the peer has seen a violation of the protocol.
func (p *Peer) RequireNoFaults(t *testing.T) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	require.Empty(t, p.Faults, "peer %s", p.ID)
}

// Peers returns peers that have n blocks of a log. The first one leads.
func Peers(log *Log, count, n int) []*Peer {
	out := make([]*Peer, count)
	for i := range out {
		out[i] = &Peer{ID: codec.PeerID(fmt.Sprint("peer-", i)), Log: log, Head: n, Leader: i == 0, Rate: 4 << 20}
	}
	return out
}

// Open opens a sync stream to the peer, unless that is shut down.
func (p *Peer) Open() (stream.Stream, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ShutDown {
		return nil, ErrNoNetwork
	}
	p.Streams++
	ours, theirs := StreamPair(1 << 20)
	go p.Serve(theirs)
	return ours, nil
}

// IsDown returns ShutDown.
func (p *Peer) IsDown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ShutDown
}
