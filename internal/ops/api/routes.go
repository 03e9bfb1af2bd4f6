package api

import (
	"bytes"
	"context"
	_ "embed"
	"net/http"
	"net/http/pprof"
	runtimepprof "runtime/pprof"
	"slices"
	"strings"
	"time"
)

const (
	kvPath      = "/v1/kv/"
	callPath    = "/v1/call/"
	profilePath = "/debug/pprof/"
)

// route is a path of the API.
type route struct {
	methods []string
	kind    kind
	serve   handler
}

// handler answers a request, or returns an error before it has written anything.
type handler func(s *Server, w http.ResponseWriter, r *http.Request, body []byte) error

// asJSON returns a handler that answers with the result of f in JSON, unless f fails.
func asJSON(f func(s *Server, r *http.Request, body []byte) (any, error)) handler {
	return func(s *Server, w http.ResponseWriter, r *http.Request, body []byte) error {
		result, err := f(s, r, body)
		if err != nil {
			return err
		}
		return writeJSON(w, http.StatusOK, result)
	}
}

// withoutFields returns a handler for a POST whose body must say nothing.
func withoutFields(h handler) handler {
	return func(s *Server, w http.ResponseWriter, r *http.Request, body []byte) error {
		if !isEmpty(body) {
			if err := decode(body, "send {}", &struct{}{}); err != nil {
				return err
			}
		}
		return h(s, w, r, body)
	}
}

type kind int

const (
	simple   kind = iota // it needs no work
	limited              // it has a timeout, and there is a limit for such requests
	streamed             // the answer lasts as long as the client reads
)

var (
	reading  = []string{http.MethodGet, http.MethodHead}
	onlyPost = []string{http.MethodPost}
)

// routes has all paths. Metrics count the requests by them.
var routes = map[string]route{
	"/":                      {reading, simple, (*Server).page},
	"/assets/{file}":         {reading, simple, (*Server).page},
	"/debug/pprof/{profile}": {reading, streamed, (*Server).profile},
	"/livez":                 {reading, simple, (*Server).livez},
	"/metrics":               {reading, simple, (*Server).metrics},
	"/readyz":                {reading, simple, (*Server).readyz},
	"/v1/access":             {reading, limited, asJSON((*Server).access)},
	"/v1/access/invite":      {onlyPost, limited, asJSON((*Server).invite)},
	"/v1/access/keys":        {reading, limited, asJSON((*Server).keys)},
	"/v1/access/log":         {reading, limited, asJSON((*Server).accessLog)},
	"/v1/access/restrict":    {onlyPost, limited, asJSON((*Server).changeAccess)},
	"/v1/access/revoke":      {onlyPost, limited, asJSON((*Server).changeAccess)},
	"/v1/access/set":         {onlyPost, limited, asJSON((*Server).changeAccess)},
	"/v1/access/token":       {onlyPost, limited, asJSON((*Server).newToken)},
	"/v1/access/trust":       {onlyPost, limited, asJSON((*Server).trust)},
	"/v1/backup":             {reading, streamed, (*Server).backup},
	"/v1/call/{procedure}":   {onlyPost, limited, asJSON((*Server).call)},
	"/v1/clock/confirm":      {onlyPost, limited, asJSON((*Server).confirmClock)},
	"/v1/events":             {reading, streamed, (*Server).events},
	"/v1/kv":                 {[]string{http.MethodGet, http.MethodHead, http.MethodPost}, limited, asJSON((*Server).serveKeys)},
	"/v1/kv/{key}":           {[]string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete}, limited, (*Server).serveKey},
	"/v1/leave":              {onlyPost, limited, withoutFields(asJSON((*Server).leave))},
	"/v1/live":               {reading, streamed, (*Server).live},
	"/v1/members":            {reading, limited, asJSON((*Server).members)},
	"/v1/members/promote":    {onlyPost, limited, asJSON((*Server).change)},
	"/v1/members/remove":     {onlyPost, limited, asJSON((*Server).change)},
	"/v1/members/target":     {onlyPost, limited, asJSON((*Server).change)},
	"/v1/members/transfer":   {onlyPost, limited, asJSON((*Server).change)},
	"/v1/mesh":               {reading, simple, asJSON((*Server).mesh)},
	"/v1/mesh/call":          {onlyPost, streamed, (*Server).meshCall},
	"/v1/mesh/tail":          {reading, streamed, (*Server).meshTail},
	"/v1/openapi.json":       {reading, simple, (*Server).openapi},
	"/v1/peers":              {reading, simple, asJSON((*Server).peers)},
	"/v1/replicas":           {reading, limited, asJSON((*Server).replicas)},
	"/v1/replicas/former":    {reading, limited, asJSON((*Server).formerReplicas)},
	"/v1/replicas/readmit":   {onlyPost, limited, asJSON((*Server).readmit)},
	"/v1/replicas/remove":    {onlyPost, limited, asJSON((*Server).removeReplica)},
	"/v1/rows":               {reading, limited, asJSON((*Server).rows)},
	"/v1/status":             {reading, simple, asJSON((*Server).status)},
	"/v1/support":            {reading, simple, asJSON((*Server).support)},
	"/v1/sync":               {reading, simple, asJSON((*Server).syncs)},
	"/v1/table":              {reading, limited, asJSON((*Server).records)},
	"/v1/tables":             {reading, limited, asJSON((*Server).tables)},
	"/v1/transaction":        {onlyPost, limited, asJSON((*Server).transaction)},
	"/v1/tune":               {onlyPost, simple, asJSON((*Server).tune)},
	"/v1/verify":             {onlyPost, limited, withoutFields(asJSON((*Server).verify))},
	"/v1/watch":              {reading, streamed, (*Server).watchTable},
	"/v1/watch/ticket":       {onlyPost, simple, withoutFields((*Server).newTicket)},
}

