package actors

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/membership"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Errors that callers act on. Package logmesh exports them under the same names.
var (
	// ErrNoLeader: the context ended before the group had a leader. The call
	// had no effect.
	ErrNoLeader = errors.New("this node knows no leader of the group")
	// ErrClosed: the group or node was closed here.
	ErrClosed = state.ErrClosed
	// ErrRemoved: this node is no longer a member. A *RemovedError says more.
	ErrRemoved = errors.New("this node was removed from the group")
	// ErrLogEnded: the group of this replica goes on with another log.
	ErrLogEnded = errors.New("the group was recovered or restored, and goes on with another log: join it again")

	// ErrSessionExpired: the group forgot the client session of a command, so it is
	// unknown whether the command was applied.
	ErrSessionExpired = clientsession.ErrExpired
)

// UnknownOutcomeError says that the answer did not arrive in time. The command or
// change of the membership may have been applied, may still be applied, or may never
// be.
type UnknownOutcomeError struct{ Cause error }

func (e *UnknownOutcomeError) Error() string {
	return "outcome unknown (it may yet happen): " + e.Cause.Error()
}

func (e *UnknownOutcomeError) Unwrap() error { return e.Cause }

// Is tells the workers of a queue to go on.
func (e *UnknownOutcomeError) Is(target error) bool { return target == state.ErrTemporary } //nolint:errorlint // it is never wrapped

// RefusedError says that the leader refused a request because of the group's present
// state. Nothing was changed.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return "refused: " + e.Reason }

// RemovedError names the entry by which this node was removed from the group. The cause
// is an operator, its own Leave, or its return under another raft id. It wraps
// ErrRemoved. A removed node can return only as a new member. If it was removed because it
// was away, Join does that. Otherwise it needs an empty directory.
// If no other member is left, Recover can continue from its directory.
type RemovedError struct {
	Index codec.Index
	Dir   string // directory of the group's log; empty: in memory
	// Revoked says that a restricted group has removed the node, which did not ask for that. Unless the node was only
	// away, it has lost its right, and an empty directory does not bring that back.
	Revoked bool
}

func (e *RemovedError) Error() string {
	if e.Revoked {
		return fmt.Sprintf("%v, at index %d: its right was revoked or has ended, unless it was only away", ErrRemoved, e.Index)
	}
	return fmt.Sprintf("%v, at index %d", ErrRemoved, e.Index) + SetAside(e.Dir, true)
}

// Unwrap returns ErrRemoved.
func (e *RemovedError) Unwrap() error { return ErrRemoved }

// refusedReplicaError is a RemovedError with the leader's reason.
type refusedReplicaError struct {
	removed RemovedError
	why     string
}

func (e *refusedReplicaError) Error() string { return fmt.Sprintf("%v: %s", ErrRemoved, e.why) }
func (e *refusedReplicaError) Unwrap() error { return &e.removed }

// SetAside returns instructions for a node whose directory must no longer take part in
// the group. They never ask to delete the directory, because it may hold the only copy
// of the log. If the copy is whole, Recover can continue from it.
func SetAside(dir string, whole bool) string {
	if dir == "" {
		return ". Join the group again as a new member"
	}
	text := ". Move " + dir + " aside and join the group again as a new member. Keep it until another member has all of the log"
	if whole {
		text += "; if none is left, `logmesh recover` goes on from it"
	}
	return text
}

// RootError says that this node's log differs from the one that the voters agree on.
// The blocks of the session were removed.
type RootError coordinator.Divergence

func (e *RootError) Error() string {
	where := ""
	if e.Found {
		where = fmt.Sprintf("; the first block that differs is %d", e.First)
	}
	return fmt.Sprintf("the log diverges: over %d blocks our root is %v, that of the voters is %v%s; the blocks of this catch-up were taken back",
		e.Blocks, e.Ours, e.Theirs, where)
}

// DiskFullError says that the group takes no writes, because the disk of the leader or
// the disks of too many voters are full. Reads and deletes continue. Writes continue as soon as
// there is room.
type DiskFullError struct{ Reason string } // names the voters

func (e *DiskFullError) Error() string { return "the group takes no writes: " + e.Reason }

// Is tells the workers of a queue to go on.
func (e *DiskFullError) Is(target error) bool { return target == state.ErrTemporary } //nolint:errorlint // it is never wrapped

// DeniedError says that a node lacks the right for something. Nothing was changed.
type DeniedError membership.Denial

func (e *DeniedError) Error() string { return (*membership.Denial)(e).Reason() }

// Is tells a procedure's caller that it cannot use an Update.
func (e *DeniedError) Is(target error) bool {
	return target == state.ErrReader && e.Has == codec.RightRead && e.Need == codec.RightWrite //nolint:errorlint // it is never wrapped
}
