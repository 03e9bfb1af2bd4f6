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
// node does not run it. Types is for packages of this module.
func Types(v View, procedure string) (argument, result reflect.Type) {
	t := v.tx().Local().Types[procedure]
	return t[0], t[1]
}

// CallLocal calls a procedure that this node runs, with argument and result in CBOR. If the leader has another version
// of it, this node runs it in an Update, as Procedure.Call does. CallLocal is for packages of this module.
func CallLocal(ctx context.Context, h Host, procedure string, argument []byte) (answer []byte, err error) {
	answer, err = h.Call(ctx, procedure, argument)
	if errors.Is(err, state.ErrOlder) {
		err = h.Update(ctx, func(tx *Tx) (err error) {
			answer, err = RunLocal(tx, procedure, argument)
			return err
		})
	}
	return answer, err
}

// RunLocal runs a procedure of this node as a part of a transaction, which must end with its error. RunLocal is for
// packages of this module.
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

// wrapperByte begins an argument that is a wrapper. No CBOR begins with it. So leaders of the releases answer that
// they cannot read the argument, and no argument of an HTTP client is a wrapper.
const wrapperByte = 0xff

// Encoded is a procedure with argument and result in CBOR. It is for packages of this module.
type Encoded = func(tx *Tx, argument []byte) ([]byte, error)

// OpenWrapper runs in place of a procedure that CallWrapper has called. It is for packages of this module: package kv
// sets it when it is initialized.
var OpenWrapper func(tx *Tx, content []byte, procedure Encoded) ([]byte, error)

// CallWrapper is like Host.Call, but the leader passes the content and the procedure to OpenWrapper. The error is
// state.ErrOlder if the leader cannot do that. CallWrapper is for packages of this module.
func CallWrapper(ctx context.Context, h Host, procedure string, content []byte) ([]byte, error) {
	return h.Call(ctx, procedure, append([]byte{wrapperByte}, content...))
}

// runCall runs a procedure on an argument, which may be a wrapper.
func runCall(tx *Tx, argument []byte, procedure Encoded) ([]byte, error) {
	switch {
	case len(argument) == 0 || argument[0] != wrapperByte:
		return procedure(tx, argument)
	case OpenWrapper == nil:
		tx.t.Lacks = true
		return nil, fmt.Errorf("%w: the leader's program lacks package admin", state.ErrOlder)
	}
	return OpenWrapper(tx, argument[1:], procedure)
}
