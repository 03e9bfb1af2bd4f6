package logmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/backups"
	"github.com/logmesh/logmesh/p2p"
)

// Backup describes the backup of a group.
type Backup struct {
	Network string      `json:"network"`
	Group   string      `json:"group"`
	Index   codec.Index `json:"index"` // the state has all entries up to here
	Time    time.Time   `json:"time"`
	// Confirmed says that a majority of the voters has confirmed that the backup has all writes that were acknowledged
	// before it began. Otherwise it may lack all writes after LastWrite. Older programs set neither field.
	Confirmed bool `json:"confirmed,omitempty"`
	// LastWrite is the time of the newest write in the backup, by the group's clock; zero: it has none.
	LastWrite time.Time `json:"last_write,omitzero"`
}

// confirmTime is how long Backup waits for a leader, which may have to be elected.
const confirmTime = 5 * time.Second

// Backup writes the group's state, with all tables. Restore reads the backup. Writes that are made meanwhile are not
// in it.
//
// If a leader answers within 5 s, or half of the time that ctx has left, Backup is BackupConfirmed. Otherwise it
// writes the rows that this node has, and logs a warning: check Backup.Confirmed. It fails on a node that has never
// caught up with the group.
func (g *Group) Backup(ctx context.Context, w io.Writer) (Backup, error) {
	limit := confirmTime
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	b, err := g.backup(ctx, w, func() (at codec.Index, confirmed bool, err error) {
		if g.actors.Status().NoQuorum == nil {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			if at, err := g.actors.ReadIndex(ctx); err == nil {
				return at, true, nil
			}
		}
		return g.member.Ledger.HardState().Commit, false, nil
	})
	if err == nil && !b.Confirmed {
		g.node.log.Warn("no leader has confirmed a backup, so it may lack the newest writes", "subsystem", "backup", "group", b.Group,
			"index", uint64(b.Index), "last_write", b.LastWrite)
	}
	return b, err
}

// BackupConfirmed writes a backup that has all writes that were acknowledged before the call, by any member. A node
// that is behind waits until it has them. ctx limits that wait, but not the writing. BackupConfirmed fails on a node that
// has never caught up with the group. The other errors are those of View and of w.
func (g *Group) BackupConfirmed(ctx context.Context, w io.Writer) (Backup, error) {
	return g.backup(ctx, w, func() (codec.Index, bool, error) {
		at, err := g.readIndex(ctx)
		return at, true, err
	})
}

// backup writes the state when it has the index that least returns.
func (g *Group) backup(ctx context.Context, w io.Writer, least func() (at codec.Index, confirmed bool, err error)) (Backup, error) {
	b := Backup{Network: g.node.cfg.Network, Group: g.cfg.Name, Time: time.Now().UTC()}
	fail := func(err error) (Backup, error) { return b, fmt.Errorf("back up group %q: %w", b.Group, err) }
	if !g.hasJoined() {
		return fail(refuse("this node has never caught up with the group, and is %s: ask another member, or wait until it is online", phaseText(g.Status())))
	}
	at, confirmed, err := least()
	if err != nil {
		return fail(err)
	}
	if err := g.actors.Applied(ctx, at); err != nil {
		s := g.Status()
		return fail(fmt.Errorf("this node is behind, at index %d of %d, and is %s: %w", s.Applied, at, phaseText(s), g.withCause(err)))
	}
	err = g.member.Backup(context.WithoutCancel(ctx), w, func(v *state.View) any {
		b.Index, b.Confirmed = v.At.Index, confirmed
		if v.At.Time != 0 {
			b.LastWrite = time.Unix(0, v.At.Time).Add(v.Calendar.Offset).UTC()
		}
		return b
	})
	if err != nil && b.Index == 0 { // nothing was written
		return fail(err)
	}
	return b, err
}

// hasJoined reports whether this node's log reaches the entry that has made it a member.
func (g *Group) hasJoined() bool {
	if g.node.cfg.Replica {
		return Loaded(g.actors.Status())
	}
	l := g.member.Ledger
	at, config := l.RaftApplied()
	_, member := config.Member(l.RaftID())
	return member || g.actors.Role() != 0 || at == 0 && l.HardState().Commit > 0 && g.cfg.Found // a founder has not applied its first entry at once
}

