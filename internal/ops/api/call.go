package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
)

// Called is the answer to a call of a procedure.
type Called struct {
	Result json.RawMessage `json:"result"`
	Index  codec.Index     `json:"index"` // the state has what the call wrote from this index on, or earlier
}

// maxCall limits the name and the argument of a call that is sent to the leader, in bytes.
const maxCall = codec.MaxCommand - 2 // for the length of the name

// call runs a procedure. The body is its argument. This node must run the procedure's machine, because only the program
// knows the types.
func (s *Server) call(r *http.Request, body []byte) (any, error) {
	name, host := strings.TrimPrefix(r.URL.Path, callPath), s.node.Tables
	id, err := requestID(r)
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(name, "collections.") { // their arguments can name any rows, also those of tokens
		return nil, fail(CodeDenied, "define a procedure of your own that uses the collection", "the procedures of locks and queues are for members only")
	}
	var of, to reflect.Type
	var need codec.Right
	if err := host.ViewLocal(r.Context(), func(v machine.View) error {
		of, to = machine.Types(v, name)
		tx := machine.StateTx(v)
		if need = cmp.Or(tx.Local().Rights[name], codec.RightWrite); need == codec.RightRead && id != "" {
			tx.Rehearse(name, "")
			c := tx.Caller()
			if c.Token = access.TokenOf(r.Context()); c.Token != "" || c.Right < codec.RightWrite {
				id = kv.OwnID(c, sentID(id))
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	if right := access.TokenRightOf(r.Context()); right != 0 {
		if right < need {
			return nil, tokenDenied(access.TokenOf(r.Context()), right, need)
		}
		secret, _ := bearerToken(r)
		r = r.WithContext(state.WithToken(r.Context(), state.Token{Secret: secret, Right: right}))
	}
	if of == nil {
		return nil, fail(CodeNoType, "ask a node whose program has it; its name is MACHINE.PROCEDURE",
			"this node's program has no procedure %.200q, so it does not know the types of argument and result", name)
	}
	memory := s.slots.decoded.lease(r)
	defer memory.release()
	argument, err := argumentOf(r.Context(), of, body, &memory)
	if err != nil {
		if errors.As(err, new(*Error)) || r.Context().Err() != nil {
			return nil, err
		}
		return nil, fail(CodeBadRequest, "", "the body is no argument of %s: %v", name, err)
	}
	if id == "" && len(name)+len(argument) > maxCall {
		return nil, fail(CodeTooLarge, "split it, or keep it elsewhere and its address here", "the argument has %d bytes in CBOR; about %d are allowed", len(argument), maxCall)
	}
	var result []byte
	if id == "" && len(name)+len(argument)+state.TokenOf(r.Context()).Size() <= maxCall {
		result, err = machine.CallLocal(r.Context(), host, name, argument)
	} else {
		hash := sha256.Sum256(append([]byte(name+"\n"), argument...))
		result, err = groupStore{host}.once(r.Context(), &kv.Request{ID: id, Hash: hash[:], Procedure: name, Argument: argument}, nil, nil)
	}
	done, err := groupStore{host}.written(r.Context(), false, err)
	if err != nil {
		return nil, err
	}
	return Called{value.FormOf(to).AppendJSON(nil, result), done.Index}, nil
}

// argumentOf returns the CBOR of an argument, which it has checked against its type. It waits until there is memory for the
// Go value.
func argumentOf(ctx context.Context, t reflect.Type, body []byte, memory *lease) ([]byte, error) {
	if len(body) == 0 {
		body = []byte("null")
	}
	form := value.FormOf(t)
	argument, err := form.CBOR(body)
	if err != nil {
		return nil, err
	}
	size := form.Footprint(argument)
	if size > memory.room.size {
		return nil, fail(CodeTooLarge, "send fewer elements at once", "the argument would take %d MiB of memory, and this node has %d MiB for arguments", size>>20, memory.room.size>>20)
	}
	if err := memory.wait(ctx, size); err != nil {
		return nil, err
	}
	decoded := reflect.New(t).Interface()
	if err := value.Decode(argument, decoded); err != nil {
		return nil, err
	}
	if pair, ok := decoded.(*kv.Pair); ok {
		if err := CheckKey(pair.Key); err != nil {
			return nil, err
		}
		if fields := (map[string]any{}); pair.Value == nil && value.Decode(argument, &fields) == nil && len(fields) == 1 {
			return nil, errors.New("the field Value is missing")
		}
	}
	return argument, nil
}
