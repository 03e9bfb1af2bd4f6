package machine

import (
	"context"
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// A Caller is the node that has called a procedure, with its right and the names of its invitation and of its client's token.
type Caller = codec.Caller

// Caller returns who has called the procedure. The leader takes it from the connection, the configuration and its own rows.
// In an Update there is no caller: the function ends here, as in a panic, and the Update fails.
//
// A member or replica with the right to write can still write any row with an Update, also a row that names another caller. So
// such rows prove something only about callers that may only read, and about HTTP clients.
func (tx *Tx) Caller() Caller { return tx.t.Caller() }

// Right sets the least right of the procedure's callers, and returns p. Default: logmesh.RightWrite. Call it where you call
// Define, before a group runs the machine. It panics if r is no right.
//
// With logmesh.RightRead, members, replicas and HTTP clients that may only read can call this procedure, and still write nothing
// else. The procedure decides what they write, so it should check its argument, and take keys from Tx.Caller. Their argument can
// have 63 KiB. The leader takes 20 such calls a second from each of them, after a burst of 100, and 2,000 from all together. It refuses
// the others with a *logmesh.RefusedError.
//
// The leader's definition decides, and a reader's own node needs it too. A caller that may write, but not operate, gets a *RejectedError
// from a procedure for operators.
func (p *Procedure[A, R]) Right(r codec.Right) *Procedure[A, R] {
	if r < codec.RightRead || r > codec.RightOperate {
		panic(fmt.Sprintf("procedure %s: %v is no right", p.name, r))
	}
	p.right = r
	return p
}

// fallBack runs f in an Update, because the leader cannot run a procedure. older is the leader's reason.
func fallBack(ctx context.Context, h Host, procedure string, older error, f func(*Tx) error) error {
	err := h.Update(ctx, f)
	if errors.Is(err, state.ErrNoCaller) || errors.Is(err, state.ErrReader) {
		return fmt.Errorf("%s can only run on the leader, and nothing was changed: %w", procedure, older)
	}
	return err
}
