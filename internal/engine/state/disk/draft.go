package disk

import (
	"context"
	"errors"

	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// draft is a database that gets its number when it is finished.
type draft struct {
	*Store
	name string
}

// Draft returns a database with the rows of pages, which come from Receive, or without rows if pages is nil.
func (d *Store) Draft(pages state.Incoming) (state.Draft, error) {
	if pages == nil {
		return d.openDraft(draftName)
	}
	in := pages.(*incoming)
	fresh, err := in.draft(draftName)
	if err != nil {
		return nil, err
	}
	if err := in.fs.RemoveAll(in.dir); err != nil {
		return nil, errors.Join(err, fresh.Discard())
	}
	return fresh, nil
}

func (h *home) openDraft(name string) (*draft, error) {
	if err := h.remove(h.in(name)); err != nil {
		return nil, err
	}
	store, err := h.openStore(name, false)
	if err != nil {
		return nil, err
	}
	return &draft{store, name}, nil
}

// draft returns a draft that has taken over the tables of all pages.
func (in *incoming) draft(name string) (*draft, error) {
	if err := in.end(); err != nil {
		return nil, err
	}
	fresh, err := in.openDraft(name) // while the last table becomes durable
	if err != nil {
		return nil, err
	}
	if err := in.wait(); err != nil {
		return nil, errors.Join(err, fresh.Discard())
	}
	if err = fresh.db.Ingest(context.Background(), in.tables); err == nil { // durable when it returns
		return fresh, nil
	}
	if !database.FromSystem(err) { // a table is damaged: the next session fetches all pages
		err = errors.Join(err, in.fs.RemoveAll(in.dir))
	}
	return nil, errors.Join(err, fresh.Discard())
}

// Finish makes the draft the database with the highest number. If it fails, the old database stays in use, and has to
// count at the next start.
func (d *draft) Finish() (state.Store, error) {
	if err := errors.Join(d.close(), d.failure()); err != nil {
		return nil, err
	}
	list, err := d.numbers("")
	if err != nil {
		return nil, err
	}
	next := uint64(1)
	if len(list) > 0 {
		next = list[len(list)-1] + 1
	}
	name := dirName("", next)
	var store *Store
	if err = d.rename(d.name, name); err == nil {
		store, err = d.openStore(name, false)
	}
	if err != nil {
		_ = d.fs.Rename(d.in(name), d.dir) // in one step, so that a crash leaves no part of it under the number
		return nil, errors.Join(err, d.remove(d.in(name)), d.sync(), d.remove(d.dir))
	}
	return store, nil
}

// Discard closes and deletes the draft.
func (d *draft) Discard() error {
	d.reclaimer.Stop()
	return errors.Join(d.db.Close(), d.remove(d.dir))
}
