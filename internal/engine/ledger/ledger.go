package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// Defaults of Options.
const (
	DefaultHorizonBlocks = 128
	DefaultReserve       = 64 << 20
	DefaultBulkBytes     = 512 << 10
)

// Options of a ledger. Group, Peer and one of Dir and Memory are needed.
type Options struct {
	FS     vfs.FS // default: the operating system's
	Dir    string // made if it is missing; nothing else may be kept in it
	Memory bool   // nothing is kept: the same ledger on a file system in memory
	Logger *slog.Logger

	Group codec.GroupID
	Peer  codec.PeerID
	// Salt makes the raft id. It must be fresh random bytes; a directory that
	// holds a ledger keeps the one it was made with.
	Salt [16]byte
	// Fold derives the configuration that a configuration entry makes. Without
	// it configurations stay empty.
	Fold Fold

	HorizonBlocks int   // how many sealed blocks Raft still sees; default 128
	Reserve       int64 // Full reports true with fewer free bytes; default 64 MiB
	BulkBytes     int   // ReleaseBlocks writes at least this many bytes as a separate table; default 512 KiB

	// SyncTook is called with the duration of each synced write. It must not block.
	// It may be nil.
	SyncTook func(time.Duration)
}

// Fold returns the configuration after a configuration entry, derived from the one
// before it. It sets the Index of the new one. An error means that the entry is not
// valid there.
type Fold func(codec.Configuration, codec.Entry) (codec.Configuration, error)

// over returns the configuration after entries.
func (f Fold) over(c codec.Configuration, entries []codec.Entry) (codec.Configuration, error) {
	for _, e := range entries {
		if e.Kind != codec.KindConfig {
			continue
		}
		var err error
		if c, err = f(c, e); err != nil {
			return c, fmt.Errorf("configuration entry %v: %w", e.Cursor(), err)
		}
	}
	return c, nil
}

