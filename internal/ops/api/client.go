package api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/secret"
)

// NodeFileName is the name of a NodeFile in a data directory.
const NodeFileName = "node.json"

// NodeFile has what programs need to reach the node in a data directory. The file exists while
// the node is ready.
type NodeFile struct {
	ID       string   `json:"id"`
	Network  string   `json:"network"`
	Group    string   `json:"group"`
	Addrs    []string `json:"addrs"`                // multiaddrs with /p2p
	API      string   `json:"api"`                  // host:port, unix:PATH, or https://host:port
	Instance string   `json:"instance,omitempty"`   // secret: the API proves with it that this run answers
	Token    string   `json:"token_file,omitempty"` // absolute path of the file with the API's token
	Owner    bool     `json:"owner,omitempty"`      // a client that can read this file needs no token
	PID      int      `json:"pid"`                  // of the process
	Ticket   string   `json:"ticket"`               // without the key
}

// ReadNodeFile reads the file in a data directory.
func ReadNodeFile(dir string) (f NodeFile, err error) {
	path := filepath.Join(dir, NodeFileName)
	data, err := os.ReadFile(path)
	if err != nil {
		return f, err
	}
	if err := json.Unmarshal(data, &f); err != nil {
		return f, fail(CodeUnreachable, "the node writes it when it starts: start it again", "%s is damaged: %v", path, err)
	}
	return f, nil
}

// maxConnections limits the connections of a client, and so its requests in flight.
const maxConnections = 64

// Client is a client of one node's API. Its errors are *Error. It is safe for
// concurrent use.
type Client struct {
	addr      transport.Address
	token     string // empty: none
	instance  string // the instance that the node must prove; empty: none
	whenGone  string // see WhenGone
	transport *http.Transport
	http      *http.Client
	reached   atomic.Bool // see probe
}

// WhenGone sets what the user should do if no node listens at the address.
func (c *Client) WhenGone(hint string) { c.whenGone = hint }

// NewClient returns a client for the API at addr: host:port, unix:PATH, or the URL of
// the node or a proxy. It does not connect.
func NewClient(addr string) (*Client, error) {
	to, ok := transport.Parse(addr)
	if !ok {
		return nil, fail(CodeBadRequest, transport.AddressForms, "bad address %q", transport.Redact(addr))
	}
	c := &Client{addr: to}
	// There is no proxy: the node is on this machine, or its port is forwarded.
	c.transport = &http.Transport{DialContext: c.dial, MaxIdleConnsPerHost: maxConnections, MaxConnsPerHost: maxConnections}
	c.http = transport.NewClient(c.transport)
	return c, nil
}

// UseToken sets the token for all requests. Call it before the first request.
func (c *Client) UseToken(token string) { c.token = token }

// UseCAFile lets the client trust the certificates in a file, and not those of the system. The address host:port then means
// https://host:port. A node that proves its instance needs no CA. Call UseCAFile after Expect, and before the first request.
func (c *Client) UseCAFile(path string) error {
	roots, err := transport.ReadCA(path)
	if err == nil && c.instance == "" {
		c.addr, c.transport.TLSClientConfig = c.addr.WithTLS(), &tls.Config{RootCAs: roots}
	}
	return err
}

// UsePasswordFile reads USER:PASSWORD for a proxy from a file that other users cannot read. It replaces a password in the
// address. Call it before the first request.
func (c *Client) UsePasswordFile(path string) error {
	line, err := secret.ReadFile(path, maxToken)
	if err != nil {
		return fmt.Errorf("the proxy's password: %w", err)
	}
	user, password, ok := strings.Cut(line, ":")
	if !ok || strings.Contains(line, "\n") {
		return fmt.Errorf("the proxy's password: %s must have one line, USER:PASSWORD", path)
	}
	c.addr.User = url.UserPassword(user, password)
	return nil
}

// ownToken returns the token of a client that can read the directory of the node, or an empty string.
func (c *Client) ownToken() string {
	if c.instance == "" {
		return ""
	}
	return directoryToken(c.instance)
}

// Addr returns the address of the API, without a password.
func (c *Client) Addr() string { return c.addr.Name }

// Close drops idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Status returns the status of the group on the node.
func (c *Client) Status(ctx context.Context) (logmesh.Status, error) {
	return call[logmesh.Status](ctx, c, request{path: "/v1/status"})
}

