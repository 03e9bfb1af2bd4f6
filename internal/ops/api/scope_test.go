package api_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// scopes has the scope of the token lmtok_NAME. Each has the highest right, so that only its scope refuses a request.
var scopes = map[string]*logmesh.Scope{
	"oslo": {
		Tables: []string{"logmesh.kv", "shop.config", "shop.tills", "shop.stock", "shop.sales", "shop.numbers", "shop.later"},
		Prefix: "oslo/", Calls: []string{"shop.report"},
	},
	"bergen": {Tables: []string{"shop.config"}, Prefix: "bergen/", Calls: []string{"shop.report"}},
	"config": {Tables: []string{"shop.config"}},
	"caller": {Calls: []string{"shop.report"}},
	"full":   nil,
}

type scopedTokens struct {
	api.AccessControl // nil: a route that passes the scope panics
	gone              atomic.Bool
}

func (a *scopedTokens) CheckScopedToken(_ context.Context, secret string) (string, logmesh.Right, *logmesh.Scope, error) {
	name := strings.TrimPrefix(secret, "lmtok_")
	if scope, ok := scopes[name]; ok && !a.gone.Load() {
		return name, logmesh.RightOperate, scope, nil
	}
	return "", 0, nil, &logmesh.RefusedError{Reason: "the token is unknown"}
}

func (*scopedTokens) TokenRight(secret string) (string, logmesh.Right, bool) {
	return "full", logmesh.RightOperate, secret == "lmtok_full"
}

// anyToken is a group whose leader accepts each token.
type anyToken struct{ machine.Host }

func (h anyToken) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	return h.Host.Call(machinetest.WithCaller(ctx, machine.Caller{Right: logmesh.RightOperate}), procedure, argument)
}

// shops is a node that asks for no token. Each row outside the scope of oslo has "hidden" in its value.
type shops struct {
	t      *testing.T
	host   machine.Host
	server *api.Server
	gate   gate
	tokens scopedTokens
	config *collections.Map[string, string]
	m      *machine.Machine
}

// neighbours are keys around the prefix oslo/, in the order of the encoding.
var neighbours = []string{"", "bergen/a", "oslo", "oslo\x00/", "oslo.", "oslo0", "oslo0/a", "Oslo/a", "x/oslo/"}

// newShops returns the node. Its program may lack the machine shop, and so the function of the index.
func newShops(t *testing.T, runsShop bool) *shops {
	type till struct {
		Shop   string
		Number int
	}
	m := machine.New("shop")
	x := &shops{t: t, m: m, config: collections.NewMap[string, string](m, "config")}
	collections.NewIndex(x.config, "colour", func(_, v string) string { return strings.Fields(v)[0] })
	tills, numbers := collections.NewMap[till, string](m, "tills"), collections.NewMap[int, string](m, "numbers")
	wages, reports := collections.NewMap[string, string](m, "config2"), collections.NewCell[int](m, "reports")
	count := func(tx *machine.Tx, _ struct{}) (int, error) {
		n, _ := reports.Get(tx)
		reports.Set(tx, n+1)
		return n + 1, nil
	}
	machine.Define(m, "report", count)
	machine.Define(m, "report2", count)
	if x.host = machinetest.New(m); !runsShop {
		x.host = machinetest.New(machine.New("shop"))
	}
	x.write(func(tx *machine.Tx) {
		for _, key := range append([]string{"oslo/", "oslo/a", "oslo/b"}, neighbours...) {
			value := "red"
			if !strings.HasPrefix(key, "oslo/") {
				value = "red hidden"
			}
			x.config.Set(tx, key, value)
			tills.Set(tx, till{key, 1}, value)
			collections.NewMap[string, string](m, "stock", key).Set(tx, "oslo/tea", value)
			collections.NewList[string](m, "sales", key).Append(tx, value)
			kv.Set(tx, key, []byte(value), time.Hour)
		}
		x.config.Set(tx, "bergen/b", "blue hidden")
		numbers.Set(tx, 1, "hidden")
		wages.Set(tx, "oslo/a", "hidden")
	})
	gated := &gatedHost{anyToken{x.host}, &x.gate}
	x.server = api.NewServer(api.Node{
		Store: api.NewStore(gated), Tables: gated, Access: &x.tokens, Web: http.HandlerFunc(page),
		Status: func() logmesh.Status {
			return logmesh.Status{Phase: logmesh.PhaseOnline, Leader: "a", Unsettled: "hidden"}
		},
	}, "127.0.0.1:1")
	return x
}

