package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/mesh/meshtest"
)

// serverOf returns a new server of a group, as if it were another node.
func serverOf(h machine.Host) *api.Server {
	return api.NewServer(api.Node{
		Store: api.NewStore(h), Tables: h, Members: &apitest.Members{}, Access: &apitest.Access{}, SetServeRate: func(int64) {},
		Status: func() logmesh.Status { return logmesh.Status{Phase: logmesh.PhaseOnline, Leader: "a"} },
	}, "127.0.0.1:1")
}

// requestOf returns the request for a text: method, path and body in the first line, and a header in each further one.
func requestOf(ctx context.Context, text string) *http.Request {
	lines := strings.Split(text, "\n")
	first := append(strings.SplitN(lines[0], " ", 3), "")
	r := httptest.NewRequestWithContext(ctx, first[0], "http://127.0.0.1:1"+first[1], strings.NewReader(first[2]))
	r.Header.Set("Content-Type", "application/json")
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, value)
	}
	return r
}

// exchange returns the status and the body of the answer to a request as in requestOf.
func exchange(ctx context.Context, s *api.Server, text string) string {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, requestOf(ctx, text))
	return fmt.Sprint(w.Code, " ", w.Body)
}

// A request that would not be carried out as it is written is refused, and changes nothing.
func TestRefusedRequests(t *testing.T) {
	const set, id = `"set":[{"key":"k","value_base64":"MQ=="}]`, `"raft_id":"0000000000000001"`
	s := serverOf(machinetest.New())
	before := exchange(t.Context(), s, "GET /v1/kv")
	for request, want := range map[string]string{
		`POST /v1/transaction {` + set + `},"if":[{"key":"k","exists":true}]}`:                    "more text",
		`POST /v1/transaction {` + set + `} {}`:                                                   "more text",
		`POST /v1/transaction {"if":[{"key":"k","exists":true}],` + set + `,"if":[]}`:             "twice",
		`POST /v1/transaction {"if":[{"key":"k","exists":true}],` + set + `,"IF":null}`:           "twice",
		`POST /v1/transaction {"if":[null],` + set + `}`:                                          "an object is needed",
		`POST /v1/transaction {"if":{"key":"k","exists":true},` + set + `}`:                       "an array is needed",
		`POST /v1/transaction {"if":[{"key":"k","exists":false,"etag":""}],` + set + `}`:          "0 or empty",
		`POST /v1/transaction {"if":[{"key":"k","exists":false,"unchanged_since":0}]}`:            "0 or empty",
		`POST /v1/transaction {"if":[{"key":"k","unchanged_since":1.5}]}`:                         "does not fit",
		`POST /v1/transaction {"if":[{"key":"k","unchanged_since":18446744073709551616}]}`:        "does not fit",
		`POST /v1/transaction {"set":[{"key":"k","for":"1h"}]}`:                                   "value_base64 is missing",
		`POST /v1/transaction {"set":[{"key":"k","value_base64":null}]}`:                          "null",
		`POST /v1/transaction {"set":[{"key":"k","value_base64":[1,null]}]}`:                      "null",
		`POST /v1/transaction {"set":[{"key":"k","value_base64":"","ttl":5}]}`:                    `/set/0/ttl`,
		`POST /v1/transaction {"set":[{"key":"k","value_base64":"","for":5}]}`:                    "does not fit",
		`POST /v1/transaction {"set":[{"key":"k","value_base64":"","for":"0s"}]}`:                 "length of time",
		`POST /v1/transaction {"set":[{"key":"k","value_base64":"","for":"9999999h"}]}`:           "length of time",
		`POST /v1/transaction {"delete":["\ud83d"]}`:                                              "surrogate",
		`POST /v1/transaction null`:                                                               "an object is needed",
		`POST /v1/transaction`:                                                                    "empty",
		`POST /v1/kv {"items":[{"key":"a\udce9"},{"key":"a\udce8"}]}`:                             "surrogate",
		"POST /v1/kv {\"items\":[{\"key\":\"\xe9\"}]}":                                            "not UTF-8",
		`POST /v1/kv {"items":[{"key":"k","value_base64":null}]}`:                                 "null",
		`POST /v1/call/logmesh.put {"Key":"\udce9","Value":""}`:                                   "surrogate",
		`POST /v1/call/logmesh.put {"Key":"a","Key":"b","Value":""}`:                              "twice",
		`POST /v1/call/logmesh.put {"Key":"k"}`:                                                   "Value is missing",
		`POST /v1/mesh/call {"function":"f","member":true}`:                                       "unknown field",
		`POST /v1/mesh/call {"function":"f","argument":1e999}`:                                    "no number",
		`POST /v1/mesh/call {"function":"f","argument":{"a":1,"a":2}}`:                            "twice",
		`POST /v1/access/token {"name":"a","right":"read","expires":"1h"}`:                        "field expires",
		`POST /v1/access/revoke {"name":"a","for":"1h"}`:                                          "field for",
		`POST /v1/access/restrict {"right":"read"}`:                                               "field right",
		`POST /v1/access/set {"peer":"a","right":"read","ephemeral":true}`:                        "field ephemeral",
		`POST /v1/access/invite {"peer":"a"}`:                                                     "field peer",
		`POST /v1/access/invite {"nodes":0}`:                                                      "0 or empty",
		`POST /v1/members/remove {` + id + `,"instead":"0000000000000002"}`:                       "field instead",
		`POST /v1/leave {` + id + `}`:                                                             "unknown field",
		`POST /v1/watch/ticket {"for":"1h"}`:                                                      "unknown field",
		`DELETE /v1/kv/k {"if":"x"}`:                                                              "no body",
		`GET /v1/kv {"prefix":"a"}`:                                                               "no body",
		`PUT /v1/kv/k?ttl=5 v`:                                                                    "unknown parameter",
		`PUT /v1/kv/k?ttl=5; v`:                                                                   "malformed",
		`PUT /v1/kv/%ED%A0%BD v`:                                                                  "not UTF-8",
		`DELETE /v1/kv/k?cas=1`:                                                                   "unknown parameter",
		`POST /v1/transaction?for=1h {` + set + `}`:                                               "unknown parameter",
		`POST /v1/leave?dry_run=true`:                                                             "unknown parameter",
		`GET /v1/kv?prefix=a&prefix=b`:                                                            "several values",
		`GET /v1/kv/k?read=local&minIndex=9`:                                                      "unknown parameter",
		`GET /v1/kv/k?if_newer=9`:                                                                 "unknown parameter",
		`GET /v1/kv/k?read=local&index=9`:                                                         "unknown parameter",
		`GET /v1/kv/k?unchanged_since=9`:                                                          "unknown parameter",
		`GET /v1/kv?keys_only`:                                                                    "no value",
		`GET /v1/backup?confirm`:                                                                  "no value",
		"PUT /v1/kv/k v\nLogmesh-Index: 5":                                                        "Logmesh-Index",
		"PUT /v1/kv/k v\nLogmesh-TTL: 5":                                                          "lifetimes",
		"PUT /v1/kv/k v\nIf_Match: *":                                                             "If_match",
		`GET /v1/tables?machine=a`:                                                                "unknown parameter",
		`GET /v1/table?machine=logmesh&table=kv&after=abcd`:                                       "not the id",
		`GET /v1/rows?machine=logmesh&table=kv&key=k&after=abcd`:                                  "one way",
		"GET /v1/kv\nIf-Match: \"x\"":                                                             "If-Match",
		"PUT /v1/kv/k v\nIf-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT":                      "If-Unmodified-Since",
		"PUT /v1/kv/k v\nContent-Encoding: gzip":                                                  "Content-Encoding",
		"PUT /v1/kv/k v\nX-Delete-After: 5":                                                       "lifetime",
		"PUT /v1/kv/k v\nX-TTL: 5":                                                                "lifetime",
		"PUT /v1/kv/k v\nExpires: Sat, 01 Jan 2500 00:00:00 GMT":                                  "lifetime",
		"PUT /v1/kv/k v\nX-HTTP-Method-Override: DELETE":                                          "the method itself",
		"PUT /v1/kv/k v\nIdempotency-Key: a\nIdempotency-Key: b":                                  "several values",
		"DELETE /v1/kv/k\nRange: bytes=0-1":                                                       "Range",
		"POST /v1/transaction {" + set + "}\nIf-None-Match: *":                                    "precondition_failed",
		"POST /v1/access/token {\"name\":\"a\",\"right\":\"read\"}\nIdempotency-Key: a":           "Idempotency-Key",
		"POST /v1/mesh/call {\"function\":\"f\"}\nIdempotency-Key: a":                             "Idempotency-Key",
		"POST /v1/kv {\"items\":[" + strings.Repeat(`{"key":"a"},`, api.MaxBatch/api.ItemBytes+1): "too_large",
		`POST /v1/call/logmesh.put {"Key":"k","Value":"` + strings.Repeat("AAAA", 400_000) + `"}`: "too_large",
	} {
		got := exchange(t.Context(), s, request)
		require.Regexp(t, `^4(00|12|13) `, got, "%.200s", request)
		require.Contains(t, got, want, "%.200s", request)
	}
	require.Equal(t, before, exchange(t.Context(), s, "GET /v1/kv"))
}

