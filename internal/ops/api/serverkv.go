package api

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/ops/tables"
)

// serveKey handles requests for one key.
func (s *Server) serveKey(w http.ResponseWriter, r *http.Request, body []byte) error {
	key, err := url.PathUnescape(strings.TrimPrefix(r.URL.EscapedPath(), kvPath))
	if err != nil {
		return fail(CodeBadRequest, "", "the key is not percent-encoded: %v", err)
	}
	if err := cmp.Or(CheckKey(key), scopeOf(r).checkKey(tables.KeyValue, key)); err != nil {
		return err
	}
	switch r.Method {
	case http.MethodPut:
		return s.write(w, r, key, body)
	case http.MethodDelete:
		return s.write(w, r, key, nil)
	}
	return s.get(w, r, key)
}

// CheckKey returns an error if a key is invalid.
func CheckKey(key string) error {
	switch {
	case key == "":
		return fail(CodeBadRequest, "", "the key is empty")
	case len(key) > MaxKey:
		return fail(CodeTooLarge, "", "the key has %d bytes, at most %d are allowed", len(key), MaxKey)
	case !utf8.ValidString(key):
		return fail(CodeBadRequest, "", "the key %q is not UTF-8", key)
	}
	return nil
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, key string) error {
	read, err := s.readOf(r)
	if err != nil {
		return err
	}
	c, err := conditionOf(r, key)
	if err != nil {
		return err
	}
	v, err := s.node.Store.Get(r.Context(), key, read)
	if err != nil {
		return err
	}
	if err := reserve(w, len(v.Data)); err != nil {
		return err
	}
	w.Header().Set(transport.IndexHeader, strconv.FormatUint(uint64(v.Index), 10))
	if !v.Found {
		return fail(CodeNotFound, "", "no value under %q", key)
	}
	if !c.Matched(v.Data, v.Found) {
		return ErrSwapped(key)
	}
	w.Header().Set("ETag", ETag(v.Data))
	if !c.NoneMatched(v.Data, v.Found) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(v.Data)))
	if r.Method != http.MethodHead {
		_, _ = w.Write(v.Data) // on an error the client has disconnected
	}
	return nil
}

// write sets the value of a key, or deletes it if value is nil.
func (s *Server) write(w http.ResponseWriter, r *http.Request, key string, value []byte) error {
	c, err := conditionOf(r, key)
	if err != nil {
		return err
	}
	id, err := requestID(r)
	if err != nil {
		return err
	}
	var done Written
	switch {
	case id != "":
		done, err = groupStore{s.node.Tables}.writeIf(r.Context(), id, c, value)
	case c.Match != nil || c.NoneMatch != nil:
		done, err = s.node.Store.Swap(r.Context(), key, Swap{New: value, condition: &c})
	case value == nil:
		done, err = s.node.Store.Delete(r.Context(), key)
	default:
		done, err = s.node.Store.Put(r.Context(), key, value)
	}
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, done)
}

// ErrSwapped returns the error of a compare-and-swap that did not find the expected
// value.
func ErrSwapped(key string) error {
	return fail(CodePrecondition, "nothing was changed; read the key and try again", "%q does not have the expected value", key)
}

// readOf returns the read that a request needs. A local read becomes a strong one if this node lacks the entry at min_index.
func (s *Server) readOf(r *http.Request) (Read, error) {
	query := r.Form
	least, err := strconv.ParseUint(cmp.Or(query.Get("min_index"), "0"), 10, 64)
	if err != nil {
		return "", fail(CodeBadRequest, "send the index of an earlier answer", "min_index %.64q is no index", query.Get("min_index"))
	}
	switch read := Read(query.Get("read")); {
	case read == Local && s.hasApplied(r.Context(), codec.Index(least)):
		return Local, nil
	case read == "" || read == Strong || read == Local:
		return Strong, nil
	default:
		return "", fail(CodeBadRequest, "", "read=%s: it must be strong or local", read)
	}
}

// hasApplied reports whether this node's rows have the entry at an index.
func (s *Server) hasApplied(ctx context.Context, index codec.Index) bool {
	if index == 0 {
		return true
	}
	applied, err := kv.Index(ctx, s.node.Tables)
	return err == nil && applied >= index
}

// serveKeys handles requests for several keys.
func (s *Server) serveKeys(r *http.Request, body []byte) (any, error) {
	if r.Method == http.MethodPost {
		return s.putAll(r, body)
	}
	return s.scan(r)
}

// Items is the body of a POST to /v1/kv.
type Items struct {
	Items []Item `json:"items"`
}

func (s *Server) putAll(r *http.Request, body []byte) (any, error) {
	const hint = `send {"items":[{"key":"a","value_base64":"YQ=="}]}`
	var all Items
	if err := decode(body, hint, &all); err != nil {
		return nil, err
	}
	size, sc := 0, scopeOf(r)
	for _, item := range all.Items {
		if err := cmp.Or(CheckKey(item.Key), sc.checkKey(tables.KeyValue, item.Key)); err != nil {
			return nil, err
		}
		size += len(item.Key) + len(item.Value) + ItemBytes
	}
	switch {
	case len(all.Items) == 0:
		return nil, fail(CodeBadRequest, hint, "there are no items")
	case size > MaxBatch && len(all.Items) > 1:
		return nil, fail(CodeTooLarge, "send fewer items at once", "the keys and values have %d bytes, with %d for each item; at most %d are allowed", size, ItemBytes, MaxBatch)
	case len(all.Items[0].Value) > MaxValue:
		return nil, fail(CodeTooLarge, "split it, or keep it elsewhere and its address here", "the value has more than %d bytes", MaxValue)
	}
	id, err := requestID(r)
	if err != nil {
		return nil, err
	}
	memory := s.slots.decoded.lease(r)
	defer memory.release()
	if err := memory.wait(r.Context(), int64(len(all.Items))*rowBytes); err != nil {
		return nil, err
	}
	if id != "" {
		return groupStore{s.node.Tables}.putAllOnce(r.Context(), id, all.Items)
	}
	return s.node.Store.PutAll(r.Context(), all.Items)
}

func (s *Server) scan(r *http.Request) (any, error) {
	q, err := s.scanOf(r)
	if err != nil {
		return nil, err
	}
	return s.node.Store.Scan(r.Context(), q)
}

func (s *Server) scanOf(r *http.Request) (q ScanQuery, err error) {
	values := r.Form
	if q.Read, err = s.readOf(r); err != nil {
		return q, err
	}
	q.Prefix, q.After = cmp.Or(values.Get("prefix"), scopeOf(r).prefix()), values.Get("after")
	if err := scopeOf(r).checkKey(tables.KeyValue, q.Prefix); err != nil {
		return q, err
	}
	if !utf8.ValidString(q.Prefix) || !utf8.ValidString(q.After) || len(q.Prefix) > MaxKey || len(q.After) > MaxKey {
		return q, fail(CodeBadRequest, "", "prefix and after must be UTF-8 of at most %d bytes", MaxKey)
	}
	if q.Limit, err = numberOf(r, "limit", defaultItems, 1, MaxPage); err != nil {
		return q, err
	}
	if q.Lifetimes, err = boolOf(r, "lifetimes"); err != nil {
		return q, err
	}
	q.KeysOnly, err = boolOf(r, "keys_only")
	return q, err
}
