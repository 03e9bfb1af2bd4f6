package actors

import (
	"fmt"
	"time"

	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Messages of the storer.
type (
	// release asks the storer to store blocks, which arrive in order.
	release struct {
		session uint64
		catchup.Release
		fill  filler // they fill its hole; nil: they extend the log
		reply *address
	}
	// releasePages asks the storer to store pages of a checkpoint, which arrive in order.
	releasePages struct {
		session uint64
		first   uint64
		pages   [][]byte
		into    state.Incoming
		reply   *address
	}
	// stored says that released blocks are durable, or pages are written, or that they were
	// refused with err.
	stored struct {
		session uint64
		catchup.Stored
		entries uint64
		err     error
	}
	// pagesLeft says that the session ends.
	pagesLeft struct{ state.Incoming }
)

const (
	// handPatience is how long the blocks of a release wait for room in replay. If replay
	// reads them from the ledger instead, it needs about twice the time, and would stay
	// behind. But its disk may hang.
	handPatience = 10 * time.Second
	// spaceEvery is the interval at which the storer looks for disk space.
	spaceEvery = time.Second
)

// storer is the actor that writes the synced view, so that neither the coordinator nor
// replay waits for the disk.
type storer struct {
	env
	replay *address

	waiting []func() // releases that wait for disk space; the plan's window limits them
}

func (s *storer) Receive(m any) {
	switch m := m.(type) {
	case release:
		s.enqueue(func() { s.release(m) })
	case releasePages:
		s.enqueue(func() {
			err := m.into.Add(m.pages)
			m.reply.send(stored{session: m.session, Stored: catchup.Stored{Through: m.first + uint64(len(m.pages))}, err: err})
		})
	case pagesLeft:
		if err := m.Close(); err != nil {
			s.log.Warn("pages of the group's state were lost", "err", err)
		}
	case replaceState:
		s.replay.send(m) // all pages are stored
	case run:
		m()
	}
}

func (s *storer) enqueue(store func()) {
	if s.waiting = append(s.waiting, store); len(s.waiting) == 1 {
		s.storeWaiting()
	}
}

// storeWaiting stores the waiting releases in order, as long as the disk has room.
func (s *storer) storeWaiting() {
	for len(s.waiting) > 0 {
		if s.ledger.Exhausted(s.sched.Now()) {
			s.after(spaceEvery, s.storeWaiting)
			return
		}
		store := s.waiting[0]
		s.waiting = s.waiting[1:]
		store()
	}
	s.waiting = nil // or the last blocks stay in memory
}

// release stores blocks. A failed disk stops the group. Blocks that do not fit the log end
// the session.
func (s *storer) release(m release) {
	before := s.ledger.Whole()
	var blocks []ledger.Block
	var err error
	if m.fill != nil {
		err = m.fill.Fill(m.First, m.Blocks)
	} else {
		blocks, err = s.store(m)
	}
	if err != nil {
		err = fmt.Errorf("store blocks from %d: %w", m.First, err)
		if s.ledger.Failed() != nil {
			s.fail(err)
		} else {
			m.reply.send(stored{session: m.session, err: err})
		}
		return
	}
	after := s.ledger.Whole()
	s.sendToReplay(blocks)
	s.replay.send(advance{to: after})
	m.reply.send(stored{
		session: m.session, Stored: catchup.Stored{Through: m.First + uint64(len(m.Blocks))}, entries: uint64(after - before),
	})
}

// store appends the blocks that the ledger does not have yet, and returns them. Raft
// may seal some of the blocks at the same time. The comparison of the roots verifies
// those.
func (s *storer) store(m release) ([]ledger.Block, error) {
	first, blocks := m.First, make([]ledger.Block, len(m.Blocks))
	for i, data := range m.Blocks {
		var err error
		if blocks[i], err = ledger.DecodeBlock(data, m.Leaves[i]); err != nil {
			return nil, fmt.Errorf("block %d: %w", first+uint64(i), err)
		}
	}
	for {
		have := s.ledger.Head().Blocks
		if have > first {
			skip := min(have-first, uint64(len(blocks)))
			first, blocks = first+skip, blocks[skip:]
		}
		if len(blocks) == 0 {
			return nil, nil
		}
		err := s.ledger.ReleaseBlocks(first, blocks)
		if err == nil {
			return blocks, nil
		}
		if s.ledger.Head().Blocks == have {
			return nil, err
		}
	}
}

// sendToReplay sends stored blocks to replay from memory, as long as replay gives
// credit for them in time. Replay reads the rest from the ledger.
func (s *storer) sendToReplay(blocks []ledger.Block) {
	late := make(chan struct{})
	defer s.sched.AfterFunc(handPatience, func() { close(late) })()
	for i := range blocks {
		size := sizeOf(blocks[i].Entries)
		if !s.credit.await(size, late) {
			return
		}
		s.replay.send(committed{entries: blocks[i].Entries, bytes: size})
	}
}
