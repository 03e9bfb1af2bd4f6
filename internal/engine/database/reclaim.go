package database

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// A pass is due when the suspected garbage has leastGarbage bytes, and a sixteenth of the database.
	leastGarbage = 4 << 20
	garbageShare = 16

	// A piece has a sixteenth of the free space, within these limits. It is compacted if an eighth of it is garbage; on
	// a full disk a thirty-second.
	leastPiece     = 4 << 20
	mostPiece      = 32 << 20
	pieceShare     = 8
	fullPieceShare = 32
	leastGain      = 256 << 10

	// After a pass that has freed nothing, the next one waits restFactor times as long as it took. A long pass waits for
	// longRest, and longRestFactor times as long. A full disk and deletes of large values end that wait.
	restFactor     = 50
	longRest       = 10 * time.Second
	longRestFactor = 4
	// failedRest is the least wait after a pass that has failed, or that snapshots have held up twice.
	failedRest = 3 * time.Second

	// cleanFile is in the directory of a closed database that needs no pass.
	cleanFile = "RECLAIMED"
)

// errPinned says that a snapshot still reads the garbage.
var errPinned = errors.New("a snapshot is older than the garbage")

// Reclaimer gives the space of deleted and overwritten rows back to the disk. Pebble does that only in the course of
// further writes, and only on a disk with much room. A pass measures the pieces of the database in which rows have
// changed, and compacts those with garbage, one at a time.
//
// The methods are safe for concurrent use.
type Reclaimer struct {
	// Set once.
	Compactions
	disk *FS
	fs   vfs.FS // of the database
	dir  string
	db   *pebble.DB
	ctx  context.Context
	stop context.CancelFunc

	changes changes
	refused atomic.Bool                        // a compaction did not fit on the disk
	abort   atomic.Pointer[context.CancelFunc] // ends the wait for the last piece
	rewrote atomic.Bool                        // see Reclaim
	pinned  atomic.Bool                        // see Reclaim
	inPass  atomic.Bool                        // see Compacting

	mu        sync.Mutex // held by the goroutine that works
	suspected suspicion
	restUntil time.Time     // no pass begins before
	idleUntil time.Time     // the end of the wait after a pass that has freed nothing
	newest    pebble.SeqNum // of the garbage for which snapshots have to close; 0: none
}

// NewReclaimer returns the Reclaimer of the database in dir, and changes the options with which it is opened. Flushes and
// compactions then leave room for the log, and are repeated after a pause. Call Start when the database is open.
func NewReclaimer(disk *FS, dir string, opts *pebble.Options) *Reclaimer {
	r := &Reclaimer{disk: disk, fs: opts.FS, dir: dir}
	r.ctx, r.stop = context.WithCancel(context.Background())
	room := &headroom{FS: opts.FS, disk: disk, dir: dir, refused: func() {
		r.refused.Store(true)
		if abort := r.abort.Load(); abort != nil { // Pebble tries its own compaction again and again, before ours
			(*abort)()
		}
	}}
	r.begins = room.compactionBegins
	opts.FS, opts.Experimental.CompactionScheduler = room, &r.Compactions
	disk.listen(opts.EventListener)
	opts.EventListener.BackgroundError = func(err error) {
		if r.failed(err); !FromSystem(err) && !pebble.IsCorruptionError(err) && !errors.Is(err, pebble.ErrCancelledCompaction) { // others report these
			disk.log.Warn("background work of the database has failed", "dir", dir, "err", err.Error())
		}
	}
	return r
}

// Start begins the work on an open database. After a crash, its garbage is unknown, so the first pass looks everywhere.
func (r *Reclaimer) Start(db *pebble.DB) {
	r.db, r.suspected.anywhere = db, true
	mark := r.fs.PathJoin(r.dir, cleanFile)
	if _, err := r.fs.Stat(mark); err != nil || r.fs.Remove(mark) != nil {
		r.suspected.bytes = tableBytes(db)
	}
}

// Stop ends the work. Call it before the database is closed.
func (r *Reclaimer) Stop() {
	r.stop()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.db == nil {
		return
	}
	if tableBytes(r.db) >= leastGarbage {
		if r.suspected.add(r.changes.weigh(r.db)); !r.worth(r.suspected.bytes) {
			if mark, err := r.fs.Create(r.fs.PathJoin(r.dir, cleanFile), vfs.WriteCategoryUnspecified); err == nil {
				_ = mark.Close() // it is empty
			}
		}
	}
	r.db = nil
}

// Record tells the reclaimer that the keys in [from, to] were written or deleted. It returns false if further calls are
// useless, because the next pass looks everywhere.
func (r *Reclaimer) Record(from, to []byte, deleted bool) bool {
	return r.changes.add(from, to, deleted)
}

