package groupdir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

// Recover makes an open member the only one of its group, under a new raft id. The group continues as another log.
func (m *Member) Recover() (config codec.Configuration, err error) {
	end, err := m.Ledger.End()
	if err != nil {
		return config, err
	}
	salt := newSalt()
	entries, config, err := consensus.Recovery(survivor(m.opts.Peer, salt, end))
	if err != nil {
		return config, err
	}
	return config, m.Ledger.Recover(salt, entries)
}

// JustRecovered reports whether the last entry of a log is that of a recovery or a restore. Its node has not led since.
func JustRecovered(config codec.Configuration, last codec.Index) bool {
	return len(config.Before) > 0 && config.Before[len(config.Before)-1].Index == last
}

// PlanRecovery returns what Recover would go on from in a directory that no node uses. It reads the whole log,
// because after a recovery nobody else has it. It changes nothing.
func PlanRecovery(dir string) (st ledger.Stats, end ledger.End, err error) {
	var damage error
	err = Verify(dir, func(d *ledger.DamageError) {
		if damage == nil {
			damage = d
		}
	})
	if err = errors.Join(err, damage); err != nil {
		return st, end, err
	}
	if st, err = ledger.Stat(vfs.Default, dir); err == nil {
		end, err = ledger.ReadEnd(vfs.Default, dir, consensus.Fold)
	}
	if err == nil {
		_, _, err = consensus.Recovery(survivor(st.Peer, [16]byte{}, end))
	}
	if err == nil {
		err = checkRows(dir, st.Begin.Index)
	}
	return st, end, err
}

// survivor goes on from end under the raft id that follows from salt.
func survivor(peer codec.PeerID, salt [16]byte, end ledger.End) consensus.Survivor {
	s := consensus.Survivor{Config: end.Config, Last: end.Last, Term: end.Hard.Term, ID: codec.RaftIDOf(peer, salt), Peer: peer}
	_, _ = rand.Read(s.Nonce[:]) // it never fails
	return s
}

// checkRows returns an error if a node alone cannot go on from the rows in a group's directory and its log,
// which has the entries after begin.
func checkRows(dir string, begin codec.Index) error {
	at, aligned, err := disk.Look(vfs.Default, filepath.Join(dir, disk.Dir))
	switch {
	case err == nil && !aligned:
		return fmt.Errorf("it had just received the state at index %d from the other members: start the node once, and stop it", at.Index)
	case begin == 0 || err == nil && at.Index >= begin:
		return nil // the log has the rest
	case err == nil:
		err = fmt.Errorf("the state ends at index %d", at.Index)
	}
	return fmt.Errorf("the log begins only after index %d, and the state before it is not whole here; take another member's directory, or a backup: %w", begin, err)
}

// Verify reads the whole log in a directory that no node uses, and reports all damage. It changes nothing. The
// error is a *database.FormatError if another version of the program wrote the directory.
func Verify(dir string, report func(*ledger.DamageError)) error {
	if err := CheckFormat(dir); err != nil {
		return err
	}
	return ledger.Verify(vfs.Default, dir, consensus.Fold, report)
}

// VerifyRows is Verify for the rows.
func VerifyRows(dir string, report func(error)) error {
	return disk.Verify(vfs.Default, filepath.Join(dir, disk.Dir), report)
}

// CheckFormat returns a *database.FormatError if another version of the program wrote the log or the rows in a
// group's directory, and this one cannot read them. It returns an *UnfinishedError if a restore has not ended there.
// It changes and locks nothing, so a node may start meanwhile.
func CheckFormat(dir string) error {
	if isUnfinished(dir) {
		return &UnfinishedError{Dir: dir}
	}
	if err := ledger.CheckFormat(vfs.Default, dir); err != nil {
		return err
	}
	return disk.CheckFormat(vfs.Default, filepath.Join(dir, disk.Dir))
}

// CheckFormats calls CheckFormat for all groups of a node.
func CheckFormats(data string) (err error) {
	names, _ := Groups(data) // without groups there is nothing to check
	for _, name := range names {
		err = errors.Join(err, CheckFormat(Path(data, name)))
	}
	return err
}
