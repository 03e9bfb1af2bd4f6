package disk

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/state"
)

var _ state.Files = (*Store)(nil)

// Tables returns the numbers of the table files.
func (d *Store) Tables() ([]uint64, error) {
	if !d.whole.enter() {
		return nil, state.ErrClosed
	}
	defer d.whole.RUnlock()
	return database.Tables(d.db)
}

// CheckTable reads a table file. If it is damaged, Damaged says so from then on.
func (d *Store) CheckTable(number uint64, pace func(int) error) error {
	err := database.CheckTable(d.fs, d.dir, number, d.Tables, pace)
	if damage, ok := errors.AsType[*database.TableError](err); ok {
		d.damage.CompareAndSwap(nil, damage)
	}
	return err
}

// Damaged returns the first damage that was found, or nil.
func (d *Store) Damaged() error {
	if damage := d.damage.Load(); damage != nil {
		return damage
	}
	return nil
}

// Verify reads the rows in a directory that no program uses, and reports all damage. It changes nothing. It fails only
// if it cannot read the directory.
func Verify(fs vfs.FS, root string, report func(error)) error {
	h := readHome(fs, root)
	list, err := h.numbers("")
	if err != nil || len(list) == 0 {
		return nil //nolint:nilerr // there are no rows yet
	}
	name := dirName("", list[len(list)-1])
	tell := func(err error) error {
		if err == nil || database.FromSystem(err) && !errors.As(err, new(*database.TableError)) {
			return err
		}
		report(fmt.Errorf("the state is damaged: %w", err))
		return nil
	}
	if _, err := fs.Stat(h.in(name + damagedSuffix)); err == nil {
		_ = tell(errMarked) // it is damage
	}
	store, err := h.openStore(name, true)
	if err != nil {
		return tell(err)
	}
	tables, err := store.Tables()
	for _, number := range tables {
		err = errors.Join(err, tell(store.CheckTable(number, func(int) error { return nil })))
	}
	return errors.Join(err, store.db.Close())
}
