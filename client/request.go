package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

const (
	defaultTimeout = 30 * time.Second
	maxTimeout     = 30 * time.Minute // well below the hour for which a group knows a request id
	maxAttempt     = 5 * time.Minute
	firstBackoff   = 50 * time.Millisecond
	maxBackoff     = time.Second
)

// request is a GET, or a POST if it has a body.
type request struct {
	path   string
	query  url.Values
	header http.Header
	body   []byte
}

// read sends a GET, and decodes the answer into out.
func (c *Client) read(ctx context.Context, path string, query url.Values, out any) error {
	if c.cfg.Local {
		query.Set("read", "local")
		query.Set("min_index", strconv.FormatUint(c.index.Load(), 10))
	}
	return c.failover(ctx, 0, func(ctx context.Context, a *attempt) error {
		return c.exchange(ctx, a, request{path: path, query: query}, out)
	})
}

// write sends a POST with a request id, and decodes the answer into out.
func (c *Client) write(ctx context.Context, path string, body []byte, out any) error {
	r := request{path, url.Values{}, http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {rand.Text()}}, body}
	var unanswered atomic.Int64 // copies of the request that may take effect; package http repeats some by itself
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { unanswered.Add(1) }})
	err := c.failover(ctx, transport.ExtraTime(int64(len(body))), func(ctx context.Context, a *attempt) error {
		err := c.exchange(ctx, a, r, out)
		if code := codeOf(err); code != "" && code != "internal" && code != "outcome_unknown" {
			unanswered.Add(-1)
		}
		return err
	})
	if err == nil || unanswered.Load() == 0 || errors.Is(err, ErrCondition) || errors.Is(err, ErrRejected) { // the group keeps these answers
		return err
	}
	return errors.Join(fmt.Errorf("%w: %s", ErrUnknownOutcome, err.Error()), ctx.Err()) // not ErrUnavailable, after which callers try again
}

func codeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

var (
	// finalCodes are the same at each node.
	finalCodes = []Code{"bad_request", "too_large", "precondition_failed", "rejected"}
	// refusalCodes stay the same at one node. Another node may have a higher right, newer rows or another program.
	refusalCodes = []Code{"unauthorized", "denied", "forbidden", "not_found", "type_unknown"}
)

// failover calls do for one node after the other, until one answers, all refuse, or the time is up. If most nodes
// refuse, the others have only some rounds to answer. extra is the time that a large write may take in addition.
func (c *Client) failover(ctx context.Context, extra time.Duration, do func(context.Context, *attempt) error) error {
	timeout := defaultTimeout + extra
	if _, ok := ctx.Deadline(); ok {
		timeout = maxTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	first, failures := int(c.current.Load()), make([]string, len(c.nodes))
	wait := min(c.cfg.Failover, maxAttempt)
	for backoff := firstBackoff; ctx.Err() == nil; backoff = min(2*backoff, maxBackoff) {
		began := time.Now()
		var refusals []error
		for i := 0; i < len(c.nodes) && ctx.Err() == nil; i++ {
			at := (first + i) % len(c.nodes)
			err := c.try(ctx, &attempt{node: c.nodes[at], silence: wait, extra: extra}, do)
			switch code := codeOf(err); {
			case err == nil || slices.Contains(finalCodes, code):
				c.current.Store(int64(at))
				return explain(err)
			case slices.Contains(refusalCodes, code):
				refusals = append(refusals, err)
			}
			if !errors.Is(ctx.Err(), context.Canceled) { // later requests begin with the next node
				c.current.CompareAndSwap(int64(at), int64((at+1)%len(c.nodes)))
			}
			if ctx.Err() == nil || failures[at] == "" {
				failures[at] = fmt.Sprintf("; %s: %v", c.nodes[at].Name, explain(err))
			}
		}
		if len(refusals) == len(c.nodes) || len(refusals) > len(c.nodes)/2 && backoff == maxBackoff {
			return explain(refusals[0])
		}
		if time.Since(began) > wait/2 { // the nodes may need more time
			wait = min(2*wait, maxAttempt)
		}
		sleep(ctx, backoff)
	}
	return fmt.Errorf("%w: %w%s", ErrUnavailable, ctx.Err(), strings.Join(failures, ""))
}

// explain adds the hint of a node's error to its text.
func explain(err error) error {
	if e, ok := errors.AsType[*Error](err); ok && e.Hint != "" {
		return fmt.Errorf("%w: %s", err, e.Hint)
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// exchange sends a request to one node, and decodes the answer into out. ctx has a deadline.
func (c *Client) exchange(ctx context.Context, a *attempt, r request, out any) error {
	deadline, _ := ctx.Deadline()
	r.query.Set("timeout", max(min(time.Until(deadline), a.silence+a.extra)*9/10, time.Millisecond).String()) // so the node's reason arrives in time
	body, err := c.open(ctx, a, r)
	if err != nil {
		return err
	}
	defer body.Close() //nolint:errcheck // it is only read
	text, err := io.ReadAll(io.LimitReader(progressReader{body, a}, transport.MaxAnswer))
	if err != nil {
		return err
	}
	var answer struct{ Index *uint64 }
	if cmp.Or(json.Unmarshal(text, &answer), json.Unmarshal(text, out)) != nil || answer.Index == nil {
		return fmt.Errorf("the answer is not that of a logmesh node: %.60q", text)
	}
	c.advance(*answer.Index)
	return nil
}

// open sends a request to one node, and returns the body of a successful answer.
func (c *Client) open(ctx context.Context, a *attempt, r request) (io.ReadCloser, error) {
	n, method := a.node, http.MethodGet
	if r.body != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, n.Base+r.path+"?"+r.query.Encode(), bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if a.extra > 0 { // package http sends a small body with the header
		req.Body = progressReader{req.Body, a}
	}
	maps.Copy(req.Header, r.header)
	n.Authorize(req, c.cfg.Token)
	resp, err := n.pool.Load().Do(req)
	if err != nil {
		if f := n.TLSFailure(err); f != nil {
			return nil, fmt.Errorf("%s: %s", f.Message, f.Hint)
		}
		return nil, errors.Unwrap(err) // without the URL
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close() //nolint:errcheck // it is only read
	return nil, n.statusError(resp)
}

// statusError returns the error of an answer whose status is not 200. It is an *Error if the answer says what became of the
// request.
func (n *node) statusError(resp *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, transport.MaxAnswer)) // a part is no JSON
	if e := new(Error); json.Unmarshal(body, e) == nil && e.Code != "" && e.Message != "" {
		return e
	}
	switch f := n.ProxyFailure(resp, body); {
	case f == nil:
		return fmt.Errorf("the answer %s is not that of a logmesh node", resp.Status)
	case f.Forwarded:
		return fmt.Errorf("%s: %s", f.Message, f.Hint)
	default:
		return &Error{Code(f.Code), f.Message, f.Hint}
	}
}
