package api_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// leaderHost is a host whose calls a test can change. It counts its Updates.
type leaderHost struct {
	machine.Host
	older   bool  // the leader can read no argument, as a release can read no wrapper
	refusal error // of each call
	updates atomic.Int64
}

func (h *leaderHost) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	if h.refusal != nil {
		return nil, h.refusal
	}
	if h.older {
		argument = nil
	}
	return h.Host.Call(ctx, procedure, argument)
}

func (h *leaderHost) Update(ctx context.Context, f func(*machine.Tx) error) error {
	h.updates.Add(1)
	return h.Host.Update(ctx, f)
}

// send sends a request, such as "PUT /v1/kv/k", to a new server. It returns the status and the answer without its index.
func (h *leaderHost) send(t *testing.T, line, id, body string, header ...string) string {
	method, path, _ := strings.Cut(line, " ")
	r := httptest.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:1"+path, strings.NewReader(body))
	r.Header = http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {id}}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	api.NewServer(api.Node{Store: api.NewStore(h), Tables: h}, "127.0.0.1:1").ServeHTTP(w, r)
	text := strings.TrimSpace(w.Body.String())
	if before, after, ok := strings.Cut(text, `"index":`); ok {
		text = before + strings.TrimLeft(after, "0123456789")
	}
	return fmt.Sprint(w.Code, " ", text)
}

// counting returns a group with a counter. Its procedures raise the counter before they do what their names say.
func counting(runs *atomic.Int64) machine.Host {
	m := machine.New("m")
	counter := collections.NewCell[int](m, "counter")
	define := func(name string, f func(tx *machine.Tx, n int, argument string) (any, error)) {
		machine.Define(m, name, func(tx *machine.Tx, argument string) (any, error) {
			runs.Add(1)
			n, _ := counter.Get(tx)
			counter.Set(tx, n+1)
			return f(tx, n+1, argument)
		})
	}
	define("next", func(_ *machine.Tx, n int, _ string) (any, error) { return n, nil })
	define("fail", func(_ *machine.Tx, n int, _ string) (any, error) { return nil, fmt.Errorf("failed at %d", n) })
	define("panic", func(_ *machine.Tx, n int, _ string) (any, error) { panic(n) })
	define("echo", func(_ *machine.Tx, n int, s string) (any, error) { return fmt.Sprint(n, s), nil })
	define("second", func(_ *machine.Tx, n int, _ string) (any, error) {
		if n < 2 {
			return nil, machine.NotYet
		}
		return n, nil
	})
	return machinetest.New(m)
}

// Requests for one row run on the leader, so they cannot conflict, however many come at once.
func TestRequestsRunOnce(t *testing.T) {
	var runs atomic.Int64
	h := &leaderHost{Host: counting(&runs)}
	require.Equal(t, `200 {,"existed":false}`, h.send(t, "PUT /v1/kv/k", "", "v"))
	var all sync.WaitGroup
	for i := range 50 {
		all.Go(func() {
			for range 2 { // the second time is a repeat
				assert.Contains(t, h.send(t, "POST /v1/call/m.next", fmt.Sprint("call", i), `""`), "200 ")
				assert.Equal(t, `200 {,"existed":true}`, h.send(t, "PUT /v1/kv/k", fmt.Sprint("put", i), fmt.Sprint(i)))
				assert.Equal(t, `200 {,"existed":true}`, h.send(t, "PUT /v1/kv/k", "", "v", "If-Match", "*"))
			}
			for _, id := range []string{"", fmt.Sprint("transaction", i)} {
				assert.Contains(t, h.send(t, "POST /v1/transaction", id, `{"if":[{"key":"k","exists":true}],"set":[{"key":"k","value_base64":""}]}`), "200 ")
			}
		})
	}
	all.Wait()
	require.EqualValues(t, 50, runs.Load())
	require.Zero(t, h.updates.Load())
}

