package database

import (
	"errors"
	"path"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Bounds of the pause after failed background work. It doubles with each failure.
const (
	leastPause = 50 * time.Millisecond
	mostPause  = 2 * time.Second
)

// failures are those of background work. Pebble repeats a failed flush at once, even if the disk is full.
type failures struct {
	mu    sync.Mutex
	work  map[string]bool // the kinds of work that failed the last time
	pause time.Duration   // after the next failure
	until time.Time       // the end of the current pause
}

// pauseFor returns how long a new file has to wait. Only the files of background work wait, and a flush does not
// wait for a compaction that has failed.
func (f *failures) pauseFor(name string, c vfs.DiskWriteCategory) time.Duration {
	if ext := path.Ext(name); ext != ".sst" && ext != ".blob" {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if c == flushFile && !f.work["flush"] {
		return 0
	}
	return time.Until(f.until)
}

// listen makes the pauses of a file system, and logs when background work begins to fail, and when it works again.
func (f *FS) listen(to *pebble.EventListener) {
	to.FlushEnd = func(info pebble.FlushInfo) { f.ended("flush", info.Err) }
	to.CompactionEnd = func(info pebble.CompactionInfo) { f.ended("compaction", info.Err) }
}

// ended records the result of background work.
func (f *FS) ended(work string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := len(f.work)
	if !errors.As(err, new(syscall.Errno)) { // the other errors have listeners of their own, or are none
		delete(f.work, work)
		if before > 0 && len(f.work) == 0 {
			f.pause, f.until = 0, time.Time{}
			f.log.Info("the disk takes writes again")
		}
		return
	}
	if before == 0 {
		f.work = map[string]bool{}
		f.log.Warn("the disk refuses a write; it is tried again", "err", err.Error())
	}
	f.work[work] = true
	f.pause = min(max(2*f.pause, leastPause), mostPause)
	f.until = time.Now().Add(f.pause)
}