// BackupSchedule says how a node writes backups by itself. Each one is that of Group.BackupConfirmed, and is read again
// before it gets its name. Status.Backups has the age of the last one, and an alert tells when one was missed.
type BackupSchedule struct {
	// Dir is the directory for the files. It is made if it is missing. Empty: no backups are written.
	Dir string
	// Every is the time between two backups, at least a second. Restarts do not change it. Default: an hour.
	Every time.Duration
	// Keep is how many backups stay. The node deletes only scheduled backups of the group's present log: never those
	// from before a restore, or of a group that was founded anew. Default: 24.
	Keep int
}

func (s BackupSchedule) validate() error {
	switch {
	case s.Dir == "" && s != BackupSchedule{}:
		return errors.New("a schedule of backups without their directory")
	case s.Every != 0 && s.Every < time.Second:
		return fmt.Errorf("a backup every %v: at least a second is needed", s.Every)
	case s.Keep < 0:
		return errors.New("a negative number of backups to keep")
	}
	return nil
}

// openBackups prepares the schedule of backups, if there is one.
func (g *Group) openBackups() (err error) {
	s := g.cfg.Backups
	if s.Dir == "" {
		return nil
	}
	g.backups, err = backups.NewSchedule(backups.Config{
		Dir: s.Dir, Group: g.cfg.Name, Every: cmp.Or(s.Every, time.Hour), Keep: cmp.Or(s.Keep, 24),
		Log: func() codec.LogID { return g.member.Ledger.LogID() },
		Write: func(ctx context.Context, w io.Writer) error {
			_, err := g.BackupConfirmed(ctx, w)
			return err
		},
		Logger: g.node.log.With("subsystem", "backup", "group", g.cfg.Name),
	})
	return err
}

// ReadBackup reads a whole backup and checks it.
func ReadBackup(r io.Reader) (b Backup, err error) {
	err = groupdir.ReadBackup(r, &b, func() error { return nil }, func([]byte) error { return nil })
	return b, err
}

// RestoreConfig says where a group is restored.
type RestoreConfig struct {
	// Data is the directory of a node that does not run. It must not have the group.
	Data string
	// Network and Group are the names of the network and the group. Default: those in the backup.
	Network, Group string
	// KeepTokens keeps the tokens of NewToken that are in the backup valid, also those that were revoked after it.
	KeepTokens bool
}

// Restore makes a node the only member of a group whose state is that of a backup. Start the node with Join
// then, and let others join it with empty directories. The group has a new log. So members of the old one, should they
// come back, are refused, and so are other nodes that were restored from the same backup.
//
// All invitations end, and so do all tokens without KeepTokens. Indexes and the tokens of locks continue above those
// that the group may have given out after the backup.
//
// After an error, the directory does not have the group. If the process ends meanwhile, Join refuses the directory
// until Restore is called again. Restore can be repeated until the node has started.
func Restore(cfg RestoreConfig, from io.Reader) (b Backup, err error) {
	err = groupdir.Restore(from, &b, cfg.KeepTokens, func() (opts ledger.Options, err error) {
		err = errors.Join(checkNew("network", cfg.Network, cfg.Network == b.Network), checkNew("group", cfg.Group, cfg.Group == b.Group))
		if err != nil {
			return opts, err
		}
		b.Network, b.Group = cmp.Or(cfg.Network, b.Network), cmp.Or(cfg.Group, b.Group)
		seed, err := loadIdentity(cfg.Data)
		if err != nil {
			return opts, err
		}
		opts.Dir, opts.Group = groupdir.Path(cfg.Data, b.Group), groupID(b.Network, b.Group)
		opts.Peer, err = p2p.PeerIDOf(seed)
		return opts, err
	})
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%s has group %q already: take an empty directory", cfg.Data, b.Group)
	}
	if err != nil {
		err = fmt.Errorf("restore a group: %w", err)
	}
	return b, err
}

// groupID returns the id of a group in a network.
func groupID(network, group string) codec.GroupID {
	return codec.GroupIDOf(codec.NetworkIDOf(network), group)
}
