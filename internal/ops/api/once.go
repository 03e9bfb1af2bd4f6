package api

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
)

// requestHeader has the id of a request that may be repeated. A client that got no answer sends the request again, to any
// node, and gets the first answer.
const requestHeader = "Idempotency-Key"

const maxRequestID = 200 // bytes

func requestID(r *http.Request) (string, error) {
	id := r.Header.Get(requestHeader)
	if len(id) > maxRequestID || strings.ContainsFunc(id, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", fail(CodeBadRequest, "use a random one for each request, such as a UUID", "the %s has more than %d characters, or others than ASCII", requestHeader, maxRequestID)
	}
	return scopeOf(r).answerID(id), nil
}

// once carries out a request, and returns its result. The leader runs it, so that requests for the same rows do not
// conflict. If the leader cannot, or if local is not nil, this node runs it in an Update: local then takes the place of q.Run.
// failure returns the error for a condition that does not hold.
//
// If the request has an id, its transaction also writes a row with the answer, and a repeat returns that answer.
// A failure that says that nothing was changed gets a row, too: otherwise a late repeat could succeed after the client
// has seen the failure. A reader cannot write that row.
func (s groupStore) once(ctx context.Context, q *kv.Request, local func(*machine.Tx) (kv.Answer, error), failure func(condition int) error) ([]byte, error) {
	a, err := kv.Answer{}, kv.ErrNeedsUpdate
	if local == nil {
		local = q.Run
		a, err = s.send(ctx, q)
	}
	if errors.Is(err, kv.ErrNeedsUpdate) {
		cause := errors.Unwrap(err)
		if a, err = s.update(ctx, q, local); cause != nil && (errors.Is(err, state.ErrNoCaller) || errors.Is(err, state.ErrReader)) {
			return nil, cause
		}
	}
	for i := 0; err != nil && q.Change != nil && i < len(q.Change.If); i++ {
		if errors.Is(err, kv.ConditionError(i)) {
			err = failure(i)
			break
		}
	}
	unchanged := errors.As(err, new(*machine.RejectedError)) || errors.Is(err, &Error{Code: CodePrecondition}) || errors.Is(err, machine.ErrTooLarge)
	if q.ID != "" && unchanged && !errors.Is(err, kv.ErrReused) {
		text, _ := json.Marshal(asError(err)) // three strings can always be encoded
		failed := err
		if a, err = s.update(ctx, q, func(*machine.Tx) (kv.Answer, error) { return kv.Answer{Failure: text}, nil }); errors.Is(err, state.ErrReader) {
			err = failed
		}
	}
	switch {
	case errors.Is(err, kv.ErrReused):
		return nil, fail(CodeBadRequest, "use a new one for each request", "the %s %q was used for another request", requestHeader, sentID(q.ID))
	case err != nil:
		return nil, err
	case len(a.Failure) > 0:
		e := &Error{}
		if err := json.Unmarshal(a.Failure, e); err != nil {
			return nil, err
		}
		return nil, e
	}
	return a.Result, nil
}

// send carries out a request on the leader. The error is kv.ErrNeedsUpdate if an Update may do better.
func (s groupStore) send(ctx context.Context, q *kv.Request) (a kv.Answer, err error) {
	a.Result, err = q.Send(ctx, s.host)
	switch {
	case errors.As(err, new(*logmesh.UnknownOutcomeError)):
	case ctx.Err() == nil && (errors.As(err, new(*logmesh.DiskFullError)) || errors.As(err, new(*logmesh.DeniedError))):
		return a, kv.NeedsUpdate(err) // an Update needs no entry for a repeat, nor to learn that the leader is of a release
	case err == nil && q.ID != "" && len(a.Result) == 0:
		if a, err = q.Kept(ctx, s.host); err != nil {
			err = &logmesh.UnknownOutcomeError{Cause: err}
		}
	}
	return a, err
}

// update runs f in an Update, unless the request has a kept answer.
func (s groupStore) update(ctx context.Context, q *kv.Request, f func(*machine.Tx) (kv.Answer, error)) (a kv.Answer, err error) {
	err = s.host.Update(ctx, func(tx *machine.Tx) (err error) {
		a, err = q.Once(tx, func() (kv.Answer, error) { return f(tx) })
		return err
	})
	return a, err
}

// hashOf returns a hash of the parts of a request.
func hashOf(parts ...[]byte) []byte {
	h := sha256.New()
	for _, part := range parts {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		h.Write(part)
	}
	return h.Sum(nil)
}

// writeIf sets the value of the condition's key, or deletes it if value is nil, if the condition holds. id may be empty.
func (s groupStore) writeIf(ctx context.Context, id string, c kv.Condition, value []byte) (Written, error) {
	q := &kv.Request{ID: id, Change: &kv.Change{If: []kv.Condition{c}}}
	if id != "" {
		q.Hash = hashOf(fmt.Appendf(nil, "key %q %q %q delete %t", c.Key, c.Match, c.NoneMatch, value == nil), value)
	}
	if value == nil {
		q.Change.Delete = []string{c.Key}
	} else {
		q.Change.Set = []kv.Setting{{Key: c.Key, Value: value}}
	}
	existed, err := s.once(ctx, q, nil, func(int) error { return ErrSwapped(c.Key) })
	return s.written(ctx, string(existed) == "true", err)
}

// putAllOnce is like PutAll, for a request with an id.
func (s groupStore) putAllOnce(ctx context.Context, id string, items []Item) (Written, error) {
	parts, change := [][]byte{[]byte("items")}, &kv.Change{}
	for _, item := range items {
		parts = append(parts, []byte(item.Key), item.Value)
		change.Set = append(change.Set, kv.Setting{Key: item.Key, Value: item.Value})
	}
	q := &kv.Request{ID: id, Hash: hashOf(parts...), Change: change}
	_, err := s.once(ctx, q, q.Run, nil) // it reads no key, so it cannot conflict
	return s.written(ctx, false, err)
}