func (o *Options) complete() error {
	if o.Memory {
		o.FS, o.Dir = vfs.NewMem(), "/ledger"
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Fold == nil {
		o.Fold = func(c codec.Configuration, _ codec.Entry) (codec.Configuration, error) { return c, nil }
	}
	o.HorizonBlocks = cmp.Or(o.HorizonBlocks, DefaultHorizonBlocks)
	o.Reserve = cmp.Or(o.Reserve, DefaultReserve)
	o.BulkBytes = cmp.Or(o.BulkBytes, DefaultBulkBytes)
	switch {
	case o.Dir == "":
		return errors.New("ledger: no directory")
	case o.Peer == "" || o.Group.IsZero():
		return errors.New("ledger: no group or peer")
	case o.HorizonBlocks < 0 || o.Reserve < 0 || o.BulkBytes < 0:
		return fmt.Errorf("ledger: a horizon of %d blocks, a reserve of %d bytes, tables from %d bytes on", o.HorizonBlocks, o.Reserve, o.BulkBytes)
	}
	return nil
}

// Ledger is the durable log of one group on one node. All methods are safe for
// concurrent use. Returned values are immutable: neither the ledger nor the caller
// may change them.
type Ledger struct {
	// Set once.
	opts   Options
	store  *store
	cache  blockCache
	direct direct
	space  space

	// life is held for reading by every use of the store, and for writing by Close.
	life   sync.RWMutex
	closed bool // guarded by life

	// raftMu serializes changes of the raft view, syncMu those of the synced view.
	// Lock raftMu first if you need both. They are held during disk operations. Two
	// mutexes let Save and ReleaseBlocks write at the same time and share a sync.
	raftMu, syncMu sync.Mutex
	encoding       []byte // memory in which Seal encodes blocks; guarded by raftMu
	movedAt        uint64 // sealed blocks at the last move of the horizon; guarded by raftMu

	now     atomic.Pointer[state]
	mu      sync.Mutex                  // held while now is replaced
	damaged atomic.Pointer[DamageError] // the first that was found since Open, or the last Mend
	flagged atomic.Bool                 // the next Open knows of it
	mend    atomic.Pointer[Mend]        // nil: none runs
	mends   atomic.Uint64               // how many have replaced the database
}

// state is the part of a ledger that is in memory. A state never changes. Each write
// replaces it after its batch is committed, so reads never wait for the disk.
type state struct {
	whose    owner
	raftID   codec.RaftID
	logID    codec.LogID
	raft     raftView
	synced   syncedView
	gaps     gaps        // while there are any: no raft view, and no tree
	removed  codec.Index // by the entry here; 0: not
	lost     string      // the reason of GiveUp; empty: it was not called
	diverged error
}

func (l *Ledger) state() *state { return l.now.Load() }

// change replaces the state by a changed copy.
func (l *Ledger) change(do func(*state)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := *l.state()
	do(&next)
	l.now.Store(&next)
}

// Open opens the ledger in opts.Dir, or makes one. Errors that callers act on:
// ErrInUse, *ForeignError, *database.FormatError, *FailedError, and *DamageError,
// after which Repair may help. A repaired ledger may have Holes. If Removed or Lost is
// set, the node must not take part in the group before Recover.
func Open(opts Options) (*Ledger, error) {
	if err := opts.complete(); err != nil {
		return nil, err
	}
	s, err := lockStore(opts.FS, opts.Dir, opts.Logger, false)
	if err != nil {
		return nil, err
	}
	l := &Ledger{opts: opts, store: s}
	s.onDamage = func(d *DamageError) { _ = l.found(d) }
	s.syncTook = opts.SyncTook
	if opts.Memory {
		s.shelf = new(sync.Map)
	}
	lost, err := s.flag(lostFlag)
	l.now.Store(&state{lost: lost})
	if err == nil {
		err = s.checkDamaged()
	}
	if err == nil {
		err = s.openDB(false)
	}
	if err == nil {
		err = l.load()
	}
	if err != nil {
		return nil, errors.Join(database.Explain(s.disk, s.dir, err), s.abandon())
	}
	s.disk.Waits.Store(true)
	s.reclaimer.Start(s.db)
	l.space.grace = s.disk.Free(s.root) < opts.Reserve/2
	return l, nil
}

// Close ends all use of the ledger and writes a marker of the clean stop, which the
// next Open checks. After a failed write it writes no marker and returns the
// failure. While blocks are missing, it keeps the marker of the last clean stop.
func (l *Ledger) Close() error {
	l.store.disk.Waits.Store(false)
	l.life.Lock()
	defer l.life.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	if m := l.mend.Load(); m != nil {
		m.mu.Lock()
		_ = m.discard() // the next Open deletes what is left
		m.mu.Unlock()
	}
	l.direct.close()
	if err := l.store.close(); err != nil {
		return err
	}
	var err error
	if s := l.state(); !s.gaps.open {
		err = writeMarker(l.store.fs, l.opts.Dir, s.marker())
	}
	return errors.Join(err, l.store.w.failure(), l.store.unlock())
}

// enter begins, and leave ends, a use of the store.
func (l *Ledger) enter() error {
	l.life.RLock()
	if l.closed {
		l.life.RUnlock()
		return ErrClosed
	}
	return nil
}

func (l *Ledger) leave() { l.life.RUnlock() }

// enterExclusive is enter with the locks of both views. Use it to change both views, or
// to keep both unchanged.
func (l *Ledger) enterExclusive() error {
	if err := l.enter(); err != nil {
		return err
	}
	l.raftMu.Lock()
	l.syncMu.Lock()
	return nil
}

func (l *Ledger) leaveExclusive() {
	l.syncMu.Unlock()
	l.raftMu.Unlock()
	l.leave()
}

// fetch reads what here says is in the store, and records damage that it finds. The error is codec.ErrUnavailable
// if it is not here, or Prune deletes it meanwhile.
func fetch[T any](l *Ledger, here func(*state) bool, read func(*store) (T, error)) (out T, err error) {
	if !here(l.state()) {
		return out, codec.ErrUnavailable
	}
	if err := l.enter(); err != nil {
		return out, err
	}
	defer l.leave()
	out, err = read(l.store)
	if err != nil && !here(l.state()) {
		return out, codec.ErrUnavailable
	}
	l.recordDamage(err)
	return out, err
}

// RaftID is the id under which this ledger's node takes part in Raft.
func (l *Ledger) RaftID() codec.RaftID { return l.state().raftID }

// Failed returns the failed write, failed sync or divergence after which the ledger
// stopped writing, or nil.
func (l *Ledger) Failed() error {
	if err := l.store.w.failure(); err != nil {
		return err
	}
	return l.state().diverged
}

// writable returns an error if the ledger has failed or has holes.
func (l *Ledger) writable() error {
	if err := l.Failed(); err != nil {
		return err
	}
	if len(l.Holes()) > 0 {
		return errHoles
	}
	return nil
}

// write commits b, unless the ledger is not writable, and then changes the state.
func (l *Ledger) write(b *batch, sync bool, change func(*state)) error {
	if err := l.writable(); err != nil {
		return err
	}
	if err := l.store.commit(b, sync); err != nil {
		return err
	}
	l.change(change)
	return nil
}