// SetServeRate limits how fast the node serves members that catch up, in bytes per
// second; 0: no limit.
func (c *Client) SetServeRate(ctx context.Context, bytesPerSec int64) error {
	return c.Tune(ctx, Tuning{ServeRate: &bytesPerSec})
}

// Tune changes settings of the running node.
func (c *Client) Tune(ctx context.Context, t Tuning) error {
	_, err := call[Tuned](ctx, c, post("/v1/tune", t))
	return err
}

// Get reads a key. A missing key is not an error.
func (c *Client) Get(ctx context.Context, key string, read Read) (Value, error) {
	a, err := c.do(ctx, request{path: transport.KeyPath(key), query: url.Values{"read": {string(read)}}})
	if errors.Is(err, &Error{Code: CodeNotFound}) && a.index != 0 {
		return Value{Index: a.index}, nil
	}
	if err != nil {
		return Value{}, err
	}
	return Value{Found: true, Data: a.body, Index: a.index}, nil
}

// Put writes a value.
func (c *Client) Put(ctx context.Context, key string, value []byte) (Written, error) {
	return call[Written](ctx, c, request{method: http.MethodPut, path: transport.KeyPath(key), body: value})
}

// PutAll writes values in one transaction.
func (c *Client) PutAll(ctx context.Context, items []Item) (Written, error) {
	return call[Written](ctx, c, post("/v1/kv", Items{items}))
}

// Transaction changes several keys.
func (c *Client) Transaction(ctx context.Context, t Transaction) (Written, error) {
	return call[Written](ctx, c, post("/v1/transaction", t))
}

// Delete removes a key.
func (c *Client) Delete(ctx context.Context, key string) (Written, error) {
	return call[Written](ctx, c, request{method: http.MethodDelete, path: transport.KeyPath(key)})
}

// Swap is a compare-and-swap.
func (c *Client) Swap(ctx context.Context, key string, s Swap) (Written, error) {
	r := request{method: http.MethodPut, path: transport.KeyPath(key), body: s.New, header: http.Header{}}
	if s.New == nil {
		r.method = http.MethodDelete
	}
	switch {
	case s.Old != nil:
		r.header.Set("If-Match", ETag(s.Old))
	case s.New != nil:
		r.header.Set("If-None-Match", "*")
	default:
		return Written{}, fail(CodeBadRequest, "", "a swap from nothing to nothing")
	}
	return call[Written](ctx, c, r)
}

// Scan reads a page of keys.
func (c *Client) Scan(ctx context.Context, q ScanQuery) (Page, error) {
	v := url.Values{"prefix": {q.Prefix}, "after": {q.After}, "read": {string(q.Read)}}
	if q.Limit != 0 {
		v.Set("limit", strconv.Itoa(q.Limit))
	}
	if q.KeysOnly {
		v.Set("keys_only", "true")
	}
	if q.Lifetimes {
		v.Set("lifetimes", "true")
	}
	return call[Page](ctx, c, request{path: "/v1/kv", query: v})
}

type request struct {
	method string // empty: GET
	path   string // percent-encoded
	query  url.Values
	header http.Header
	body   []byte
}

// post returns a request with a body of JSON.
func post(path string, v any) request {
	body, _ := json.Marshal(v) // the types of the API can always be encoded
	return request{method: http.MethodPost, path: path, body: body}
}

type answer struct {
	body  []byte
	index codec.Index // from the header; 0: none
}

// call sends r and decodes the answer.
func call[T any](ctx context.Context, c *Client, r request) (out T, err error) {
	a, err := c.do(ctx, r)
	if err != nil {
		return out, err
	}
	if err := json.Unmarshal(a.body, &out); err != nil {
		return out, fail(CodeInternal, "is it a logmesh node of this version?", "%s answered nonsense: %v", c.addr.Name, err)
	}
	return out, nil
}

// do sends r and reads the whole answer.
func (c *Client) do(ctx context.Context, r request) (answer, error) {
	resp, err := c.send(ctx, r)
	if err != nil {
		return answer{}, err
	}
	defer resp.Body.Close() //nolint:errcheck // the body is only read
	index, _ := strconv.ParseUint(resp.Header.Get(transport.IndexHeader), 10, 64)
	a := answer{index: codec.Index(index)}
	if a.body, err = io.ReadAll(io.LimitReader(resp.Body, transport.MaxAnswer+1)); err != nil {
		return a, c.transportError(r, err)
	}
	if len(a.body) > transport.MaxAnswer {
		return a, fail(CodeTooLarge, "ask for fewer at once", "the answer has more than %d bytes", transport.MaxAnswer)
	}
	if resp.StatusCode != http.StatusOK {
		return a, c.statusError(r, resp, a.body)
	}
	return a, nil
}

