package groupdir

import (
	"fmt"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Log is what rows need of a log: a *ledger.Ledger, or a model of it.
type Log interface {
	LastIndex() codec.Index
	HeadCursor() codec.Cursor
	Holes() []codec.BlockRange
	Read(from, to codec.Index, maxBytes int) ([]codec.Entry, error)
	Base(blocks uint64) (codec.Base, error)
	Rebase(base codec.Base, entries []codec.Entry) error
	Skip(floor codec.Index) (done bool, err error)
}

// Has reports whether a log has an entry. An entry in a damaged block counts.
func Has(l Log, i codec.Index, term codec.Term) bool {
	if i > max(l.LastIndex(), l.HeadCursor().Index) {
		return false
	}
	entries, err := l.Read(i, i, 1)
	return err != nil || entries[0].Term == term
}

// OriginOf returns what a member needs besides the rows at a position. The error is
// codec.ErrUnavailable if the log does not have the blocks before it yet, or not any more.
func OriginOf(l Log, at state.Position) (*state.Origin, error) {
	base, err := l.Base(at.Blocks)
	if err != nil {
		return nil, err
	}
	o := &state.Origin{At: at, Base: base}
	if at.Index == base.Last.Index {
		return o, nil
	}
	o.Entries, err = l.Read(base.Last.Index+1, at.Index, codec.MaxBlock)
	if err == nil && codec.Index(len(o.Entries)) != at.Index-base.Last.Index {
		err = fmt.Errorf("entries %d to %d of the log are too large", base.Last.Index+1, at.Index)
	}
	return o, err
}

// Align makes the log fit a state that comes from a checkpoint. Call it while Raft is closed.
func Align(l Log, o *state.Origin) error {
	if len(l.Holes()) > 0 { // the state has what was in the damaged blocks
		if _, err := l.Skip(o.At.Index); err != nil {
			return fmt.Errorf("begin the log behind its damaged blocks: %w", err)
		}
	}
	if err := l.Rebase(o.Base, o.Entries); err != nil {
		return fmt.Errorf("begin the log at the state's index %d: %w", o.At.Index, err)
	}
	return nil
}
