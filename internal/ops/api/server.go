package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"html/template"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/memory"
	"github.com/logmesh/logmesh/internal/engine/openfiles"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/status"
)

// Node has the parts of a node that the server needs.
type Node struct {
	Store           Store
	Tables          machine.Host                // reads the tables
	Network         mesh.Host                   // reaches all nodes
	Group           mesh.Host                   // reaches the members
	Services        func() []status.MeshService // nil: none
	Status          func() logmesh.Status
	Replica         bool                                 // local reads fail until the status is Loaded
	Syncs           func(cells int) []logmesh.SyncStatus // the running session comes first
	Peers           func() []logmesh.PeerStatus
	Events          Events
	Log             func() []byte // the newest log records as lines of JSON; nil: not stored
	Members         Membership
	Fleet           Fleet
	Access          AccessControl           // nil: there are no tokens of the group
	SetServeRate    func(bytesPerSec int64) // 0: no limit
	SetPriority     func(logmesh.Priority) error
	Verify          func(context.Context) (logmesh.Comparison, error)
	Backup          func(context.Context, io.Writer) (logmesh.Backup, error)
	Certificate     *Certificate // with which Serve speaks TLS and HTTP/2; nil: plain HTTP/1.1
	BackupConfirmed func(context.Context, io.Writer) (logmesh.Backup, error)
	Token           string       // required in requests; empty: none
	AskToken        bool         // a token is required, also if Token is empty
	Hosts           []string     // names of proxies, which a Host header may have
	Origins         []string     // of web pages that may use the API, as in https://ops.example
	Prefix          string       // of all paths behind a proxy that does not remove it, as in /logmesh; empty: none
	Instance        string       // secret of this run of the node; see guard.go
	Profiles        bool         // enables GET /debug/pprof/…
	Boot            string       // identifies this start of the group
	Metrics         http.Handler // serves GET /metrics; nil: none
	Observe         Observe      // called after every request; may be nil
	Web             http.Handler // serves GET / and /assets/…; nil: none
	Logger          *slog.Logger // nil: silent
}

// Of returns the parts of a node that belong to a group.
func Of(g *logmesh.Group) Node {
	return Node{
		Store: NewStore(g), Tables: g, Network: g.Node(), Group: g, Services: g.Node().Services, Members: g, Fleet: g, Access: g,
		SetServeRate: g.SetServeRate, SetPriority: g.SetPriority, Backup: g.Backup, BackupConfirmed: g.BackupConfirmed, Verify: g.Verify,
		Status: g.Status, Syncs: g.Syncs, Peers: g.Peers, Events: g, Boot: g.Boot(), Replica: g.Status().Replica != nil,
	}
}

const (
	defaultTimeout = 30 * time.Second
	maxTimeout     = 10 * time.Minute
	bodyTimeout    = time.Minute        // limit for reading a request, and for sending an answer
	maxHeader      = 32 << 10           // bytes; an escaped key of 1 KiB needs 3 KiB
	smallServer    = 512                // connections that fit into the least memory
	maxActive      = 2 * maxConnections // limit of the requests in work, and so of the values in memory
)

// Server serves a node's local API.
type Server struct {
	node     Node
	guard    guard
	pictures pictures
	http     *http.Server

	loaded atomic.Bool // a replica was seen to be loaded

	most     int // limit of the connections
	slots    slots
	watchers chan struct{} // has a token for each stream
	readers  chan struct{} // has a token for each watcher of a table
	feeds    feeds
	tickets  tickets
	takeTime time.Duration   // default: takeTime
	ending   context.Context // ends the streams
	end      context.CancelFunc
}

// NewServer returns the API server of node. bound is its address (host:port, host or
// unix:PATH), on which the accepted Host headers depend.
func NewServer(node Node, bound string) *Server {
	node.Logger = cmp.Or(node.Logger, slog.New(slog.DiscardHandler)).With("subsystem", "api")
	most := openfiles.Mine().API
	most = max(memory.Fit(most), min(most, smallServer))
	s := &Server{
		node: node, guard: newGuard(node, bound),
		most: most, slots: newSlots(most), watchers: make(chan struct{}, min(maxWatchers, most/8)), readers: make(chan struct{}, most*3/4),
		feeds: feeds{all: map[collection]*feed{}}, tickets: tickets{all: map[string]ticket{}}, takeTime: takeTime,
	}
	s.ending, s.end = context.WithCancel(context.Background())
	s.http = &http.Server{
		Handler:           http.HandlerFunc(s.serveAccepted),
		HTTP2:             http2Config(),
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       bodyTimeout,
		IdleTimeout:       transport.IdleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnContext:       withConn,
		ConnState:         trackState,
		ErrorLog:          slog.NewLogLogger(node.Logger.Handler(), slog.LevelDebug),
	}
	return s
}

