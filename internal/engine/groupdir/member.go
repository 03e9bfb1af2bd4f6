// Package groupdir keeps the directory of a group's member:
//
//	DATA/groups/NAME        the log; see package ledger
//	DATA/groups/NAME/state  the rows, which follow from the log; see package disk
//
// Files beside them tell that the member has left, that a restore is under way, and which restore has made the member.
//
// Open opens the log, and OpenRows then the rows, because only the log tells whether they fit it. After a
// crash the rows are behind the log, and replay applies the entries that they lack. They are ahead of it only if
// they come from other members or a backup, and the node stopped before the log continued them. Then OpenRows
// makes the log continue them. Close closes the rows first.
package groupdir

import (
	"cmp"
	"crypto/rand"
	"errors"
	"log/slog"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/openfiles"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

// Member is the open directory of a group's member.
type Member struct {
	Ledger *ledger.Ledger
	State  *state.State // nil before OpenRows
	opts   ledger.Options
	log    *slog.Logger // of the rows
}

// Open opens the log, or makes one. It repairs a damaged log as far as that goes. The blocks that are still
// missing then come from the other members. The errors are those of ledger.Open. Open sets the option Fold and, if
// it is zero, Salt.
func Open(opts ledger.Options) (*Member, error) {
	opts.Fold, opts.Logger = consensus.Fold, cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	if opts.Salt == [16]byte{} {
		opts.Salt = newSalt()
	}
	rows := opts.Logger.With("subsystem", "state")
	opts.Logger = opts.Logger.With("subsystem", "ledger")
	l, err := ledger.Open(opts)
	if errors.Is(err, syscall.ENOSPC) && disk.DropCopies(vfs.Default, filepath.Join(opts.Dir, disk.Dir)) {
		l, err = ledger.Open(opts)
	}
	if errors.As(err, new(*ledger.DamageError)) && !opts.Memory {
		opts.Logger.Warn("the ledger is damaged; repairing it", "dir", opts.Dir, "err", err)
		var done ledger.Repaired
		if done, err = ledger.Repair(opts); err != nil {
			return nil, err
		}
		if done.Missing == 0 {
			opts.Logger.Info("the ledger is repaired", "dir", opts.Dir, "blocks", done.Blocks)
		} else {
			opts.Logger.Warn("the ledger is repaired, but for blocks that other members have", "dir", opts.Dir,
				"blocks", done.Blocks, "missing", done.Missing, "index", done.First)
		}
		l, err = ledger.Open(opts)
	}
	if err != nil {
		return nil, err
	}
	return &Member{Ledger: l, opts: opts, log: rows}, nil
}

// newSalt returns random bytes for a new raft id.
func newSalt() (salt [16]byte) {
	_, _ = rand.Read(salt[:]) // it never fails
	return salt
}

// OpenRows opens the rows in the directory, or those in store if it is not nil. They may be behind the log.
func (m *Member) OpenRows(store state.Store) (err error) {
	if store != nil {
		m.State, err = state.Open(store)
	} else {
		_, config := m.Ledger.RaftApplied()
		m.State, err = disk.Open(vfs.Default, filepath.Join(m.opts.Dir, disk.Dir), openfiles.Mine().Database, m.log, disk.Log{
			Has:    func(i codec.Index, term codec.Term) bool { return Has(m.Ledger, i, term) },
			Whole:  m.Ledger.Begin().Index == 0,
			Alone:  len(config.Members) == 1 && config.Members[0].Peer == m.opts.Peer,
			Former: formerRows(m.opts.Dir, m.opts.Group),
		})
	}
	if err != nil {
		return err
	}
	return m.align()
}

// align makes the log continue rows that come from other members or a backup.
func (m *Member) align() error {
	if m.State.Origin() == nil {
		return nil
	}
	if err := Align(m.Ledger, m.State.Origin()); err != nil {
		return err
	}
	return m.State.MarkAligned()
}

// Close closes the rows and the log.
func (m *Member) Close() (err error) {
	if m.State != nil {
		err = m.State.Close()
	}
	return errors.Join(err, m.Ledger.Close())
}

// Founder is an empty ledger: a *ledger.Ledger, or a model of it.
type Founder interface {
	RaftID() codec.RaftID
	Found(e codec.Entry) error
}

// Found founds a new group in an empty ledger: entry 1 names this node as its only voter.
func Found(l Founder, self codec.PeerID, addrs []string, target int, nonce [codec.FoundingNonce]byte) error {
	e, err := consensus.Founding(l.RaftID(), codec.ConfigContext{
		Peer: self, Role: codec.RoleVoter, Addrs: addrs, Nonce: nonce[:], Target: target,
	})
	if err != nil {
		return err
	}
	return l.Found(e)
}