// send sends r, and returns when the answer begins.
func (c *Client) send(ctx context.Context, r request) (*http.Response, error) {
	if err := c.probe(ctx, r); err != nil {
		return nil, err
	}
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	query := url.Values{}
	if r.query != nil {
		query = r.query
	}
	if left, ok := timeLeft(ctx); ok {
		query.Set("timeout", left.String())
	}
	req, err := http.NewRequestWithContext(ctx, r.method, c.addr.Base+r.path+"?"+query.Encode(), bytes.NewReader(r.body))
	if err != nil {
		return nil, fail(CodeBadRequest, "", "%v", err)
	}
	c.addr.Authorize(req, cmp.Or(c.token, c.ownToken()))
	if r.method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	maps.Copy(req.Header, r.header)
	resp, err := c.http.Do(req)
	if err != nil {
		if !connected.Load() {
			r.method = "" // nothing was sent, so it has failed as a read does
		}
		return nil, c.transportError(r, err)
	}
	return resp, nil
}

// probe asks a proxy for the node's sign of life before the first write. A proxy's 502 to a write does not say whether the
// node got it. So a write is not sent while the node is down.
func (c *Client) probe(ctx context.Context, r request) error {
	if r.method == "" || c.instance != "" || !c.addr.IsURL() || c.reached.Load() {
		return nil
	}
	_, err := c.do(ctx, request{path: "/livez"})
	if errors.Is(err, &Error{Code: CodeUnreachable}) || errors.Is(err, &Error{Code: CodeTimeout}) {
		return err
	}
	c.reached.Store(true)
	return nil
}

// timeLeft returns the timeout for the node. It is a little shorter than the caller's,
// so that the node's own error arrives in time.
func timeLeft(ctx context.Context) (time.Duration, bool) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0, false
	}
	left := time.Until(deadline)
	left -= min(left/10, 200*time.Millisecond)
	return min(max(left, time.Millisecond), maxTimeout), true
}

// transportError returns the error for a request without an answer.
func (c *Client) transportError(r request, err error) error {
	var op *net.OpError
	var coded *Error // from dial
	switch failure := c.addr.TLSFailure(err); {
	case errors.As(err, &coded):
		return coded
	case failure != nil:
		return fail(Code(failure.Code), failure.Hint, "%s", failure.Message)
	case errors.As(err, &op) && op.Op == "dial":
		return fail(CodeUnreachable, cmp.Or(c.whenGone, "start one with `logmesh run`, or name it with --node ADDR or --data DIR"), "no node answers at %s: %v", c.addr.Name, op.Err)
	case r.method != "":
		return asError(&logmesh.UnknownOutcomeError{Cause: errors.New(cause(err))})
	case errors.Is(err, context.DeadlineExceeded):
		return asError(context.DeadlineExceeded)
	}
	hint, why := "see whether the node still runs", cause(err)
	if strings.Contains(why, "/multistream/") {
		hint, why = "take the address of its API, which `logmesh run` prints", "this is its port for peers"
	}
	return fail(CodeUnreachable, hint, "the node at %s did not answer: %s", c.addr.Name, why)
}

// cause returns the part of a transport's error that is useful for people.
func cause(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "no answer in time"
	}
	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err.Error()
	}
	return err.Error()
}

// statusError returns the error of an answer whose status is not 200.
func (c *Client) statusError(r request, resp *http.Response, body []byte) error {
	if e := new(Error); json.Unmarshal(body, e) == nil && e.Code != "" && e.Message != "" {
		if e.Code == CodeUnauthorized && c.token != "" && c.instance != "" {
			e.Hint += "; on the node's host, --data needs no token: leave out --token-file"
		}
		return e
	}
	switch failure := c.addr.ProxyFailure(resp, body); {
	case failure == nil:
		return fail(CodeInternal, "is it the API of a logmesh node?", "%s answered %d %s", c.addr.Name, resp.StatusCode, http.StatusText(resp.StatusCode))
	case failure.Forwarded && r.method != "":
		e := asError(&logmesh.UnknownOutcomeError{Cause: errors.New(failure.Message)})
		e.Hint = failure.Hint + "; " + e.Hint
		return e
	default:
		return fail(Code(failure.Code), failure.Hint, "%s", failure.Message)
	}
}
