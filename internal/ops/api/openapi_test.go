package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/mesh/meshtest"
	"github.com/logmesh/logmesh/status"
)

var update = flag.Bool("update", false, "rewrite the schemas in openapi.json, and add failures that it lacks")

func readDocument(t *testing.T) map[string]any {
	data, err := os.ReadFile("openapi.json")
	require.NoError(t, err)
	var doc map[string]any
	require.NoError(t, json.Unmarshal(data, &doc))
	return doc
}

// The schemas agree with the JSON types, field by field.
func TestSchemasAreTheTypes(t *testing.T) {
	s := schemas{}
	for _, of := range []reflect.Type{
		reflect.TypeFor[logmesh.Status](), reflect.TypeFor[logmesh.Membership](), reflect.TypeFor[logmesh.Event](), reflect.TypeFor[api.Picture](),
		reflect.TypeFor[api.Syncs](), reflect.TypeFor[api.Peers](), reflect.TypeFor[api.Support](),
		reflect.TypeFor[api.Page](), reflect.TypeFor[api.Items](), reflect.TypeFor[api.Tables](),
		reflect.TypeFor[api.Rows](), reflect.TypeFor[api.Records](), reflect.TypeFor[api.Called](),
		reflect.TypeFor[api.Moment](), reflect.TypeFor[api.WatchTicket](), reflect.TypeFor[api.Transaction](),
		reflect.TypeFor[api.Written](),
		reflect.TypeFor[api.Error](), reflect.TypeFor[api.MemberChange](), reflect.TypeFor[logmesh.Access](),
		reflect.TypeFor[api.AccessRequest](), reflect.TypeFor[api.AccessChanges](), reflect.TypeFor[logmesh.KeyStatus](),
		reflect.TypeFor[api.Secret](), reflect.TypeFor[api.Tuning](), reflect.TypeFor[api.Tuned](), reflect.TypeFor[api.ClockConfirmation](),
		reflect.TypeFor[api.ClockResult](), reflect.TypeFor[api.Mesh](), reflect.TypeFor[api.MeshItem](),
		reflect.TypeFor[api.MeshCall](), reflect.TypeFor[logmesh.Replicas](), reflect.TypeFor[api.ReplicaRemoval](),
		reflect.TypeFor[api.FormerReplicas](), reflect.TypeFor[api.Readmission](), reflect.TypeFor[api.Readmitted](),
	} {
		s.put(of)
	}
	text, err := json.Marshal(s)
	require.NoError(t, err)
	var want map[string]any
	require.NoError(t, json.Unmarshal(text, &want))
	doc := readDocument(t)
	components := doc["components"].(map[string]any)
	if *update {
		components["schemas"] = want
		writeDocument(t, doc)
		return
	}
	require.Equal(t, want, components["schemas"], "run the test with -update")
}

func writeDocument(t *testing.T, doc map[string]any) {
	out, err := json.MarshalIndent(doc, "", "  ")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("openapi.json", append(out, '\n'), 0o600))
}

// gate makes all requests to the store and the membership fail.
type gate struct{ err error }

func (g *gate) hook(context.Context, string, string) error { return g.err }

type gatedHost struct {
	machine.Host
	gate *gate
}

func (h *gatedHost) View(ctx context.Context, f func(machine.View) error) error {
	if h.gate.err != nil {
		return h.gate.err
	}
	return h.Host.View(ctx, f)
}

func (h *gatedHost) Update(ctx context.Context, f func(*machine.Tx) error) error {
	if h.gate.err != nil {
		return h.gate.err
	}
	return h.Host.Update(ctx, f)
}

func (h *gatedHost) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	if h.gate.err != nil {
		return nil, h.gate.err
	}
	return h.Host.Call(ctx, procedure, argument)
}

// visit is a test request with its expected status.
type visit struct {
	method, path, body string
	header             []string // name, value, …
	fails              error    // error of the store and the membership
	status             int
}

