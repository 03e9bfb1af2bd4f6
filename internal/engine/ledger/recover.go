package ledger

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
)

// End is the end of the log that a recovery continues, as Raft would find it at the
// next start.
type End struct {
	Last   codec.Cursor        // the newest entry, committed or not
	Hard   codec.HardState     // raised by the adoption of blocks that are ahead
	Config codec.Configuration // at Last
}

// ErrNoLog: there is nothing to recover.
var ErrNoLog = errors.New("the ledger holds no entry")

// End returns the end of the ledger's log. Errors: ErrNoLog, ErrNotAdopted.
func (l *Ledger) End() (End, error) {
	if err := l.enterExclusive(); err != nil {
		return End{}, err
	}
	defer l.leaveExclusive()
	_, end, err := l.end()
	return end, err
}

// ReadEnd returns the end of the stopped ledger in dir, and does not change it.
func ReadEnd(disk vfs.FS, dir string, fold Fold) (end End, err error) {
	o, err := openOffline(disk, dir)
	if err != nil {
		return end, err
	}
	defer func() { err = errors.Join(err, o.abandon()) }()
	if err := o.load(); err != nil {
		return end, err
	}
	l := &Ledger{opts: Options{Fold: fold}, store: o.store}
	l.now.Store(&o.state)
	_, end, err = l.end()
	return end, err
}

// end returns the raft view that a recovery continues, as it would be after AdoptHead,
// and its end.
func (l *Ledger) end() (v raftView, end End, err error) {
	v = l.state().raft
	switch s := l.state().synced.Last; {
	case !v.exists && s.Index > 0:
		return v, end, ErrNotAdopted
	case !v.exists || max(v.last(), s.Index) == 0:
		return v, end, ErrNoLog
	case s.Index > v.hard.Commit:
		if v, err = l.adoption(s, nil); err != nil {
			return v, end, err
		}
	}
	end = End{Last: v.end(), Hard: v.hard}
	end.Config, err = l.opts.Fold.over(v.sealedConfig, v.tail)
	return v, end, err
}

// Recover makes this ledger's node the only member of a group that lost its majority
// for good. Call it before Raft is opened.
//
// The node gets a new raft id, derived from salt, which must be fresh random bytes. So
// its old votes and acknowledgements no longer matter, and it can continue even if it
// was removed or lost entries.
//
// The entries follow the log's last entry, also if that is not committed, because the
// lost majority may have committed it. The last new entry must begin another log, with
// this node as the only voter and the only member. All entries are then committed and
// applied.
//
// Recover deletes the blocks that Raft had not sealed, because the log may have
// diverged in them. Raft seals them again from the entries.
//
// This is one atomic synced write. Afterwards Recover removes the file that Lost reads.
// If a crash leaves that file, run Recover again.
func (l *Ledger) Recover(salt [16]byte, entries []codec.Entry) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	next, end, err := l.end()
	if err != nil {
		return fmt.Errorf("ledger: recover: %w", err)
	}
	self := codec.RaftIDOf(l.opts.Peer, salt)
	config, err := l.checkRecovery(end, self, entries)
	if err != nil {
		return fmt.Errorf("ledger: recover: %w", err)
	}
	b := l.store.batch()
	l.putAdopt(b, &next) // while next's tail is of the old one
	last := entries[len(entries)-1].Cursor()
	next.append(entries...)
	// The vote is for this node: no other was elected in the term of the new entries.
	next.hard = codec.HardState{Term: last.Term, Vote: self, Commit: last.Index}
	next.applied, next.config = last.Index, config
	synced, err := l.putDropped(b, next.Blocks)
	if err != nil {
		return fmt.Errorf("ledger: recover: %w", err)
	}
	b.entries(entries...)
	b.view(&next)
	b.record(single(prefixLog), config.Log[:])
	b.record(single(prefixOwner), ownerBody(owner{group: l.opts.Group, salt: salt, peer: l.opts.Peer}))
	b.remove(single(prefixRemoved))
	if err := l.write(b, true, func(s *state) {
		l.forget(next.Blocks)
		s.raft, s.synced, s.raftID, s.logID, s.removed = next, synced, self, config.Log, 0
		s.whose.salt = salt
	}); err != nil {
		return err
	}
	if err := l.store.remove(lostFlag); err != nil {
		return err
	}
	l.change(func(s *state) { s.lost = "" })
	return nil
}

// checkRecovery returns the configuration after entries, which must have self as the
// only member.
func (l *Ledger) checkRecovery(end End, self codec.RaftID, entries []codec.Entry) (codec.Configuration, error) {
	if len(entries) == 0 {
		return end.Config, errors.New("no entries")
	}
	term := entries[0].Term
	for i, e := range entries {
		if e.Kind != codec.KindConfig || e.Index != end.Last.Index+1+codec.Index(i) || e.Term != term {
			return end.Config, fmt.Errorf("entry %v, a %v, in place %d after %v", e.Cursor(), e.Kind, i, end.Last)
		}
		if err := codec.CheckEntry(e); err != nil {
			return end.Config, fmt.Errorf("entry %v: %w", e.Cursor(), err)
		}
	}
	if term <= end.Hard.Term || term < end.Last.Term {
		return end.Config, fmt.Errorf("term %d is not above %d", term, max(end.Hard.Term, end.Last.Term))
	}
	c, err := l.opts.Fold.over(end.Config, entries)
	if err != nil {
		return c, err
	}
	last := entries[len(entries)-1]
	m, ok := c.Member(self)
	if !ok || m.Role != codec.RoleVoter || len(c.Members) != 1 {
		return c, fmt.Errorf("it leads to %d members, and this node, %v, is not the one voter among them", len(c.Members), self)
	}
	if c.Log != codec.LogIDOf(last.Data) {
		return c, fmt.Errorf("the last entry, %v, does not begin another log", last.Cursor())
	}
	return c, nil
}
