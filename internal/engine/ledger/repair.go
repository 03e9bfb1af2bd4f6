package ledger

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// Repaired is the result of Repair.
type Repaired struct {
	Blocks  uint64      // in the ledger, with the missing ones
	Missing uint64      // lost blocks, which Fill brings back
	First   codec.Index // the index where the first missing block begins; 0: none is missing, or not known
}

// Repair copies the readable records of the damaged database in opts.Dir to a new
// database, and replaces the damaged one. The ledger must not be open. Repair
// checks every record as Open does. A crash leaves the old database or the new
// one. Repair needs free space for a second database.
//
// Repair skips unreadable blocks: other members have them, and our own tree
// proves them. It derives the tree, the places and the configurations from the
// blocks, and raft-applied too if the tail changes no configuration. Some records exist only on this node: the ledger's owner, the hard
// state, the bounds of the raft view, the tail, and the head. If
// one of them is damaged, or may be outdated, Repair changes nothing and returns
// a *DamageError with Lost set. A node that does not know its promises must not
// vote. Other errors are those of Open.
func Repair(opts Options) (Repaired, error) {
	if err := opts.complete(); err != nil {
		return Repaired{}, err
	}
	s, err := lockStore(opts.FS, opts.Dir, opts.Logger, false)
	if err != nil {
		return Repaired{}, err
	}
	out, err := s.repair(opts)
	if d, ok := errors.AsType[*DamageError](err); ok {
		d.Lost = true
	}
	return out, errors.Join(err, s.unlock())
}

func (s *store) repair(opts Options) (out Repaired, err error) {
	r, err := s.openRepairer()
	if err != nil {
		return out, err
	}
	err = errors.Join(r.run(opts), r.close())
	if err != nil {
		return out, errors.Join(err, s.remove(freshDir))
	}
	if err := errors.Join(s.swap(), s.w.failure()); err != nil {
		return out, err
	}
	out = Repaired{Blocks: r.synced.Blocks, Missing: r.gaps.missing.blocks()}
	if out.Missing > 0 {
		out.First = r.gaps.whole + 1
	}
	return out, s.remove(damagedFlag)
}

// repairer copies the intact records of a damaged database to a new one.
type repairer struct {
	from, to *store
	batch    *batch
	state    // without tree and configurations
	stopped  marker
	clean    bool // stopped exists and is intact
}

// openRepairer opens the damaged database for reading, and a new one.
func (s *store) openRepairer() (*repairer, error) {
	r := &repairer{}
	var err error
	if r.stopped, r.clean, err = readMarker(s.fs, s.root); err != nil && !isDamageError(err) {
		return nil, err
	}
	from := *s
	from.log = slog.New(slog.DiscardHandler) // the damage is already known
	o := from.options(true)
	o.FS = hidingFS{s.fs, r.clean}
	o.DisableConsistencyCheck = true // reads of a truncated table fail only at its missing part
	if err := from.checkReceipts(); err != nil {
		return nil, err
	}
	if err := from.openWith(o); err != nil {
		return nil, err
	}
	to, err := s.openFresh()
	if err != nil {
		return nil, errors.Join(err, from.db.Close())
	}
	r.from, r.to, r.batch = &from, to, to.batch()
	return r, nil
}

// openFresh makes the database that will replace a damaged one.
func (s *store) openFresh() (*store, error) {
	if err := errors.Join(s.remove(freshDir), s.remove(staleDir)); err != nil {
		return nil, err
	}
	to := *s
	to.onDamage, to.syncTook = nil, nil
	to.at(freshDir)
	if err := to.openDB(false); err != nil {
		return nil, err
	}
	err := to.reopen()
	return &to, err
}

// closeFresh flushes and closes the database of openFresh.
func (s *store) closeFresh() error {
	return s.failed(errors.Join(s.db.Flush(), s.db.Close(), s.receipts.close()))
}

// hidingFS hides files that Pebble need not read: its old options and, after a
// clean stop, its logs, because the stop flushed everything to tables.
type hidingFS struct {
	vfs.FS
	logs bool
}

func (h hidingFS) List(dir string) ([]string, error) {
	names, err := h.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool {
		return strings.HasPrefix(name, "OPTIONS-") || h.logs && strings.HasSuffix(name, ".log")
	}), err
}

func (h hidingFS) Unwrap() vfs.FS { return h.FS }

// close closes both databases; the new one is flushed.
func (r *repairer) close() error {
	return errors.Join(r.to.closeFresh(), r.from.db.Close())
}

