// Package kv is the key-value table of the logmesh command and of the HTTP API.
package kv

import (
	"context"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

// Pair is a key with its value.
type Pair struct {
	Key   string
	Value []byte
}

var (
	// Machine has the table. Every node runs it if its program has this package.
	Machine = machine.NewBuiltin("logmesh")
	rows    = collections.NewMap[string, []byte](Machine, "kv")

	put = machine.Define(Machine, "put", func(tx *machine.Tx, p Pair) (existed bool, err error) {
		_, existed = rows.Lifetime(tx, p.Key) // it does not decode the value
		rows.Set(tx, p.Key, p.Value)
		return existed, nil
	})
	remove = machine.Define(Machine, "delete", func(tx *machine.Tx, key string) (existed bool, err error) {
		if _, existed = rows.Lifetime(tx, key); existed {
			rows.Delete(tx, key)
		}
		return existed, nil
	})
)

// Put sets a key, and reports whether it had a value.
func Put(ctx context.Context, h machine.Host, key string, value []byte) (existed bool, err error) {
	return put.Call(ctx, h, Pair{key, value})
}

// Delete deletes a key, and reports whether it had a value.
func Delete(ctx context.Context, h machine.Host, key string) (existed bool, err error) {
	return remove.Call(ctx, h, key)
}

// PutAll sets keys in one transaction.
func PutAll(ctx context.Context, h machine.Host, pairs []Pair) error {
	return h.Update(ctx, func(tx *machine.Tx) error {
		for _, p := range pairs {
			rows.Set(tx, p.Key, p.Value)
		}
		return nil
	})
}

// Set sets a key. The value is deleted after a time; 0: never.
func Set(tx *machine.Tx, key string, value []byte, lasts time.Duration) {
	if lasts == 0 {
		rows.Set(tx, key, value)
	} else {
		rows.SetFor(tx, key, value, lasts)
	}
}

// Get returns the value of a key.
func Get(v machine.View, key string) (value []byte, ok bool) { return rows.Get(v, key) }

// Lifetime returns the time until a key expires, or 0.
func Lifetime(v machine.View, key string) time.Duration {
	left, _ := rows.Lifetime(v, key)
	return left
}

// Query selects keys.
type Query struct {
	Prefix string
	After  string // only keys above it
	Limit  int    // of the pairs; 0: none
	Bytes  int    // limit of the keys and values together, unless the first pair has more; 0: none
}

// Scan returns pairs in the order of their keys, and whether there are more.
func Scan(v machine.View, q Query) (pairs []Pair, more bool) {
	size := 0
	for key, value := range rows.From(v, max(q.Prefix, q.After)) {
		switch {
		case !strings.HasPrefix(key, q.Prefix):
			return pairs, false
		case key == q.After && key != "":
			continue
		case len(pairs) > 0 && (len(pairs) == q.Limit || q.Bytes > 0 && size+len(key)+len(value) > q.Bytes):
			return pairs, true
		}
		size += len(key) + len(value)
		pairs = append(pairs, Pair{key, value})
	}
	return pairs, false
}

// Index returns the index of this node's state, which has all of its own writes.
func Index(ctx context.Context, h machine.Host) (i codec.Index, err error) {
	err = h.ViewLocal(ctx, func(v machine.View) error {
		i = v.Index()
		return nil
	})
	return i, err
}
