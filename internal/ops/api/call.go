package api

import (
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
)

// Called is the answer to a call of a procedure.
type Called struct {
	Result json.RawMessage `json:"result"`
	Index  codec.Index     `json:"index"` // the state has what the call wrote from this index on, or earlier
}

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
	if err := host.ViewLocal(r.Context(), func(v machine.View) error {
		of, to = machine.Types(v, name)
		return nil
	}); err != nil {
		return nil, err
	}
	if of == nil {
		return nil, fail(CodeNoType, "ask a node whose program has it; its name is MACHINE.PROCEDURE", "this node's program has no procedure %.200q, so it does not know the types of argument and result", name)
	}
	if len(body) == 0 {
		body = []byte("null")
	}
	argument, err := value.FormOf(of).CBOR(body)
	decoded := reflect.New(of).Interface()
	if err == nil {
		err = value.Decode(argument, decoded)
	}
	if pair, ok := decoded.(*kv.Pair); ok && err == nil {
		err = CheckKey(pair.Key)
	}
	if err != nil {
		return nil, fail(CodeBadRequest, "", "the body is no argument of %s: %v", name, err)
	}
	var result []byte
	if id == "" {
		result, err = machine.CallLocal(r.Context(), host, name, argument)
	} else {
		result, err = s.once(r.Context(), id, sha256.Sum256(append([]byte(name+"\n"), argument...)), func(tx *machine.Tx) ([]byte, error) {
			return machine.RunLocal(tx, name, argument)
		})
	}
	done, err := groupStore{host}.written(r.Context(), false, err)
	if err != nil {
		return nil, err
	}
	return Called{value.FormOf(to).AppendJSON(nil, result), done.Index}, nil
}