// run copies all records, and stores the gaps in the new database.
func (r *repairer) run(opts Options) error {
	if err := r.own(opts); err != nil {
		return err
	}
	if err := r.blocks(); err != nil {
		return err
	}
	if err := r.configs(); err != nil {
		return err
	}
	r.batch.record(single(prefixGaps), gapsBody(r.gaps))
	if err := r.to.commit(r.batch, true); err != nil {
		return err
	}
	r.gaps.whole = r.to.wholeTo(&r.state)
	return nil
}

// configs copies the configurations if all are intact. Skip needs them, because those behind a missing block
// cannot be derived.
func (r *repairer) configs() error {
	all := map[string][]byte{}
	err := r.from.each(single(prefixConfig), after(prefixConfig), func(key, value []byte) error {
		_, err := bodyOf(key, value)
		all[string(key)] = slices.Clone(value)
		return err
	})
	if err != nil {
		return nil //nolint:nilerr // any failed read means that they are missing
	}
	for key, value := range all {
		r.batch.put([]byte(key), value)
	}
	return r.flush()
}

// flush writes the batch once it is large, and begins another.
func (r *repairer) flush() error {
	if r.batch.Len() < rebuildBatch {
		return nil
	}
	b := r.batch
	r.batch = r.to.batch()
	return r.to.commit(b, true)
}

// own copies the records that exist only on this node, and checks them as Open does.
// Any failed read counts as damage, also an error of the disk.
func (r *repairer) own(opts Options) error {
	s := r.from
	if err := s.requireFormat(); err != nil {
		return err
	}
	o, err := s.owner()
	if err != nil {
		return asDamage(err)
	}
	if err := o.check(opts); err != nil {
		return err
	}
	r.raftID = codec.RaftIDOf(o.peer, o.salt)
	if r.removed, err = s.removedAt(); err != nil {
		return asDamage(err)
	}
	if r.synced, err = s.loadHead(); err != nil {
		return asDamage(err)
	}
	var appliedErr error
	if r.raft, err = s.loadPromises(); err != nil {
		return asDamage(err)
	} else if r.raft.exists {
		if appliedErr = s.loadApplied(&r.raft); appliedErr != nil { // it shares a block of Pebble with the oldest blocks of its table
			r.raft.applied = r.raft.Sealed.Index
			if r.raft.config, err = s.configAt(r.raft.Blocks); err != nil {
				return asDamage(appliedErr)
			}
		}
	}
	for _, prefix := range []byte{prefixFormat, prefixOwner, prefixRemoved, prefixBase, prefixHead, prefixView, prefixHard} {
		value, found, err := s.get(single(prefix))
		if err != nil {
			return asDamage(err)
		}
		if found {
			r.batch.put(single(prefix), value)
		}
	}
	if r.logID, err = s.logID(); err != nil {
		if !hasLogAndMember(r.raft.config, r.raftID) {
			return asDamage(err)
		}
		r.logID = r.raft.config.Log // this node is a member in that log
	}
	if !r.logID.IsZero() {
		r.batch.record(single(prefixLog), r.logID[:])
	}
	if r.raft.exists {
		if err := r.tail(); err != nil {
			return err
		}
		if appliedErr != nil && slices.ContainsFunc(r.raft.tail, func(e codec.Entry) bool { return e.Kind == codec.KindConfig }) {
			return asDamage(appliedErr) // Raft cannot apply each such entry again
		}
		r.batch.applied(r.raft.applied, r.raft.config)
	}
	if r.clean {
		return r.stopped.check(r.state.marker())
	}
	return nil
}

// asDamage turns any failed read into a *DamageError.
func asDamage(err error) error {
	if isDamageError(err) {
		return err
	}
	return &DamageError{What: "a record", Cause: err}
}

// tail copies the tail. It has no holes, so it ends at the first index that certainly
// has no entry. The entries between the horizon and the sealed end are in blocks.
func (r *repairer) tail() error {
	v := &r.raft
	if v.Blocks > r.synced.Blocks || v.Blocks == r.synced.Blocks && v.Sealed != r.synced.Last {
		return &DamageError{
			What:  fmt.Sprintf("Raft sealed %d blocks to %v, but the head says %d to %v", v.Blocks, v.Sealed, r.synced.Blocks, r.synced.Last),
			Index: min(v.Sealed.Index, r.synced.Last.Index) + 1,
		}
	}
	v.terms = termRuns{v.Sealed}
	for {
		key := numbered(prefixEntry, v.last()+1)
		value, found, err := r.from.get(key)
		if err != nil {
			return &DamageError{What: "an entry of the tail", Index: v.last() + 1, Cause: err}
		}
		if !found {
			return v.check()
		}
		if err := v.load(value); err != nil {
			return err
		}
		r.batch.put(key, value)
		if err := r.flush(); err != nil {
			return err
		}
	}
}

