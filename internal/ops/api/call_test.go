package api_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// post sends a request to a new server of a group, as if each came through another node. It returns the answer without its
// index.
func post(t *testing.T, h machine.Host, path, id, body string) (int, string) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://127.0.0.1:1"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Idempotency-Key", id)
	w := httptest.NewRecorder()
	api.NewServer(api.Node{Tables: h}, "127.0.0.1:1").ServeHTTP(w, r)
	text, _, _ := strings.Cut(strings.TrimSpace(w.Body.String()), `,"index"`)
	return w.Code, text
}

// bank is a machine with a procedure that moves money.
func bank() machine.Host {
	type transfer struct {
		From, To string
		Amount   uint64
	}
	type balance struct {
		Left uint64
		At   time.Time
	}
	m := machine.New("bank")
	accounts := collections.NewMap[string, uint64](m, "accounts")
	machine.Define(m, "transfer", func(tx *machine.Tx, t transfer) (balance, error) {
		from, _ := accounts.Get(tx, t.From)
		to, _ := accounts.Get(tx, t.To)
		accounts.Set(tx, t.To, to+t.Amount)
		if from < t.Amount {
			return balance{}, fmt.Errorf("%s has only %d", t.From, from)
		}
		accounts.Set(tx, t.From, from-t.Amount)
		return balance{from - t.Amount, time.Unix(0, 0).UTC()}, nil
	})
	machine.Define(m, "reset", func(tx *machine.Tx, _ struct{}) (*int, error) {
		accounts.Clear(tx)
		accounts.Set(tx, "ada", 1<<60+100)
		return nil, nil
	})
	return machinetest.New(m)
}

func TestCall(t *testing.T) {
	h := bank()
	for i, c := range []struct {
		path, id, body string
		status         int
		want           string
	}{
		{"bank.reset", "", "", 200, `{"result":null`},
		{"bank.transfer", "", `{"From":"ada","To":"bob","Amount":100}`, 200, `{"result":{"At":"1970-01-01T00:00:00Z","Left":"1152921504606846976"}`},
		{"bank.transfer", "1", `{"From":"ada","To":"bob","Amount":"1152921504606846975"}`, 200, `{"result":{"At":"1970-01-01T00:00:00Z","Left":1}`},
		{"bank.transfer", "1", `{"Amount":1152921504606846975, "From":"ada","To":"bob"}`, 200, `{"result":{"At":"1970-01-01T00:00:00Z","Left":1}`},
		{"bank.transfer", "", `{"From":"ada","To":"bob","Amount":2}`, 422, `{"code":"rejected","error":"ada has only 1"}`},
		{"bank.transfer", "2", `{"From":"ada","To":"bob","Amount":2}`, 422, `{"code":"rejected","error":"ada has only 1"}`},
		{"bank.reset", "", "{}", 200, `{"result":null`},
		{"bank.transfer", "2", `{"From":"ada","To":"bob","Amount":2}`, 422, `{"code":"rejected","error":"ada has only 1"}`},
		{"bank.transfer", "1", `{"From":"ada","To":"bob","Amount":2}`, 400, `the Idempotency-Key \"1\" was used for another request`},
		{"bank.reset", "1", "", 400, `was used for another request`},
		{"bank.reset", "é", "", 400, `others than ASCII`},
		{"bank.reset", strings.Repeat("x", 201), "", 400, `more than 200`},
		{"bank.transfer", "", `{"from":"ada"}`, 400, `there is no field \"from\", only [\"Amount\" \"From\" \"To\"]`},
		{"bank.transfer", "", `{"Amount":-1}`, 400, `the body is no argument of bank.transfer`},
		{"bank.transfer", "", `{`, 400, `no JSON`},
		{"bank.transfer", "", `{"Amount":` + strings.Repeat("9", 1<<20) + `}`, 400, `at most 1000 digits`},
		{"bank.transfer", "", `{"$time":"9999-12-31T23:59:59-05:00"}`, 400, `the time`},
		{"collections.lock.take", "", `{}`, 403, `for members only`},
		{"logmesh.put", "", `{}`, 400, `the key is empty`},
		{"bank.nothing", "", `{}`, 422, `{"code":"type_unknown"`},
	} {
		status, got := post(t, h, "/v1/call/"+c.path, c.id, c.body)
		require.Equal(t, c.status, status, "%d: %s", i, got)
		require.Contains(t, got, c.want, "%d", i)
	}
}

func TestTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := machinetest.New()
		store := api.NewStore(h)
		state := func() (all string) {
			page, err := store.Scan(t.Context(), api.ScanQuery{})
			require.NoError(t, err)
			for _, item := range page.Items {
				all += item.Key + "=" + string(item.Value) + " "
			}
			return all
		}
		etag := func(value string) string { return strings.ReplaceAll(api.ETag([]byte(value)), `"`, `\"`) }
		body := func(format string, args ...any) string { // with 'text' for base64
			parts := strings.Split(fmt.Sprintf(format, args...), "'")
			for i := 1; i < len(parts); i += 2 {
				parts[i] = `"` + base64.StdEncoding.EncodeToString([]byte(parts[i])) + `"`
			}
			return strings.Join(parts, "")
		}
		const ok, no = 200, 412
		for _, c := range []struct {
			id, body string
			status   int
			want     string // the rows after it
		}{
			{"", body(`{"set":[{"key":"a","value_base64":'1'},{"key":"b","value_base64":''}]}`), ok, "a=1 b= "},
			{"", body(`{"if":[{"key":"a","exists":false}],"set":[{"key":"a","value_base64":'2'}]}`), no, "a=1 b= "},
			{"", body(`{"if":[{"key":"a","exists":true},{"key":"c","exists":false},{"key":"b","value_base64":''}],"set":[{"key":"a","value_base64":'2'}],"delete":["b","x"]}`), ok, "a=2 "},
			{"", body(`{"if":[{"key":"a","etag":"%s"},{"key":"a","value_base64":'1'}],"delete":["a"]}`, etag("2")), no, "a=2 "},
			{"", body(`{"if":[{"key":"a","etag":"%s"}],"delete":["a"]}`, etag("1")), no, "a=2 "},
			{"", body(`{"if":[{"key":"c","etag":"%s"}],"delete":["a"]}`, etag("")), no, "a=2 "},
			{"", body(`{"if":[{"key":"a","etag":"%s"}],"set":[{"key":"c","value_base64":'3',"for":"10m"}]}`, etag("2")), ok, "a=2 c=3 "},
			{"", `{"if":[{"key":"c","unchanged_since":8}],"delete":["a"]}`, no, "a=2 c=3 "},
			{"", `{"if":[{"key":"c","unchanged_since":9},{"key":"a","unchanged_since":5}],"delete":["b"]}`, ok, "a=2 c=3 "},
			{"", `{"if":[{"key":"a","unchanged_since":4}],"delete":["b"]}`, no, "a=2 c=3 "},
			{"", `{"if":[{"key":"a","unchanged_since":99999}],"delete":["a"]}`, no, "a=2 c=3 "},
			{"x", `{"if":[{"key":"c","exists":true}],"delete":["c"]}`, ok, "a=2 "},
			{"x", `{"if":[{"key":"c","exists":true}],"delete":["c"]}`, ok, "a=2 "},
			{"y", `{"if":[{"key":"c","exists":true}],"delete":["a"]}`, no, "a=2 "},
			{"", body(`{"set":[{"key":"c","value_base64":'3',"for":"10m"}]}`), ok, "a=2 c=3 "},
			{"y", `{"if":[{"key":"c","exists":true}],"delete":["a"]}`, no, "a=2 c=3 "}, // the first answer
			{"y", `{"if":[{"key":"c","exists":true}],"delete":["c"]}`, 400, "a=2 c=3 "},
			{"", `{"if":[{"key":"c"}]}`, 400, "a=2 c=3 "},
			{"", `{"if":[{"key":"c","exists":true,"etag":"x"}]}`, 400, "a=2 c=3 "},
			{"", `{"if":[{"key":"","exists":true}]}`, 400, "a=2 c=3 "},
			{"", `{"delete":["c","c"]}`, 400, "a=2 c=3 "},
			{"", `{"delete":[""]}`, 400, "a=2 c=3 "},
			{"", body(`{"set":[{"key":"c","value_base64":'3',"for":"-10m"}]}`), 400, "a=2 c=3 "},
			{"", body(`{"set":[{"key":"c","value_base64":'%s'}]}`, strings.Repeat("x", api.MaxBatch)), 413, "a=2 c=3 "},
			{"", `{}`, ok, "a=2 c=3 "},
		} {
			status, got := post(t, h, "/v1/transaction", c.id, c.body)
			require.Equal(t, c.status, status, "%.200s: %s", c.body, got)
			require.Equal(t, c.want, state(), "%.200s", c.body)
		}
		time.Sleep(10*time.Minute + time.Second)
		require.Equal(t, "a=2 ", state())
		time.Sleep(time.Hour)
		status, _ := post(t, h, "/v1/transaction", "x", `{"if":[{"key":"c","exists":true}],"delete":["c"]}`)
		require.Equal(t, no, status, "an answer is kept for an hour")
	})
}

func TestSelections(t *testing.T) {
	type place struct {
		Town  string
		Floor int
	}
	m := machine.New("m")
	homes := collections.NewMap[string, place](m, "homes")
	collections.NewIndex(homes, "place", func(_ string, p place) place { return p })
	collections.NewIndex(homes, "wide", func(_ string, p place) [7]int { return [7]int{6: p.Floor} })
	files := collections.NewQueue[[]byte](m, "files")
	h := machinetest.New(m)
	require.NoError(t, h.Update(t.Context(), func(tx *machine.Tx) error {
		homes.Set(tx, "", place{"Oslo", 1})
		homes.Set(tx, "ada", place{"Oslo", 2})
		files.Submit(tx, []byte{1}, tx.Now())
		return nil
	}))
	s := api.NewServer(api.Node{Tables: &gatedHost{h, &gate{logmesh.ErrNoLeader}}}, "127.0.0.1:1")
	for query, want := range map[string]string{
		"homes&key=":                          `"key":"","value":{"Town":"Oslo","Floor":1}}],"more":false`,
		`homes&index=place&by=["Oslo",1]`:     `"key":"","value":{"Town":"Oslo","Floor":1}}],"more":false`,
		`homes&index=place&by=["Oslo",3]`:     `"rows":[]`,
		`homes&index=wide&by=[0,0,0,0,0,0,2]`: `"key":"ada"`,
		"homes&of=[1,2]":                      "of has 2 keys",
		"homes&by=x":                          "go together",
		"homes&index=place&by=x&key=ada":      "in one way",
		"homes&from=a&key=ada":                "in one way",
		"homes&min_index=1":                   `"key":"ada"`,
		"homes&min_index=1000":                "no_leader", // the node lacks it, so it asks the leader
		"homes&min_index=x":                   "is no index",
		"files":                               `Z","Tries":0,"Value":"AQ=="}`,
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://127.0.0.1:1/v1/table?read=local&machine=m&table="+query, http.NoBody))
		require.Contains(t, w.Body.String(), want, query)
	}
}
