package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/logmesh/logmesh/internal/engine/value"
)

// Put sets a key of the group's key-value map. A key has up to 1 KiB of UTF-8.
func (c *Client) Put(ctx context.Context, key string, value []byte) error {
	return c.Commit(ctx, Set(key, value))
}

// Delete deletes a key of the group's key-value map, if it is there.
func (c *Client) Delete(ctx context.Context, key string) error { return c.Commit(ctx, Delete(key)) }

// Commit makes all changes together if all conditions hold. Otherwise it returns ErrCondition. Keys and values may have
// 1 MiB together, and each key may have one change.
func (c *Client) Commit(ctx context.Context, ops ...Op) error {
	lists := map[string][]any{}
	for _, op := range ops {
		if !utf8.ValidString(op.key) { // JSON would change it
			return fmt.Errorf("the key %q is not UTF-8", op.key)
		}
		lists[op.list] = append(lists[op.list], op.item)
	}
	body, err := json.Marshal(lists)
	if err != nil {
		return err
	}
	return c.write(ctx, "/v1/transaction", body, new(struct{}))
}

// An Op is a condition on a key of the key-value map, or a change of it.
type Op struct {
	key  string
	list string // in the request
	item any
}

// IfExists requires that a key has a value.
func IfExists(key string) Op { return Op{key, "if", map[string]any{"key": key, "exists": true}} }

// IfAbsent requires that a key has no value.
func IfAbsent(key string) Op { return Op{key, "if", map[string]any{"key": key, "exists": false}} }

// IfEqual requires that a key has this value.
func IfEqual(key string, value []byte) Op {
	return Op{key, "if", map[string]any{"key": key, "value_base64": base64.StdEncoding.EncodeToString(value)}}
}

// Set sets a key.
func Set(key string, value []byte) Op { return SetFor(key, value, 0) }

// SetFor sets a key that the group deletes after a time; 0: never.
func SetFor(key string, value []byte, lasts time.Duration) Op {
	item := map[string]any{"key": key, "value_base64": base64.StdEncoding.EncodeToString(value)}
	if lasts != 0 {
		item["for"] = lasts.String()
	}
	return Op{key, "set", item}
}

// Delete deletes a key.
func Delete(key string) Op { return Op{key, "delete", key} }

// Call runs the procedure "machine.procedure" once, and returns its result. If the procedure returns an error, Call returns
// ErrRejected with the text of that error, which errors.Is does not match with the program's own errors.
// One of the client's nodes must run a program with the procedure.
func Call[R, A any](ctx context.Context, c *Client, procedure string, argument A) (result R, err error) {
	in, inErr := value.NewConverter(reflect.TypeFor[A]())
	out, outErr := value.NewConverter(reflect.TypeFor[R]())
	if err := cmp.Or(inErr, outErr); err != nil {
		return result, fmt.Errorf("%s: %w", procedure, err)
	}
	body, err := in.Marshal(argument)
	if err != nil {
		return result, fmt.Errorf("%s: encode the argument: %w", procedure, err)
	}
	var answer struct{ Result json.RawMessage }
	if err := c.write(ctx, "/v1/call/"+url.PathEscape(procedure), body, &answer); err != nil {
		return result, err
	}
	if err := out.Unmarshal(answer.Result, &result); err != nil {
		return result, fmt.Errorf("%w: %s has run, but its result is no %v: %w", ErrUnknownOutcome, procedure, reflect.TypeFor[R](), err)
	}
	return result, nil
}
