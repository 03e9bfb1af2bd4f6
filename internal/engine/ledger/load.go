package ledger

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// load reads the records that are kept in memory and checks their consistency. It
// makes a new ledger if the directory is empty.
func (l *Ledger) load() error {
	s := l.store
	fresh, err := s.checkFormat()
	if err != nil {
		return err
	}
	if fresh {
		if s.exists(markerFile) {
			return &DamageError{What: "it was stopped cleanly, but its database is empty"}
		}
		if err := l.create(); err != nil {
			return err
		}
	}
	o, err := s.owner()
	if err != nil {
		return err
	}
	if err := o.check(l.opts); err != nil {
		return err
	}
	l.change(func(s *state) { s.whose, s.raftID = o, codec.RaftIDOf(o.peer, o.salt) })
	g, err := s.loadGaps()
	if err != nil {
		return err
	}
	if !g.open || len(g.missing) > 0 {
		return l.loadViews(g)
	}
	err = l.complete(g)
	if failed := s.w.failure(); failed != nil {
		return failed
	}
	if misfit, ok := errors.AsType[*misfitError](err); ok {
		if len(l.Holes()) > 0 {
			return l.loadViews(l.state().gaps)
		}
		return &DamageError{What: "its blocks", Cause: misfit}
	}
	return err
}

// loadViews reads both views. While blocks are missing, it reads the head alone.
func (l *Ledger) loadViews(g gaps) (err error) {
	s, next := l.store, *l.state()
	next.gaps = g
	if next.logID, err = s.logID(); err != nil {
		return err
	}
	if next.removed, err = s.removedAt(); err != nil {
		return err
	}
	if g.open {
		next.synced, err = s.loadHead()
		if a, err := s.applied(); err == nil { // a joiner has none yet
			next.synced.config = a.config
		}
		next.gaps.whole = s.wholeTo(&next)
	} else if err = s.loadWhole(&next); err == nil {
		err = l.resume(&next)
	}
	if err = errors.Join(err, s.w.failure()); err != nil {
		return err
	}
	l.change(func(s *state) {
		s.raft, s.synced, s.gaps, s.logID, s.removed = next.raft, next.synced, next.gaps, next.logID, next.removed
	})
	return nil
}

// loadWhole reads the views of a ledger without holes.
func (s *store) loadWhole(next *state) (err error) {
	if next.synced, err = s.loadSynced(); err != nil {
		return err
	}
	if err := s.checkDerived(next.synced); err != nil {
		return err
	}
	if next.raft, err = s.loadRaft(next.synced); err != nil {
		return err
	}
	return next.checkLogID()
}

// resume compares the views with the marker of the last clean stop, and removes
// the marker, because new writes make it outdated. It ignores a damaged marker.
// The marker only confirms the state of the database, and after a crash there is
// none either.
func (l *Ledger) resume(next *state) error {
	s := l.store
	stopped, clean, err := readMarker(s.fs, l.opts.Dir)
	if isDamageError(err) {
		l.opts.Logger.Warn("ledger: the marker of the clean stop is damaged; going on as after a crash", "dir", l.opts.Dir, "err", err)
	} else if err != nil {
		return err
	}
	if clean {
		if err := stopped.check(next.marker()); err != nil {
			return err
		}
	}
	if err := s.remove(markerFile); err != nil {
		return err
	}
	// A crash leaves blocks beyond the head if it comes before the write of the new head.
	v := &next.synced
	some, err := s.any(numbered(prefixBlock, v.Blocks), after(prefixBlock))
	if err != nil || !some {
		return err
	}
	b := s.batch()
	b.drop(v.Blocks, v.Last.Index)
	return s.commit(b, true)
}

// checkFormat refuses unknown formats. fresh means that the database is empty.
func (s *store) checkFormat() (fresh bool, err error) {
	const what = "the format version"
	version, found, err := optionalRecord(s, prefixFormat, what, readFixed[uint64])
	if err != nil {
		return false, err
	}
	if !found {
		some, err := s.any(nil, nil)
		if err == nil && some {
			err = &DamageError{What: what, Cause: errGone}
		}
		return err == nil, err
	}
	if version != formatVersion && version != restrictedVersion {
		return false, formatError(s.root, version)
	}
	return false, nil
}

