package groupdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/gofrs/flock"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// A restore makes unfinishedFile durable before it writes anything else, and deletes it when all else is durable. No
// node starts in a directory with that file, and the next restore empties the directory.
const (
	unfinishedFile = "RESTORING"
	restoredFile   = "RESTORED" // has a receipt
)

// UnfinishedError says that a restore has begun in a group's directory, and has not ended.
type UnfinishedError struct{ Dir string }

func (e *UnfinishedError) Error() string {
	return fmt.Sprintf("the restore of a backup into %s has not ended: run `logmesh restore` again, or delete that directory to start without the backup", e.Dir)
}

func isUnfinished(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, unfinishedFile))
	return err == nil
}

// Taken reports whether a directory has a member, which Restore does not replace.
func Taken(dir string) bool {
	files, _ := os.ReadDir(dir) // Restore reports a directory that cannot be read
	return len(files) > 0 && !isUnfinished(dir)
}

// receipt tells which restore has made a directory.
type receipt struct {
	Backup     string      `json:"backup"` // its description
	KeepTokens bool        `json:"keep_tokens"`
	Log        codec.LogID `json:"log"`
}

func readReceipt(dir string) (r receipt) {
	data, _ := os.ReadFile(filepath.Join(dir, restoredFile)) // most directories have none
	_ = json.Unmarshal(data, &r)
	return r
}

// Restored reports whether a restore has begun the log of the member in dir.
func Restored(dir string, log codec.LogID) bool { return readReceipt(dir).Log == log && !log.IsZero() }

// Restore makes a member from a backup, and the member the only one of its group, which has a new log. begin
// returns the options of its ledger. keepTokens makes the tokens of the backup valid in the new log.
//
// The error is fs.ErrExist if the directory has a member. But if the same restore has made that member, and it has not
// led since, Restore only checks the backup. After an error, Restore deletes what it made.
func Restore(from io.Reader, about any, keepTokens bool, begin func() (ledger.Options, error)) error {
	r := &restore{receipt: receipt{KeepTokens: keepTokens}}
	err := ReadBackup(from, about, func() error {
		text, err := json.Marshal(about)
		if err != nil {
			return err
		}
		r.receipt.Backup = string(text)
		opts, err := begin()
		if err != nil {
			return err
		}
		return r.begin(opts)
	}, r.add)
	if r.lock == nil {
		return err
	}
	if err == nil {
		err = r.finish()
	}
	return r.end(err)
}

// restore is one call of Restore.
type restore struct {
	receipt receipt
	dir     string
	lock    io.Closer // of unfinishedFile; nil: nothing is written
	resumed bool      // an earlier restore has left unfinishedFile

	member *Member
	pages  state.Incoming

	// Set by the first page.
	salt     [16]byte
	recovery []codec.Entry
	tokens   access.Move
}

// begin marks the directory, and opens an empty member in it.
func (r *restore) begin(opts ledger.Options) (err error) {
	r.dir, r.resumed = opts.Dir, isUnfinished(opts.Dir)
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	if files, err := os.ReadDir(r.dir); err != nil {
		return err
	} else if len(files) > 0 && !r.resumed {
		return r.checkRepeat()
	}
	lock := flock.New(filepath.Join(r.dir, unfinishedFile), flock.SetPermissions(0o600))
	if free, err := lock.TryLock(); err != nil {
		return fmt.Errorf("lock %s: %w", r.dir, err)
	} else if !free {
		return fmt.Errorf("another restore writes to %s: wait for it", r.dir)
	}
	r.lock = lock
	groups := filepath.Dir(r.dir)
	for _, dir := range []string{r.dir, groups, filepath.Dir(groups)} {
		if err := database.SyncDir(nil, dir); err != nil {
			return err
		}
	}
	if err := r.empty(); err != nil {
		return err
	}
	if r.member, err = Open(opts); err != nil {
		return err
	}
	if err := r.member.OpenRows(nil); err != nil {
		return err
	}
	r.pages, err = r.member.State.Receive(codec.Checkpoint{})
	return err
}

// checkRepeat returns fs.ErrExist unless the directory is as the same restore has left it. That one may have been
// killed before it reported its success.
func (r *restore) checkRepeat() error {
	done := readReceipt(r.dir)
	if done.Backup != r.receipt.Backup || done.KeepTokens != r.receipt.KeepTokens {
		return fs.ErrExist
	}
	end, err := ledger.ReadEnd(vfs.Default, r.dir, consensus.Fold)
	if err != nil || end.Config.Log != done.Log || !JustRecovered(end.Config, end.Last.Index) {
		return fs.ErrExist
	}
	return database.SyncDir(nil, r.dir)
}

// empty deletes all in the directory but unfinishedFile.
func (r *restore) empty() error {
	files, err := os.ReadDir(r.dir)
	for _, f := range files {
		if f.Name() != unfinishedFile {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, f.Name())))
		}
	}
	return errors.Join(err, database.SyncDir(nil, r.dir))
}

// add stores the next page.
func (r *restore) add(page []byte) (err error) {
	switch {
	case r.lock == nil:
		return nil
	case r.recovery == nil:
		page, err = r.plan(page)
	case r.receipt.KeepTokens:
		page, err = r.tokens.Page(page)
	}
	if err != nil {
		return err
	}
	return r.pages.Add([][]byte{page})
}