// What clients add without a meaning, or write in another way with one meaning, is taken.
func TestHarmlessRequests(t *testing.T) {
	s := serverOf(machinetest.New())
	for _, request := range []string{
		`POST /v1/transaction {"If":null,"Set":[{"Key":"k","value_base64":[1,2],"for":null}],"delete":[]}`,
		"POST /v1/transaction \ufeff{}\r",
		"POST /v1/transaction \xff\xfe{\x00}\x00",
		`POST /v1/kv?timeout=5s&_=1 {"items":[{"key":"empty"},{"key":"\ud83d\ude00"}]}`,
		`POST /v1/call/logmesh.put {"Key":"k","Value":null}`,
		`POST /v1/tune?timeout=5s {"serve_rate":0}`,
		`POST /v1/access/token {"name":"a","right":"read","ephemeral":false}`,
		"POST /v1/leave\nIdempotency-Key: ",
		"GET /v1/kv/k?t=1&rand=2&1234&read=local&read=local\nIdempotency-Key: a\nIf-Modified-Since: 0\nRange: bytes=0-0",
		"GET /v1/status?nocache=1&timeout=1s\nIf-None-Match: \"x\"",
		"GET /livez?a;b x",
		"PUT /v1/kv/k v\nIf-Match: *\nIf-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT\nContent-Encoding: identity\nExpires: 0",
		"PUT /v1/kv/k v\nContent-Encoding: UTF-8\nLogmesh-Authorization: Bearer x\nTraceparent: 00",
		"GET /v1/kv?prefix=&keys_only=",
		"DELETE /v1/kv/k {}",
	} {
		require.Regexp(t, `^200 `, exchange(t.Context(), s, request), request)
	}
}