func (x *shops) write(f func(*machine.Tx)) {
	require.NoError(x.t, x.host.Update(x.t.Context(), func(tx *machine.Tx) error { f(tx); return nil }))
}

// all returns all rows of the group.
func (x *shops) all() map[string]string {
	rows := map[string]string{}
	require.NoError(x.t, x.host.View(x.t.Context(), func(v machine.View) error {
		from, to := state.AllRows()
		machine.StateTx(v).Scan(from, to, false, func(key string, data []byte) bool { rows[key] = string(data); return true })
		return nil
	}))
	return rows
}

// ask sends a request as in requestOf with a token. It reads a stream for a second, so it needs virtual time.
func (x *shops) ask(token, request string) string {
	ctx, cancel := context.WithTimeout(x.t.Context(), time.Second)
	defer cancel()
	answer := exchange(ctx, x.server, request+"\nAuthorization: Bearer lmtok_"+token)
	if token != "full" && token != "config" {
		require.NotContains(x.t, answer, "hidden", request)
		require.NotContains(x.t, answer, base64.StdEncoding.EncodeToString([]byte("red hidden")), request)
	}
	return answer
}

var keyInJSON = regexp.MustCompile(`(?:"of":\[([^]]*)\],)?"key":(\{[^}]*\}|"[^"]*"|\d+)`)

// keysIn returns the keys of the rows in an answer, without quotes.
func keysIn(answer string) string {
	var keys []string
	for _, m := range keyInJSON.FindAllStringSubmatch(answer, -1) {
		keys = append(keys, strings.ReplaceAll(strings.TrimPrefix(m[1]+":"+m[2], ":"), `"`, ""))
	}
	return strings.Join(keys, " ")
}

// outside has requests outside the scope of oslo, for each operation that accepts a scope: what follows the route's fixed part.
func outside() map[string][]string {
	keys := []string{"bergen/a", "oslo", "oslo0", "Oslo/a", "x/oslo/", "oslo%00/", "%2Foslo/a", "missing"}
	selections := []string{
		"?machine=shop&table=config2", "?machine=shop&table=config2&key=oslo/a", "?machine=shop&table=missing", "?machine=shop&table=numbers",
		"?machine=shop&table=config&key=bergen/a", "?machine=shop&table=config&key=oslo", "?machine=shop&table=config&key=",
		"?machine=logmesh&table=answers", "?machine=logmesh.access&table=tokens", "?machine=collections&table=schemas",
	}
	ranges := append([]string{
		"?machine=shop&table=config&from=a", "?machine=shop&table=config&from=oslo", "?machine=shop&table=config&from=oslo0",
		"?machine=shop&table=config&to=oslo0/", "?machine=shop&table=config&to=c", "?machine=shop&table=config&from=oslo/&to=p",
		"?machine=logmesh&table=kv&key=bergen/a", "?machine=shop&table=numbers&key=1", "?machine=shop&table=config2&index=colour&by=red",
		`?machine=shop&table=tills&key={"Shop":"bergen/a","Number":1}`, `?machine=shop&table=tills&from={"Shop":"oslo","Number":1}`,
		`?machine=shop&table=stock&of=["bergen/a"]`, `?machine=shop&table=stock&of=["oslo"]&key=oslo/tea`, `?machine=shop&table=sales&of=["oslo0"]`,
	}, selections...)
	const inside, other = `{"key":"oslo/a","value_base64":"YQ=="}`, `{"key":"bergen/a","value_base64":"YQ=="}`
	var puts []string
	for _, key := range keys {
		puts = append(puts, key+" v", key+" v\nIf-None-Match: *", key+" v\nIdempotency-Key: 1")
	}
	return map[string][]string{
		"GET /v1/kv/{key}": append([]string{"bergen/a\nIf-None-Match: *"}, keys...), "PUT /v1/kv/{key}": puts, "DELETE /v1/kv/{key}": keys,
		"GET /v1/kv":  {"?prefix=bergen/", "?prefix=oslo", "?prefix=o&keys_only=true", "?prefix=b&lifetimes=true&read=local"},
		"POST /v1/kv": {` {"items":[` + other + `]}`, ` {"items":[` + inside + `,` + other + "]}\nIdempotency-Key: 1"},
		"POST /v1/transaction": {
			` {"set":[` + inside + `,` + other + `]}`, ` {"set":[` + inside + `],"delete":["oslo/b","bergen/a"]}`,
			` {"if":[{"key":"oslo/a","exists":true},{"key":"bergen/a","exists":true}],"set":[` + inside + `]}`,
			` {"if":[` + other + "]}\nIdempotency-Key: 1", ` {"if":[{"key":"bergen/a","unchanged_since":1}]}`, ` {"if":[{"key":"bergen/a","etag":"x"}]}`,
		},
		"POST /v1/call/{procedure}": {
			"shop.report2 {}", "shop.report2 {}\nIdempotency-Key: 1", "shop.repor {}", "shop.report/../shop.report2 {}", "Shop.report {}",
			`logmesh.put {"Key":"oslo/a","Value":"YQ=="}`, `logmesh.delete "bergen/a"`, "collections.lock.take {}",
		},
		"GET /v1/rows": selections, "GET /v1/table": ranges, "GET /v1/watch": ranges,
	}
}