type docBench struct {
	done    atomic.Bool // its stream needs no more items
	server  *api.Server
	gate    gate
	members apitest.Members
	access  apitest.Access
	fleet   apitest.Fleet
	status  logmesh.Status
}

const secret = "0123456789abcdef"

func newDocBench() *docBench {
	b := &docBench{status: full[logmesh.Status]()}
	store := new(apitest.Store).Before(b.gate.hook)
	b.members.Set(full[logmesh.Membership]())
	b.access.Now, b.fleet.Now = full[logmesh.Access](), full[logmesh.Replicas]()
	ok := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	node := new(meshtest.Network).Node(mesh.Peer{ID: "a", Tags: []string{"eu"}})
	go func() {
		f := mesh.Function[any, int]{Name: "f"}
		_ = f.Serve(context.Background(), node, func(context.Context, any) (int, error) { return 1, nil })
	}()
	items, err := mesh.Stream[int]{Name: "s"}.Produce(node)
	if err != nil {
		panic(err)
	}
	go func() {
		for range time.Tick(10 * time.Millisecond) {
			if b.done.Load() {
				return
			}
			_ = items.Send(1)
		}
	}()
	tables := machinetest.New()
	err = errors.Join(kv.PutAll(context.Background(), tables, []kv.Pair{{Key: "k", Value: []byte("v")}}), tables.Update(context.Background(), func(tx *machine.Tx) error {
		machine.StateTx(tx).Set(state.Prefix("logmesh", "old")+"\x00\x00", nil, 0)
		return nil
	}))
	if err != nil {
		panic(err)
	}
	b.server = api.NewServer(api.Node{
		Store: store, Tables: &gatedHost{tables, &b.gate}, Members: &b.members, Access: &b.access, Status: func() logmesh.Status { return b.status }, SetServeRate: func(int64) {},
		Syncs: func(int) []logmesh.SyncStatus { return []logmesh.SyncStatus{full[logmesh.SyncStatus]()} },
		Peers: func() []logmesh.PeerStatus { return []logmesh.PeerStatus{full[logmesh.PeerStatus]()} },
		BackupConfirmed: func(context.Context, io.Writer) (logmesh.Backup, error) {
			return logmesh.Backup{}, b.gate.err
		},
		Backup: func(_ context.Context, w io.Writer) (logmesh.Backup, error) {
			if b.gate.err != nil {
				return logmesh.Backup{}, b.gate.err
			}
			_, err := w.Write([]byte("backup"))
			return logmesh.Backup{}, err
		},
		Verify:  func(context.Context) (logmesh.Comparison, error) { return full[logmesh.Comparison](), b.gate.err },
		Network: node, Services: func() []status.MeshService { return []status.MeshService{full[status.MeshService]()} },
		Fleet: &b.fleet, Boot: "b", Events: oneEvent{}, Metrics: ok, Web: http.HandlerFunc(page), Profiles: true, Token: secret,
	}, "127.0.0.1:1")
	_, _ = store.Put(context.Background(), "k", []byte("v"))
	return b
}

// page serves a file, as package web does.
func page(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/assets/none" {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("ETag", `"1"`)
	http.ServeContent(w, r, "index.html", time.Time{}, strings.NewReader("<!doctype html>"))
}

// oneEvent is a journal with one event.
type oneEvent struct{}

func (oneEvent) EventsAfter(id uint64) ([]logmesh.Event, <-chan struct{}) {
	if id > 0 {
		return nil, nil
	}
	e := full[logmesh.Event]()
	e.ID = 1
	return []logmesh.Event{e}, nil
}

func (oneEvent) LastEvent() uint64 { return 0 }

// full returns a value of T without any empty field.
func full[T any]() (v T) {
	fill(reflect.ValueOf(&v).Elem(), 0)
	return v
}