// A write with an id counts once, also through another node and after newer writes.
func TestRepeatedWritesOfKeys(t *testing.T) {
	h := machinetest.New()
	send := func(text string) string {
		got := exchange(t.Context(), serverOf(h), text)
		_, existed, _ := strings.Cut(got, `"existed":`)
		return strings.TrimSpace(got[:4] + strings.TrimRight(existed, "}\n"))
	}
	for i, c := range []struct{ request, want, value string }{
		{"PUT /v1/kv/k v", "200 false", "200 v"},
		{"PUT /v1/kv/k", "200 false", "200 "},
		{"PUT /v1/kv/k v\nIf-None-Match: *", "200 false", "200 v"},
		{"PUT /v1/kv/k v\nIf-Match: *", "412", "404"},
		{"DELETE /v1/kv/k", "200 false", "404"},
		{`POST /v1/kv {"items":[{"key":"k","value_base64":"dg=="}]}`, "200 false", "200 v"},
	} {
		request := fmt.Sprint(c.request, "\nIdempotency-Key: ", i)
		send("DELETE /v1/kv/k")
		require.Equal(t, c.want, send(request), request)
		require.True(t, strings.HasPrefix(exchange(t.Context(), serverOf(h), "GET /v1/kv/k"), c.value), request)
		require.Regexp(t, "^200", send(fmt.Sprint("PUT /v1/kv/k newer\nIdempotency-Key: newer", i)))
		require.Equal(t, c.want, send(request), request)
		require.Equal(t, "200 newer", exchange(t.Context(), serverOf(h), "GET /v1/kv/k"), request)
		for other := range i {
			require.Equal(t, "400", send(fmt.Sprint(c.request, "\nIdempotency-Key: ", other)), "the id of another request")
		}
	}
	require.Equal(t, "200 true", send("DELETE /v1/kv/k\nIdempotency-Key: last"))
	require.Equal(t, "200 true", send("DELETE /v1/kv/k\nIdempotency-Key: last"))
	require.Equal(t, "200 false", send("PUT /v1/kv/k "+strings.Repeat("v", api.MaxValue)+"\nIdempotency-Key: largest"))
}

