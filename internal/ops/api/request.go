package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/agnivade/levenshtein"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

// operation is what a method of a route takes. A request that has more is refused, unless no client could mean the rest as
// a condition, a selection or a lifetime.
type operation struct {
	query   []string // names of parameters
	headers []string // canonical names
	body    bool
}

// operations returns the operations under /v1, by method and route. They come from openapi.json, so a parameter cannot be
// taken without being described.
var operations = sync.OnceValue(func() map[[2]string]operation {
	type parameter struct {
		Ref      string `json:"$ref"`
		In, Name string
	}
	var doc struct {
		Components struct{ Parameters map[string]parameter }
		Paths      map[string]map[string]struct {
			Parameters  []parameter
			RequestBody *struct{}
		}
	}
	if err := json.Unmarshal(document, &doc); err != nil {
		panic(err) // the document is a constant
	}
	all := map[[2]string]operation{}
	for route, methods := range doc.Paths {
		for method, described := range methods {
			op := operation{body: described.RequestBody != nil}
			for _, p := range described.Parameters {
				switch p = cmp.Or(doc.Components.Parameters[path.Base(p.Ref)], p); p.In {
				case "query":
					op.query = append(op.query, p.Name)
				case "header":
					op.headers = append(op.headers, http.CanonicalHeaderKey(p.Name))
				}
			}
			if strings.HasPrefix(route, "/v1/") {
				all[[2]string{strings.ToUpper(method), route}] = op
			}
		}
	}
	return all
})

// checkRequest returns an error if a route would pass over a part of a request. It returns the request with its parameters
// in Form.
func checkRequest(r *http.Request, route string, body []byte) (*http.Request, error) {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	op, ok := operations()[[2]string{method, route}]
	if !ok {
		return r, nil
	}
	if r.URL.RawQuery != "" || r.Form != nil { // a handler in front of this one may have filled Form
		query, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil {
			return r, fail(CodeBadRequest, "percent-encode the values: %3B for a semicolon, %25 for a percent sign", "the query is malformed: %v", err)
		}
		r = r.WithContext(r.Context())
		r.Form = query
	}
	writes := method != http.MethodGet
	if !op.body && !isEmpty(body) {
		return r, fail(CodeBadRequest, "use parameters and headers, or POST /v1/transaction for conditions", "a %s takes no body", r.Method)
	}
	return r, cmp.Or(op.checkHeaders(r, route, writes), op.checkQuery(r.Form, writes || slices.Contains(selecting, route)))
}

// isEmpty reports whether a body says nothing. Some clients send one with each request.
func isEmpty(body []byte) bool {
	text := string(bytes.TrimSpace(body[:min(len(body), chunkBytes)]))
	return text == "" || text == "{}" || text == "null"
}

// selecting has the routes that read the rows that their parameters select.
var selecting = []string{"/v1/kv", "/v1/rows", "/v1/table", "/v1/tables", "/v1/watch"}

// checkQuery refuses a parameter with two values, and unknown ones. Unless it is strict, it allows those that are unlike
// each known one: clients add them to pass caches.
func (op operation) checkQuery(query url.Values, strict bool) error {
	if len(query) == 0 {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch {
		case slices.Contains(op.query, name):
			if differ(query[name]) {
				return fail(CodeBadRequest, "send it once", "the parameter %s has several values", name)
			}
		case name == "timeout" || name == "_": // clients add them to each request
		case strict || op.resembles(name):
			hint := "there are no parameters"
			if len(op.query) > 0 {
				hint = "the parameters are " + strings.Join(op.query, ", ")
			}
			if slices.Contains(op.headers, requestHeader) {
				hint += ". Write a ? in a key as %3F. POST /v1/transaction takes conditions and lifetimes in its body"
			}
			return fail(CodeBadRequest, hint, "unknown parameter %.100q", name)
		}
	}
	return nil
}

// conditionNames has the words that name conditions in other parts of the API.
var conditionNames = []string{"etag", "exists", "index", "unchanged_since"}

