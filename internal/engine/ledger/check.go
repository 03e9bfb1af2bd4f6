package ledger

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// Tables returns the numbers of the ledger's table files.
func (l *Ledger) Tables() ([]uint64, error) {
	if err := l.enter(); err != nil {
		return nil, err
	}
	defer l.leave()
	return database.Tables(l.store.db)
}

// CheckTable reads a table file. If it is damaged, Damaged says so from then on. The ledger can be used and closed
// meanwhile.
func (l *Ledger) CheckTable(number uint64, pace database.Pace) error {
	mends := l.mends.Load()
	err := l.store.checkTable(number, l.Tables, pace)
	if closed := l.enter(); closed != nil {
		return closed
	}
	defer l.leave()
	if l.mends.Load() != mends { // the file was one of the old database
		return nil
	}
	return l.found(err)
}

// CheckBlock compares a block with the records that follow from it, as Verify does. If it is damaged, Damaged says so from
// then on. A block that the ledger does not have is not damaged.
func (l *Ledger) CheckBlock(number uint64, pace database.Pace) error {
	size, err := l.checkBlock(number)
	if err != nil {
		return err
	}
	return pace(size)
}

// checkBlock is CheckBlock without the pause. It returns the bytes that it has read.
func (l *Ledger) checkBlock(number uint64) (size int, err error) {
	if err := l.enter(); err != nil {
		return 0, err
	}
	defer l.leave()
	here := func() bool { s := l.state(); return s.has(number) && !s.gaps.open }
	if !here() {
		return 0, nil
	}
	if size, err = l.store.verifyBlock(number, l.opts.Fold); err == nil {
		return size, nil
	}
	l.syncMu.Lock() // Rebase and Drop delete blocks before they change the state
	defer l.syncMu.Unlock()
	if !here() {
		return 0, nil
	}
	return 0, l.found(err)
}

// checkTable returns a *DamageError if a table file is damaged.
func (s *store) checkTable(number uint64, tables func() ([]uint64, error), pace database.Pace) error {
	err := database.CheckTable(s.disk, s.dir, number, tables, pace)
	if table, ok := errors.AsType[*database.TableError](err); ok {
		return &DamageError{What: "file " + table.Path, Cause: table.Cause}
	}
	return err
}

// verifyBlock compares a block with its leaf, its place, and the configurations before and after it. It returns the
// block's size.
func (s *store) verifyBlock(n uint64, fold Fold) (size int, err error) {
	data, err := s.block(n)
	if err != nil {
		return 0, err
	}
	var entries []codec.Entry
	if entries, err = decode(n, data); err != nil {
		return 0, err
	}
	where, err := s.span(n)
	if err != nil {
		return 0, err
	}
	if where != spanOf(entries, data) {
		return 0, &DamageError{What: fmt.Sprintf("the place of block %d", n), Index: entries[0].Index}
	}
	before, err := s.configAt(n)
	if err != nil {
		return 0, err
	}
	after, err := s.configAt(n + 1)
	if err != nil {
		return 0, err
	}
	return len(data), fold.verify(before, entries, fmt.Sprintf("the configuration after block %d", n), after)
}
