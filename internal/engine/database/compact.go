package database

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// compactAfter is how long after a bulk commit compactions begin. They take half of the processor time of a
	// catch-up, and the next entries overwrite rows that were just compacted.
	compactAfter = 500 * time.Millisecond
	// maxTables is the number of bulk commits after which compactions begin anyway: a read looks into each table.
	maxTables = 32
	// compactRetry is the time after which a compaction that had to wait is tried again.
	compactRetry = 100 * time.Millisecond
	// damagedPause is the time without compactions after one has met a damaged table. Pebble would try it again at once.
	damagedPause = 2 * time.Second
)

// Compactions is the pebble.CompactionScheduler of one open database. It lets Pebble compact as much as it wants, but
// not while the node catches up. Unlike Pebble's own scheduler, it does not wake an idle process. It is a part of
// a Reclaimer.
type Compactions struct {
	db     pebble.DBForCompaction
	begins func() // called when a compaction begins

	asking sync.Mutex // held while it asks the database
	mu     sync.Mutex
	last   time.Time // of the last bulk commit
	tables int       // bulk commits since a compaction ended
	paused time.Time // no compaction begins before
	runs   int
	ended  bool
	retry  *time.Timer // nil: no compaction had to wait yet
}

// Postpone delays compactions because of a bulk commit.
func (s *Compactions) Postpone() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = time.Now()
	s.tables++
}

// busy reports whether a compaction runs, or may have been postponed.
func (s *Compactions) busy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.runs > 0 || time.Since(s.last) < compactAfter+compactRetry
}

// failed takes notice of an error of background work.
func (s *Compactions) failed(err error) {
	if pebble.IsCorruptionError(err) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.paused = time.Now().Add(damagedPause)
	}
}

// Register begins to schedule the compactions of a database.
func (s *Compactions) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister ends the scheduling. The database is not asked any more when it returns.
func (s *Compactions) Unregister() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	s.asking.Lock()
	s.asking.Unlock() //nolint:staticcheck // it waits for ask
}

// TrySchedule reports whether a compaction may begin now. If not, the database is asked again later.
func (s *Compactions) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := s.tables < maxTables && time.Since(s.last) < compactAfter || time.Now().Before(s.paused)
	switch {
	case s.ended:
	case !busy && s.runs < s.db.GetAllowedWithoutPermission():
		s.runs++
		return true, s
	case s.retry == nil:
		s.retry = time.AfterFunc(compactRetry, s.ask)
	default:
		s.retry.Reset(compactRetry)
	}
	return false, nil
}

// ask begins the compactions for which the database waits.
func (s *Compactions) ask() {
	s.asking.Lock()
	defer s.asking.Unlock()
	for {
		if ok, _ := s.TrySchedule(); !ok {
			return
		}
		if waits, _ := s.db.GetWaitingCompaction(); !waits || !s.db.Schedule(s) {
			s.mu.Lock()
			s.runs--
			s.mu.Unlock()
			return
		}
	}
}

// Done says that a compaction has ended.
func (s *Compactions) Done() {
	s.mu.Lock()
	s.tables = 0
	s.runs--
	s.mu.Unlock()
	s.ask()
}

// UpdateGetAllowedWithoutPermission does nothing: a compaction that waits is tried again anyway.
func (*Compactions) UpdateGetAllowedWithoutPermission() {}

// Started says that a compaction begins.
func (s *Compactions) Started() { s.begins() }

// MeasureCPU does nothing.
func (*Compactions) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats does nothing.
func (*Compactions) CumulativeStats(pebble.CompactionGrantHandleStats) {}
