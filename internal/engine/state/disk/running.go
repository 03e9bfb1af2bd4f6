package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
)

// watchdog finds calls that end the process. After a start that follows no clean stop, it records in
// a file which call runs, until watchedCalls have ended well. Otherwise a call costs nothing. The
// file is not synced: it has to outlive the process, not the machine.
type watchdog struct {
	mu     sync.Mutex
	file   vfs.File // nil: it is closed
	record record

	left    atomic.Int64 // calls to watch
	watches atomic.Bool  // the file names a call
}

// record is the content of the file, in little-endian order.
type record struct {
	Open  uint64 // 1 while the store is open
	Call  call   // the running one; zero: none is watched
	Fatal [8]struct {
		Call   call
		Deaths uint64 // how often the process ended during the call
	} // the newest first
}

type call struct{ Session, Seq uint64 }

// watchedCalls is how many calls are watched after a crash. A client repeats its call at once.
const watchedCalls = 100_000

// openWatchdog opens the file, or makes it.
func openWatchdog(fs vfs.FS, name string) (*watchdog, error) {
	f, err := fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	r := &watchdog{file: f}
	b := make([]byte, binary.Size(r.record))
	if _, err := f.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(fmt.Errorf("read %s: %w", name, err), f.Close())
	}
	if _, err := binary.Decode(b, binary.LittleEndian, &r.record); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	n := &r.record
	if n.Call != (call{}) {
		i := 0
		for i < len(n.Fatal)-1 && n.Fatal[i].Call != n.Call {
			i++
		}
		x := n.Fatal[i]
		if x.Call != n.Call {
			x.Call, x.Deaths = n.Call, 0
		}
		x.Deaths++
		copy(n.Fatal[1:i+1], n.Fatal[:i])
		n.Fatal[0] = x
	}
	if n.Open != 0 || n.Fatal[0].Deaths > 0 {
		r.left.Store(watchedCalls)
	}
	n.Open = 1
	if err := r.write(call{}); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return r, nil
}

// write records the running call. A procedure that Close has not waited for may end later: then write does nothing.
func (r *watchdog) write(c call) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		return nil
	}
	return r.store(c)
}

// store writes the file. The caller holds the lock.
func (r *watchdog) store(c call) error {
	n := r.record
	n.Call = c
	b, err := binary.Append(nil, binary.LittleEndian, &n)
	if err == nil {
		_, err = r.file.WriteAt(b, 0)
	}
	return err
}

// close records a clean stop.
func (r *watchdog) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.record.Open = 0
	err := errors.Join(r.store(call{}), r.file.Close())
	r.file = nil
	return err
}

// Begins tells that a call begins. It returns how often the process has ended during it.
func (d *Store) Begins(session codec.SessionID, seq uint64) (deaths uint64, err error) {
	r := d.watchdog
	if r.left.Add(-1) < 0 {
		r.left.Store(0)
		return 0, nil
	}
	c := call{uint64(session), seq}
	for _, x := range r.record.Fatal {
		if x.Call == c {
			deaths = x.Deaths
		}
	}
	r.watches.Store(true)
	return deaths, r.write(c)
}

// Ends tells that no call runs.
func (d *Store) Ends() error {
	if !d.watchdog.watches.Swap(false) {
		return nil
	}
	return d.watchdog.write(call{})
}
