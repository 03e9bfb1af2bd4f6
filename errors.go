package logmesh

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/status"
)

// Errors that callers act on. Test for them with errors.Is and errors.As.
var (
	// ErrNoLeader: the context ended before the group had a leader. The call
	// had no effect.
	ErrNoLeader = actors.ErrNoLeader
	// ErrClosed: the group or node was closed here.
	ErrClosed = actors.ErrClosed
	// ErrRemoved: this node is no longer a member. A *RemovedError says more.
	ErrRemoved = actors.ErrRemoved
	// ErrLogEnded: the group of this replica was recovered or restored, and goes on with another log. Join it again.
	ErrLogEnded = actors.ErrLogEnded

	// ErrSessionExpired: the group forgot the client session of a command, so it is
	// unknown whether the command was applied. It comes wrapped in an
	// *UnknownOutcomeError.
	ErrSessionExpired = actors.ErrSessionExpired
)

// Errors with details.
type (
	// UnknownOutcomeError says that what was asked may have happened, or may yet.
	UnknownOutcomeError = actors.UnknownOutcomeError
	// RefusedError holds the leader's reason to refuse. Nothing was changed.
	RefusedError = actors.RefusedError
	// RemovedError says by which entry this node was removed from the group.
	RemovedError = actors.RemovedError
	// DiskFullError says that the group takes no writes, because the disk of the
	// leader or those of too many voters are full. Nothing was changed.
	DiskFullError = actors.DiskFullError
	// FormatError says that another version of the program wrote a node's directory, and that this one cannot read
	// it. Nothing was changed: start the other version again.
	FormatError = database.FormatError
)

// DamagedError says that what this node stored of a group is not what it wrote.
//
// A running group repairs the damage that it finds in the background, and does not stop. It stops if it
// needs the damaged data before that.
//
// From Group.Err the error is mostly Repairable: close what is left of the group and
// Join again. Join repairs what it can, fetches damaged
// blocks from the other members, and only then lets this node vote. From Join,
// or with Repairable unset, what only this node knew is lost, and it must not vote
// any more: the text says how it becomes a new member with an empty directory.
type DamagedError struct {
	Group      string
	Dir        string      // that of the group's log; empty: in memory
	Index      codec.Index // where the damage starts; 0: not at an entry, or not known
	Repairable bool
	Cause      error
}

func (e *DamagedError) Error() string {
	text := fmt.Sprintf("group %q: %v", e.Group, e.Cause)
	if e.Repairable {
		return text + "; join again to repair it"
	}
	return text + actors.SetAside(e.Dir, !errors.As(e.Cause, new(*ledger.DamageError)))
}

func (e *DamagedError) Unwrap() error { return e.Cause }

// explain adds to the error that stopped the group, or kept it from opening, the
// group's name and directory.
func (g *Group) explain(err error) error {
	var (
		damage  *ledger.DamageError
		lost    *consensus.LostEntriesError
		removed *RemovedError
	)
	switch {
	case errors.As(err, &damage):
		return &DamagedError{Group: g.cfg.Name, Dir: g.dir(), Index: damage.Index, Repairable: !damage.Lost, Cause: err}
	case errors.As(err, &lost):
		return &DamagedError{Group: g.cfg.Name, Dir: g.dir(), Index: lost.Last + 1, Cause: err}
	case errors.As(err, &removed):
		return g.removedAt(removed.Index)
	case errors.As(err, new(*consensus.DivergenceError)), errors.As(err, new(*ledger.DivergenceError)), errors.As(err, new(*actors.RootError)):
		return fmt.Errorf("group %q: %w. Keep the directories of all members until you know which log is right", g.cfg.Name, err)
	}
	return err
}

// removedAt returns the error of this node after the entry at an index has removed it.
func (g *Group) removedAt(index codec.Index) *RemovedError {
	if g.node.cfg.Replica {
		return &RemovedError{Index: index, Revoked: true}
	}
	_, config := g.member.Ledger.RaftApplied()
	left := g.dir() != "" && groupdir.HasLeft(g.dir(), g.member.Ledger.RaftID())
	return &RemovedError{Index: index, Dir: g.dir(), Revoked: config.Restricted && !left}
}

// withCause adds to ErrClosed why the group stopped, if it stopped by itself, and to
// ErrNoLeader what a node waits for that is not a working member.
func (g *Group) withCause(err error) error {
	switch {
	case errors.Is(err, ErrClosed):
		if cause := g.Err(); cause != nil {
			return fmt.Errorf("%w: %w", ErrClosed, cause)
		}
	case errors.Is(err, ErrNoLeader):
		if s := g.Status(); s.Phase != status.PhaseOnline {
			return fmt.Errorf("%w; this node is %s", err, phaseText(s))
		}
	}
	return err
}