// Each operation in the table of routes refuses a token outside its scope, and reads and changes nothing. A new route
// passes if it refuses each scope. A route that accepts one needs requests in outside, or a test of its answer.
func TestEachRouteObeysTheScope(t *testing.T) {
	answers := map[string]string{ // with a part of the answer, which ask has searched for hidden rows
		"GET /": "<!doctype html>", "GET /assets/{file}": "<!doctype html>", "GET /livez": "200 ok", "GET /readyz": "503 not ready",
		"GET /v1/openapi.json": `"/v1/call/shop.report"`, "POST /v1/watch/ticket": `201 {"ticket"`,
		"GET /v1/tables": `"tables":[{"machine":"shop","name":"config"},{"machine":"shop","name":"numbers"},` +
			`{"machine":"shop","name":"sales"},{"machine":"shop","name":"stock"},{"machine":"shop","name":"tills"}]`,
	}
	synctest.Test(t, func(t *testing.T) {
		x, requests := newShops(t, true), outside()
		before, operations := x.all(), api.Operations()
		require.Subset(t, operations, slices.Collect(maps.Keys(requests)))
		for _, operation := range operations {
			fixed, _, _ := strings.Cut(operation, "{")
			as := strings.Replace(operation, "HEAD", "GET", 1)
			if want, ok := answers[as]; ok {
				if answer := x.ask("oslo", fixed); as == operation {
					require.Contains(t, answer, want, operation)
				}
				continue
			}
			rests, accepts := requests[as]
			if !accepts {
				rests = []string{""}
			}
			for _, rest := range rests {
				answer := x.ask("oslo", fixed+rest)
				require.Contains(t, answer, `403 {"code":"denied"`, fixed+rest)
				require.Equal(t, !accepts, strings.Contains(answer, `may not use \"/`), "refused for its path: %s: %s", fixed+rest, answer)
				require.Contains(t, x.ask("caller", fixed+rest), `403 {"code":"denied"`, "without tables: %s", fixed+rest)
				require.Equal(t, before, x.all(), fixed+rest)
			}
		}
		for _, request := range []string{"GET /v1/kv", "GET /v1/kv/oslo/a", "POST /v1/transaction {}", "POST /v1/call/shop.report {}", "GET /v1/none"} {
			require.Contains(t, x.ask("config", request), `403 {"code":"denied"`, request)
		}
		require.Contains(t, x.ask("caller", "POST /v1/watch/ticket"), "403")
		require.Contains(t, x.ask("caller", "GET /v1/tables"), `"tables":[]`)
		require.NotContains(t, x.ask("oslo", "GET /v1/openapi.json"), "report2")
	})
}