// A repeat gets the first answer, whether the leader or the asked node runs the request and its repeat.
func TestRepeatsWithAnyLeader(t *testing.T) {
	large := strings.Repeat("x", 700<<10)
	kinds := map[string]func(machine.Host) *leaderHost{
		"today":   func(g machine.Host) *leaderHost { return &leaderHost{Host: g} },
		"release": func(g machine.Host) *leaderHost { return &leaderHost{Host: g, older: true} },
		"full":    func(g machine.Host) *leaderHost { return &leaderHost{Host: g, refusal: &logmesh.DiskFullError{}} },
	}
	requests := []struct{ line, body, want string }{
		{"POST /v1/call/m.next", `""`, `200 {"result":1,}`},
		{"POST /v1/call/m.fail", `""`, `422 {"code":"rejected","error":"failed at 2"}`},
		{"POST /v1/call/m.panic", `""`, `422 {"code":"rejected","error":"the procedure panicked: 2"}`},
		{"POST /v1/call/m.echo", `"` + large + large + `"`, `413 {"code":"too_large"`},
		{"POST /v1/call/m.echo", `"` + large + `"`, `200 {"result":"2` + large + `",}`}, // twice would not fit into an entry
		{"POST /v1/call/m.next", `"` + large + large + `"`, `200 {"result":3,}`},        // the leader cannot get it
		{"POST /v1/transaction", `{"if":[{"key":"k","exists":false},{"key":"k","exists":true}]}`, `412 {"code":"precondition_failed","error":"\"k\" does not`},
		{"PUT /v1/kv/k", "v", `200 {,"existed":false}`},
		{"POST /v1/transaction", `{"if":[{"key":"k","etag":"*"}]}`, `412 `},
		{"POST /v1/transaction", `{"if":[{"key":"k","exists":true},{"key":"k","exists":false}]}`, `412 {"code":"precondition_failed","error":"\"k\" exists already`},
		{"DELETE /v1/kv/k", "", `200 {,"existed":true}`},
	}
	for name, first := range kinds {
		g := counting(new(atomic.Int64))
		check := func(h *leaderHost, names ...string) {
			for i, r := range requests {
				got := h.send(t, r.line, fmt.Sprint(i), r.body)
				require.True(t, strings.HasPrefix(got, r.want), "%s, request %d: %.200s", names, i, got)
				require.Contains(t, h.send(t, "POST /v1/call/m.next", fmt.Sprint(i), `"other"`), "was used for another request")
			}
		}
		check(first(g), name)
		check(kinds["today"](g), name, "today")
		if name == "today" {
			check(kinds["release"](g), name, "release")
		}
	}
}

// A call with an id waits for a change, and so does its repeat. One of them takes effect.
func TestCallWithIDWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &leaderHost{Host: counting(new(atomic.Int64))}
		answers := make(chan string, 2)
		for range 2 {
			go func() { answers <- h.send(t, "POST /v1/call/m.second", "a", `""`) }()
		}
		synctest.Wait()
		require.Empty(t, answers)
		require.Equal(t, `200 {"result":1,}`, h.send(t, "POST /v1/call/m.next", "b", `""`))
		require.Equal(t, `200 {"result":2,}`, <-answers)
		require.Equal(t, `200 {"result":2,}`, <-answers)
		require.Equal(t, `200 {"result":3,}`, h.send(t, "POST /v1/call/m.next", "c", `""`))
	})
}

// A request that the leader may have run is not run again here.
func TestUnknownOutcomeIsFinal(t *testing.T) {
	unknown := &logmesh.UnknownOutcomeError{Cause: errors.Join(&logmesh.DiskFullError{})}
	h := &leaderHost{Host: machinetest.New(), refusal: unknown}
	require.Contains(t, h.send(t, "PUT /v1/kv/k", "", "v", "If-None-Match", "*"), "outcome_unknown")
	require.Zero(t, h.updates.Load())
}

// A call with an id may take longer than the leader allows, as with the releases.
func TestSlowCallRunsLocally(t *testing.T) {
	h := &leaderHost{Host: counting(new(atomic.Int64)), refusal: value.DecodeError(value.EncodeError(fmt.Errorf("%w 2s", state.ErrSlow)), "")}
	require.Equal(t, `200 {"result":1,}`, h.send(t, "POST /v1/call/m.next", "a", `""`))
	require.Contains(t, h.send(t, "POST /v1/call/m.next", "", `""`), "ran longer than 2s")
}

// The leader leaves conditions on many large values to the asked node, because all other requests would wait for them.
func TestLargeConditionsRunLocally(t *testing.T) {
	h := &leaderHost{Host: machinetest.New()}
	require.Contains(t, h.send(t, "PUT /v1/kv/k", "", strings.Repeat("x", api.MaxValue)), "200 ")
	const condition = `{"key":"k","exists":true}`
	require.Contains(t, h.send(t, "POST /v1/transaction", "", `{"if":[`+strings.Repeat(condition+",", 9)+condition+`],"delete":["k"]}`), "200 ")
	require.EqualValues(t, 1, h.updates.Load())
}
