package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http/httptrace"
	"time"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

// attempt is a request at one node. It ends when it has made no progress for a time. A new connection is progress, and so
// are bytes of the request or of the answer.
//
// A large write then travels between the nodes, which the client cannot see. For that extra time, it is progress too if the
// node says that it has a leader.
type attempt struct {
	*node
	silence time.Duration // the longest time without progress
	extra   time.Duration
	timer   *time.Timer
}

func (a *attempt) progress() { a.timer.Reset(a.silence) }

// try calls do with a context that ends when the attempt does.
func (c *Client) try(ctx context.Context, a *attempt, do func(context.Context, *attempt) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.timer = time.AfterFunc(a.silence, func() { cancel(context.DeadlineExceeded) })
	defer a.timer.Stop()
	if a.extra > 0 {
		go c.watchLeader(ctx, a)
	}
	pool := a.pool.Load()
	err := do(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { a.progress() }}), a)
	if err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		a.replacePool(pool)
	}
	return err
}

// watchLeader asks the node for its leader, until the extra time or ctx ends.
func (c *Client) watchLeader(ctx context.Context, a *attempt) {
	plain, cancel := context.WithTimeout(context.Background(), a.extra) // the trace in ctx would count the questions as copies of the write
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	every := a.silence / 4
	for sleep(plain, every); plain.Err() == nil; sleep(plain, every) {
		if c.hasLeader(plain, a.node, time.Now().Add(-every)) {
			a.progress()
		}
	}
}

// hasLeader reports whether a node has said after a time that it is online and has a leader. All writes share the question.
func (c *Client) hasLeader(ctx context.Context, n *node, after time.Time) bool {
	select {
	case n.asking <- struct{}{}:
		defer func() { <-n.asking }()
	case <-ctx.Done():
		return false
	}
	if n.ledAt.After(after) {
		return true
	}
	if !c.askForLeader(ctx, n) {
		return false
	}
	n.ledAt = time.Now()
	return true
}

// askForLeader asks a node whether it is online and has a leader.
func (c *Client) askForLeader(ctx context.Context, n *node) bool {
	body, err := c.open(ctx, &attempt{node: n}, request{path: "/v1/status"})
	scoped := errors.Is(err, ErrDenied)
	if scoped { // the token may not read the status
		body, err = c.open(ctx, &attempt{node: n}, request{path: "/readyz"})
	}
	if err != nil {
		return false
	}
	defer body.Close() //nolint:errcheck // it is only read
	var status struct{ Phase, Leader string }
	text, err := io.ReadAll(io.LimitReader(body, transport.MaxAnswer))
	return err == nil && (scoped || json.Unmarshal(text, &status) == nil && status.Phase == "online" && status.Leader != "")
}

// progressReader is a body whose bytes are the progress of an attempt.
type progressReader struct {
	io.ReadCloser
	attempt *attempt
}

func (r progressReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if n > 0 {
		r.attempt.progress()
	}
	return n, err
}