// requireFormat is checkFormat for a database that must not be empty.
func (s *store) requireFormat() error {
	fresh, err := s.checkFormat()
	if fresh {
		return &DamageError{What: "the format version", Cause: errGone}
	}
	return err
}

func formatError(dir string, version uint64) error {
	return &database.FormatError{Dir: dir, What: "ledger format", Stored: version, Known: restrictedVersion}
}

// create writes the first records of a new ledger. Pebble writes the log of a new
// database in its oldest format, in which damage looks like the end of the log.
// After create closes and reopens the database, the log has a format that detects
// damage.
func (l *Ledger) create() error {
	if err := l.store.reopen(); err != nil {
		return err
	}
	b := l.store.batch()
	b.record(single(prefixFormat), fixed(uint64(formatVersion)))
	b.record(single(prefixOwner), ownerBody(owner{group: l.opts.Group, salt: l.opts.Salt, peer: l.opts.Peer}))
	return l.store.commit(b, true)
}

// check returns an error if the ledger belongs to another group or peer.
func (o owner) check(opts Options) error {
	if o.group != opts.Group {
		return &ForeignError{Field: "group", Stored: o.group.String(), Given: opts.Group.String()}
	}
	if o.peer != opts.Peer {
		return &ForeignError{Field: "peer", Stored: string(o.peer), Given: string(opts.Peer)}
	}
	return nil
}

func (s *store) owner() (owner, error) { return singleRecord(s, prefixOwner, "its owner", readOwner) }

func (s *store) logID() (codec.LogID, error) {
	id, _, err := optionalRecord(s, prefixLog, "the log id", readFixed[codec.LogID])
	return id, err
}

func (s *store) removedAt() (codec.Index, error) {
	i, _, err := optionalRecord(s, prefixRemoved, "the removal of this node", readFixed[codec.Index])
	return i, err
}

// loadGaps reads the list of blocks that are missing after a repair.
func (s *store) loadGaps() (gaps, error) {
	g, _, err := optionalRecord(s, prefixGaps, "the record of missing blocks", readGaps)
	return g, err
}

// hardState reads the hard state, which must exist and be intact. A node that
// does not know its last vote must not vote.
func (s *store) hardState() (codec.HardState, error) {
	return singleRecord(s, prefixHard, "the hard state (term, vote and commit index): this node must not vote any more", readFixed[codec.HardState])
}

func (s *store) applied() (applied, error) {
	return singleRecord(s, prefixApplied, "raft-applied and its configuration", readApplied)
}

// loadHead returns the synced view without its tree and configuration.
func (s *store) loadHead() (syncedView, error) {
	base, err := s.base()
	if err != nil {
		return syncedView{}, err
	}
	v, err := syncedFrom(base)
	if err != nil {
		return v, err
	}
	h, found, err := optionalRecord(s, prefixHead, "the head of the blocks", readFixed[head])
	if found {
		v.head = h
	}
	if err == nil && v.Blocks < base.Blocks {
		err = &DamageError{What: fmt.Sprintf("the log begins behind %d blocks, but its head has %d", base.Blocks, v.Blocks), Index: v.Last.Index + 1}
	}
	return v, err
}

// base reads what is left of the blocks that were deleted.
func (s *store) base() (codec.Base, error) {
	b, _, err := optionalRecord(s, prefixBase, "the beginning of the log", codec.DecodeBase)
	return b, err
}

// loadSynced reads the synced view and compares its head with the tree.
func (s *store) loadSynced() (syncedView, error) {
	v, err := s.loadHead()
	if err != nil || v.Blocks == 0 {
		return v, err
	}
	h := v.head
	if v, err = s.syncedAt(h.Blocks); err == nil && v.head != h {
		err = &DamageError{What: fmt.Sprintf("the head says %+v, the block tree %+v", h, v.head), Index: v.Last.Index}
	}
	return v, err
}
