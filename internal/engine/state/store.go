package state

import (
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"

	"github.com/logmesh/logmesh/codec"
)

// Rows are rows in the order of their keys, as they were at one moment. A read that fails
// panics with an Abort.
type Rows interface {
	// Get returns the value of a key. The caller must not change it.
	Get(key string) (value []byte, ok bool)
	// Scan calls yield for the rows with from <= key < to, in the order of their keys or
	// in reverse, until yield returns false. A value is valid until yield returns.
	Scan(from, to string, reverse bool, yield func(key string, value []byte) bool)
}

// Snapshot is Rows that hold resources until Close.
type Snapshot interface {
	Rows
	Close() error
}

// OptionalRows is a Snapshot whose Store refuses commits after a read has met damage.
type OptionalRows interface {
	// Optional returns the same rows for reads that the group can do without. Damage fails only the read.
	Optional() Rows
}

// Copy is rows that outlive the process.
type Copy interface {
	Snapshot
	// Discard closes and deletes the copy.
	Discard() error
	// PageCache returns the cache for the pages of the copy, or nil. It is empty at first, and ends with the copy.
	PageCache() PageCache
}

// PageCache keeps pages as they were hashed, so that to serve one is a single read. It may lose any page.
type PageCache interface {
	// Add adds the next page. The first one has the number 0. Add does not keep the slice.
	Add(page []byte)
	// Page returns a page exactly as it was added, or false. It may use buf. It must not run at the same time as Add.
	Page(number uint64, buf *[]byte) ([]byte, bool)
}

// Store holds the rows of one group. One goroutine at a time calls Commit. Others may call StartFlush and Durable
// meanwhile.
type Store interface {
	// Commit writes all of writes or, after a crash, none. Without a flush a crash may undo
	// the last commits, in reverse order. Commit does not keep the writes.
	Commit(writes []Write) error
	// Snapshot returns the rows as they are now.
	Snapshot() (Snapshot, error)
	// StartFlush begins to make all commits durable. It does not wait for the disk.
	StartFlush() error
	// Durable returns the value of a key as it would be after a crash.
	Durable(key string) (value []byte, ok bool, err error)
	// Size returns the size of all rows in bytes. Any goroutine may call it.
	Size() int64
	// Reclaim gives the space of deleted and overwritten rows back, in the background. full says that the disk is full. The
	// results are about the time since the last call. rewrote says that copies hold space that would be free without
	// them. pinned says the same of the open snapshots.
	Reclaim(full bool) (rewrote, pinned bool)
	// Compacting reports whether the files of the rows are being replaced. A copy would then hold the old ones.
	Compacting() bool
	// Keep returns a copy of the present rows.
	Keep() (Copy, error)
	// Kept returns the newest copy of an earlier process, or nil.
	Kept() (Copy, error)
	// Receive continues to receive a checkpoint, or begins anew. Any goroutine may call it.
	Receive(codec.Checkpoint) (Incoming, error)
	// Receiving returns the index of the checkpoint that Receive would continue, or 0. Any goroutine may call it.
	Receiving() codec.Index
	// Close makes all commits durable. Readers may get ErrClosed from then on.
	Close() error
	// Detach is like Close for a store that another one has replaced or will replace, but it waits until
	// all snapshots are closed.
	Detach() error
}

// Incoming receives the pages of a checkpoint. One goroutine at a time may use it.
type Incoming interface {
	// Pages returns how many pages have arrived and are durable: the first ones.
	Pages() uint64
	// Add adds the next pages. A crash may lose the last ones.
	Add(pages [][]byte) error
	// Finish returns a store with the rows of all pages. From then on, the next start uses it
	// instead of the present one.
	Finish() (Store, error)
	// Close ends the use. The pages stay for the next Receive of the same checkpoint.
	Close() error
}

// Watchdog is a Store that knows during which call the process has ended, for example because
// its stack was too small. Any goroutine may call its methods.
type Watchdog interface {
	// Begins records that a call begins. It returns how often the process has ended during it.
	Begins(session codec.SessionID, seq uint64) (deaths uint64, err error)
	// Ends records that no call runs.
	Ends() error
}

// maxDeaths is how often the process may end during a call before this node refuses the call.
// Once may be an accident.
const maxDeaths = 2

// Abort is the value of a panic that ends a user's function, because a read or write
// failed. Protect returns Err.
type Abort struct{ Err error }

// String is what a panic prints, for example if a transaction is used after its function.
func (a Abort) String() string { return a.Err.Error() }

// Protect calls f, and returns the error of an Abort in it.
func Protect(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			abort, ok := v.(Abort)
			if !ok {
				panic(v)
			}
			err = abort.Err
		}
	}()
	return f()
}

// Memory is a Store in memory.
type Memory struct {
	mu      sync.Mutex // of rows and flushed
	rows    btree.Map[string, []byte]
	flushed *btree.Map[string, []byte]
	size    atomic.Int64
	kept    *btree.Map[string, []byte] // nil: there is none
	pages   incomingMemory
}

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{flushed: new(btree.Map[string, []byte])} }

