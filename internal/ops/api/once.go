package api

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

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
	return id, nil
}

// once runs f in a transaction, and returns its result. request is a hash that tells the request from others.
//
// If the request has an id, the transaction also writes a row with the answer, and f does not run if there is such a row.
// A failure that says that nothing was changed gets a row, too: otherwise a late repeat could succeed after the client
// has seen the failure.
func (s *Server) once(ctx context.Context, id string, request [sha256.Size]byte, f func(*machine.Tx) (result []byte, err error)) ([]byte, error) {
	var a kv.Answer
	attempt := func(f func(*machine.Tx) (kv.Answer, error)) error {
		return s.node.Tables.Update(ctx, func(tx *machine.Tx) (err error) {
			if id == "" {
				a, err = f(tx)
				return err
			}
			known, ok := kv.AnswerTo(tx, id)
			switch {
			case ok && !bytes.Equal(known.Request, request[:]):
				return fail(CodeBadRequest, "use a new one for each request", "the %s %q was used for another request", requestHeader, id)
			case ok:
				a = known
				return nil
			}
			if a, err = f(tx); err == nil {
				a.Request = request[:]
				kv.KeepAnswer(tx, id, a)
			}
			return err
		})
	}
	err := attempt(func(tx *machine.Tx) (a kv.Answer, err error) {
		a.Result, err = f(tx)
		return a, err
	})
	if id != "" && (errors.As(err, new(*machine.RejectedError)) || errors.Is(err, &Error{Code: CodePrecondition})) {
		failure, _ := json.Marshal(asError(err)) // three strings can always be encoded
		err = attempt(func(*machine.Tx) (kv.Answer, error) { return kv.Answer{Failure: failure}, nil })
	}
	if err != nil {
		return nil, err
	}
	if len(a.Failure) > 0 {
		e := &Error{}
		if err := json.Unmarshal(a.Failure, e); err != nil {
			return nil, err
		}
		return nil, e
	}
	return a.Result, nil
}

// hashOf returns a hash of the parts of a request.
func hashOf(parts ...[]byte) [sha256.Size]byte {
	h := sha256.New()
	for _, part := range parts {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		h.Write(part)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// writeOnce is like writeIf, for a request with an id.
func (s *Server) writeOnce(ctx context.Context, id, key string, c conditions, value []byte) (Written, error) {
	request := hashOf(fmt.Appendf(nil, "key %q %q %q delete %t", key, c.match, c.noneMatch, value == nil), value)
	existed, err := s.once(ctx, id, request, func(tx *machine.Tx) (existed []byte, err error) {
		var now Value
		if now.Data, now.Found = kv.Get(tx, key); !c.matched(now) || !c.noneMatched(now) {
			return nil, ErrSwapped(key)
		}
		if value == nil {
			kv.Remove(tx, key)
		} else {
			kv.Set(tx, key, value, 0)
		}
		return strconv.AppendBool(nil, now.Found), nil
	})
	return groupStore{s.node.Tables}.written(ctx, string(existed) == "true", err)
}

// putAllOnce is like Store.PutAll, for a request with an id.
func (s *Server) putAllOnce(ctx context.Context, id string, items []Item) (Written, error) {
	parts := [][]byte{[]byte("items")}
	for _, item := range items {
		parts = append(parts, []byte(item.Key), item.Value)
	}
	_, err := s.once(ctx, id, hashOf(parts...), func(tx *machine.Tx) ([]byte, error) {
		for _, item := range items {
			kv.Set(tx, item.Key, item.Value, 0)
		}
		return nil, nil
	})
	return groupStore{s.node.Tables}.written(ctx, false, err)
}
