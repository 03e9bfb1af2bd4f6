// Package fetch has the fetch actor. A catch-up has one for each remote peer. The actor owns the sync stream to its peer, and
// keeps one request in flight: while a lease is open, further Fetches wait in order.
//
// The coordinator sends it the frames for the peer: codec.AvailabilityRequest, Fetch, Extend, Trim and Cancel. The actor
// decompresses and hashes each block that arrives, and passes it on. The coordinator's plan verifies the block by its hash.
// If a lease allows outlines, the actor builds its pages from old rows and the peer's patches; see package diff.
//
// The mailbox has the plan's commands, and at most stream.MaxUnhandled frames. Then the stream's reader waits.
package fetch

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	cancelTimeout = 3 * time.Second  // from Cancel, or the last frame after it, to End; then the stream is reset
	cancelMost    = 10 * time.Second // maximum time from Cancel to End
)

// Messages to the coordinator, besides catchup.LeaseEnded. It must call Done, which lets the stream's reader continue.
type (
	// Offered has a peer's offer.
	Offered struct {
		Peer  codec.PeerID
		Reply codec.AvailabilityReply
		Done  func()
	}
	// BlockArrived has a block of the open lease, with its hash.
	BlockArrived struct {
		catchup.BlockArrived
		Done func()
	}
	// LeavesArrived has the hashes that prove a group of blocks.
	LeavesArrived struct {
		catchup.LeavesArrived
		Done func()
	}
	// StreamReset says that the stream has ended, and a lease with it. Lease is 0 if none was open.
	StreamReset struct {
		catchup.StreamReset
		Err error
	}
)

// Config configures a fetch actor.
type Config struct {
	Peer         codec.PeerID
	Coordinator  *actor.Address
	Uncompressed bool                                       // never ask for compressed blocks
	OldRows      state.OldRows                              // for leases that allow outlines
	Guess        func(group uint64, digests []codec.Digest) // see state.State.Guess
	Stray        *atomic.Uint64                             // counts frames that belong to no open lease. As messages, they could fill a mailbox
	Panicked     func(error)                                // gets a panic, which ends this actor alone
}

// Start starts a fetch actor at an address. It opens its stream with the first message.
func Start(at *actor.Address, env actor.Env, cfg Config) {
	f := &fetcher{Env: env, cfg: cfg}
	f.Spawn(at, "fetcher", f, cfg.Panicked)
}

var errCancelOverdue = errors.New("the peer did not end a lease that was cancelled")

// streamFrame is a frame of the fetcher's stream with the number gen.
type streamFrame struct {
	gen   uint64
	frame stream.Frame
}

// fetcher is the fetch actor.
type fetcher struct {
	actor.Env
	cfg Config

	gen         uint64 // number of the stream
	conn        stream.Conn
	opening     func()          // cancels the attempt to open a stream; nil: there is none
	lease       uint64          // the open lease; 0: idle
	reopenSeq   uint64          // number of its last Extend with Reopen; 0: none
	heard       time.Time       // time of the last frame
	unsent      []codec.Message // messages that wait for the stream
	waiting     []codec.Fetch   // Fetches that wait for the end of the lease
	compression compression
	compressor  stream.Compressor
	builder     builder // of the open lease
}

func (f *fetcher) Receive(m any) {
	switch m := m.(type) {
	case codec.AvailabilityRequest:
		f.write(&m)
	case codec.Fetch:
		if f.lease != 0 {
			f.waiting = append(f.waiting, m)
		} else {
			f.begin(m)
		}
	case codec.Extend:
		if f.changes(m.Lease) {
			if m.Reopen = f.Network.Version(f.cfg.Peer) >= codec.LinkVersion; m.Reopen {
				f.reopenSeq = m.Seq
			}
			f.builder.asked(m.Ranges)
			m.Zstd = f.asks()
			f.write(&m)
		}
	case codec.Trim:
		if f.changes(m.Lease) {
			f.write(&m)
		}
	case codec.Cancel:
		f.cancel(m.Lease)
	case streamFrame:
		if m.gen != f.gen || f.lease == 0 && m.frame.Kind != codec.TypeAvailabilityReply {
			f.cfg.Stray.Add(1)
			m.frame.Done()
		} else {
			f.frame(m.frame)
		}
	case actor.Callback:
		m.Run()
	case actor.Stopping:
		if f.opening != nil {
			f.opening()
		}
		if f.conn != nil {
			f.conn.Close()
		}
	}
}