func fill(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Pointer:
		if depth < 6 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), depth+1)
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			v.Set(reflect.ValueOf(time.Unix(1, 0)))
			return
		}
		for i := range v.NumField() {
			fill(v.Field(i), depth+1)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), depth+1)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		item := reflect.New(v.Type().Elem()).Elem()
		fill(item, depth+1)
		v.SetMapIndex(reflect.ValueOf("key").Convert(v.Type().Key()), item)
	case reflect.String:
		v.SetString("text")
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint64, reflect.Uint8, reflect.Uint32:
		v.SetUint(1)
	case reflect.Float64:
		v.SetFloat(1)
	case reflect.Bool:
		v.SetBool(true)
	}
}

func (b *docBench) visit(t *testing.T, v visit) *httptest.ResponseRecorder {
	b.gate.err, b.members.Fail, b.access.Fail, b.fleet.Fail = v.fails, v.fails, v.fails, v.fails
	defer func() { b.gate.err, b.members.Fail, b.access.Fail, b.fleet.Fail = nil, nil, nil, nil }()
	limit := 100 * time.Millisecond // a stream does not end by itself
	if strings.HasPrefix(v.path, "/v1/mesh/") || strings.HasPrefix(v.path, "/v1/watch?") {
		limit = time.Second // until it has an event, also on a busy machine
	}
	if v.method == http.MethodHead || v.path == "/v1/mesh/call" { // these end by themselves
		limit = time.Minute
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	body := io.Reader(strings.NewReader(v.body))
	if v.body == broken {
		body = iotest.ErrReader(io.ErrUnexpectedEOF)
	}
	r := httptest.NewRequestWithContext(ctx, v.method, "http://127.0.0.1:1"+v.path, body)
	r.Header.Set("Authorization", "Bearer "+secret)
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(v.header); i += 2 {
		r.Header.Set(v.header[i], v.header[i+1])
	}
	w := httptest.NewRecorder()
	b.server.ServeHTTP(w, r)
	if v.method == http.MethodHead {
		require.NoError(t, ctx.Err(), "the answer has an end")
	}
	return w
}

// rowsOf precedes the name of a table in the bench. The table old has no description.
const rowsOf = "/v1/table?machine=logmesh&table="

var rejected = &machine.RejectedError{}

const broken = "a body that does not arrive whole"

// big is too large for every request.
var big = strings.Repeat("x", 2*api.MaxBatch+1)

// failures returns a request for each way in which a group fails to answer.
func failures(method, path, body string) []visit {
	return []visit{
		{method, path, body, nil, errors.New("x"), 500},
		{method, path, body, nil, logmesh.ErrNoLeader, 503},
		{method, path, body, nil, &logmesh.NoQuorumError{}, 503},
		{method, path, body, nil, logmesh.ErrClosed, 503},
		{method, path, body, nil, context.DeadlineExceeded, 504},
	}
}

// failedWrites adds those of a write of values.
func failedWrites(method, path, body string) []visit {
	return append(failures(method, path, body),
		visit{method, path, body, nil, rejected, 422},
		visit{method, path, body, nil, &logmesh.UnknownOutcomeError{Cause: errors.New("x")}, 504},
		visit{method, path, body, nil, &logmesh.DiskFullError{}, 507})
}

// files returns requests for a file of the page.
func files(path string) []visit {
	return []visit{
		{"GET", path, "", nil, nil, 200},
		{"GET", path, "", []string{"Range", "bytes=0-3"}, nil, 206},
		{"GET", path, "", []string{"If-None-Match", "*"}, nil, 304},
		{"GET", path, "", []string{"If-Match", `"no"`}, nil, 412},
		{"GET", path, "", []string{"Range", "bytes=99999999-"}, nil, 416},
	}
}

// visits returns requests for every status in the document, except the common ones of
// everywhere.
func visits() map[string][]visit {
	change := func(path, body string) []visit {
		return append([]visit{
			{"POST", path, body, nil, nil, 200},
			{"POST", path, "{", nil, nil, 400},
			{"POST", path, body, nil, &logmesh.RefusedError{Reason: "x"}, 409},
		}, failures("POST", path, body)...)
	}
	id := `{"raft_id":"0000000000000001"}`
	out := map[string][]visit{
		"get /livez":   {{"GET", "/livez", "", nil, nil, 200}},
		"get /metrics": {{"GET", "/metrics", "", nil, nil, 200}},
		"get /":        files("/"),

		"get /assets/{name}":         append(files("/assets/main.js"), visit{"GET", "/assets/none", "", nil, nil, 404}),
		"get /debug/pprof/{profile}": {{"GET", "/debug/pprof/cmdline", "", nil, nil, 200}},
		"get /v1/openapi.json":       {{"GET", "/v1/openapi.json", "", nil, nil, 200}},
		"get /v1/status":             {{"GET", "/v1/status", "", nil, nil, 200}},
		"get /v1/peers":              {{"GET", "/v1/peers", "", nil, nil, 200}},
		"get /v1/support":            {{"GET", "/v1/support", "", nil, nil, 200}},
		"get /v1/sync":               {{"GET", "/v1/sync", "", nil, nil, 200}, {"GET", "/v1/sync?cells=1", "", nil, nil, 400}},
		"get /v1/live":               {{"GET", "/v1/live", "", nil, nil, 200}, {"GET", "/v1/live?every=1ns", "", nil, nil, 400}},
		"get /v1/backup": append(failures("GET", "/v1/backup", ""), visit{"GET", "/v1/backup", "", nil, nil, 200},
			visit{"GET", "/v1/backup?confirm=true", "", nil, &logmesh.RefusedError{Reason: "never caught up"}, 409},
			visit{"GET", "/v1/backup?confirm=yes", "", nil, nil, 400},
			visit{"GET", "/v1/backup?confrim=true", "", nil, nil, 400}),
		"get /v1/events":            {{"GET", "/v1/events", "", nil, nil, 200}, {"GET", "/v1/events?after=x", "", nil, nil, 400}},
		"get /v1/mesh":              {{"GET", "/v1/mesh", "", nil, nil, 200}},
		"get /v1/mesh/tail":         {{"GET", "/v1/mesh/tail?stream=s", "", nil, nil, 200}, {"GET", "/v1/mesh/tail", "", nil, nil, 400}},
		"post /v1/mesh/call":        {{"POST", "/v1/mesh/call", `{"function":"f"}`, nil, nil, 200}, {"POST", "/v1/mesh/call", "{", nil, nil, 400}},
		"get /v1/members":           {{"GET", "/v1/members", "", nil, nil, 200}, {"GET", "/v1/members?timeout=x", "", nil, nil, 400}},
		"post /v1/members/remove":   change("/v1/members/remove", id),
		"post /v1/members/promote":  change("/v1/members/promote", id),
		"post /v1/members/transfer": change("/v1/members/transfer", id),
		"post /v1/members/target":   change("/v1/members/target", `{"voters":3}`),
		"post /v1/tune":             {{"POST", "/v1/tune", `{"serve_rate":1}`, nil, nil, 200}, {"POST", "/v1/tune", `{}`, nil, nil, 400}},
		"get /v1/kv":                {{"GET", "/v1/kv", "", nil, nil, 200}, {"GET", "/v1/kv?limit=x", "", nil, nil, 400}},
		"get /v1/kv/{key}":          {{"GET", "/v1/kv/k", "", nil, nil, 200}, {"GET", "/v1/kv/k?read=x", "", nil, nil, 400}},
		"put /v1/kv/{key}":          {{"PUT", "/v1/kv/p", "v", nil, nil, 200}, {"PUT", "/v1/kv/%ff", "v", nil, nil, 400}},
		"delete /v1/kv/{key}":       {{"DELETE", "/v1/kv/p", "", nil, nil, 200}, {"DELETE", "/v1/kv/", "", nil, nil, 400}},
	}
	out["get /v1/access"] = append(failures("GET", "/v1/access", ""), visit{"GET", "/v1/access", "", nil, nil, 200}, visit{"GET", "/v1/access?timeout=x", "", nil, nil, 400})
	out["get /v1/access/keys"] = []visit{{"GET", "/v1/access/keys", "", nil, nil, 200}, {"GET", "/v1/access/keys?timeout=x", "", nil, nil, 400}}
	out["get /v1/access/log"] = append(failures("GET", "/v1/access/log", ""),
		visit{"GET", "/v1/access/log", "", nil, nil, 200}, visit{"GET", "/v1/access/log?limit=x", "", nil, nil, 400})
	for what, body := range map[string]string{
		"restrict": "{}", "invite": `{"name":"web","right":"read","for":"7d"}`, "set": `{"peer":"x","right":"write"}`,
		"revoke": `{"name":"web"}`, "token": `{"name":"shop","right":"read"}`,
		"trust": `{"name":"pods","issuer":"https://issuer.example","audience":"shop","claims":{"sub":"till"}}`,
	} {
		out["post /v1/access/"+what] = change("/v1/access/"+what, body)
	}
	for _, path := range []string{"/v1/replicas", "/v1/replicas/former"} {
		out["get "+path] = append(failures("GET", path, ""), visit{"GET", path, "", nil, nil, 200}, visit{"GET", path + "?timeout=x", "", nil, nil, 400})
	}
	out["get /v1/replicas"] = append(out["get /v1/replicas"], visit{"GET", "/v1/replicas?limit=0&peer=x", "", nil, nil, 200}, visit{"GET", "/v1/replicas?limit=-1", "", nil, nil, 400})
	out["post /v1/replicas/remove"] = append(change("/v1/replicas/remove", `{"peer":"x"}`), visit{"POST", "/v1/replicas/remove", "{}", nil, nil, 400})
	out["post /v1/replicas/readmit"] = change("/v1/replicas/readmit", `{"except":["x"]}`)
	out["post /v1/clock/confirm"] = change("/v1/clock/confirm", `{"passed":true}`)
	out["post /v1/verify"] = append(failures("POST", "/v1/verify", ""), visit{"POST", "/v1/verify", "", nil, nil, 200},
		visit{"POST", "/v1/verify?timeout=x", "", nil, nil, 400}, visit{"POST", "/v1/verify", "", nil, logmesh.ErrAlone, 409})
	leave := change("/v1/leave", "")
	out["post /v1/leave"] = append(slices.Delete(leave, 1, 2), visit{"POST", "/v1/leave?timeout=x", "", nil, nil, 400})
	for _, path := range []string{"/v1/tables", "/v1/rows"} {
		out["get "+path] = append(failures("GET", path, ""), visit{"GET", path, "", nil, nil, 200}, visit{"GET", path + "?read=x", "", nil, nil, 400})
	}
	out["get /v1/table"] = append(failures("GET", rowsOf+"kv", ""), visit{"GET", rowsOf + "kv", "", nil, nil, 200},
		visit{"GET", "/v1/table", "", nil, nil, 400}, visit{"GET", rowsOf + "old", "", nil, nil, 422})
	watch := "/v1/watch?machine=logmesh&table="
	out["get /v1/watch"] = append(failures("GET", watch+"kv", ""), visit{"GET", watch + "kv", "", nil, nil, 200},
		visit{"GET", "/v1/watch", "", nil, nil, 400}, visit{"GET", watch + "old", "", nil, nil, 422})
	out["post /v1/watch/ticket"] = []visit{{"POST", "/v1/watch/ticket", "", nil, nil, 201}}
	out["get /v1/kv"] = append(out["get /v1/kv"], failures("GET", "/v1/kv", "")...)
	items := `{"items":[{"key":"a","value_base64":"YQ=="}]}`
	out["post /v1/kv"] = append(failedWrites("POST", "/v1/kv", items), visit{"POST", "/v1/kv", items, nil, nil, 200}, visit{"POST", "/v1/kv", "{}", nil, nil, 400})
	deletion := `{"delete":["a"]}`
	out["post /v1/transaction"] = append(failedWrites("POST", "/v1/transaction", deletion),
		visit{"POST", "/v1/transaction", deletion, nil, nil, 200}, visit{"POST", "/v1/transaction", "{", nil, nil, 400})
	out["post /v1/call/{procedure}"] = append(failedWrites("POST", "/v1/call/logmesh.delete", `"a"`),
		visit{"POST", "/v1/call/logmesh.delete", `"a"`, nil, nil, 200},
		visit{"POST", "/v1/call/logmesh.delete", "{", nil, nil, 400})
	out["get /v1/kv/{key}"] = append(append(out["get /v1/kv/{key}"], failures("GET", "/v1/kv/k", "")...),
		visit{"GET", "/v1/kv/none", "", nil, nil, 404}, visit{"GET", "/v1/kv/k", "", []string{"If-None-Match", api.ETag([]byte("v"))}, nil, 304},
		visit{"GET", "/v1/kv/k", "", []string{"If-Match", `"no"`}, nil, 412},
		visit{"GET", "/v1/kv/" + strings.Repeat("k", api.MaxKey+1), "", nil, nil, 413})
	for method, value := range map[string]string{"PUT": "v", "DELETE": ""} {
		of := strings.ToLower(method) + " /v1/kv/{key}"
		out[of] = append(append(out[of], failedWrites(method, "/v1/kv/k", value)...),
			visit{method, "/v1/kv/k", value, []string{"If-Match", `"no"`}, nil, 412})
	}
	out["delete /v1/kv/{key}"] = append(out["delete /v1/kv/{key}"], visit{"DELETE", "/v1/kv/" + strings.Repeat("k", api.MaxKey+1), "", nil, nil, 413})
	return out
}

// elsewhere lists statuses that other tests cover: a node without a page or metrics,
// too many watchers, and a group that is not usable.
var elsewhere = map[string][]string{
	"get /readyz": {"200", "503"}, "get /metrics": {"404", "500", "503"}, "get /": {"404"},
	"get /debug/pprof/{profile}": {"404", "500"}, "get /v1/live": {"503"}, "get /v1/events": {"503"}, "get /v1/members": {"503", "504"}, "get /v1/access/keys": {"503", "504"},
	"post /v1/watch/ticket": {"503"}, "get /v1/mesh/tail": {"503"}, "post /v1/mesh/call": {"503"},
}

// The requests produce every path, method and status of the document, and no other.
// Every answer follows its schema.
func TestDocumentIsTheAPI(t *testing.T) {
	t.Parallel()
	doc := readDocument(t)
	all, seen := visits(), map[int]bool{}
	for path, methods := range doc["paths"].(map[string]any) {
		for method, op := range methods.(map[string]any) {
			of := method + " " + path
			responses := op.(map[string]any)["responses"].(map[string]any)
			met := map[string]bool{}
			for _, v := range append(all[of], everywhere(method, path)...) {
				b := newDocBench()
				w := b.visit(t, v)
				b.done.Store(true)
				require.Equal(t, v.status, w.Code, "%s %s: %s", v.method, v.path, w.Body)
				status := fmt.Sprint(w.Code)
				met[status], seen[w.Code] = true, true
				if _, ok := responses[status]; !ok && *update && w.Code >= http.StatusBadRequest {
					responses[status] = map[string]any{"$ref": "#/components/responses/Failure"}
				}
				require.Contains(t, responses, status, "%s answers %s", of, status)
				checkAnswer(t, doc, responses[status].(map[string]any), w, of+" "+status)
			}
			for _, status := range elsewhere[of] {
				met[status] = true
			}
			if open(path) {
				met["401"] = true
			}
			require.ElementsMatch(t, slices.Collect(maps.Keys(responses)), slices.Collect(maps.Keys(met)), "%s: told of, and met", of)
			delete(all, of)
		}
	}
	require.Empty(t, all, "not in the document")
	for code, status := range api.Statuses {
		require.True(t, seen[status], "no request has the answer %s", code)
	}
	if *update {
		writeDocument(t, doc)
	}
}

// HEAD has the answer of GET, without its body. It does not wait for a stream.
func TestHead(t *testing.T) {
	t.Parallel()
	all := visits()
	for path, methods := range readDocument(t)["paths"].(map[string]any) {
		if methods.(map[string]any)["get"] == nil {
			continue
		}
		for _, v := range all["get "+path] {
			if b := newDocBench(); v.fails == nil {
				get := b.visit(t, v)
				v.method = http.MethodHead
				head := b.visit(t, v)
				require.Equal(t, get.Code, head.Code, path)
				require.Equal(t, get.Header().Get("Content-Type"), head.Header().Get("Content-Type"), path)
			}
		}
	}
}

func open(path string) bool {
	return path == "/livez" || path == "/readyz" || path == "/" || strings.HasPrefix(path, "/assets/")
}

// everywhere returns the requests with the same answer on every path: without the
// token, from another origin, with an unsupported method, and with a wrong body.
func everywhere(method, path string) []visit {
	m, p := strings.ToUpper(method), regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "cmdline")
	out := []visit{
		{m, p, "", []string{"Origin", "http://evil.example"}, nil, 403},
		{"PATCH", p, "", nil, nil, 405},
		{m, p, broken, nil, nil, 400},
		{m, p, big, nil, nil, 413},
	}
	if m == http.MethodPost {
		out = append(out, visit{m, p, "", []string{"If-Match", "*"}, nil, 412})
	}
	if !open(path) {
		out = append(out, visit{m, p, "", []string{"Authorization", "Bearer no"}, nil, 401}, visit{m, p, "", []string{"Authorization", "Bearer lmtok_later"}, nil, 503})
	}
	return out
}

