// Package storer has the actor that stores what a catch-up has fetched and verified: blocks in the synced view of the ledger,
// and pages in the tables of a new state. It waits for the disk in place of the coordinator and of replay, and then
// hands the entries to replay.
//
// The window of the coordinator's plan bounds the mailbox.
package storer

import (
	"fmt"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Messages to the storer. Blocks and pages arrive in order, and Reply gets Stored.
type (
	// StoreBlocks has verified blocks.
	StoreBlocks struct {
		Session uint64
		catchup.Release
		Fill  Filler // they fill its hole; nil: they extend the log
		Reply *actor.Address
	}
	// StorePages has verified pages of a checkpoint.
	StorePages struct {
		Session uint64
		First   uint64
		Pages   [][]byte
		Into    state.Incoming
		Reply   *actor.Address
	}
	// AllPagesSent says that a checkpoint is complete. The storer passes the message on to replay, behind the last pages.
	AllPagesSent struct{ replay.ReplaceState }
	// ClosePages says that a session has ended before its checkpoint was complete.
	ClosePages struct{ Pages state.Incoming }
)

// Stored says that blocks are durable, or pages are written, or that they were refused with Err.
type Stored struct {
	Session uint64
	catchup.Stored
	Entries uint64 // by how many the whole log has grown
	Err     error
}

// Filler is a log with damaged blocks.
type Filler interface {
	Holes() []codec.BlockRange
	Fill(first uint64, blocks [][]byte) error
}

const (
	// replayTimeout is how long stored blocks wait for room in replay. If replay reads them from the ledger instead, it needs
	// about twice the time, and would stay behind. But its disk may hang.
	replayTimeout = 10 * time.Second
	// spaceEvery is the interval at which the storer looks for disk space.
	spaceEvery = time.Second
)

// Start starts the storer at an address.
func Start(at *actor.Address, env actor.Env, to *replay.Actor) {
	s := &storer{Env: env, replay: to}
	s.Spawn(at, "storer", s, env.Fail)
}

type storer struct {
	actor.Env
	replay *replay.Actor

	waiting []func() // releases that wait for disk space; the plan's window limits them
}

func (s *storer) Receive(m any) {
	switch m := m.(type) {
	case StoreBlocks:
		s.enqueue(func() { s.storeBlocks(m) })
	case StorePages:
		s.enqueue(func() {
			err := m.Into.Add(m.Pages)
			m.Reply.Send(Stored{Session: m.Session, Stored: catchup.Stored{Through: m.First + uint64(len(m.Pages))}, Err: err})
		})
	case ClosePages:
		if err := m.Pages.Close(); err != nil {
			s.Logger.Warn("pages of the group's state were lost", "err", err)
		}
	case AllPagesSent:
		s.replay.Send(m.ReplaceState)
	case actor.Callback:
		m.Run()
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
		if s.Ledger.Exhausted(s.Sched.Now()) {
			s.After(spaceEvery, s.storeWaiting)
			return
		}
		store := s.waiting[0]
		s.waiting = s.waiting[1:]
		store()
	}
	s.waiting = nil // or the last blocks stay in memory
}

// storeBlocks stores blocks. A failed disk stops the group. Blocks that do not fit the log end
// the session.
func (s *storer) storeBlocks(m StoreBlocks) {
	before := s.Ledger.Whole()
	var blocks []ledger.Block
	var err error
	if m.Fill != nil {
		err = m.Fill.Fill(m.First, m.Blocks)
	} else {
		blocks, err = s.extend(m)
	}
	if err != nil {
		err = fmt.Errorf("store blocks from %d: %w", m.First, err)
		if s.Ledger.Failed() != nil {
			s.Fail(err)
		} else {
			m.Reply.Send(Stored{Session: m.Session, Err: err})
		}
		return
	}
	after := s.Ledger.Whole()
	s.replay.Send(replay.Gather(m.More && m.Fill == nil)) // a repair gives replay no entries
	s.sendToReplay(blocks)
	s.replay.Send(replay.Advance{To: after})
	m.Reply.Send(Stored{
		Session: m.Session, Stored: catchup.Stored{Through: m.First + uint64(len(m.Blocks))}, Entries: uint64(after - before),
	})
}

// extend appends the blocks that the ledger does not have yet, and returns them. Raft
// may seal some of the blocks at the same time. The comparison of the roots verifies
// those.
func (s *storer) extend(m StoreBlocks) ([]ledger.Block, error) {
	first, blocks := m.First, make([]ledger.Block, len(m.Blocks))
	for i, data := range m.Blocks {
		var err error
		if blocks[i], err = ledger.DecodeBlock(data, m.Leaves[i]); err != nil {
			return nil, fmt.Errorf("block %d: %w", first+uint64(i), err)
		}
	}
	for {
		have := s.Ledger.Head().Blocks
		if have > first {
			skip := min(have-first, uint64(len(blocks)))
			first, blocks = first+skip, blocks[skip:]
		}
		if len(blocks) == 0 {
			return nil, nil
		}
		err := s.Ledger.ReleaseBlocks(first, blocks)
		if err == nil {
			return blocks, nil
		}
		if s.Ledger.Head().Blocks == have {
			return nil, err
		}
	}
}

// sendToReplay sends stored blocks to replay from memory, as long as replay gives
// credit for them in time. Replay reads the others from the ledger.
func (s *storer) sendToReplay(blocks []ledger.Block) {
	late := make(chan struct{})
	defer s.Sched.AfterFunc(replayTimeout, func() { close(late) })()
	for i := range blocks {
		if !s.replay.ApplyOrWait(blocks[i].Entries, late) {
			return
		}
	}
}
