package ledger

import (
	"errors"
	"fmt"
	"sync"

	"github.com/logmesh/logmesh/codec"
)

// Mend replaces the damaged database of an open ledger, which goes on working meanwhile. Copy copies the blocks to a
// new database in their order, up to one that is damaged. Fill or Skip gets past it. Finish adds the other records from
// memory, and swaps the databases. Until then the ledger does not change, so a Mend can be given up at any time, also
// by a crash.
//
// The methods are safe for concurrent use.
type Mend struct {
	l *Ledger

	mu   sync.Mutex // lock it after Ledger.life
	to   *store     // nil: the Mend is over
	x    extension  // the blocks in to
	hole uint64     // the damaged blocks end here; at or below x.Blocks: there are none
}

var errMendOver = errors.New("the repair was given up")

// BeginMend begins a Mend. It needs room for a second copy of the blocks. Prune deletes nothing until the Mend is over.
func (l *Ledger) BeginMend() (*Mend, error) {
	if err := l.enterExclusive(); err != nil {
		return nil, err
	}
	defer l.leaveExclusive()
	now := l.state()
	if err := errors.Join(l.writable(), l.needRoom(int64(now.synced.size))); err != nil {
		return nil, err
	}
	if l.mend.Load() != nil {
		return nil, errors.New("ledger: a repair runs already")
	}
	to, err := l.store.openFresh()
	if err != nil {
		return nil, err
	}
	m := &Mend{l: l, to: to, x: extension{batch: to.batch(), fold: l.opts.Fold}}
	m.x.batch.record(single(prefixFormat), fixed(uint64(formatVersion)))
	m.x.batch.record(single(prefixOwner), ownerBody(now.whose))
	if err := m.beginAt(now.synced.base); err != nil {
		return nil, errors.Join(err, m.discard())
	}
	l.mend.Store(m)
	return m, nil
}

// needRoom returns an error unless the disk has room for size bytes besides the reserve.
func (l *Ledger) needRoom(size int64) error {
	if lack := size + l.opts.Reserve - l.store.disk.Free(l.store.root); lack > 0 {
		return fmt.Errorf("a second copy of the log needs %d MiB more free space", lack>>20+1)
	}
	return nil
}

// beginAt forgets the copied blocks, and begins behind a base.
func (m *Mend) beginAt(base codec.Base) (err error) {
	m.x.batch.removeBlocks()
	m.x.batch.putBase(base)
	m.x.syncedView, err = syncedFrom(base)
	return err
}

// do calls f with the locks that it needs, unless the Mend is over.
func (m *Mend) do(f func() error) error {
	if err := m.l.enter(); err != nil {
		return err
	}
	defer m.l.leave()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.to == nil {
		return errMendOver
	}
	return f()
}

// Copy copies blocks until it has all, or Holes has some.
func (m *Mend) Copy() (err error) {
	for more := true; more && err == nil; {
		err = m.do(func() (err error) {
			more, err = m.step()
			return err
		})
	}
	return err
}

// step copies the next block, or adds it to the hole. It returns false if there is none, or the hole has ended.
func (m *Mend) step() (more bool, err error) {
	s, n := m.l.store, max(m.x.Blocks, m.hole)
	if now := &m.l.state().synced; n >= now.Blocks {
		return false, nil
	} else if n < now.base.Blocks {
		return false, errors.New("the log was replaced meanwhile")
	}
	data, err := s.encoded(n, new([]byte))
	leaf := codec.Leaf(data)
	if stored, leafErr := s.leaf(n); err != nil || leafErr == nil && stored != leaf { // without a leaf, the root proves the block
		m.hole = n + 1
		return true, nil //nolint:nilerr // any failed read means that the block is damaged
	}
	if n > m.x.Blocks {
		return false, nil
	}
	return true, m.add(data, leaf)
}

// add appends a block.
func (m *Mend) add(data []byte, leaf codec.Hash) error {
	entries, err := decode(m.x.Blocks, data)
	if err != nil {
		return err
	}
	m.x.batch.put(numbered(prefixBlock, m.x.Blocks), data)
	if err := m.x.place(data, leaf, entries); err != nil || m.x.batch.Len() < rebuildBatch {
		return err
	}
	b := m.x.batch
	m.x.batch = m.to.batch()
	return errors.Join(m.to.commit(b, false), m.l.needRoom(0))
}