// blocks copies every readable block and returns the missing ones.
//
// A leaf has no checksum. So if a block does not match its leaf, either may be
// damaged. The root in the head decides. If the hashes of all blocks give the
// root, every block is right. If all stored leaves give the root, the leaves are
// right, and prove the fetched blocks. If neither gives the root, some blocks are
// lost with their leaves. The root proves these when all of them are here.
func (r *repairer) blocks() (err error) {
	base, g := &r.synced.base, &r.gaps
	size := r.synced.Blocks - base.Blocks
	made := make([]codec.Hash, size)   // of the blocks; zero: not readable
	stored := make([]codec.Hash, size) // as they were stored; zero: not readable
	for n := range size {
		if made[n], err = r.block(base.Blocks + n); err != nil {
			return err
		}
		if leaf, err := r.from.leaf(base.Blocks + n); err == nil {
			stored[n] = leaf
		}
	}
	g.open = true
	if size == 0 || rootOf(base, made) == r.synced.Root {
		return nil
	}
	leaves := make([]codec.Hash, size)
	for n := range leaves {
		if leaves[n] = stored[n]; leaves[n].IsZero() {
			leaves[n] = made[n]
		}
	}
	proved := rootOf(base, leaves) == r.synced.Root
	for i, leaf := range leaves {
		if made[i] == leaf && !made[i].IsZero() {
			continue
		}
		n := base.Blocks + uint64(i)
		g.missing = g.missing.with(n)
		if leaf.IsZero() {
			g.unproved = g.unproved.with(n)
		}
		r.batch.remove(numbered(prefixBlock, n))
		r.batch.remove(numbered(prefixSpan, n))
		r.batch.remove(nodeKey(0, n))
		if !leaf.IsZero() {
			r.batch.node(0, n, leaf)
		}
	}
	if !proved && len(g.unproved) == 0 {
		return &DamageError{What: fmt.Sprintf("the root of the %d blocks is not that of the head", size)}
	}
	return nil
}

// rootOf returns the root over the leaves behind a base, or zero if one leaf is zero.
func rootOf(base *codec.Base, leaves []codec.Hash) codec.Hash {
	t, err := base.Tree(nil)
	if err != nil || slices.Contains(leaves, codec.Hash{}) {
		return codec.Hash{}
	}
	for _, leaf := range leaves {
		t.Append(leaf, nil)
	}
	return t.Root()
}

// block copies a block if it can be read and decoded.
func (r *repairer) block(n uint64) (leaf codec.Hash, err error) {
	data, found, err := r.from.get(numbered(prefixBlock, n))
	if err != nil || !found {
		return leaf, nil //nolint:nilerr // any failed read means that the block is missing
	}
	entries, err := decode(n, data)
	if err != nil {
		return leaf, nil //nolint:nilerr // as above
	}
	leaf = codec.Leaf(data)
	r.batch.put(numbered(prefixBlock, n), data)
	r.batch.place(n, spanOf(entries, data))
	r.batch.node(0, n, leaf)
	return leaf, r.flush()
}

// swap replaces the damaged database by the finished one in freshDir:
//
//  1. the name freshDir is made durable
//  2. databaseDir becomes staleDir, durably
//  3. freshDir becomes databaseDir, durably
//  4. staleDir is deleted
//
// databaseDir is missing only between steps 2 and 3, and freshDir is complete from
// step 1 on. So if a crash leaves freshDir without databaseDir, finishSwap
// continues with step 3. If databaseDir exists, finishSwap deletes freshDir, which
// is unfinished, and staleDir, which is no longer needed.
func (s *store) swap() error {
	if err := s.exchange(); err != nil {
		return err
	}
	return s.finishSwap(false)
}

// exchange does the first three steps of swap.
func (s *store) exchange() error {
	if err := database.SyncDir(s.fs, s.root); err != nil {
		return err
	}
	if err := s.rename(databaseDir, staleDir); err != nil {
		return err
	}
	return s.rename(freshDir, databaseDir)
}

// finishSwap completes an interrupted swap, if there is one. With readOnly it only
// locates the database.
func (s *store) finishSwap(readOnly bool) error {
	unfinished := !s.exists(databaseDir) && s.exists(freshDir)
	if readOnly {
		if unfinished {
			s.at(freshDir)
		}
		return nil
	}
	if unfinished {
		if err := s.rename(freshDir, databaseDir); err != nil {
			return err
		}
	}
	return errors.Join(s.remove(freshDir), s.remove(staleDir))
}
