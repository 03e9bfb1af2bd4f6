package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// pageBytes is the size at which a page ends: with the row that makes it reach this size.
const pageBytes = 256 << 10

// Origin has what a member needs besides the rows to go on from a position.
type Origin struct {
	At      Position
	Base    codec.Base
	Entries []codec.Entry // behind Base, up to At
}

// Page returns the first page of a checkpoint: two rows that a store with the checkpoint then has.
func (o *Origin) Page() ([]byte, error) {
	b, err := codec.EncodeBase(o.Base)
	if err != nil {
		return nil, err
	}
	b = appendBytes(nil, b)
	for i := range o.Entries {
		e := &o.Entries[i]
		b = appendBytes(append(binary.AppendUvarint(b, uint64(e.Term)), byte(e.Kind)), e.Data)
	}
	page := AppendRow(nil, string([]byte{appliedKey}), o.At.append(nil))
	return AppendRow(page, string([]byte{originKey}), b), nil
}

// OriginIn is the reverse of Origin.Page.
func OriginIn(page []byte) (o *Origin, err error) {
	var at Position
	err = EachRow(page, func(key, value []byte) (err error) {
		switch string(key) {
		case string([]byte{appliedKey}):
			return at.parse(value)
		case string([]byte{originKey}):
			o, err = parseOrigin(at, value)
			return err
		}
		return errEncoding
	})
	if err == nil && o == nil {
		err = errEncoding
	}
	return o, err
}

// EditPage passes the data of each table's row in a page to edit, if its key begins with prefix. It returns a page
// with the results.
func EditPage(page []byte, prefix string, edit func(key string, data []byte) []byte) ([]byte, error) {
	if !bytes.Contains(page, []byte(prefix)) {
		return page, nil
	}
	out := make([]byte, 0, len(page))
	err := Protect(func() error {
		return EachRow(page, func(key, value []byte) error {
			if bytes.HasPrefix(key, []byte(prefix)) {
				expires, data := parseValue(value)
				value = appendValue(nil, expires, edit(string(key), data))
			}
			out = AppendRow(out, string(key), value)
			return nil
		})
	})
	return out, err
}

func parseOrigin(at Position, data []byte) (*Origin, error) {
	o := &Origin{At: at}
	r := reader{rest: data}
	base := r.bytes()
	if r.failed {
		return nil, errEncoding
	}
	var err error
	if o.Base, err = codec.DecodeBase(base); err != nil {
		return nil, err
	}
	for i := o.Base.Last.Index + 1; len(r.rest) > 0; i++ {
		o.Entries = append(o.Entries, codec.Entry{Index: i, Term: codec.Term(r.number()), Kind: codec.Kind(r.byte()), Data: r.bytes()})
	}
	if end := o.Base.Last.Index + codec.Index(len(o.Entries)); end != at.Index && !r.failed {
		return nil, fmt.Errorf("entries up to %d for a state at %d", end, at.Index)
	}
	return o, r.err()
}

// AppendRow appends a row to a page.
func AppendRow(b []byte, key string, value []byte) []byte {
	return appendBytes(appendBytes(b, key), value)
}

// CutRow returns the key of a page's first row, and the rows behind it. ok is false if there is no whole row.
func CutRow(page []byte) (key, rest []byte, ok bool) {
	r := reader{rest: page}
	key, _ = r.bytes(), r.bytes()
	return key, r.rest, !r.failed && len(key) > 0
}

// EachRow calls do for each row of a page, in the order of the keys.
func EachRow(page []byte, do func(key, value []byte) error) error {
	r := reader{rest: page}
	for len(r.rest) > 0 {
		key, value := r.bytes(), r.bytes()
		if r.failed || len(key) == 0 {
			return errEncoding
		}
		if err := do(key, value); err != nil {
			return err
		}
	}
	return nil
}

// Checkpoint is the state at one position, cut into pages. Members with equal rows have equal pages. A
// tree over the pages, like that over the blocks of the log, proves them. The first page is the Origin.
type Checkpoint struct {
	codec.Checkpoint
	rows   Copy
	cache  PageCache // has the pages behind the first; may be nil
	origin []byte
	starts []string       // the first key of each page but the first
	nodes  [][]codec.Hash // of the tree, by level
}