// Serve handles requests on l until Close. Then it returns nil.
func (s *Server) Serve(l net.Listener) error {
	var err error
	if s.node.Certificate != nil {
		err = s.serveTLS(l)
	} else {
		err = s.http.Serve(newConnections(l, s.most))
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Close stops the server. It ends streams at once. Other requests may finish until ctx
// ends.
func (s *Server) Close(ctx context.Context) error {
	s.end()
	if err := s.http.Shutdown(ctx); err != nil {
		return s.http.Close()
	}
	return nil
}

// commonHeaders are in each answer.
var commonHeaders = http.Header{"Cache-Control": {"no-store"}, "X-Content-Type-Options": {"nosniff"}, "Cross-Origin-Resource-Policy": {"same-origin"}}

var jsonType = []string{"application/json"}

// ServeHTTP handles one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = s.withoutPrefix(r)
	empty := s.slots.large.lease(r)
	held := &answerWriter{ResponseWriter: w, code: http.StatusOK, body: empty, answer: empty}
	if s.node.Observe != nil {
		defer s.observe(held, r, time.Now()) // also if the handler aborts the connection with a panic
	}
	maps.Copy(w.Header(), commonHeaders)
	s.guard.allowPage(w, r)
	defer empty.place.waits(true) // until the client has read the rest of the answer
	defer held.answer.release()
	defer held.begin()
	if err := s.serve(held, r); err != nil {
		e := asError(err)
		held.repeats = false
		if r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html") {
			writeErrorPage(held, e)
			return
		}
		_ = writeJSON(held, httpStatus(e), e) // three strings can always be encoded
	}
}

func (s *Server) serve(w *answerWriter, r *http.Request) error {
	if err := s.guard.check(r); err != nil {
		return err
	}
	if s.guard.preflight(w, r) {
		return nil
	}
	r, err := s.authorize(w, withSecondAuthorization(r))
	if err != nil && r.URL.Path == "/readyz" && slices.Contains(reading, r.Method) {
		return s.readyzForStrangers(w)
	}
	if err != nil {
		return err
	}
	if err = s.dispatch(w, r); err != nil && scopeOf(r) != nil {
		return s.withoutDetails(err)
	}
	return err
}

// dispatch passes a request that is authorized to its route.
func (s *Server) dispatch(w *answerWriter, r *http.Request) error {
	body, err := s.readBody(w, r)
	if err != nil {
		return err
	}
	route := routeOf(r)
	to, ok := routes[route]
	if !ok {
		hint := "GET /v1/openapi.json describes the API"
		if !strings.HasPrefix(r.URL.Path, "/v1/") {
			hint += ". If a proxy puts a path before /v1, name it with the setting http-prefix (--http-prefix PATH)"
		}
		return fail(CodeNotFound, hint, "no such path: %s", r.URL.Path)
	}
	if !slices.Contains(to.methods, r.Method) {
		allow := strings.Join(to.methods, ", ")
		w.Header().Set("Allow", allow)
		return fail(CodeMethod, "", "%s is not offered here, only %s", r.Method, allow)
	}
	if r, err = checkRequest(r, route, body); err != nil {
		return err
	}
	if err := s.checkLoaded(r); err != nil {
		return err
	}
	if to.kind == limited {
		return s.limited(w, r, func(r *http.Request) error { return to.serve(s, w, r, body) })
	}
	return to.serve(s, w, r, body)
}

// checkLoaded refuses a local read on a replica that is not loaded. The client would take its missing rows for deleted ones.
func (s *Server) checkLoaded(r *http.Request) error {
	if !s.node.Replica || s.loaded.Load() || Read(r.Form.Get("read")) != Local {
		return nil
	}
	st := s.node.Status()
	if !logmesh.Loaded(st) {
		return fail(CodeNoLeader, "try again later, or ask another node", "this replica has not loaded its rows yet; %s", NotReady(st))
	}
	s.loaded.Store(true)
	return nil
}