// routeOf returns the path of a request in routes, or "other". It does not use
// http.ServeMux, which redirects paths with double slashes and dots. These are valid in keys.
func routeOf(r *http.Request) string {
	switch path := r.URL.Path; {
	case strings.HasPrefix(r.URL.EscapedPath(), kvPath):
		return "/v1/kv/{key}"
	case strings.HasPrefix(path, callPath):
		return "/v1/call/{procedure}"
	case strings.HasPrefix(path, "/assets/"):
		return "/assets/{file}"
	case strings.HasPrefix(path, profilePath):
		return "/debug/pprof/{profile}"
	case routes[path].serve != nil:
		return path
	}
	return "other"
}

// Observe is called after each request. path and method have few distinct values.
// stream says that the answer is a stream, which lasts as long as the client reads.
type Observe func(path, method string, code int, took time.Duration, stream bool)

// observe reports an answer to the node's Observe.
func (s *Server) observe(w *answerWriter, r *http.Request, begun time.Time) {
	path, method := routeOf(r), r.Method
	if !slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodDelete, http.MethodOptions}, method) {
		method = "other"
	}
	s.node.Observe(path, method, w.code, time.Since(begun), routes[path].kind == streamed)
}

// metrics and page serve what other packages have.
func (s *Server) metrics(w http.ResponseWriter, r *http.Request, _ []byte) error {
	return serveOptional(w, r, s.node.Metrics)
}

func (s *Server) page(w http.ResponseWriter, r *http.Request, _ []byte) error {
	return serveOptional(w, r, s.node.Web)
}

func serveOptional(w http.ResponseWriter, r *http.Request, to http.Handler) error {
	if to == nil {
		return fail(CodeNotFound, "", "this node does not have %s", r.URL.Path)
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(bodyTimeout)) // a test's connection may have none
	to.ServeHTTP(w, r)
	return nil
}

// document is the API in OpenAPI 3.1. Tests compare it with the handlers and the JSON
// types. With -update they rewrite its schemas.
//
//go:embed openapi.json
var document []byte

// profileTime limits the time for one profile.
const profileTime = 5 * time.Minute

// profile serves Go's profiles if they are enabled, to clients on this machine or with
// the token.
func (s *Server) profile(w http.ResponseWriter, r *http.Request, _ []byte) error {
	switch {
	case !s.node.Profiles:
		return fail(CodeNotFound, "start it with `logmesh run --pprof`", "this node makes no profiles")
	case s.node.Token == "" && !s.node.AskToken && !isLocal(r):
		return fail(CodeForbidden, "ask from the machine that it runs on, or start it with --http-token-file", "profiles are not for other machines")
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(profileTime)) // a test's connection may have none
	switch strings.TrimPrefix(r.URL.Path, profilePath) {
	case "cmdline":
		pprof.Cmdline(w, r)
	case "profile":
		pprof.Profile(w, r)
	case "symbol":
		pprof.Symbol(w, r)
	case "trace":
		pprof.Trace(w, r)
	default:
		pprof.Index(w, r)
	}
	return nil
}

// Support has the node's log records and goroutines.
type Support struct {
	Log        string `json:"log"`        // the newest records as lines of JSON; empty: not stored
	Goroutines string `json:"goroutines"` // the stacks of all goroutines
}

func (s *Server) support(_ *http.Request, _ []byte) (any, error) {
	var out Support
	if s.node.Log != nil {
		out.Log = string(s.node.Log())
	}
	var stacks bytes.Buffer
	if err := runtimepprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
		return nil, err
	}
	out.Goroutines = stacks.String()
	return out, nil
}

// Support returns the newest log records and the goroutines of a node.
func (c *Client) Support(ctx context.Context) (Support, error) {
	return call[Support](ctx, c, request{path: "/v1/support"})
}

// Text returns an answer that is not JSON, for example /metrics.
func (c *Client) Text(ctx context.Context, path string) ([]byte, error) {
	a, err := c.do(ctx, request{path: path})
	return a.body, err
}
