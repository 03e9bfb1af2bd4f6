package disk

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// A part is a database, or a snapshot or iterator of it. A read lock is held while Pebble reads, but not while
// a user's function runs. So the part can be closed at any time, and later reads fail.
type part struct {
	sync.RWMutex
	of io.Closer // nil: it is closed
}

// enter takes a read lock, unless the part is closed.
func (p *part) enter() bool {
	p.RLock()
	if p.of == nil {
		p.RUnlock()
		return false
	}
	return true
}

// close closes the part if it is open.
func (p *part) close() error {
	p.Lock()
	defer p.Unlock()
	if p.of == nil {
		return nil
	}
	of := p.of
	p.of = nil
	return of.Close()
}

// idleTime is how long Close waits for a reader that does not read.
const idleTime = time.Second

// interrupt ends the readers. It lets those finish that read, for up to closeTime. A reader that does not read
// for idleTime may itself wait for Close. Its next read fails with state.ErrClosed.
func (d *Store) interrupt() {
	d.closing.Store(true)
	tick := time.NewTicker(idleTime)
	defer tick.Stop()
	last := uint64(0)
	for range closeTime / idleTime {
		if !d.used() {
			return
		}
		select {
		case <-d.free:
			continue
		case <-tick.C:
		}
		reads := d.reads.Load()
		if reads == last {
			break
		}
		last = reads
	}
	for d.used() { // an open snapshot can get new iterators
		d.mu.Lock()
		open := slices.Collect(maps.Keys(d.parts))
		d.mu.Unlock()
		for _, p := range open {
			_ = d.drop(p) // it was only read
		}
	}
}

// used reports whether a snapshot is open.
func (d *Store) used() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.parts) > 0
}

// add makes Close wait for an open snapshot or iterator.
func (d *Store) add(of io.Closer) *part {
	p := &part{of: of}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.parts[p] = struct{}{}
	return p
}

// drop closes a part, if Close has not.
func (d *Store) drop(p *part) error {
	err := p.close()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.parts, p)
	if len(d.parts) == 0 {
		select {
		case d.free <- struct{}{}:
		default:
		}
	}
	return err
}

// Snapshot returns the rows as they are now.
func (d *Store) Snapshot() (state.Snapshot, error) {
	if !d.whole.enter() {
		return nil, state.ErrClosed
	}
	defer d.whole.RUnlock()
	epoch := d.cache.epoch.Load()
	rows := d.db.NewSnapshot()
	return &diskRows{disk: d, rows: rows, epoch: epoch, part: d.add(rows)}, nil
}

type diskRows struct {
	disk  *Store
	rows  *pebble.Snapshot
	epoch uint64 // see cache
	*part

	optional bool
}

// Optional implements state.OptionalRows. Store.Damaged still reports the damage.
func (r *diskRows) Optional() state.Rows {
	optional := *r
	optional.optional = true
	return &optional
}

func (r *diskRows) Close() error { return r.disk.drop(r.part) }

// read enters a part, and ends the reader's function if the part is closed.
func (r *diskRows) read(p *part) {
	if !p.enter() {
		panic(state.Abort{Err: state.ErrClosed})
	}
	if r.disk.closing.Load() {
		r.disk.reads.Add(1)
	}
}

// check ends the reader's function after an error.
func (r *diskRows) check(err error) {
	if err == nil {
		return
	}
	if pebble.IsCorruptionError(err) && !r.optional {
		r.disk.fail(err)
	}
	panic(state.Abort{Err: fmt.Errorf("read a row: %w", err)})
}

func (r *diskRows) Get(key string) ([]byte, bool) {
	value, ok := r.disk.cache.get(key, r.epoch)
	if !ok {
		if value, ok = r.get(key); ok {
			r.disk.cache.add(key, value, r.epoch)
		}
	}
	return value, ok
}

func (r *diskRows) get(key string) ([]byte, bool) {
	r.read(r.part)
	defer r.RUnlock()
	value, done, err := r.rows.Get([]byte(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false
	}
	r.check(err)
	value = slices.Clone(value)
	r.check(done.Close())
	return value, true
}

func (r *diskRows) Scan(from, to string, reverse bool, yield func(string, []byte) bool) {
	spans := r.disk.vacancies.occupied(make([]span, 0, 2), from, to, r.epoch)
	if len(spans) == 0 {
		r.read(r.part)
		r.RUnlock()
		return
	}
	if reverse {
		slices.Reverse(spans)
	}
	rows, p := r.iterate(spans[0].from, spans[0].to)
	defer r.disk.drop(p) //nolint:errcheck // Error is checked
	first, next := rows.First, rows.Next
	if reverse {
		first, next = rows.Last, rows.Prev
	}
	var key string
	var value []byte // a copy, because the iterator may be closed while the function runs
	begun := false
	read := func(move func() bool) bool {
		r.read(p)
		defer p.RUnlock()
		ok := move()
		for ; !ok; ok = first() {
			r.check(rows.Error())
			if spans = spans[1:]; len(spans) == 0 {
				break
			}
			rows.SetBounds([]byte(spans[0].from), []byte(spans[0].to))
		}
		if ok {
			found, err := rows.ValueAndErr()
			r.check(err)
			key, value = string(rows.Key()), append(value[:0], found...)
		}
		if !begun && steps(rows) >= manyDeleted {
			switch {
			case !ok:
				r.disk.vacancies.add(from, to, r.epoch)
			case reverse:
				r.disk.vacancies.add(key+"\x00", to, r.epoch)
			default:
				r.disk.vacancies.add(from, key, r.epoch)
			}
		}
		begun = true
		return ok
	}
	for move := first; read(move) && yield(key, value); {
		move = next
	}
}

// steps returns how many stored rows and deletes an iterator has passed, and how often it has sought.
func steps(rows *pebble.Iterator) int {
	const inner = pebble.InternalIterCall
	s := rows.Stats()
	return s.ForwardStepCount[inner] + s.ReverseStepCount[inner] + s.ForwardSeekCount[inner] + s.ReverseSeekCount[inner]
}

func (r *diskRows) iterate(from, to string) (*pebble.Iterator, *part) {
	r.read(r.part)
	defer r.RUnlock()
	rows, err := r.rows.NewIter(&pebble.IterOptions{LowerBound: []byte(from), UpperBound: []byte(to)})
	r.check(err)
	return rows, r.disk.add(rows)
}