// plan makes the entries with which the new log begins. It returns the page that replaces the first one.
func (r *restore) plan(first []byte) ([]byte, error) {
	o, config, err := readOrigin(first)
	if err != nil {
		return nil, err
	}
	r.tokens.From = config.Log
	if o, err = leap(o, config, time.Now()); err != nil {
		return nil, err
	}
	r.salt = newSalt()
	end := ledger.End{Last: o.Base.Last, Hard: codec.HardState{Term: o.At.Term}, Config: o.Base.Config}
	if r.recovery, config, err = consensus.Recovery(survivor(r.member.opts.Peer, r.salt, end)); err != nil {
		return nil, err
	}
	r.tokens.To, r.receipt.Log = config.Log, config.Log
	return o.Page()
}

// readOrigin returns the origin in the first page of a backup, and the configuration there.
func readOrigin(first []byte) (*state.Origin, codec.Configuration, error) {
	o, err := state.OriginIn(first)
	if err != nil {
		return nil, codec.Configuration{}, fmt.Errorf("%w: its first page: %w", state.ErrBackup, err)
	}
	config := o.Base.Config
	for _, e := range o.Entries {
		if e.Kind != codec.KindConfig {
			continue
		}
		if config, err = consensus.Fold(config, e); err != nil {
			return nil, config, fmt.Errorf("%w: %w", state.ErrBackup, err)
		}
	}
	if config.Voters() == 0 {
		return nil, config, errors.New("the backup has no data: its node had not caught up with the group; take another one")
	}
	return o, config, nil
}

const (
	// leapEpoch is the beginning of 2026, in Unix seconds.
	leapEpoch = 1767225600
	// leastLeap is added to the index of the backup, in case the clock is behind.
	leastLeap = 1_000_000_000
	// mostLeap bounds the index that a wrong clock causes. JavaScript has exact numbers up to twice as much.
	mostLeap = 1 << 52
)

// leap returns the origin of the same rows at an index that no client can hold yet, even from another restore.
// The index follows the clock, and no group commits an entry each microsecond. The skipped entries are one block, which
// nobody has: the log begins behind it.
func leap(o *state.Origin, config codec.Configuration, now time.Time) (*state.Origin, error) {
	byClock := codec.Index(min(max(now.UnixMicro()-leapEpoch*1e6, 0), mostLeap))
	at := o.At
	at.Index = max(byClock, at.Index+leastLeap)
	at.Blocks, at.Fill, at.BlockEnd, at.AtBlock = o.Base.Blocks+1, codec.BlockFill{}, at.Index, at.Hash

	base := o.Base
	base.Blocks, base.Last, base.Config = at.Blocks, codec.Cursor{Index: at.Index, Term: at.Term}, config
	base.Leaves = append(base.Leaves, codec.Leaf(at.Hash[:]))
	if len(base.Leaves) == codec.ProofGroup {
		tree, err := codec.TreeFrom(o.Base.Rounded(), base.Frontier)
		if err != nil {
			return nil, err
		}
		for _, leaf := range base.Leaves {
			tree.Append(leaf, nil)
		}
		base.Frontier, base.Leaves = tree.Frontier(), nil
	}
	return &state.Origin{At: at, Base: base}, nil
}

// finish replaces the empty rows by those of the backup, and begins the new log.
func (r *restore) finish() error {
	if r.recovery == nil {
		return fmt.Errorf("%w: it has no page", state.ErrBackup)
	}
	store, err := r.pages.Finish()
	if err != nil {
		return err
	}
	m := r.member
	old, err := m.State.Replace(time.Now(), store)
	if err != nil {
		return err
	}
	if err := errors.Join(old.Detach(), m.align()); err != nil {
		return err
	}
	if err := m.Ledger.Recover(r.salt, r.recovery); err != nil {
		return err
	}
	text, err := json.Marshal(r.receipt)
	if err != nil {
		return err
	}
	return datadir.Replace(filepath.Join(r.dir, restoredFile), text)
}

// end closes the member, and deletes the mark. After an error it deletes the member, too. The mark of an earlier
// restore then stays, because the operator has not got what that one was to make.
func (r *restore) end(err error) error {
	if err != nil && r.pages != nil {
		_ = r.pages.Close() // its files are deleted
	}
	if r.member != nil {
		err = errors.Join(err, r.member.Close())
	}
	if err == nil {
		err = database.SyncDir(nil, r.dir)
	}
	if err != nil {
		if left := r.empty(); left != nil || r.resumed {
			return errors.Join(err, left, r.lock.Close())
		}
		return errors.Join(err, r.unmark(), os.Remove(r.dir))
	}
	return errors.Join(r.unmark(), database.SyncDir(nil, r.dir))
}

// unmark deletes unfinishedFile, and then ends its lock. Windows deletes no open file.
func (r *restore) unmark() error {
	mark := filepath.Join(r.dir, unfinishedFile)
	if os.Remove(mark) == nil {
		return r.lock.Close()
	}
	return errors.Join(r.lock.Close(), os.Remove(mark))
}

// Inspect reads a whole backup and checks that it can be restored. It stores the description in about, and returns the
// tokens and invitations that were valid.
func Inspect(from io.Reader, about any) (valid access.Names, err error) {
	var log codec.LogID
	err = ReadBackup(from, about, func() error { return nil }, func(page []byte) error {
		if !log.IsZero() {
			return valid.Add(page, log)
		}
		_, config, err := readOrigin(page)
		log = config.Log
		return err
	})
	return valid, err
}
