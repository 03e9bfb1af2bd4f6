package api

import (
	"context"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
)

// These limits apply to requests. The machine has its own rules for keys and values.
const (
	MaxKey       = 1 << 10 // bytes
	MaxValue     = 1 << 20 // bytes
	MaxBatch     = 1 << 20 // bytes in one PutAll of more than one item
	ItemBytes    = 32      // bytes that an item of a PutAll takes besides its key and value
	MaxPage      = 1000    // items in one page of a scan
	defaultItems = 100
)

// Read determines how recent an answer must be.
type Read string

// The reads.
const (
	Strong Read = "strong" // linearizable, through any member
	Local  Read = "local"  // the state of this member
)

// Store is a replicated key-value map. The server uses one, and Client is one.
type Store interface {
	Get(ctx context.Context, key string, read Read) (Value, error)
	Put(ctx context.Context, key string, value []byte) (Written, error)
	// PutAll writes items in one transaction, in their order. Keys and values may have
	// MaxBatch bytes together, with ItemBytes for each item.
	PutAll(ctx context.Context, items []Item) (Written, error)
	Delete(ctx context.Context, key string) (Written, error)
	// Swap fails with CodePrecondition when the key's value is not s.Old.
	Swap(ctx context.Context, key string, s Swap) (Written, error)
	Scan(ctx context.Context, q ScanQuery) (Page, error)
}

// Value is the answer to a get.
type Value struct {
	Found bool
	Data  []byte
	Index codec.Index // the index at which it was read
}

// Written is the answer to a write.
type Written struct {
	Index   codec.Index `json:"index"`   // the state has the write from this index on, or earlier
	Existed bool        `json:"existed"` // whether the key had a value before; false after PutAll
}

// Swap is a compare-and-swap: nil means no value, an empty slice an empty value.
type Swap struct {
	Old, New []byte

	condition *kv.Condition // the server sets it in place of Old
}

// ScanQuery asks for a page of keys in byte order.
type ScanQuery struct {
	Prefix    string
	After     string // only keys above it; empty: from the first
	Limit     int    // 0: 100; at most MaxPage
	KeysOnly  bool
	Lifetimes bool // the releases refuse it
	Read      Read
}

// Page is a page of a scan.
type Page struct {
	Items []Item      `json:"items"`
	More  bool        `json:"more"` // there are more keys after the last item
	Index codec.Index `json:"index"`

	Lifetimes map[string]Span `json:"lifetimes,omitempty"` // if they are asked for: the time left, for each key that expires
}

// Item is a key with its value.
type Item struct {
	Key   string `json:"key"`
	Value []byte `json:"value_base64,omitempty" refuse:"null"`
}

// ETag is the entity tag of a value.
func ETag(value []byte) string { return kv.ETag(value) }

// groupStore is the Store of a group: the table of package kv.
type groupStore struct{ host machine.Host }

// NewStore returns a Store for a group.
func NewStore(h machine.Host) Store { return groupStore{h} }

// view runs f on the state that a read asks for.
func (s groupStore) view(ctx context.Context, read Read, f func(machine.View)) error {
	run := s.host.View
	if read == Local {
		run = s.host.ViewLocal
	}
	return run(ctx, func(v machine.View) error {
		f(v)
		return nil
	})
}

func (s groupStore) Get(ctx context.Context, key string, read Read) (v Value, err error) {
	err = s.view(ctx, read, func(view machine.View) {
		v = Value{Index: view.Index()}
		v.Data, v.Found = kv.Get(view, key)
	})
	return v, err
}

func (s groupStore) Put(ctx context.Context, key string, value []byte) (Written, error) {
	existed, err := kv.Put(ctx, s.host, key, value)
	return s.written(ctx, existed, err)
}

func (s groupStore) PutAll(ctx context.Context, items []Item) (Written, error) {
	pairs := make([]kv.Pair, len(items))
	for i, item := range items {
		pairs[i] = kv.Pair{Key: item.Key, Value: item.Value}
	}
	return s.written(ctx, false, kv.PutAll(ctx, s.host, pairs))
}

func (s groupStore) Delete(ctx context.Context, key string) (Written, error) {
	existed, err := kv.Delete(ctx, s.host, key)
	return s.written(ctx, existed, err)
}

func (s groupStore) Swap(ctx context.Context, key string, swap Swap) (Written, error) {
	c := kv.Condition{Key: key}
	switch {
	case swap.condition != nil:
		c = *swap.condition
	case swap.Old == nil:
		c.NoneMatch = []string{"*"}
	default:
		c.Match = []string{ETag(swap.Old)}
	}
	return s.writeIf(ctx, "", c, swap.New)
}

func (s groupStore) written(ctx context.Context, existed bool, err error) (Written, error) {
	if err != nil {
		return Written{}, err
	}
	index, err := kv.Index(ctx, s.host)
	if err != nil { // the group was closed after the write
		return Written{}, &logmesh.UnknownOutcomeError{Cause: err}
	}
	return Written{Index: index, Existed: existed}, nil
}

// pageBytes limits the keys and values of a page.
const pageBytes = 1 << 20

func (s groupStore) Scan(ctx context.Context, q ScanQuery) (page Page, err error) {
	err = s.view(ctx, q.Read, func(view machine.View) {
		pairs, more := kv.Scan(view, kv.Query{Prefix: q.Prefix, After: q.After, Limit: q.Limit, Bytes: pageBytes})
		page = Page{Items: make([]Item, len(pairs)), More: more, Index: view.Index()}
		for i, p := range pairs {
			if page.Items[i].Key = p.Key; !q.KeysOnly {
				page.Items[i].Value = p.Value
			}
		}
		if q.Lifetimes {
			page.Lifetimes = map[string]Span{}
			for _, p := range pairs {
				if left := kv.Lifetime(view, p.Key); left != 0 {
					page.Lifetimes[p.Key] = Span(left)
				}
			}
		}
	})
	return page, err
}