func (s *Server) livez(w http.ResponseWriter, r *http.Request, _ []byte) error {
	if challenge := r.Header.Get(challengeHeader); challenge != "" {
		w.Header().Set(proofHeader, proofOf(s.node.Instance, challenge, r.TLS))
	}
	return writeText(w, http.StatusOK, "ok")
}

func (s *Server) readyz(w http.ResponseWriter, _ *http.Request, _ []byte) error {
	if why := Unready(s.node.Status()); why != "" {
		return writeText(w, http.StatusServiceUnavailable, why)
	}
	return writeText(w, http.StatusOK, "ok")
}

// readyzForStrangers answers a supervisor without a valid token. The reason can name members, so it is left out.
func (s *Server) readyzForStrangers(w http.ResponseWriter) error {
	w.Header().Del("WWW-Authenticate")
	if Unready(s.node.Status()) != "" {
		return writeText(w, http.StatusServiceUnavailable, "not ready")
	}
	return writeText(w, http.StatusOK, "ok")
}

// Unready returns why a supervisor should wait before it stops another member, or "".
func Unready(st logmesh.Status) string { return cmp.Or(NotReady(st), st.Unsettled) }

// NotReady returns why a group is not usable through this node, or "".
func NotReady(st logmesh.Status) string {
	switch {
	case st.Error != "":
		return "stopped: " + st.Error
	case st.Replica != nil && st.Replica.Loaded && st.Replica.Stale && st.Sync == nil:
		return strings.TrimSuffix("stale: "+st.Detail, ": ")
	case st.Phase != logmesh.PhaseOnline && st.Detail != "":
		return string(st.Phase) + ": " + st.Detail
	case st.Phase != logmesh.PhaseOnline:
		return string(st.Phase)
	case st.NoQuorum != nil:
		return st.NoQuorum.String()
	case st.Leader == "":
		return "no leader"
	}
	return ""
}

// ServesLocally reports whether clients should take local reads and watches from a node. A replica serves them also while it is stale.
func ServesLocally(st logmesh.Status) bool {
	return NotReady(st) == "" || st.Error == "" && st.Replica != nil && st.Replica.Loaded
}

func (s *Server) status(_ *http.Request, _ []byte) (any, error) {
	return s.node.Status(), nil
}

// Tuning has the settings that can be changed while a node runs. One that is missing stays as it is.
type Tuning struct {
	ServeRate *int64            `json:"serve_rate,omitempty"` // limit of the bytes per second sent to members that catch up; 0: none
	Priority  *logmesh.Priority `json:"priority,omitempty"`   // high, normal or low
}

// Tuned is the answer to a Tuning.
type Tuned struct {
	ServeRate int64             `json:"serve_rate"`         // also if the request has not changed it
	Priority  *logmesh.Priority `json:"priority,omitempty"` // only if the request has set it
}

func (s *Server) tune(_ *http.Request, body []byte) (any, error) {
	const hint = `send {"serve_rate":8388608} or {"priority":"high"}`
	var t Tuning
	if err := decode(body, hint, &t); err != nil {
		return nil, err
	}
	if t == (Tuning{}) {
		return nil, fail(CodeBadRequest, hint, "nothing to change")
	}
	if t.ServeRate != nil && *t.ServeRate < 0 {
		return nil, fail(CodeBadRequest, "", "serve_rate must be 0 (no limit) or more, in bytes per second")
	}
	if t.Priority != nil {
		if err := s.node.SetPriority(*t.Priority); err != nil {
			return nil, err
		}
	}
	if t.ServeRate == nil {
		return Tuned{s.node.Status().ServeRate, t.Priority}, nil
	}
	s.node.SetServeRate(*t.ServeRate)
	return Tuned{*t.ServeRate, t.Priority}, nil
}

func writeText(w http.ResponseWriter, status int, text string) error {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text+"\n") // on an error the client has disconnected
	return nil
}

func writeJSON(w http.ResponseWriter, status int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := reserve(w, len(body)); err != nil {
		return err
	}
	w.Header()["Content-Type"] = jsonType
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // on an error the client has disconnected
	return nil
}

// errorPage shows an error to a person who opens the page.
var errorPage = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en"><meta charset="utf-8"><title>logmesh</title>
<h1>logmesh</h1>
<p>{{.Message}}</p>
<p>{{.Hint}}</p>
`))

func writeErrorPage(w http.ResponseWriter, e *Error) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	w.WriteHeader(httpStatus(e))
	_ = errorPage.Execute(w, e) // on an error the client has disconnected
}