// Commit applies writes.
func (m *Memory) Commit(writes []Write) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range writes {
		w := &writes[i]
		switch w.Op {
		case OpSet:
			old, _ := m.rows.Set(string(w.Key), append([]byte{}, w.Value...))
			m.size.Add(int64(len(w.Value) - len(old)))
		case OpDelete:
			old, _ := m.rows.Delete(string(w.Key))
			m.size.Add(-int64(len(old)))
		case OpClear:
			scanTree(&m.rows, string(w.Key), string(w.Value), false, func(_ string, value []byte) bool {
				m.size.Add(-int64(len(value)))
				return true
			})
			clearRange(&m.rows, string(w.Key), string(w.Value))
		}
	}
	return nil
}

// clearRange deletes the keys from <= key < to.
func clearRange[V any](rows *btree.Map[string, V], from, to string) {
	var keys []string
	scanTree(rows, from, to, false, func(key string, _ V) bool {
		keys = append(keys, key)
		return true
	})
	for _, key := range keys {
		rows.Delete(key)
	}
}

// Snapshot returns the rows as they are now.
func (m *Memory) Snapshot() (Snapshot, error) { return memoryRows{m.rows.Copy()}, nil }

// Flush sets the rows that Crash returns to.
func (m *Memory) Flush() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.flushed = m.rows.Copy()
	return nil
}

// Crash undoes the commits since the last Flush.
func (m *Memory) Crash() { m.rows = *m.flushed.Copy() }

// StartFlush does the same as Flush.
func (m *Memory) StartFlush() error { return m.Flush() }

// Durable returns the present value: nothing outlives the process.
func (m *Memory) Durable(key string) ([]byte, bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, ok := m.rows.Get(key)
	return value, ok, nil
}

// Flushed returns the value to which Crash returns.
func (m *Memory) Flushed(key string) ([]byte, bool, error) {
	value, ok := m.flushed.Get(key)
	return value, ok, nil
}

// Size returns the size of the values.
func (m *Memory) Size() int64 { return m.size.Load() }

// Reclaim does nothing.
func (m *Memory) Reclaim(bool) (rewrote, pinned bool) { return false, false }

// Compacting returns false.
func (m *Memory) Compacting() bool { return false }

// Keep copies the rows.
func (m *Memory) Keep() (Copy, error) {
	m.kept = m.rows.Copy()
	return memoryCopy{memoryRows{m.kept}, m}, nil
}

type memoryCopy struct {
	memoryRows
	m *Memory
}

func (memoryCopy) PageCache() PageCache { return nil }

func (c memoryCopy) Discard() error {
	if c.m.kept == c.rows {
		c.m.kept = nil
	}
	return nil
}

// Kept returns the copy.
func (m *Memory) Kept() (Copy, error) {
	if m.kept == nil {
		return nil, nil //nolint:nilnil // see Store
	}
	return memoryCopy{memoryRows{m.kept}, m}, nil
}

// Close does nothing.
func (m *Memory) Close() error { return nil }

// Detach does nothing.
func (m *Memory) Detach() error { return nil }

// incomingMemory has the pages of a checkpoint.
type incomingMemory struct {
	of   codec.Checkpoint
	list [][]byte
}

// Receive keeps the pages if they are of the same checkpoint.
func (m *Memory) Receive(c codec.Checkpoint) (Incoming, error) {
	if m.pages.of != c {
		m.pages = incomingMemory{of: c}
	}
	return &m.pages, nil
}

// Receiving returns the index of the last Receive.
func (m *Memory) Receiving() codec.Index { return m.pages.of.Index }

func (in *incomingMemory) Pages() uint64 { return uint64(len(in.list)) }

func (in *incomingMemory) Add(pages [][]byte) error {
	in.list = append(in.list, pages...)
	return nil
}

func (in *incomingMemory) Finish() (Store, error) {
	m := NewMemory()
	for _, page := range in.list {
		if err := EachRow(page, func(key, value []byte) error { return m.Commit([]Write{{OpSet, key, value}}) }); err != nil {
			return nil, err
		}
	}
	in.list = nil
	return m, m.Flush()
}

func (in *incomingMemory) Close() error { return nil }

type memoryRows struct{ rows *btree.Map[string, []byte] }

func (m memoryRows) Get(key string) ([]byte, bool) { return m.rows.Get(key) }

func (m memoryRows) Scan(from, to string, reverse bool, yield func(string, []byte) bool) {
	scanTree(m.rows, from, to, reverse, yield)
}

func (memoryRows) Close() error { return nil }

func scanTree[V any](rows *btree.Map[string, V], from, to string, reverse bool, yield func(string, V) bool) {
	if reverse {
		rows.Descend(to, func(key string, v V) bool { return key == to || key >= from && yield(key, v) })
		return
	}
	rows.Ascend(from, func(key string, v V) bool { return key < to && yield(key, v) })
}
