package ledger

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/database"
)

// The file system's free space is cached for spaceEvery, or until the ledger has
// written spaceBytes, or a sixteenth of that space. A catch-up can fill the reserve in less than a second.
const (
	spaceEvery = time.Second
	spaceBytes = DefaultReserve / 8
)

// startGrace is how many bytes a ledger that was opened on an exhausted disk still takes. The entries that its node has missed
// may be the deletes that free the disk.
const startGrace = 4 << 20

// space caches the file system's last answer.
type space struct {
	mu    sync.Mutex
	asked time.Time
	wrote uint64 // bytes that the ledger had written then
	full  atomic.Bool
	grace bool  // see startGrace
	known bool  // the file system reports its free space
	free  int64 // bytes
}

// Full reports whether the disk has less than Reserve free. The caller should then
// refuse new work, before a write fails. now is the caller's clock. A file system that
// does not report its free space is never full.
//
// A full disk counts as full until a quarter more than Reserve is free. Pebble writes
// a new file before it deletes old ones, so the free space varies even without new
// entries.
func (l *Ledger) Full(now time.Time) bool {
	s := &l.space
	s.mu.Lock()
	defer s.mu.Unlock()
	l.askSpace(now)
	return s.full.Load()
}

// Exhausted reports whether half of Reserve is used. The member then stops storing entries
// from others too. The rest is for deletes, votes, no-ops and changes of the membership.
func (l *Ledger) Exhausted(now time.Time) bool {
	s := &l.space
	s.mu.Lock()
	defer s.mu.Unlock()
	l.askSpace(now)
	limit := l.opts.Reserve / 2
	if s.grace && s.wrote < startGrace {
		limit /= 2
	}
	return s.known && s.free < limit
}

// Left returns how many bytes deletes may still use: the free space above an eighth of Reserve. It may be negative.
func (l *Ledger) Left(now time.Time) int64 {
	s := &l.space
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.askSpace(now); !s.known {
		return math.MaxInt64
	}
	return s.free - l.opts.Reserve/8
}

// askSpace asks the file system, unless its last answer still holds. It also looks whether the ledger is still
// there. space.mu is held.
func (l *Ledger) askSpace(now time.Time) {
	s, c := &l.space, l.Counts()
	wrote := c.SyncedBytes + c.LazyBytes + c.BulkBytes
	most := uint64(spaceBytes)
	if s.known {
		most = min(most, uint64(s.free/16)+1)
	}
	if !s.asked.IsZero() && now.Sub(s.asked) < spaceEvery && wrote-s.wrote < most {
		return
	}
	s.wrote = wrote
	l.checkPlace()
	usage, err := l.opts.FS.GetDiskUsage(l.opts.Dir)
	for err == nil && usage.AvailBytes < uint64(l.opts.Reserve/2) && l.dropSpareLog() {
		usage, err = l.opts.FS.GetDiskUsage(l.opts.Dir)
	}
	s.asked = now
	s.known = err == nil
	s.free = int64(min(usage.AvailBytes, math.MaxInt64))
	limit := l.opts.Reserve
	if s.full.Load() {
		limit += limit / 4
	}
	s.full.Store(s.known && s.free < limit)
}

// dropSpareLog deletes one of the old write-ahead logs that Pebble keeps for reuse, and reports whether there was one.
// They are a second reserve: what the databases have in memory when the disk becomes full can be more than the first.
func (l *Ledger) dropSpareLog() bool {
	if l.enter() != nil {
		return false
	}
	defer l.leave()
	s := l.store
	names, _ := s.fs.List(s.dir) // before the count, because a log may begin meanwhile
	var logs []uint64
	for _, name := range names {
		if kind, number, ok := receiptKind(name); ok && kind == receiptLog {
			logs = append(logs, number)
		}
	}
	needed := int(s.db.Metrics().WAL.Files) + 1 // Pebble counts a new log only after it has made the file
	return len(logs) > needed && s.w.failure() == nil && s.fs.Remove(s.fs.PathJoin(s.dir, receiptName(receiptLog, slices.Min(logs)))) == nil
}

// errMoved: a restart would not find what is written.
var errMoved = errors.New("the directory was deleted, moved or replaced while the node ran")

// checkPlace ends all writes once the ledger's directory is not at its path any more.
func (l *Ledger) checkPlace() {
	if l.enter() != nil {
		return
	}
	defer l.leave()
	if database.Gone(l.store.disk, l.store.root) {
		l.store.w.record(l.store.root, errMoved)
	}
}

// FreeBytes returns the free space of the ledger's disk at the last call of Full.
// It is -1 before the first call, or if the file system does not report it.
func (l *Ledger) FreeBytes() int64 {
	l.space.mu.Lock()
	defer l.space.mu.Unlock()
	if !l.space.known {
		return -1
	}
	return l.space.free
}

// Reclaim gives the space of deleted blocks back to the disk, in the background. See database.Reclaimer.Reclaim.
func (l *Ledger) Reclaim(full bool) {
	if l.enter() != nil {
		return
	}
	defer l.leave()
	if l.Failed() == nil {
		l.store.reclaimer.Reclaim(full)
	}
}

// DiskBytes is the size of the ledger's files; 0 once it is closed.
func (l *Ledger) DiskBytes() int64 {
	if l.enter() != nil {
		return 0
	}
	defer l.leave()
	return l.store.diskBytes()
}

// DiskSpace returns the size of a directory's disk, and how many bytes this user may
// still write.
func DiskSpace(dir string) (free, total uint64, err error) {
	usage, err := vfs.Default.GetDiskUsage(dir)
	return usage.AvailBytes, usage.TotalBytes, err
}

// Counts are totals of the ledger's writes since it was opened.
type Counts struct {
	Syncs       uint64 // synced writes; several may have shared one sync of the disk
	SyncedBytes uint64 // of batches that were synced with their write
	LazyBytes   uint64 // of batches that were not: a later sync covers them
	BulkTables  uint64 // tables that blocks of a catch-up were ingested as
	BulkBytes   uint64 // of the blocks in them
}

// counters are Counts that several goroutines change.
type counters struct {
	sync.Mutex
	Counts
}

// Counts returns the current counts.
func (l *Ledger) Counts() Counts {
	c := l.store.counters
	c.Lock()
	defer c.Unlock()
	return c.Counts
}

// wrote counts a batch and its size. With sync, it also counts the time since
// begun.
func (s *store) wrote(bytes int, sync bool, begun time.Time) {
	s.counters.Lock()
	if sync {
		s.counters.Syncs++
		s.counters.SyncedBytes += uint64(bytes)
	} else {
		s.counters.LazyBytes += uint64(bytes)
	}
	s.counters.Unlock()
	if sync && s.syncTook != nil {
		s.syncTook(time.Since(begun))
	}
}