func checkAnswer(t *testing.T, doc, response map[string]any, w *httptest.ResponseRecorder, of string) {
	if ref, ok := response["$ref"].(string); ok {
		response = resolve(doc, ref)
	}
	content, _ := response["content"].(map[string]any)
	kind, _, _ := strings.Cut(w.Header().Get("Content-Type"), ";")
	of = strings.TrimSpace(of)
	if kind == "" || content == nil {
		return
	}
	if strings.HasPrefix(of, "get /debug") && w.Code == 200 {
		return
	}
	require.Contains(t, content, kind, of)
	schema := content[kind].(map[string]any)["schema"].(map[string]any)
	body := w.Body.String()
	switch kind {
	case "text/event-stream":
		_, data, found := strings.Cut(body, "\ndata: ")
		require.True(t, found, "%s: %s", of, body)
		body, _, _ = strings.Cut(data, "\n")
	case "application/json":
	default:
		return
	}
	var v any
	require.NoError(t, json.Unmarshal([]byte(body), &v), of)
	require.Empty(t, violation(doc, schema, v, of), body)
}

// Every path in the source code is in the document.
func TestRoutesAreInTheDocument(t *testing.T) {
	documented := slices.Collect(maps.Keys(readDocument(t)["paths"].(map[string]any)))
	sources, err := filepath.Glob("*.go")
	require.NoError(t, err)
	found := 0
	for _, name := range sources {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(`"(/(?:v1|livez|readyz|metrics|debug|assets)[\w/.]*)"`).FindAllStringSubmatch(string(text), -1) {
			found++
			require.True(t, slices.ContainsFunc(documented, func(p string) bool { return strings.HasPrefix(p, m[1]) }), "%s has %s", name, m[1])
		}
	}
	require.Greater(t, found, 12, "is the search broken?")
}
