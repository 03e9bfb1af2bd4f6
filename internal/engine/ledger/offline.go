package ledger

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// Stats describes the content of a stopped ledger.
type Stats struct {
	Group  codec.GroupID
	Peer   codec.PeerID
	RaftID codec.RaftID
	LogID  codec.LogID // zero: not known yet
	Before []codec.Recovery

	Head    codec.Head   // of the blocks
	Begin   codec.Cursor // the last entry before the blocks that are kept; zero: all are kept
	Missing uint64       // of them, in a repair that is not finished
	Bytes   int64        // of the ledger's files
	Config  codec.Configuration
	// Removed is the index of the entry that removed this node; 0: none, or not
	// known.
	Removed codec.Index
	// Lost is the reason of GiveUp: the node lost acknowledged entries. Empty: it
	// did not.
	Lost string

	RaftView    bool // the fields below are set only if it is true
	First, Last codec.Index
	Hard        codec.HardState
	Applied     codec.Index // by Raft
	Tail        int         // entries that are in no block
	Stopped     bool        // cleanly, the last time
}

// offline is a stopped ledger that is open for reading.
type offline struct {
	*store
	state
}

// openOffline opens the ledger in dir without changing it. The errors are those
// of Open.
func openOffline(disk vfs.FS, dir string) (*offline, error) {
	s, err := lockStore(disk, dir, slog.New(slog.DiscardHandler), true)
	if err != nil {
		return nil, err
	}
	if err = s.openDB(true); err == nil {
		err = s.requireFormat()
	}
	if err != nil {
		return nil, errors.Join(database.Explain(disk, s.dir, err), s.abandon())
	}
	return &offline{store: s}, nil
}

// CheckFormat returns a *database.FormatError if another version of the program wrote the ledger in dir, and this
// one cannot read it. It changes and locks nothing, so a node may start meanwhile.
func CheckFormat(disk vfs.FS, dir string) error {
	o, err := openOffline(database.Unlocked(disk), dir)
	if err == nil {
		return o.abandon()
	}
	if errors.As(err, new(*database.FormatError)) {
		return err
	}
	return nil // Open reports other errors
}

// load reads both views. While blocks are missing, it trusts the stored head, so that
// the other blocks can be listed, and returns an error that names the missing ones.
func (o *offline) load() (err error) {
	defer func() { err = database.Explain(o.disk, o.dir, err) }()
	if o.gaps, err = o.loadGaps(); err != nil {
		return err
	}
	if o.gaps.open {
		if o.synced, err = o.loadHead(); err != nil {
			return err
		}
		return &DamageError{
			What:  fmt.Sprintf("a repair is not finished: %d blocks are missing; the node fetches them once it is started", o.gaps.missing.blocks()),
			Index: o.wholeTo(&o.state) + 1,
		}
	}
	if o.synced, err = o.loadSynced(); err != nil {
		return err
	}
	raft, err := o.loadRaft(o.synced)
	if err == nil { // a damaged view may apply more entries than it has
		o.raft = raft
	}
	return err
}

// identify reads the records that say whose ledger this is.
func (o *offline) identify() (who owner, err error) {
	who, ownerErr := o.owner()
	if ownerErr == nil {
		o.raftID = codec.RaftIDOf(who.peer, who.salt)
	}
	var logErr, removedErr error
	o.state.logID, logErr = o.store.logID()
	o.removed, removedErr = o.removedAt()
	return who, errors.Join(ownerErr, logErr, removedErr)
}

// Stat describes the stopped ledger in dir. If a part is damaged, st has the rest,
// and err is the first *DamageError.
func Stat(disk vfs.FS, dir string) (st Stats, err error) {
	o, err := openOffline(disk, dir)
	if err != nil {
		return st, err
	}
	defer func() { err = errors.Join(err, o.abandon()) }()
	loadErr := o.load()
	who, idErr := o.identify()
	lost, lostErr := o.flag(lostFlag)
	_, stopped, markerErr := readMarker(disk, dir)
	st = Stats{
		Group: who.group, Peer: who.peer, RaftID: o.raftID, LogID: o.state.logID, Before: o.before(),
		Head: o.synced.summary(), Begin: o.synced.base.Last, Missing: o.gaps.missing.blocks(), Bytes: o.diskBytes(), Config: o.synced.config,
		Removed: o.removed, Lost: lost, Stopped: stopped,
	}
	if v := &o.raft; v.exists {
		st.RaftView, st.First, st.Last = true, v.Prev.Index+1, v.last()
		st.Hard, st.Applied, st.Tail = v.hard, v.applied, len(v.tail)
		if v.config.Index > st.Config.Index {
			st.Config = v.config
		}
	}
	return st, cmp.Or(loadErr, idErr, lostErr, markerErr)
}