// A request that names no rows gets those of the prefix. No cursor leads out of it.
func TestRowsOfAScope(t *testing.T) {
	id := func(key string) string {
		return base64.RawURLEncoding.EncodeToString([]byte("\x00\x00" + key + "\x00\x01"))
	}
	const all, config = "oslo/ oslo/a oslo/b", "machine=shop&table=config"
	selections := map[string]string{
		config: all, config + "&from=oslo/a": "oslo/a oslo/b", config + "&to=oslo/b": "oslo/ oslo/a", config + "&from=oslo/&to=oslo0": all,
		config + "&key=oslo/a": "oslo/a", config + "&key=oslo/c": "", config + "&index=colour&by=red": all, config + "&index=colour&by=blue": "",
		"machine=logmesh&table=kv": all, "machine=shop&table=later": "",
		"machine=shop&table=tills":                            "{Shop:oslo/,Number:1} {Shop:oslo/a,Number:1} {Shop:oslo/b,Number:1}",
		"machine=shop&table=stock":                            "oslo/:oslo/tea oslo/a:oslo/tea oslo/b:oslo/tea",
		`machine=shop&table=stock&of=["oslo/a"]&key=oslo/tea`: "oslo/a:oslo/tea",
		`machine=shop&table=sales&of=["oslo/b"]`:              "oslo/b:0",
	}
	requests := map[string]string{
		"/v1/kv": all, "/v1/kv?prefix=oslo/a": "oslo/a", "/v1/kv?after=a&lifetimes=true": all, "/v1/kv?after=oslo/b": "", "/v1/kv?after=oslo0": "",
		"/v1/rows?" + config + "&key=oslo/a": "oslo/a", "/v1/rows?machine=shop&table=later": "",
		"/v1/rows?machine=shop&table=stock": "oslo/, oslo/tea oslo/a, oslo/tea oslo/b, oslo/tea",
	}
	for selection, want := range selections {
		requests["/v1/table?"+selection], requests["/v1/watch?"+selection] = want, want
	}
	for _, path := range []string{"/v1/rows?" + config, "/v1/table?" + config, "/v1/table?" + config + "&index=colour&by=red"} {
		for after, want := range map[string]string{"a": all, "oslo/a": "oslo/b", "oslo/b": "", "oslo0": ""} {
			requests[path+"&after="+id(after)] = want
		}
		requests[path+"&limit=3"] = all
	}
	for _, runsShop := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			x := newShops(t, runsShop)
			for path, want := range requests {
				answer := x.ask("oslo", "GET "+path)
				require.True(t, strings.HasPrefix(answer, "200 "), "%s: %s", path, answer)
				require.Equal(t, want, keysIn(answer), path)
				require.NotContains(t, answer, `"more":true`, path)
			}
			require.Len(t, keyInJSON.FindAllString(x.ask("config", "GET /v1/table?"+config), -1), len(neighbours)+4, "without a prefix")

			// No answer tells whether an index has a value outside the prefix.
			for _, after := range []string{"", "!", "AQ"} {
				by := "GET /v1/table?" + config + "&index=colour&after=" + after + "&by="
				require.Equal(t, x.ask("oslo", by+"green"), x.ask("oslo", by+"blue"))
			}
		})
	}
}

// Watchers of one range share a feed only if they have the same prefix. A ticket has the scope of its token, and a stream ends with it.
func TestWatchWithAScope(t *testing.T) {
	for _, selection := range []string{"", "&index=colour&by=red"} {
		synctest.Test(t, func(t *testing.T) {
			x, watch := newShops(t, true), "GET /v1/watch?machine=shop&table=config"+selection
			ticket := func(token string) string {
				var answer api.WatchTicket
				require.NoError(t, json.Unmarshal([]byte(x.ask(token, "POST /v1/watch/ticket")[4:]), &answer))
				return "&ticket=" + answer.Ticket
			}
			require.Contains(t, exchange(t.Context(), x.server, "GET /v1/watch?machine=shop&table=config2"+ticket("oslo")), "403")

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			open := func(request string) (sent func() string, ended chan struct{}) {
				w, ended := httptest.NewRecorder(), make(chan struct{})
				go func() {
					defer close(ended)
					x.server.ServeHTTP(w, requestOf(ctx, request))
				}()
				synctest.Wait()
				return func() string { time.Sleep(time.Second); synctest.Wait(); return string(w.Body.Next(w.Body.Len())) }, ended
			}
			full, _ := open(watch + ticket("full"))
			oslo, ended := open(watch + ticket("oslo"))
			bergen, _ := open(watch + ticket("bergen"))
			later, refused := open("GET /v1/watch?machine=shop&table=later&key=bergen/a" + ticket("oslo"))
			first := oslo()
			require.Equal(t, "oslo/ oslo/a oslo/b", keysIn(first))
			full()
			bergen()

			x.write(func(tx *machine.Tx) {
				x.config.Set(tx, "bergen/c", "red hidden")
				x.config.Delete(tx, "oslo")
				x.config.Delete(tx, "oslo/a")
				x.config.Set(tx, "oslo/c", "red")
				collections.NewMap[string, string](x.m, "later").Set(tx, "bergen/a", "hidden")
			})
			require.Equal(t, "bergen/c oslo oslo/a oslo/c", keysIn(full()))
			require.Equal(t, "oslo/a oslo/c", keysIn(oslo()))
			require.Equal(t, "bergen/c", keysIn(bergen()))
			require.Empty(t, keysIn(later()), "the table had no rows when the watch began")
			<-refused
			last := regexp.MustCompile(`id: (\S+)\nevent: ready`).FindStringSubmatch(first)[1]
			require.Equal(t, "oslo/a oslo/c", keysIn(x.ask("oslo", watch+"\nLast-Event-ID: "+last)))

			x.tokens.gone.Store(true)
			x.write(func(tx *machine.Tx) { x.config.Set(tx, "oslo/d", "red") })
			<-ended
			require.Empty(t, oslo())
		})
	}
}

