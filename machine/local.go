package machine

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// Types returns the types of a procedure's argument and result, by its name "machine.procedure". They are nil if this
// node does not run it.
//
// Deprecated: Only logmesh itself calls this. A Procedure has its types as parameters.
func Types(v View, procedure string) (argument, result reflect.Type) {
	t := v.tx().Local().Types[procedure]
	return t[0], t[1]
}

// CallLocal calls a procedure that this node runs, with argument and result in CBOR. If the leader has another version
// of it, this node runs it in an Update, as Procedure.Call does.
//
// Deprecated: Only logmesh itself calls this. Use Procedure.Call.
func CallLocal(ctx context.Context, h Host, procedure string, argument []byte) (answer []byte, err error) {
	answer, err = h.Call(ctx, procedure, argument)
	if errors.Is(err, state.ErrOlder) {
		err = fallBack(ctx, h, procedure, err, func(tx *Tx) (err error) {
			answer, err = RunLocal(tx, procedure, argument)
			return err
		})
	}
	return answer, err
}

// RunLocal runs a procedure of this node as a part of a transaction, which must end with its error.
//
// Deprecated: Only logmesh itself calls this. Call the procedure's function with the Tx.
func RunLocal(tx *Tx, procedure string, argument []byte) (answer []byte, err error) {
	run := tx.t.Local().Procedures[procedure]
	if run == nil {
		return nil, fmt.Errorf("this node does not run the procedure %s", procedure)
	}
	result, answer := run(tx.t, argument)
	switch result {
	case state.ResultOK:
		return answer, nil
	case state.ResultNotYet:
		return nil, NotYet
	}
	return nil, value.DecodeError(answer, "")
}

// runCall runs a procedure on an argument, which may be a wrapper.
func runCall(tx *Tx, argument []byte, procedure func(*Tx, []byte) ([]byte, error)) ([]byte, error) {
	switch {
	case len(argument) == 0 || argument[0] != state.WrapperByte:
		return procedure(tx, argument)
	case state.OpenWrapper == nil:
		tx.t.Lacks = true
		return nil, fmt.Errorf("%w: the leader's program lacks package admin", state.ErrOlder)
	}
	return state.OpenWrapper(tx, argument[1:], func(argument []byte) ([]byte, error) { return procedure(tx, argument) })
}