// Verify reads the whole stopped ledger in dir and reports all damage: changed files and
// records, blocks that do not match the tree, a tree that does not match its head,
// inconsistent views, and a database that is older than its clean stop. With fold
// it also derives every configuration and the log id from the log again. It fails
// only if it cannot read the ledger.
func Verify(disk vfs.FS, dir string, fold Fold, report func(*DamageError)) error {
	tell := func(err error) error {
		if d, ok := errors.AsType[*DamageError](err); ok {
			report(d)
			return nil
		}
		return err
	}
	o, err := openOffline(disk, dir)
	if err != nil {
		return tell(err)
	}
	defer func() { _ = o.abandon() }()
	if err := tell(o.checkDamaged()); err != nil {
		return err
	}
	if g, err := o.loadGaps(); err == nil && g.open {
		return tell(o.load()) // the end of the repair derives the other records again
	}
	whole := true
	for _, step := range []func() error{
		o.load, func() error { _, err := o.identify(); return err }, func() error { return o.checkDerived(o.synced) },
		func() error { return o.verifyBlocks(fold, tell) }, func() error { return o.verifyEnd(fold) },
		func() error { return o.verifyTables(tell) },
	} {
		if err := step(); err != nil {
			whole = false
			if err := tell(err); err != nil {
				return err
			}
		}
	}
	if !whole {
		return nil
	}
	stopped, clean, err := readMarker(disk, dir)
	if err == nil && clean {
		err = stopped.check(o.marker())
	}
	return tell(err)
}

// verifyBlocks compares every block with its leaf, its place, and the configurations
// before and after it.
func (o *offline) verifyBlocks(fold Fold, tell func(error) error) error {
	for n := o.synced.base.Blocks; n < o.synced.Blocks; n++ {
		_, err := o.verifyBlock(n, fold)
		if err := tell(err); err != nil {
			return err
		}
	}
	return nil
}

// verifyTables reads all table files, also the parts that no record needs now.
func (o *offline) verifyTables(tell func(error) error) error {
	tables := func() ([]uint64, error) { return database.Tables(o.db) }
	list, err := tables()
	for _, number := range list {
		err = errors.Join(err, tell(o.checkTable(number, tables, func(int) error { return nil })))
	}
	return err
}

// verify compares a stored configuration with the one that entries make of c.
func (f Fold) verify(c codec.Configuration, entries []codec.Entry, what string, stored codec.Configuration) error {
	c, err := f.over(c, entries)
	if err != nil {
		return &DamageError{What: what, Index: entries[0].Index, Cause: err}
	}
	ours, err := codec.EncodeConfiguration(c)
	theirs, storedErr := codec.EncodeConfiguration(stored)
	if err = errors.Join(err, storedErr); err != nil {
		return fmt.Errorf("compare %s: %w", what, err)
	}
	if bytes.Equal(ours, theirs) {
		return nil
	}
	return &DamageError{What: fmt.Sprintf("%s is %+v, the log makes it %+v", what, stored, c), Index: min(stored.Index, c.Index)}
}

// verifyEnd derives the configuration at raft-applied from the tail, and compares the
// log id with it.
func (o *offline) verifyEnd(fold Fold) error {
	v := &o.raft
	if v.exists && v.applied >= v.Sealed.Index { // below, each block was compared
		what := fmt.Sprintf("the configuration applied at index %d", v.applied)
		if err := fold.verify(v.sealedConfig, v.inTail(v.Sealed.Index+1, v.applied), what, v.config); err != nil {
			return err
		}
	}
	return o.checkLogID()
}

// Dump writes entries [from, to] of the stopped ledger in dir to w, a line each:
// index, term, kind, where it is kept (a block's number or "tail"), length, and the
// first bytes of the data in hexadecimal. It skips missing entries, and entries in
// damaged blocks, which err names.
func Dump(disk vfs.FS, dir string, from, to codec.Index, w io.Writer) (err error) {
	o, err := openOffline(disk, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, o.abandon()) }()
	loadErr := o.load()
	if loadErr != nil && !isDamageError(loadErr) {
		return loadErr
	}
	out := bufio.NewWriter(w)
	from = max(from, 1)
	blocksErr := o.dumpBlocks(out, from, to)
	dumpEntries(out, o.raft.tail, max(from, o.synced.Last.Index+1), to, "tail")
	return errors.Join(out.Flush(), loadErr, blocksErr)
}

func (o *offline) dumpBlocks(out io.Writer, from, to codec.Index) error {
	end := o.synced.Last.Index
	from = max(from, o.synced.base.Last.Index+1)
	if from > min(to, end) {
		return nil
	}
	number, _, err := o.blockOf(from)
	if err != nil {
		return err
	}
	var errs []error
	for ; number < o.synced.Blocks; number++ {
		es, err := o.decoded(number)
		if err != nil && !isDamageError(err) {
			return err
		}
		if err != nil && !o.gaps.missing.holds(number) {
			errs = append(errs, err)
		}
		dumpEntries(out, es, from, to, fmt.Sprint(number))
		if len(es) > 0 && es[len(es)-1].Index >= to {
			break
		}
	}
	return errors.Join(errs...)
}

// dumpBytes is how much of an entry's data a line shows.
const dumpBytes = 32

func dumpEntries(w io.Writer, es []codec.Entry, from, to codec.Index, where string) {
	for _, e := range es {
		if e.Index < from || e.Index > to {
			continue
		}
		more := ""
		if len(e.Data) > dumpBytes {
			more = "…"
		}
		_, _ = fmt.Fprintf(w, "%d %d %v %s %d %s%s\n", e.Index, e.Term, e.Kind, where, len(e.Data), hex.EncodeToString(e.Data[:min(len(e.Data), dumpBytes)]), more)
	}
}
