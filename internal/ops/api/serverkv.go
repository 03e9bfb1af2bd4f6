package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/kv"
)

// serveKey handles requests for one key.
func (s *Server) serveKey(w http.ResponseWriter, r *http.Request, body []byte) error {
	key, err := url.PathUnescape(strings.TrimPrefix(r.URL.EscapedPath(), kvPath))
	if err != nil {
		return fail(CodeBadRequest, "", "the key is not percent-encoded: %v", err)
	}
	if err := CheckKey(key); err != nil {
		return err
	}
	switch r.Method {
	case http.MethodPut:
		if r.Header.Get("Content-Range") != "" { // RFC 9110, section 14.5
			return fail(CodeBadRequest, "send the whole value", "a PUT cannot replace a part of a value")
		}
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
	c, err := conditionsOf(r)
	if err != nil {
		return err
	}
	v, err := s.node.Store.Get(r.Context(), key, read)
	if err != nil {
		return err
	}
	w.Header().Set(transport.IndexHeader, strconv.FormatUint(uint64(v.Index), 10))
	if !v.Found {
		return fail(CodeNotFound, "", "no value under %q", key)
	}
	if !c.matched(v) {
		return ErrSwapped(key)
	}
	w.Header().Set("ETag", ETag(v.Data))
	if !c.noneMatched(v) {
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
	c, err := conditionsOf(r)
	if err != nil {
		return err
	}
	var done Written
	switch {
	case c.sent():
		done, err = s.writeIf(r.Context(), key, c, value)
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
	query := queryOf(r)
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
		return s.putAll(r.Context(), body)
	}
	return s.scan(r)
}

// Items is the body of a POST to /v1/kv.
type Items struct {
	Items []Item `json:"items"`
}

func (s *Server) putAll(ctx context.Context, body []byte) (any, error) {
	const hint = `send {"items":[{"key":"a","value_base64":"YQ=="}]}`
	var all Items
	if err := decode(body, hint, &all); err != nil {
		return nil, err
	}
	size := 0
	for _, item := range all.Items {
		if err := CheckKey(item.Key); err != nil {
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
	return s.node.Store.PutAll(ctx, all.Items)
}

func (s *Server) scan(r *http.Request) (any, error) {
	q, err := s.scanOf(r)
	if err != nil {
		return nil, err
	}
	return s.node.Store.Scan(r.Context(), q)
}

// queryOf returns the parameters of a request. Server.limited has parsed them once, unless they are malformed.
func queryOf(r *http.Request) url.Values {
	if r.Form != nil {
		return r.Form
	}
	return r.URL.Query()
}

// parameters returns an error if the query has other parameters than names, or is malformed.
func parameters(r *http.Request, names ...string) error {
	query, err := r.Form, error(nil)
	if query == nil {
		query, err = url.ParseQuery(r.URL.RawQuery)
	}
	if err != nil { // the parameter would be ignored
		return fail(CodeBadRequest, "percent-encode the values: %3B for a semicolon, %25 for a percent sign", "the query is malformed: %v", err)
	}
	for name := range query {
		if !slices.Contains(names, name) {
			last := len(names) - 1
			return fail(CodeBadRequest, "parameters are "+strings.Join(names[:last], ", ")+" and "+names[last], "unknown parameter %q", name)
		}
	}
	return nil
}

// numberOf returns a parameter that is a number from least to most, or otherwise.
func numberOf(r *http.Request, name string, otherwise, least, most int) (int, error) {
	return boundedParameter(r, name, "number", strconv.Atoi, otherwise, least, most)
}

// durationOf returns a parameter that is a duration from least to most, or otherwise.
func durationOf(r *http.Request, name string, otherwise, least, most time.Duration) (time.Duration, error) {
	return boundedParameter(r, name, "duration", time.ParseDuration, otherwise, least, most)
}

func boundedParameter[T cmp.Ordered](r *http.Request, name, kind string, parse func(string) (T, error), otherwise, least, most T) (T, error) {
	text := queryOf(r).Get(name)
	if text == "" {
		return otherwise, nil
	}
	v, err := parse(text)
	if err != nil || v < least || v > most {
		return otherwise, fail(CodeBadRequest, "", "%s %q is not a %s from %v to %v", name, text, kind, least, most)
	}
	return v, nil
}

// boolOf returns a parameter that is true or false, or false.
func boolOf(r *http.Request, name string) (bool, error) {
	text := queryOf(r).Get(name)
	if text == "" {
		return false, nil
	}
	yes, err := strconv.ParseBool(text)
	if err != nil {
		return false, fail(CodeBadRequest, "", "%s %q is not true or false", name, text)
	}
	return yes, nil
}

func (s *Server) scanOf(r *http.Request) (q ScanQuery, err error) {
	if err := parameters(r, "prefix", "after", "limit", "keys_only", "read", "min_index", "timeout"); err != nil {
		return q, err
	}
	values := queryOf(r)
	if q.Read, err = s.readOf(r); err != nil {
		return q, err
	}
	q.Prefix, q.After = values.Get("prefix"), values.Get("after")
	if !utf8.ValidString(q.Prefix) || !utf8.ValidString(q.After) || len(q.Prefix) > MaxKey || len(q.After) > MaxKey {
		return q, fail(CodeBadRequest, "", "prefix and after must be UTF-8 of at most %d bytes", MaxKey)
	}
	if q.Limit, err = numberOf(r, "limit", defaultItems, 1, MaxPage); err != nil {
		return q, err
	}
	q.KeysOnly, err = boolOf(r, "keys_only")
	return q, err
}

// conditions has a request's conditions on the value of a key (RFC 9110, section 13).
// Values have no date, so If-Modified-Since and If-Unmodified-Since are ignored.
type conditions struct {
	match     []string // the tags of If-Match, or "*"; nil: not sent
	noneMatch []string // those of If-None-Match
}

func conditionsOf(r *http.Request) (c conditions, err error) {
	if c.match, err = tagsOf(r, "If-Match"); err == nil {
		c.noneMatch, err = tagsOf(r, "If-None-Match")
	}
	return c, err
}

// A list may have empty elements.
var (
	entityTag = regexp.MustCompile(`(?:W/)?"[^\x00-\x20"\x7f]*"`)
	tagList   = regexp.MustCompile(`^[ \t]*(?:` + entityTag.String() + `)?[ \t]*(?:,[ \t]*(?:` + entityTag.String() + `)?[ \t]*)*$`)
)

func tagsOf(r *http.Request, header string) ([]string, error) {
	lines := r.Header.Values(header)
	if len(lines) == 0 {
		return nil, nil
	}
	text := strings.Join(lines, ",")
	if strings.Trim(text, " \t") == "*" {
		return []string{"*"}, nil
	}
	tags := entityTag.FindAllString(text, -1)
	if len(tags) == 0 || !tagList.MatchString(text) {
		return nil, fail(CodeBadRequest, `send * or tags as ETag has them, with their quotes: "4c94…", "9f86…"`, "%s: %.200q is no list of entity tags", header, text)
	}
	return tags, nil
}

// sent reports whether the request has conditions.
func (c conditions) sent() bool { return c.match != nil || c.noneMatch != nil }

// matched uses the strong comparison, which never matches a weak tag.
func (c conditions) matched(v Value) bool {
	return c.match == nil || v.Found && (slices.Contains(c.match, "*") || slices.Contains(c.match, ETag(v.Data)))
}

// noneMatched uses the weak comparison. It ignores W/, which a proxy adds when it compresses.
func (c conditions) noneMatched(v Value) bool {
	return !v.Found || !c.onlyAbsent() && !slices.Contains(c.noneMatch, ETag(v.Data)) && !slices.Contains(c.noneMatch, "W/"+ETag(v.Data))
}

// onlyAbsent reports whether the conditions can hold only if the key has no value.
func (c conditions) onlyAbsent() bool { return slices.Contains(c.noneMatch, "*") }

// writeIf sets the value of a key, or deletes it if value is nil, if the conditions
// hold. The conditions use tags, but the machine compares values. So writeIf reads the
// value, checks its tag, and swaps exactly this value. If there was another write
// meanwhile, it tries again. If the conditions require that there is no value, it does
// not read first.
func (s *Server) writeIf(ctx context.Context, key string, c conditions, value []byte) (Written, error) {
	for {
		var now Value
		if !c.onlyAbsent() {
			var err error
			if now, err = s.node.Store.Get(ctx, key, Strong); err != nil {
				return Written{}, err
			}
		}
		if !c.matched(now) || !c.noneMatched(now) {
			return Written{}, ErrSwapped(key)
		}
		swap := Swap{New: value}
		if now.Found {
			swap.Old = append([]byte{}, now.Data...) // never nil
		}
		done, err := s.node.Store.Swap(ctx, key, swap)
		if c.onlyAbsent() || !errors.Is(err, &Error{Code: CodePrecondition}) {
			return done, err
		}
	}
}
