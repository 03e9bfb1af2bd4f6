package ledger

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// ErrInUse: another process, or another Ledger of this one, has the directory open.
var ErrInUse = database.ErrInUse

// ErrClosed is returned by operations that need the disk after Close.
var ErrClosed = errors.New("the ledger is closed")

// ErrNoRaftView: the ledger was neither founded, nor adopted, nor opened empty, so
// Raft has no log to write to.
var ErrNoRaftView = errors.New("the ledger has no raft view yet")

// errHoles: blocks are missing, and only Fill may write until they are back.
var errHoles = errors.New("the ledger is being repaired: blocks are missing")

// ForeignError says that the directory belongs to another group or another peer.
type ForeignError struct {
	Field  string // "group" or "peer"
	Stored string // its owner
	Given  string // the group or peer that tried to open it
}

func (e *ForeignError) Error() string {
	return fmt.Sprintf("this directory belongs to %s %s, not to %s", e.Field, e.Stored, e.Given)
}

// ErrNotAdopted: the ledger has blocks that a joiner fetched, and Raft never
// adopted them.
var ErrNotAdopted = errors.New("this node was still catching up with its group for the first time: what it fetched was never compared with the leader's log")

// LogIDError says that the ledger holds one log and was given the id of another.
type LogIDError struct{ Stored, Given codec.LogID }

func (e *LogIDError) Error() string {
	return fmt.Sprintf("this ledger holds log %v, not log %v", e.Stored, e.Given)
}

// DamageError says that stored bytes have changed since they were written.
type DamageError struct {
	What  string
	Index codec.Index // where the damage starts; 0: not at an entry, or not known
	Cause error       // may be nil
	// Lost is set by Repair: records are lost that no other member has.
	Lost bool
}

func (e *DamageError) Error() string {
	text := "the ledger is damaged: " + e.What
	if e.Index != 0 {
		text += fmt.Sprintf(", at index %d", e.Index)
	}
	if e.Cause != nil {
		cause, _, _ := strings.Cut(e.Cause.Error(), "\n") // Pebble's have details behind
		text += ": " + cause
	}
	if e.Lost {
		text += "; this node cannot know any more what it promised, so it must not vote"
	}
	return text
}

func (e *DamageError) Unwrap() error { return e.Cause }

// DivergenceError says that this ledger and another member have different histories
// of one log. It is an alarm, not an ordinary failure.
type DivergenceError struct {
	What         string      // what differs: "block", "term", "configuration"
	Index        codec.Index // where, or the last index of the block
	Ours, Theirs string
}

func (e *DivergenceError) Error() string {
	return fmt.Sprintf("two histories of one log: the %s at index %d is %s here and %s there", e.What, e.Index, e.Ours, e.Theirs)
}

// FailedError is a failed write or sync. Every later write returns it, because a
// node that does not know the state of its disk must not vote. Only a restart
// recovers.
type FailedError struct {
	Path  string
	Cause error
}

func (e *FailedError) Error() string {
	return fmt.Sprintf("a write to %s failed: %v", e.Path, e.Cause)
}

func (e *FailedError) Unwrap() error { return e.Cause }

// isCorrupt reports whether err says that stored bytes are wrong, rather than that
// they could not be read.
func isCorrupt(err error) bool {
	for _, wrong := range []error{errSum, errSize, errGone, errLeaf, errContent, io.EOF, io.ErrUnexpectedEOF, fs.ErrNotExist} {
		if errors.Is(err, wrong) {
			return true
		}
	}
	return pebble.IsCorruptionError(err)
}

// damage returns a *DamageError that names the record if err means that its bytes
// are wrong. It adds context to other errors.
func damage(what string, index codec.Index, err error) error {
	if isCorrupt(err) {
		return &DamageError{What: what, Index: index, Cause: err}
	}
	return fmt.Errorf("read %s: %w", what, err)
}

func isDamageError(err error) bool { return errors.As(err, new(*DamageError)) }