// The argument of a function arrives with its numbers and names.
func TestArgumentOfAFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := new(meshtest.Network).Node(mesh.Peer{ID: "a"})
		echo := func(_ context.Context, b []byte) ([]byte, error) { return b, nil }
		go mesh.Function[[]byte, []byte]{Name: "f"}.Serve(t.Context(), node, echo) //nolint:errcheck // it ends with the test
		s := api.NewServer(api.Node{Network: node}, "127.0.0.1:1")
		const argument = `[18446744073709551617, -9223372036854775809, 9007199254740993, 1.5, {"$ref": 1}]`
		require.Contains(t, exchange(t.Context(), s, `POST /v1/mesh/call {"function":"f","argument":`+argument+`}`), strings.ReplaceAll(argument, `"`, `\"`))
	})
}

// A wrong request takes a small multiple of its size.
func TestMemoryOfWrongRequests(t *testing.T) {
	m := machine.New("m")
	machine.Define(m, "any", func(*machine.Tx, any) (int, error) { return 0, nil })
	s := serverOf(machinetest.New(m))
	s.LimitRoom(16 << 20)
	many := func(item string) string { return strings.Repeat(item+",", 1_000_000/(len(item)+1)) + item }
	for _, request := range []string{
		`POST /v1/kv {"items":[` + many("{}") + "]}",
		`POST /v1/transaction {"delete":[` + many(`""`) + "]}",
		`POST /v1/call/logmesh.put [` + many(`{"":0}`) + "]",
		`POST /v1/call/m.any [` + many(`{"":0}`) + "]",
		`GET /v1/table?machine=logmesh&table=kv&index=i&by=["` + strings.Repeat("0", 30000) + `1",1,1,1,1]`,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := exchange(t.Context(), s, request)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(16<<20), "%.60s: %s", request, got)
	}
}

// slowWriter takes the body of an answer when the test lets it.
type slowWriter struct {
	*httptest.ResponseRecorder
	taking chan<- struct{}
	let    <-chan struct{}
}

func (w slowWriter) Write(p []byte) (int, error) {
	if len(p) > 1000 {
		select {
		case w.taking <- struct{}{}:
		default:
		}
		<-w.let
	}
	return w.ResponseRecorder.Write(p)
}