// changes reports whether a change of a lease goes to the peer. Otherwise the coordinator learns from the End that the lease
// has ended without it. A lease on a superseded stream runs out, so that the next one takes the better path.
func (f *fetcher) changes(lease uint64) bool { return lease == f.lease && !stream.Superseded(f.conn) }

func (f *fetcher) begin(m codec.Fetch) {
	if stream.Superseded(f.conn) {
		f.conn.Close()
		f.conn = nil
		f.gen++
	}
	f.lease, f.reopenSeq, f.builder = m.Lease, 0, builder{allowed: m.Outlines}
	f.builder.asked(m.Ranges)
	m.Zstd = f.asks()
	f.write(&m)
}

// asks is called for each request for blocks. It reports whether they are wanted compressed.
func (f *fetcher) asks() (compressed bool) {
	if !f.cfg.Uncompressed {
		f.compression.waits(f.Sched.Now(), f.Network.RoundTrip(f.cfg.Peer))
	}
	return f.compression.on
}

func (f *fetcher) cancel(lease uint64) {
	if lease != f.lease {
		f.waiting = slices.DeleteFunc(f.waiting, func(m codec.Fetch) bool { return m.Lease == lease })
		return
	}
	f.write(&codec.Cancel{Lease: lease})
	f.awaitEnd(lease, f.Sched.Now(), cancelTimeout)
}

// awaitEnd resets the stream if the peer does not send the End of a cancelled lease in
// time. It waits longer while blocks still arrive: a slow link takes long to empty the
// stream.
func (f *fetcher) awaitEnd(lease uint64, cancelled time.Time, timeout time.Duration) {
	f.After(timeout, func() {
		now := f.Sched.Now()
		quiet := now.Sub(f.heard)
		switch {
		case lease != f.lease:
		case quiet < cancelTimeout && now.Sub(cancelled) < cancelMost:
			f.awaitEnd(lease, cancelled, cancelTimeout-quiet)
		default:
			f.lost(errCancelOverdue)
		}
	})
}

// frame handles a frame of the stream. It drops frames that do not belong to the open
// lease.
func (f *fetcher) frame(fr stream.Frame) {
	if fr.Kind != codec.TypeAvailabilityReply { // which says nothing of the lease
		f.heard = f.Sched.Now()
	}
	var err error
	switch fr.Kind {
	case codec.TypeAvailabilityReply:
		var m codec.AvailabilityReply
		if err = codec.Decode(fr.Body, &m); err == nil {
			f.cfg.Coordinator.Send(Offered{Peer: f.cfg.Peer, Reply: m, Done: fr.Done})
			return
		}
	case codec.TypeLeaves:
		var m codec.Leaves
		if err = codec.Decode(fr.Body, &m); err == nil && m.Lease == f.lease {
			if m.Digests != nil {
				f.cfg.Guess(m.Group, m.Digests)
			}
			f.cfg.Coordinator.Send(LeavesArrived{catchup.LeavesArrived{Peer: f.cfg.Peer, Leaves: m}, fr.Done})
			return
		}
	case codec.TypeOutline:
		var m codec.Outline
		if err = codec.Decode(fr.Body, &m); err == nil && m.Lease == f.lease {
			f.outline(&m)
			fr.Done()
			return
		}
	case codec.TypeBlocks:
		var m codec.Blocks
		if m, err = codec.DecodeBlocks(fr.Body); err == nil && m.Lease == f.lease {
			compressed := 0
			if m.Zstd {
				if data, err := f.compressor.Decompress(m.Data); err == nil {
					m.Data, compressed = data, len(m.Data)
				} // otherwise m.Data fails the proof, which excludes the peer
			}
			f.block(m, compressed, fr.Done)
			return
		}
	case codec.TypeEnd:
		var m codec.End
		if err = codec.Decode(fr.Body, &m); err == nil && m.Lease == f.lease {
			fr.Done()
			if m.Reason != codec.EndDone || m.Seq >= f.reopenSeq { // otherwise the peer goes on
				f.cfg.Coordinator.Send(catchup.LeaseEnded{Peer: f.cfg.Peer, End: m})
				f.end()
			}
			return
		}
	}
	fr.Done()
	if err != nil {
		f.lost(err)
	} else {
		f.cfg.Stray.Add(1)
	}
}