// resembles reports whether a name looks like a condition, or like a known parameter with a slip.
func (op operation) resembles(name string) bool {
	name = strings.ToLower(name[:min(len(name), 100)])
	return strings.HasPrefix(name, "if") || slices.Contains(conditionNames, name) || slices.ContainsFunc(op.query, func(known string) bool {
		return levenshtein.ComputeDistance(name, known) <= 1+len(known)/7
	})
}

func differ(values []string) bool {
	return slices.ContainsFunc(values, func(v string) bool { return v != values[0] })
}

// checkHeaders refuses the headers that a route does not obey, if they ask for another effect.
func (op operation) checkHeaders(r *http.Request, route string, writes bool) error {
	for name, values := range r.Header {
		if slices.Contains(op.headers, name) {
			if !strings.HasPrefix(name, "If-") && differ(values) { // the lines of a condition are one list
				return fail(CodeBadRequest, "send it once", "the header %s has several values", name)
			}
			continue
		}
		hint := readHint(r, name)
		if writes && hint == "" {
			hint = writeHint(r, route, name)
		}
		if hint == "" {
			continue
		}
		code := CodeBadRequest
		if r.Method == http.MethodPost && (name == "If-Match" || name == "If-None-Match") {
			code = CodePrecondition
		}
		return fail(code, hint, "%s %s does not obey the header %.100s", r.Method, route, name)
	}
	return nil
}

const conditionHint = "only a key has conditions: send If-Match or If-None-Match to /v1/kv/KEY, or use POST /v1/transaction"

// readHint says what to do in place of a header that no route passes over. It returns "" for other headers. A read may
// pass over the conditions that would only shorten its answer.
func readHint(r *http.Request, name string) string {
	match := r.Header.Get("If-Match")
	if name == "If-Match" && match != "*" || name == "If-Unmodified-Since" && match == "" { // RFC 9110, section 13.1.4
		return conditionHint
	}
	return ""
}

// writeHint is like readHint, for the headers that a write does not pass over.
func writeHint(r *http.Request, route, name string) string {
	const lifetimeHint = `give a value its lifetime with "for" in POST /v1/transaction`
	value := r.Header.Get(name)
	switch bare := http.CanonicalHeaderKey(strings.ReplaceAll(strings.TrimPrefix(name, "X-"), "_", "-")); {
	case name == "If-Unmodified-Since": // If-Match takes its place
	case bare == "If" || strings.HasPrefix(bare, "If-"):
		return conditionHint
	case value == "":
	case bare == "Ttl" || bare == "Delete-After" || bare == "Delete-At":
		return lifetimeHint
	case bare == "Expires":
		if at, err := http.ParseTime(value); value != "0" && value != "-1" && (err != nil || at.After(time.Now())) { // others are meant for caches
			return lifetimeHint
		}
	case name == "Range" || name == "Content-Range": // RFC 9110, section 14.5
		return "a write is for the whole value"
	case name == "Content-Encoding" && !strings.EqualFold(value, "identity") && !strings.EqualFold(value, "utf-8"): // many clients name their charset here
		return "send the body without compression, or without this header to store it compressed"
	case strings.HasPrefix(bare, "Logmesh-") && name != transport.SecondAuthorization:
		return "POST /v1/transaction takes conditions and lifetimes in its body"
	case bare == "Http-Method-Override" && value != r.Method:
		return "use the method itself"
	case bare == requestHeader && route != "/v1/verify" && route != "/v1/watch/ticket": // these change nothing
		return "only writes of keys and calls of procedures take an " + requestHeader + ". After other requests without an answer, look whether the change was made"
	}
	return ""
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
	text := r.Form.Get(name)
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
	if slices.Contains(strings.Split(r.URL.RawQuery, "&"), name) { // the client means true
		return false, fail(CodeBadRequest, "send "+name+"=true", "the parameter %s has no value", name)
	}
	text := r.Form.Get(name)
	if text == "" {
		return false, nil
	}
	yes, err := strconv.ParseBool(text)
	if err != nil {
		return false, fail(CodeBadRequest, "", "%s %q is not true or false", name, text)
	}
	return yes, nil
}