// Reclaim begins a pass in the background if one is due. On a full disk, any change makes it due. Call Reclaim about once a
// second, unless the database is busy and the disk has room.
//
// The results are about the time since the last call. rewrote says that tables were replaced, whose space comes back only
// if they have no other links. pinned says that garbage stays until the snapshots are closed that are open now.
func (r *Reclaimer) Reclaim(full bool) (rewrote, pinned bool) {
	if r.mu.TryLock() {
		dirty := r.suspected.anywhere || len(r.suspected.spans) > 0
		if r.db != nil && !time.Now().Before(r.restUntil) && (!r.changes.empty() || r.refused.Load() || full && dirty || r.suspected.bytes >= leastGarbage) {
			go func() {
				defer r.mu.Unlock()
				r.work(full)
			}()
		} else {
			r.mu.Unlock()
		}
	}
	return r.rewrote.Swap(false), r.pinned.Swap(false)
}

// Compacting reports whether a pass or a compaction runs, or Pebble waits to begin one.
func (r *Reclaimer) Compacting() bool { return r.inPass.Load() || r.Compactions.busy() }

// worth reports whether this much garbage is worth a pass.
func (r *Reclaimer) worth(bytes int64) bool {
	return bytes >= max(leastGarbage, tableBytes(r.db)/garbageShare)
}

// work makes a pass if one is due, and decides when the next one may begin.
func (r *Reclaimer) work(full bool) {
	r.suspected.add(r.changes.weigh(r.db))
	garbage := r.suspected.bytes
	if time.Now().Before(r.idleUntil) {
		garbage = r.suspected.certain
	}
	if !full && !r.worth(garbage) && !r.refused.Load() {
		return
	}
	r.inPass.Store(true)
	defer r.inPass.Store(false)
	began, before, waited := time.Now(), tableBytes(r.db), r.newest != 0
	rewritten, err := r.pass(full)
	took, rest := time.Since(began), time.Duration(0)
	switch {
	case errors.Is(err, errPinned):
		if r.pinned.Store(true); waited {
			rest = failedRest
		}
	case err != nil:
		rest = max(failedRest, took)
		if r.ctx.Err() == nil && !r.refused.Load() {
			rest = max(rest, longRest)
		}
		if r.ctx.Err() == nil && !errors.Is(err, context.Canceled) && !FromSystem(err) && !pebble.IsCorruptionError(err) { // others report these
			r.disk.log.Warn("the space of deleted rows is not reclaimed; it is tried again", "dir", r.dir, "err", err)
		}
	case tableBytes(r.db) <= before-leastGain: // split tables may have left garbage in the pieces beside
		r.suspected = suspicion{bytes: before, certain: before}
		r.suspected.add(suspicion{spans: rewritten})
	case full:
		r.suspected, rest = suspicion{}, took
	default:
		r.suspected, r.idleUntil = suspicion{}, time.Now().Add(min(restFactor*took, longRest+longRestFactor*took))
	}
	r.restUntil = time.Now().Add(rest)
}

// pass compacts the suspected pieces that have garbage. It returns them, each with its neighbours.
func (r *Reclaimer) pass(full bool) (rewritten []span, err error) {
	if r.newest != 0 && r.isPinned() {
		return nil, errPinned
	}
	list, err := pieces(r.db, min(max(r.disk.Free(r.dir)/16, leastPiece), mostPiece))
	if err == nil && r.refused.Swap(false) { // with smaller tables, Pebble's own compactions are smaller too
		for _, piece := range list {
			err = errors.Join(err, r.ctx.Err())
			if err == nil {
				err = split(r.ctx, r.db, piece.to)
			}
		}
		r.refused.Store(false)
	}
	if err != nil {
		return nil, err
	}
	share := int64(pieceShare)
	if full {
		share = fullPieceShare
	}
	for i, piece := range list {
		if !r.suspected.covers(piece) {
			continue
		}
		stored, live, err := r.measure(r.ctx, piece)
		if err == nil && stored-live >= max(stored/share, leastGain) {
			err = r.compact(piece)
			rewritten = append(rewritten, span{list[max(i-1, 0)].from, list[min(i+1, len(list)-1)].to})
		}
		if err != nil {
			return nil, err
		}
	}
	r.newest = 0
	return rewritten, nil
}

// compact compacts a piece, unless snapshots would keep the garbage that was there when the pass began.
func (r *Reclaimer) compact(piece span) error {
	ctx, abort := context.WithCancel(r.ctx)
	defer abort()
	r.abort.Store(&abort)
	if r.newest == 0 {
		if err := flush(ctx, r.db); err != nil {
			return err
		}
		levels, err := r.db.SSTables()
		if err != nil {
			return err
		}
		for _, t := range slices.Concat(levels...) {
			r.newest = max(r.newest, t.LargestSeqNum)
		}
		if r.isPinned() {
			return errPinned
		}
	}
	r.rewrote.Store(true)
	return rewrite(ctx, r.db, piece)
}

// isPinned reports whether a snapshot may read the garbage. One snapshot is the present view of the rows, which only the
// writes of touch can be ahead of.
func (r *Reclaimer) isPinned() bool {
	s := r.db.Metrics().Snapshots
	return s.Count > 1 && s.EarliestSeqNum <= r.newest
}