// The node holds only as many large answers as it has room for. Small ones do not wait for them.
func TestRoomForAnswers(t *testing.T) {
	for _, path := range []string{"/v1/kv/large", "/v1/kv", "/v1/table?machine=logmesh&table=kv", "/v1/rows?machine=logmesh&table=kv"} {
		synctest.Test(t, func(t *testing.T) {
			s := serverOf(machinetest.New())
			s.LimitRoom(api.MaxValue)
			exchange(t.Context(), s, "PUT /v1/kv/large "+strings.Repeat("v", api.MaxValue))
			taking, let := make(chan struct{}, 3), make(chan struct{})
			var readers sync.WaitGroup
			for range cap(taking) {
				readers.Go(func() {
					w := slowWriter{httptest.NewRecorder(), taking, let}
					if s.ServeHTTP(w, requestOf(t.Context(), "GET "+path)); w.Body.Len() < api.MaxValue {
						t.Error(path, w.Body)
					}
				})
			}
			synctest.Wait()
			held, began := len(taking), time.Now()
			small := exchange(t.Context(), s, "PUT /v1/kv/small v")[:4] + exchange(t.Context(), s, "GET /v1/kv/small")
			close(let)
			readers.Wait()
			require.Equal(t, 1, held, path)
			require.Equal(t, "200 200 v", small)
			require.Zero(t, time.Since(began))
		})
	}
}

// No stored key or value breaks a page or a watch of its table.
func TestOddRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		odd := collections.NewMap[string, any](m, "odd")
		h := machinetest.New(m)
		var deep any
		for range 12_000 {
			deep = []any{deep}
		}
		zero := 0.0
		values := []any{deep, zero / zero, float32(1 / zero), "\xff\x00\n", map[string]any{"\xff": 1, "$int": "x"}, strings.Repeat("\x01", 300_000)}
		for i := range 100 {
			require.NoError(t, h.Update(t.Context(), func(tx *machine.Tx) error {
				if i < len(values) {
					odd.Set(tx, fmt.Sprint("\xff", i), values[i])
				} else {
					odd.Set(tx, fmt.Sprint(i, strings.Repeat("\x01", 20_000)), nil)
				}
				return nil
			}))
		}
		s := serverOf(h)
		rows := 0
		for after, more := "", true; more; {
			var page api.Records
			got := exchange(t.Context(), s, "GET /v1/table?machine=m&table=odd&after="+after)
			require.NoError(t, json.Unmarshal([]byte(got[4:]), &page))
			require.Less(t, len(got), 4<<20)
			rows, after, more = rows+len(page.Rows), page.Rows[len(page.Rows)-1].ID, page.More
		}
		require.Equal(t, 100, rows)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		events := transport.NewEventReader(strings.NewReader(exchange(ctx, s, "GET /v1/watch?machine=m&table=odd")[4:]), "")
		for range 1 + rows + 1 { // with reset and ready
			e, err := events.Next()
			require.NoError(t, err)
			require.True(t, json.Valid(e.Data), e.Name)
		}
	})
}

// deadlineWriter records the deadline for the body of its request.
type deadlineWriter struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (w *deadlineWriter) SetReadDeadline(t time.Time) error {
	w.deadline = t
	return nil
}

// A large body waits for room. It has no deadline meanwhile, because HTTP/2 could not extend one that has passed.
func TestRoomForBodies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var store apitest.Store
		begun, let := make(chan struct{}, 2), make(chan struct{})
		store.Before(func(context.Context, string, string) error { begun <- struct{}{}; <-let; return nil })
		s := api.NewServer(api.Node{Store: &store}, "127.0.0.1:1")
		s.LimitRoom(api.MaxValue)
		writers := []*deadlineWriter{{ResponseRecorder: httptest.NewRecorder()}, {ResponseRecorder: httptest.NewRecorder()}}
		for _, w := range writers {
			go s.ServeHTTP(w, requestOf(t.Context(), "PUT /v1/kv/k "+strings.Repeat("v", api.MaxValue)))
			synctest.Wait()
		}
		first, deadline := len(begun), writers[1].deadline
		close(let)
		synctest.Wait()
		require.Equal(t, []int{1, 2}, []int{first, len(begun)})
		require.Zero(t, deadline)
	})
}