var errStopped = errors.New("it was given up")

// NewCheckpoint cuts and hashes rows, which may take long. It ends early when stopped, which may be nil,
// returns true. It closes the rows after an error, and otherwise in Close.
func NewCheckpoint(rows Copy, o *Origin, stopped func() bool) (*Checkpoint, error) {
	return (&Checkpoint{rows: rows}).cut(o, stopped)
}

// NewCachedCheckpoint is like NewCheckpoint, and also puts the pages into the copy's PageCache.
func NewCachedCheckpoint(rows Copy, o *Origin, stopped func() bool) (*Checkpoint, error) {
	return (&Checkpoint{rows: rows, cache: rows.PageCache()}).cut(o, stopped)
}

func (c *Checkpoint) cut(o *Origin, stopped func() bool) (*Checkpoint, error) {
	tree := codec.NewTree()
	err := eachPage(c.rows, o, func(start string, page []byte) error {
		if start == "" {
			c.origin = page
		} else {
			c.starts = append(c.starts, start)
			if c.cache != nil {
				c.cache.Add(page)
			}
		}
		tree.Append(codec.Leaf(page), func(level uint, _ uint64, node codec.Hash) {
			if uint(len(c.nodes)) == level {
				c.nodes = append(c.nodes, nil)
			}
			c.nodes[level] = append(c.nodes[level], node)
		})
		if stopped != nil && stopped() {
			return errStopped
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("a checkpoint at index %d: %w", o.At.Index, err), c.rows.Close())
	}
	c.Index, c.Pages, c.Root = o.At.Index, tree.Size(), tree.Root()
	return c, nil
}

// eachPage calls do for each page and its first key, which is empty for the first page. do may keep only that
// page.
func eachPage(rows Rows, o *Origin, do func(start string, page []byte) error) error {
	origin, err := o.Page()
	if err == nil {
		err = do("", origin)
	}
	if err != nil {
		return err
	}
	start, page := "", make([]byte, 0, 2*pageBytes)
	err = Protect(func() (err error) {
		rows.Scan(firstRow, lastRow, false, func(key string, value []byte) bool {
			if len(page) == 0 {
				start = key
			}
			if page = AppendRow(page, key, value); len(page) >= pageBytes {
				err = do(start, page)
				page = page[:0]
			}
			return err == nil
		})
		return err
	})
	if err == nil && len(page) > 0 {
		err = do(start, page)
	}
	return err
}

// Encoded returns a page. It may use buf.
func (c *Checkpoint) Encoded(number uint64, buf *[]byte) ([]byte, error) {
	if number >= c.Pages {
		return nil, codec.ErrUnavailable
	}
	if number == 0 {
		return c.origin, nil
	}
	if c.cache != nil {
		if page, ok := c.cache.Page(number-1, buf); ok {
			return page, nil
		}
	}
	to := lastRow
	if number < uint64(len(c.starts)) {
		to = c.starts[number]
	}
	b := (*buf)[:0]
	err := Protect(func() error {
		c.rows.Scan(c.starts[number-1], to, false, func(key string, value []byte) bool {
			b = AppendRow(b, key, value)
			return true
		})
		return nil
	})
	*buf = b
	return b, err
}

// Leaves returns the leaves of pages [from, to), or codec.ErrUnavailable.
func (c *Checkpoint) Leaves(from, to uint64) ([]codec.Hash, error) {
	if from > to || to > c.Pages {
		return nil, codec.ErrUnavailable
	}
	return c.nodes[0][from:to], nil
}

// Range returns the compact range of pages [from, to), or codec.ErrUnavailable.
func (c *Checkpoint) Range(from, to uint64) ([]codec.Hash, error) {
	if from > to || to > c.Pages {
		return nil, codec.ErrUnavailable
	}
	nodes := codec.RangeNodes(from, to)
	out := make([]codec.Hash, len(nodes))
	for i, n := range nodes {
		out[i] = c.nodes[n.Level][n.Number]
	}
	return out, nil
}

// Close ends the use of the rows.
func (c *Checkpoint) Close() error { return c.rows.Close() }

// Discard deletes the rows.
func (c *Checkpoint) Discard() error { return c.rows.Discard() }