// A token with a scope repeats its own requests. It neither gets nor occupies the answers of others.
func TestAnswersOfAScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newShops(t, true)
		for range 2 {
			for i, token := range []string{"full", "oslo", "bergen"} {
				require.Contains(t, x.ask(token, "POST /v1/call/shop.report {}\nIdempotency-Key: 1"), fmt.Sprintf(`200 {"result":%d,`, i+1))
			}
		}
		require.Contains(t, x.ask("oslo", "PUT /v1/kv/oslo/c v\nIdempotency-Key: 1"), `the Idempotency-Key \"1\" was used`)
		require.Contains(t, x.ask("full", "DELETE /v1/kv/bergen/a\nIdempotency-Key: 2"), `"existed":true`)
		require.Contains(t, x.ask("oslo", "DELETE /v1/kv/bergen/a\nIdempotency-Key: 2"), "403")
		for _, write := range []string{
			"PUT /v1/kv/oslo/c v\nIdempotency-Key: 2", "DELETE /v1/kv/oslo/a", `POST /v1/kv {"items":[{"key":"oslo/d"}]}`,
			`POST /v1/transaction {"if":[{"key":"oslo/c","exists":true}],"delete":["oslo/b"]}`,
		} {
			require.Contains(t, x.ask("oslo", write), `200 {"index"`)
		}
		require.Equal(t, "oslo/ oslo/c oslo/d", keysIn(x.ask("oslo", "GET /v1/kv")))
	})
}

// A failure keeps its code, and loses the text that may name members, files or rows.
func TestFailuresOfAScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, cause := newShops(t, true), errors.New("hidden")
		for _, x.gate.err = range []error{
			cause, errors.Join(logmesh.ErrNoLeader, cause), errors.Join(logmesh.ErrClosed, cause), errors.Join(&logmesh.DiskFullError{}, cause),
			&logmesh.UnknownOutcomeError{Cause: cause},
		} {
			whole := x.ask("full", "PUT /v1/kv/oslo/a v")
			require.Contains(t, whole, "hidden")
			code, _, _ := strings.Cut(whole, `"error"`)
			require.Contains(t, x.ask("oslo", "PUT /v1/kv/oslo/a v"), code)
		}
	})
}

// A scope that is written wrongly makes no token. Otherwise that would have more than its maker meant.
func TestRequestForAScope(t *testing.T) {
	s := api.NewServer(api.Node{Access: &apitest.Access{}}, "127.0.0.1:1")
	for scope, want := range map[string]string{
		`{"tables":["a.b"],"prefix":"p"}`: "200", `null`: "400", `[]`: "400", `{"tables":["a.b"],"prefix":""}`: "400",
		`{"tables":["a.b"],"prefx":"p"}`: "400", `{"tables":["a.b"],"prefix":"p","prefix":"q"}`: "400", `{"tables":["a.b"],"prefix":null}`: "400",
	} {
		require.Equal(t, want, exchange(t.Context(), s, `POST /v1/access/token {"name":"a","right":"read","scope":`+scope+`}`)[:3], scope)
	}
	require.Contains(t, exchange(t.Context(), s, `POST /v1/access/invite {"name":"a","scope":{"tables":["a.b"]}}`), "does not take the field scope")
}
