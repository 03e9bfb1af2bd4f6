package actors

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

const (
	openTimeout   = 10 * time.Second // timeout for opening a sync stream
	cancelTimeout = 3 * time.Second  // from Cancel, or the last frame after it, to End; then the stream is reset
	cancelMost    = 10 * time.Second // maximum time from Cancel to End
)

// Messages from a fetcher to its coordinator, besides catchup.LeaseEnded. The receiver
// must call done, which lets the stream's reader continue.
type (
	offered struct {
		peer  codec.PeerID
		reply codec.AvailabilityReply
		done  func()
	}
	blockArrived struct {
		catchup.BlockArrived
		done func()
	}
	leavesArrived struct {
		catchup.LeavesArrived
		done func()
	}
	// streamReset has lease 0 if no lease was open.
	streamReset struct {
		catchup.StreamReset
		err error
	}
)

var errCancelOverdue = errors.New("the peer did not end a lease that was cancelled")

// streamFrame is a frame of the fetcher's stream with the number gen.
type streamFrame struct {
	gen   uint64
	frame Frame
}

var fetcherFrames = []codec.FrameType{codec.TypeAvailabilityReply, codec.TypeBlocks, codec.TypeLeaves, codec.TypeEnd}

// fetcher is the actor that fetches blocks from one peer. The coordinator sends it the
// frames for the peer. While a lease is open, further Fetches wait in order, so a peer
// never has more than one.
type fetcher struct {
	// set once
	env
	peer        codec.PeerID
	coordinator *address
	plain       bool           // never ask for compressed blocks
	stray       *atomic.Uint64 // counts frames that belong to no open lease

	// owned by the actor
	gen        uint64 // number of the stream
	conn       Conn
	opening    func()          // cancels the attempt to open a stream; nil: there is none
	lease      uint64          // the open lease; 0: idle
	heard      time.Time       // time of the last frame
	unsent     []codec.Message // messages that wait for the stream
	waiting    []codec.Fetch   // Fetches that wait for the end of the lease
	packing    packing
	compressor compressor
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
			m.Zstd = f.packing.on
			f.packing.waits(f.sched.Now())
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
			f.stray.Add(1)
			m.frame.Done()
		} else {
			f.frame(m.frame)
		}
	case run:
		m()
	case stopping:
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
func (f *fetcher) changes(lease uint64) bool { return lease == f.lease && !superseded(f.conn) }

func (f *fetcher) begin(m codec.Fetch) {
	if superseded(f.conn) {
		f.conn.Close()
		f.conn = nil
		f.gen++
	}
	f.lease = m.Lease
	m.Zstd = f.packing.on
	f.packing.waits(f.sched.Now())
	f.write(&m)
}

func (f *fetcher) cancel(lease uint64) {
	if lease != f.lease {
		f.waiting = slices.DeleteFunc(f.waiting, func(m codec.Fetch) bool { return m.Lease == lease })
		return
	}
	f.write(&codec.Cancel{Lease: lease})
	f.awaitEnd(lease, f.sched.Now(), cancelTimeout)
}

// awaitEnd resets the stream if the peer does not send the End of a cancelled lease in
// time. It waits longer while blocks still arrive: a slow line takes long to empty the
// stream.
func (f *fetcher) awaitEnd(lease uint64, cancelled time.Time, timeout time.Duration) {
	f.after(timeout, func() {
		now := f.sched.Now()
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
func (f *fetcher) frame(fr Frame) {
	if fr.Kind != codec.TypeAvailabilityReply { // which says nothing of the lease
		f.heard = f.sched.Now()
	}
	var err error
	switch fr.Kind {
	case codec.TypeAvailabilityReply:
		var m codec.AvailabilityReply
		if err = codec.Decode(fr.Body, &m); err == nil {
			f.coordinator.send(offered{peer: f.peer, reply: m, done: fr.Done})
			return
		}
	case codec.TypeLeaves:
		var m codec.Leaves
		if err = codec.Decode(fr.Body, &m); err == nil && m.Lease == f.lease {
			f.coordinator.send(leavesArrived{catchup.LeavesArrived{Peer: f.peer, Leaves: m}, fr.Done})
			return
		}
	case codec.TypeBlocks:
		var m codec.Blocks
		if m, err = codec.DecodeBlocks(fr.Body); err == nil && m.Lease == f.lease {
			if m.Zstd {
				if data, err := f.compressor.decompress(m.Data); err == nil {
					m.Data = data
				} // otherwise m.Data fails the proof, which excludes the peer
			}
			f.block(m, fr.Done)
			return
		}
	case codec.TypeEnd:
		var m codec.End
		if err = codec.Decode(fr.Body, &m); err == nil && m.Lease == f.lease {
			fr.Done()
			f.coordinator.send(catchup.LeaseEnded{Peer: f.peer, End: m})
			f.end()
			return
		}
	}
	fr.Done()
	if err != nil {
		f.lost(err)
	} else {
		f.stray.Add(1)
	}
}

// block sends a block with its leaf to the coordinator, which then needs only a
// comparison to verify it.
func (f *fetcher) block(b codec.Blocks, done func()) {
	if !f.plain {
		f.packing.arrived(f.sched.Now(), len(b.Data), func() float64 { return f.compressor.ratio(b.Data) })
	}
	f.coordinator.send(blockArrived{catchup.BlockArrived{
		Peer: f.peer, Lease: b.Lease, Number: b.Number, Data: b.Data, Leaf: codec.Leaf(b.Data),
	}, done})
}

// end closes the lease and starts the next one.
func (f *fetcher) end() {
	f.lease = 0
	f.packing.idles()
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
		f.opening = f.network.OpenSync(f.peer, openTimeout, func(c Conn, err error) {
			f.post(func() { f.opened(c, err) })
		})
	}
}

func (f *fetcher) opened(c Conn, err error) {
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
	c.Start(0, fetcherFrames, func(fr Frame) { f.send(streamFrame{gen, fr}) }, func(err error) {
		f.post(func() {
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
	f.log.Debug("sync stream reset", "peer", f.peer, "err", err)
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
		f.coordinator.send(streamReset{catchup.StreamReset{Peer: f.peer, Lease: lease}, err})
	}
	f.unsent, f.lease, f.waiting = nil, 0, nil
	f.packing.idles()
}