// block sends a block with its leaf to the coordinator, which then needs only a
// comparison to verify it.
func (f *fetcher) block(b codec.Blocks, compressed int, done func()) {
	if !f.cfg.Uncompressed {
		f.compression.arrived(f.Sched.Now(), len(b.Data), func() float64 { return f.compressor.Ratio(b.Data) })
	}
	p := f.builder.Page(b.Number, b.Data)
	if p.Reused > 0 {
		compressed = 0 // the size of a patch says nothing of the page
	}
	f.cfg.Coordinator.Send(BlockArrived{catchup.BlockArrived{
		Peer: f.cfg.Peer, Lease: b.Lease, Number: b.Number, Data: p.Data, Leaf: codec.Leaf(p.Data), Reused: p.Reused, Outline: p.Outline,
		Compressed: compressed,
	}, done})
}

// end closes the lease and starts the next one.
func (f *fetcher) end() {
	f.lease, f.builder = 0, builder{}
	f.compression.idles()
	if len(f.waiting) > 0 {
		next := f.waiting[0]
		f.waiting = f.waiting[1:]
		f.begin(next)
	}
}

// write sends m at once, or as soon as the stream is open.
func (f *fetcher) write(m codec.Message) {
	if f.conn != nil {
		if err := f.conn.Send(m, nil); err != nil {
			f.lost(err)
		}
		return
	}
	f.unsent = append(f.unsent, m)
	if f.opening == nil {
		f.opening = f.Network.OpenSync(f.cfg.Peer, actor.RequestTimeout, func(c stream.Conn, err error) {
			f.Post(func() { f.opened(c, err) })
		})
	}
}

func (f *fetcher) opened(c stream.Conn, err error) {
	cancel := f.opening
	f.opening = nil
	defer cancel()
	if err != nil {
		f.lost(err)
		return
	}
	f.gen++
	gen := f.gen
	f.conn = c
	c.Start(0, stream.FetchFrames, func(fr stream.Frame) { f.Address().Send(streamFrame{gen, fr}) }, func(err error) {
		f.Post(func() {
			if gen == f.gen {
				f.lost(err)
			}
		})
	})
	unsent := f.unsent
	f.unsent = nil
	for _, u := range unsent {
		f.write(u)
	}
}

// lost closes the stream, and tells the coordinator that the open lease and the waiting
// ones have ended. The next message opens another stream.
func (f *fetcher) lost(err error) {
	f.Logger.Debug("sync stream reset", "peer", f.cfg.Peer, "err", err)
	if f.conn != nil {
		f.conn.Close()
		f.conn = nil
	}
	f.gen++
	leases := []uint64{f.lease} // 0 if idle: the coordinator asks again
	for _, w := range f.waiting {
		leases = append(leases, w.Lease)
	}
	for _, lease := range leases {
		f.cfg.Coordinator.Send(StreamReset{catchup.StreamReset{Peer: f.cfg.Peer, Lease: lease}, err})
	}
	f.unsent, f.lease, f.waiting, f.builder = nil, 0, nil, builder{}
	f.compression.idles()
}
