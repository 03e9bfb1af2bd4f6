package disk

import (
	"sync"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// predecessor is the state.OldRows of a store: rows that Open has set aside, or else those in Log.Former. It
// opens them when they are first read, and changes no file.
type predecessor struct {
	of *home

	mu     sync.RWMutex // a scan holds a read lock
	closed bool
	begin  sync.Once
	store  *Store // nil: it cannot be opened
}

// Predecessor implements state.Successor.
func (d *Store) Predecessor() state.OldRows { return &d.old }

// find returns the database, or nil.
func (p *predecessor) find() (in *home, name string) {
	h := readHome(p.of.fs, p.of.root)
	if list, _ := h.numbers(asidePrefix); len(list) > 0 { // without a directory there are none
		return h, dirName(asidePrefix, list[len(list)-1])
	}
	for _, h.root = range p.of.former {
		if list, _ := h.numbers(""); len(list) > 0 {
			return h, dirName("", list[len(list)-1])
		}
	}
	return nil, ""
}

func (p *predecessor) Size() (size int64) {
	h, name := p.find()
	if h == nil {
		return 0
	}
	files, _ := h.fs.List(h.in(name)) // files that cannot be read are of no use
	for _, file := range files {
		if info, err := h.fs.Stat(h.fs.PathJoin(h.in(name), file)); err == nil {
			size += info.Size()
		}
	}
	return size
}

func (p *predecessor) open() {
	h, name := p.find()
	if h == nil {
		return
	}
	var err error
	if p.store, err = h.openStore(name, true); err != nil {
		p.of.log.Info("the rows that were set aside cannot be read; all rows are fetched", "dir", h.in(name), "err", err)
	}
}

func (p *predecessor) Scan(from, to string, yield func(string, []byte) bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.closed {
		return
	}
	if p.begin.Do(p.open); p.store == nil {
		return
	}
	rows, err := p.store.Snapshot()
	if err != nil {
		return
	}
	defer rows.Close()               //nolint:errcheck // it was only read
	_ = state.Protect(func() error { // the other rows are fetched
		rows.Scan(from, to, false, yield)
		return nil
	})
}

// close waits for the scans that run.
func (p *predecessor) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed && p.store != nil {
		_ = p.store.db.Close() // it was only read
	}
	p.closed = true
}
