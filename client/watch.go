package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

// Kind says what a Change means.
type Kind string

// The kinds of changes.
const (
	Reset   Kind = "reset"  // forget all rows: they follow
	Updated Kind = "row"    // a row is new or has a new value. Values in between may be left out
	Deleted Kind = "delete" // a key has no row any more
	Ready   Kind = "ready"  // all rows have come. It may come again at any time
)

// Change is an event of Watch.
type Change[K comparable, V any] struct {
	Kind  Kind
	Key   K // for Updated and Deleted
	Value V // for Updated
}

// Apply makes the change in a copy of the rows.
func (c Change[K, V]) Apply(rows map[K]V) {
	switch c.Kind {
	case Reset:
		clear(rows)
	case Updated:
		rows[c.Key] = c.Value
	case Deleted:
		delete(rows, c.Key)
	}
}

// Watch yields Reset, all rows and Ready, and then each change until ctx ends. If its node fails, Watch resumes at another
// one. It then yields what has changed meanwhile, or Reset and all rows, and Ready again. A change may come twice.
// Nodes send a sign of life every 15 seconds, so Watch leaves a silent node after that time and Config.Failover.
//
// Watch yields ErrUnavailable after each 30 seconds in which no node answers, and goes on if the loop does. Other errors end
// the sequence, and the last is that of ctx.
func (t Table[K, V]) Watch(ctx context.Context, c *Client) iter.Seq2[Change[K, V], error] {
	return func(yield func(Change[K, V], error) bool) {
		s, err := t.selection(t.bounds())
		if err != nil {
			yield(Change[K, V]{}, err)
			return
		}
		for e, err := range c.events(ctx, s.query) {
			change := Change[K, V]{Kind: Kind(e.Name)}
			switch change.Kind {
			case "", Reset, Ready:
			case Updated, Deleted:
				var r record
				if err = json.Unmarshal(e.Data, &r); err == nil {
					err = s.decode(r, &change.Key, &change.Value)
				}
			default: // of a later version
				continue
			}
			if !yield(change, err) || err != nil && !errors.Is(err, ErrUnavailable) {
				return
			}
		}
	}
}

// events yields the events of /v1/watch from one node after the other, and the errors of its attempts to connect. It has no end.
func (c *Client) events(ctx context.Context, query url.Values) iter.Seq2[transport.Event, error] {
	return func(yield func(transport.Event, error) bool) {
		last := ""
		follow := func() (more bool) {
			st, err := c.openStream(ctx, request{path: "/v1/watch", query: query, header: http.Header{"Last-Event-Id": {last}}})
			if err != nil {
				return yield(transport.Event{}, cmp.Or(ctx.Err(), err))
			}
			defer st.close()
			for events := transport.NewEventReader(st, last); ; {
				e, err := events.Next()
				if err != nil {
					return true
				}
				digits, _, _ := strings.Cut(e.ID, "-")
				index, _ := strconv.ParseUint(digits, 10, 64) // 0 before the first Ready
				c.advance(index)
				if last = e.ID; !yield(e, nil) {
					return false
				}
			}
		}
		for follow() {
			sleep(ctx, firstBackoff)
		}
	}
}

// stream is the body of an answer that lasts. A read fails if the node is silent for too long.
type stream struct {
	body    io.ReadCloser
	cancel  context.CancelFunc
	silence time.Duration
	silent  func() // is called after that time
}

func (c *Client) openStream(ctx context.Context, r request) (st *stream, err error) {
	opening, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	err = c.failover(opening, 0, func(trying context.Context, a *attempt) error {
		lasting, cancel := context.WithCancel(ctx)
		defer context.AfterFunc(trying, cancel)()
		pool := a.pool.Load()
		body, err := c.open(lasting, a, r)
		if err != nil {
			cancel()
			return cmp.Or(context.Cause(trying), err)
		}
		st = &stream{body, cancel, transport.AliveEvery + c.cfg.Failover, func() {
			a.replacePool(pool)
			cancel()
		}}
		return nil
	})
	return st, err
}

func (st *stream) Read(p []byte) (int, error) {
	defer time.AfterFunc(st.silence, st.silent).Stop()
	return st.body.Read(p)
}

func (st *stream) close() {
	st.cancel()
	_ = st.body.Close() // it is only read
}
