package api

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
)

// Transaction changes several keys, or none if a condition does not hold.
type Transaction struct {
	If     []Condition `json:"if,omitempty"`
	Set    []Setting   `json:"set,omitempty"`
	Delete []string    `json:"delete,omitempty"`
}

// Condition is what must be true of a key. It has one field besides the key.
type Condition struct {
	Key    string `json:"key"`
	Exists *bool  `json:"exists,omitempty"`
	Value  []byte `json:"value_base64,omitempty"`
	ETag   string `json:"etag,omitempty" refuse:"zero"` // as GET /v1/kv/KEY returns it
	// The key was not written after the index of a read, and this node remembers that. It may forget it when it restarts.
	UnchangedSince codec.Index `json:"unchanged_since,omitempty" refuse:"zero"`
}

// Setting is a new value of a key.
type Setting struct {
	Key   string `json:"key"`
	Value []byte `json:"value_base64"`
	For   Span   `json:"for,omitempty"` // how long the value lasts; 0: until it is replaced
}

func (c *Condition) check() error {
	fields := 0
	for _, given := range []bool{c.Exists != nil, c.Value != nil, c.ETag != "", c.UnchangedSince != 0} {
		if given {
			fields++
		}
	}
	if fields != 1 {
		return fail(CodeBadRequest, `send one of "exists":false, "value_base64":"YQ==", "etag":"…" and "unchanged_since":5`,
			"the condition on %.100q has %d fields besides its key", c.Key, fields)
	}
	return CheckKey(c.Key)
}

// onValue returns the part of the condition that is about the key's value.
func (c *Condition) onValue() kv.Condition {
	on := kv.Condition{Key: c.Key}
	switch {
	case c.Exists != nil && *c.Exists:
		on.Match = []string{"*"}
	case c.Exists != nil:
		on.NoneMatch = []string{"*"}
	case c.Value != nil:
		on.Match = []string{ETag(c.Value)}
	case c.ETag == "*":
		on.Match = []string{`"*"`} // only a header has a wildcard
	case c.ETag != "":
		on.Match = []string{c.ETag}
	}
	return on
}

// unchanged reports whether the key was not written after the index UnchangedSince.
func (c *Condition) unchanged(v machine.View) bool {
	kv.Get(v, c.Key) // so a later write is a conflict
	rows, err := tables.Open(v, tables.KeyValue, "")
	if err != nil || c.UnchangedSince > v.Index() { // such an index is of another log
		return false
	}
	keys, known, err := rows.Changes(v, tables.Selection{Key: c.Key}, c.UnchangedSince, "")
	return err == nil && known && len(keys) == 0
}

// failure returns the error for a condition that does not hold.
func (c *Condition) failure() error {
	if c.Exists != nil && !*c.Exists {
		return fail(CodePrecondition, "nothing was changed", "%q exists already", c.Key)
	}
	return ErrSwapped(c.Key)
}

// maxConditions limits the conditions of a transaction: each may search all recent changes.
const maxConditions = 256

func (t *Transaction) check() error {
	if len(t.If) > maxConditions {
		return fail(CodeTooLarge, "let one key stand for several, or use a procedure", "there are %d conditions; at most %d are allowed", len(t.If), maxConditions)
	}
	for i := range t.If {
		if err := t.If[i].check(); err != nil {
			return err
		}
	}
	size, changed := 0, map[string]bool{}
	add := func(key string, value []byte) error {
		if changed[key] {
			return fail(CodeBadRequest, "", "%q is changed twice", key)
		}
		changed[key] = true
		size += len(key) + len(value) + ItemBytes
		return CheckKey(key)
	}
	for _, x := range t.Set {
		if x.For < 0 {
			return fail(CodeBadRequest, "", "%.100q cannot last for less than nothing", x.Key)
		}
		if err := add(x.Key, x.Value); err != nil {
			return err
		}
	}
	for _, key := range t.Delete {
		if err := add(key, nil); err != nil {
			return err
		}
	}
	if size > MaxBatch {
		return fail(CodeTooLarge, "use several transactions", "the keys and values have %d bytes, with %d for each; at most %d are allowed", size, ItemBytes, MaxBatch)
	}
	return nil
}

// transaction changes keys under conditions.
func (s *Server) transaction(r *http.Request, body []byte) (any, error) {
	var t Transaction
	if err := decode(body, `send {"if":[{"key":"a","exists":false}],"set":[{"key":"a","value_base64":"YQ=="}]}`, &t); err != nil {
		return nil, err
	}
	id, err := requestID(r)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(t.check(), scopeOf(r).checkTransaction(&t)); err != nil {
		return nil, err
	}
	memory := s.slots.decoded.lease(r)
	defer memory.release()
	if err := memory.wait(r.Context(), int64(len(t.Set)+len(t.Delete))*rowBytes); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(t.If, func(c Condition) bool { return !s.hasApplied(r.Context(), c.UnchangedSince) }) {
		// The client has read from a node that is ahead of this one.
		if err := s.node.Tables.View(r.Context(), func(machine.View) error { return nil }); err != nil {
			return nil, err
		}
	}
	q := &kv.Request{ID: id, Change: t.change()}
	if id != "" {
		request, err := json.Marshal(t)
		if err != nil {
			return nil, err
		}
		hash := sha256.Sum256(request)
		q.Hash = hash[:]
	}
	// A transaction without conditions cannot conflict. The changes after an index are known to this node.
	var local func(*machine.Tx) (kv.Answer, error)
	if len(t.If) == 0 || slices.ContainsFunc(t.If, func(c Condition) bool { return c.UnchangedSince != 0 }) {
		local = func(tx *machine.Tx) (kv.Answer, error) {
			if i := slices.IndexFunc(t.If, func(c Condition) bool { return c.UnchangedSince != 0 && !c.unchanged(tx) }); i >= 0 {
				return kv.Answer{}, kv.ConditionError(i)
			}
			return q.Run(tx)
		}
	}
	store := groupStore{s.node.Tables}
	_, err = store.once(r.Context(), q, local, func(i int) error { return t.If[i].failure() })
	return store.written(r.Context(), false, err)
}

// change returns the transaction without its conditions on indexes.
func (t *Transaction) change() *kv.Change {
	c := &kv.Change{Delete: t.Delete, Set: make([]kv.Setting, len(t.Set))}
	for i := range t.If {
		c.If = append(c.If, t.If[i].onValue())
	}
	for i, x := range t.Set {
		c.Set[i] = kv.Setting{Key: x.Key, Value: x.Value, For: time.Duration(x.For)}
	}
	return c
}