// Holes returns the damaged blocks at which Copy has stopped, as far as they are not filled.
func (m *Mend) Holes() []codec.BlockRange {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.hole <= m.x.Blocks {
		return nil
	}
	return []codec.BlockRange{{From: m.x.Blocks, To: m.hole}}
}

// Fill takes blocks of another member, of which the first has number first. It passes over those that are not next.
// Finish checks them against the root.
func (m *Mend) Fill(first uint64, blocks [][]byte) error {
	return m.do(func() error {
		for i, data := range blocks {
			if n := first + uint64(i); n == m.x.Blocks && n < m.hole {
				if err := m.add(data, codec.Leaf(data)); err != nil {
					return fmt.Errorf("ledger: fill: block %d: %w", n, err)
				}
			}
		}
		return nil
	})
}

// Skip makes the new log begin behind the hole. Use it when no member has these blocks. It returns false, and changes
// nothing, unless the state has all their entries: it has those up to floor.
func (m *Mend) Skip(floor codec.Index) (done bool, err error) {
	err = m.do(func() error {
		now := m.l.state()
		base, err := m.l.store.baseAt(&now.synced.base, max(m.hole, m.x.Blocks))
		if done = err == nil && base.Blocks <= now.raft.Blocks && base.Last.Index <= min(floor, now.raft.applied); !done {
			return err
		}
		return m.beginAt(base)
	})
	return done, err
}

// Finish copies the blocks that came since Copy, and replaces the ledger's database. All use of the ledger waits meanwhile.
// The horizon may rise, so call it where MoveHorizon is called. Call Close afterwards. After an error the ledger is as
// before, unless it has Failed.
func (m *Mend) Finish() error {
	l := m.l
	l.life.Lock()
	defer l.life.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.to == nil {
		return errMendOver
	}
	next, err := m.complete()
	if err != nil {
		return errors.Join(err, m.discard())
	}
	s, fresh := l.store, m.to
	m.to = nil
	l.mend.Store(nil)
	if err := fresh.closeFresh(); err != nil {
		return err
	}
	s.reclaimer.Stop()
	l.direct.close()
	_ = errors.Join(s.db.Close(), s.receipts.close()) // the new database has all of it
	if err = s.exchange(); err == nil {
		err = s.openDB(false)
	}
	if err := s.failed(err); err != nil {
		l.closed = true // it has no database
		return errors.Join(err, s.unlock())
	}
	s.reclaimer.Start(s.db)
	l.change(func(s *state) { s.raft, s.synced = next.raft, next.synced })
	l.cache.drop(0)
	l.mends.Add(1)
	l.damaged.Store(nil)
	l.flagged.Store(false)
	return s.remove(damagedFlag)
}

// complete writes the rest of the new database, and returns what it loads from there.
func (m *Mend) complete() (next state, err error) {
	for more := true; more && err == nil; {
		more, err = m.step()
	}
	now := m.l.state()
	if err = errors.Join(err, m.l.writable(), m.l.needRoom(0)); err != nil {
		return next, err
	}
	b := m.x.batch
	if m.x.Blocks > 0 && m.x.finish().head != now.synced.head {
		return next, fmt.Errorf("the copied blocks end at %+v, the head says %+v", m.x.head, now.synced.head)
	}
	if view := now.raft; view.exists {
		if view.Prev.Index < m.x.base.Last.Index {
			view.Prev = m.x.base.Last
		}
		b.view(&view)
		b.entries(view.tail...)
	}
	if !now.logID.IsZero() {
		b.record(single(prefixLog), now.logID[:])
	}
	if now.removed != 0 {
		b.record(single(prefixRemoved), fixed(now.removed))
	}
	if err := m.to.commit(b, true); err != nil {
		return next, err
	}
	next = *now
	if err := m.to.loadWhole(&next); err != nil {
		return next, err
	}
	return next, now.marker().check(next.marker())
}

// Close ends the Mend, and deletes the database that is not used: the old one after Finish, otherwise the new one. That may
// take a while. The next Open deletes what is left.
func (m *Mend) Close() {
	if errors.Is(m.do(m.discard), errMendOver) && m.l.enter() == nil {
		defer m.l.leave()
		_ = m.l.store.remove(staleDir)
	}
}

func (m *Mend) discard() error {
	to := m.to
	m.to = nil
	m.l.mend.Store(nil)
	return errors.Join(to.db.Close(), to.receipts.close(), m.l.store.remove(freshDir))
}
