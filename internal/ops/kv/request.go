package kv

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// Request is a write of a client: a call of a procedure, or a Change. It travels to the leader in a wrapper; see
// docs/wire.md. A leader that lacks one of its fields refuses it.
type Request struct {
	ID   string `cbor:",omitempty"` // empty: no answer is kept
	Hash []byte `cbor:",omitempty"` // tells the request from others with the same ID

	Procedure string  `cbor:"-"` // machine.procedure; empty for a Change
	Argument  []byte  `cbor:",omitempty"`
	Change    *Change `cbor:",omitempty"`
}

// Answer is the first answer to a request.
type Answer struct {
	Request []byte // hash of the request
	Result  []byte // CBOR of a procedure. After a Change: "true" if the key of a condition had a value, or "false"
	Failure []byte // empty: the request succeeded
}

// answerTime is how long an answer is kept.
const answerTime = time.Hour

// answers has the answers by the ids of their requests. A transaction writes its answer with its other rows, so a repeat
// changes nothing, also through another node.
var answers = collections.NewMap[string, Answer](Machine, "answers")

// ErrReused says that the kept answer is that of another request with the same id.
var ErrReused = errors.New("the id of the request was used for another request")

// Once returns the kept answer to the request. If there is none, it runs f and keeps the answer of f for an hour.
func (q *Request) Once(tx *machine.Tx, f func() (Answer, error)) (Answer, error) {
	if q.ID == "" {
		return f()
	}
	if known, ok := answers.Get(tx, q.ID); ok {
		if !bytes.Equal(known.Request, q.Hash) {
			return Answer{}, ErrReused
		}
		return known, nil
	}
	a, err := f()
	if err == nil {
		a.Request = q.Hash
		answers.SetFor(tx, q.ID, a, answerTime)
	}
	return a, err
}

// Run carries out the request in an Update. It ignores the ID; see Once.
func (q *Request) Run(tx *machine.Tx) (Answer, error) {
	return q.run(tx, func(argument []byte) ([]byte, error) {
		return machine.RunLocal(tx, q.Procedure, argument)
	})
}

func (q *Request) run(tx *machine.Tx, procedure func(argument []byte) ([]byte, error)) (Answer, error) {
	if q.Change != nil {
		existed, err := q.Change.apply(tx)
		return Answer{Result: strconv.AppendBool(nil, existed)}, err
	}
	result, err := procedure(q.Argument)
	return Answer{Result: result}, err
}

// ErrNeedsUpdate says that the leader cannot carry out a request, and that nothing was changed.
var ErrNeedsUpdate = errors.New("the request has to run in an Update")

// NeedsUpdate returns an ErrNeedsUpdate with its cause.
func NeedsUpdate(cause error) error { return needsUpdateError{cause} }

type needsUpdateError struct{ error }

func (e needsUpdateError) Unwrap() error      { return e.error }
func (needsUpdateError) Is(target error) bool { return target == ErrNeedsUpdate } //nolint:errorlint // it is never wrapped

// Send carries out the request on the leader, where it cannot conflict. A failure is not kept.
// If the request has an ID and the result is empty, Kept returns the answer.
func (q *Request) Send(ctx context.Context, h machine.Host) (result []byte, err error) {
	content, err := value.Encode(q)
	if err != nil {
		return nil, err
	}
	// A Change goes to a procedure that the releases have. An unknown name would make them hand over the leadership.
	result, err = h.Call(ctx, cmp.Or(q.Procedure, "logmesh.put"), state.Wrap(content))
	if !errors.As(err, new(*machine.RejectedError)) && (errors.Is(err, state.ErrOlder) || errors.Is(err, machine.ErrTooLarge)) {
		return nil, NeedsUpdate(err)
	}
	if q.ID != "" && errors.Is(err, state.ErrSlow) { // the releases have no time limit for such a call
		return nil, NeedsUpdate(err)
	}
	return result, err
}

// Kept returns the answer to a request with an ID, after Send has succeeded on this node.
func (q *Request) Kept(ctx context.Context, h machine.Host) (a Answer, err error) {
	err = h.ViewLocal(ctx, func(v machine.View) error {
		if a, _ = answers.Get(v, q.ID); !bytes.Equal(a.Request, q.Hash) {
			return errors.New("the answer to the request has just expired")
		}
		return nil
	})
	return a, err
}

func init() { state.OpenWrapper = openWrapper }

// maxCopied limits a result that an entry has twice, as its answer and in the kept row, in bytes.
const maxCopied = 256

// OwnID returns a request's id that belongs to a token, or else to a node. No client can send a line end, so no other one can
// read or occupy its answer.
func OwnID(c machine.Caller, id string) string { return cmp.Or(c.Token, string(c.Peer)) + "\n" + id }

// maxID limits the id of a reader's request, in bytes.
const maxID = 512

// openWrapper is the leader's part of Send.
func openWrapper(machineTx any, content []byte, procedure func(argument []byte) ([]byte, error)) ([]byte, error) {
	tx := machineTx.(*machine.Tx)
	var q Request
	if err := value.Decode(content, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", state.ErrOlder, err)
	}
	// Any procedure can have a wrapper. A reader must write nothing with it but a small answer of its own.
	if machine.StateTx(tx).ByReader() &&
		(q.Change != nil || len(q.ID) > maxID || len(q.Hash) > sha256.Size || q.ID != "" && !strings.HasPrefix(q.ID, OwnID(tx.Caller(), ""))) {
		return nil, fmt.Errorf("%w: a reader can only call procedures", state.ErrDenied)
	}
	a, err := q.Once(tx, func() (Answer, error) { return q.run(tx, procedure) })
	if q.ID != "" && len(a.Result) > maxCopied {
		return nil, err
	}
	return a.Result, err
}
