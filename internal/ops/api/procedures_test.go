package api_test

import (
	"encoding/json"
	"maps"
	"math"
	mathbig "math/big"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

type (
	tree         map[string]tree
	paged[T any] struct{ Items []T }
	base         struct{ Till int8 }
	healthReport struct {
		base
		Load   float32 `json:"load,omitempty"`
		Bytes  uint64
		Offset int
		Port   uint16
		At     time.Time
		Addr   netip.Addr
		Photo  []byte
		Hash   [2]byte
		Pair   [2]bool
		Notes  map[int]string
		Big    *mathbig.Int
		Other  any
		Next   *healthReport
		Tree   tree
		Place  struct {
			_    struct{} `cbor:",toarray"`
			X    int32
			Name string
		}
		Secret string `cbor:"-"`
	}
)

func echo[T any](m *machine.Machine, name string) {
	machine.Define(m, name, func(_ *machine.Tx, x T) (T, error) { return x, nil })
}

// served returns the document of a node that runs machines.
func served(t *testing.T, h machine.Host) (doc map[string]any, text string) {
	text, ok := strings.CutPrefix(exchange(t.Context(), serverOf(h), "GET /v1/openapi.json"), "200 ")
	require.True(t, ok, text)
	require.NoError(t, json.Unmarshal([]byte(text), &doc))
	return doc, text
}

func at(v any, path ...string) map[string]any {
	for _, name := range path {
		v = v.(map[string]any)[name]
	}
	return v.(map[string]any)
}

// The document has the types of each procedure. The node takes what they describe, and its answers follow them.
func TestProceduresInTheDocument(t *testing.T) {
	m := machine.New("shop")
	echo[healthReport](m, "report")
	h := machinetest.New(m)
	doc, _ := served(t, h)
	op := at(doc, "paths", "/v1/call/shop.report", "post")
	require.Equal(t, "callShopReport", op["operationId"])
	require.Len(t, op["parameters"], 2)
	argument, answer := at(op, "requestBody", "content", "application/json", "schema"), at(op, "responses", "200", "content", "application/json", "schema")
	got, err := json.Marshal(resolve(doc, argument["$ref"].(string)))
	require.NoError(t, err)
	require.JSONEq(t, `{"type":"object","additionalProperties":false,"properties":{
		"Till":   {"type":"integer","format":"int32","minimum":-128,"maximum":127},
		"load":   {"type":"number","format":"float"},
		"Bytes":  {"type":"integer","format":"uint64","minimum":0},
		"Offset": {"type":"integer","format":"int64"},
		"Port":   {"type":"integer","format":"int64","minimum":0,"maximum":65535},
		"At":     {"type":"string","format":"date-time"},
		"Addr":   {"type":"string","format":"byte","contentEncoding":"base64"},
		"Photo":  {"type":"string","format":"byte","contentEncoding":"base64"},
		"Hash":   {"type":"string","format":"byte","contentEncoding":"base64"},
		"Pair":   {"type":"array","items":{"type":"boolean"},"minItems":2,"maxItems":2},
		"Notes":  {"type":"object","additionalProperties":{"type":"string"}},
		"Big":    {"anyOf":[{"type":"integer"},{"type":"null"}]},
		"Other":  {},
		"Next":   {"anyOf":[{"$ref":"#/components/schemas/ShopHealthReportInput"},{"type":"null"}]},
		"Tree":   {"$ref":"#/components/schemas/ShopTreeInput"},
		"Place":  {"type":"array","minItems":2,"maxItems":2,
		           "prefixItems":[{"type":"integer","format":"int32","minimum":-2147483648,"maximum":2147483647},{"type":"string"}]}}}`, string(got))

	follows := func(schema map[string]any, text string) string {
		var v any
		require.NoError(t, json.Unmarshal([]byte(text), &v), text)
		return violation(doc, schema, v, "body")
	}
	call := func(body string) string {
		return strings.TrimPrefix(exchange(t.Context(), serverOf(h), "POST /v1/call/shop.report "+body), "200 ")
	}
	for _, body := range []string{`{}`, `{"Till":-3,"load":0.5,"Bytes":9007199254740993,"At":"2026-01-02T03:04:05Z","Addr":"CgAAAQ==","Photo":"YQ==","Hash":"AQI=",` +
		`"Pair":[true,false],"Notes":{"1":"a"},"Big":7,"Other":[1,"a"],"Next":{"Next":null},"Tree":{"a":{"b":{}}},"Place":[1,"a"]}`} {
		require.Empty(t, follows(argument, body))
		require.Empty(t, follows(answer, call(body)))
	}
	for _, body := range []string{`{"Secret":"a"}`, `{"Load":1}`, `{"Port":-1}`, `{"Next":{"Pair":[1,2]}}`, `{"Tree":{"a":1}}`} {
		require.NotEmpty(t, follows(argument, body))
		require.Contains(t, call(body), "400 ")
	}
	converter, err := value.NewConverter(reflect.TypeFor[healthReport]())
	require.NoError(t, err)
	extreme, err := converter.Marshal(healthReport{
		Load: float32(math.Inf(-1)), Bytes: math.MaxUint64, Offset: math.MinInt, Big: new(mathbig.Int).Lsh(mathbig.NewInt(1), 100), Tree: tree{"a": nil},
	})
	require.NoError(t, err)
	require.Empty(t, follows(answer, call(string(extreme))))
	require.NotEmpty(t, follows(answer, `{"index":1,"result":{"Till":"1"}}`))
}

// Each name in the document is valid and its own, whatever the names of machines, procedures and types are.
func TestNamesInTheDocument(t *testing.T) {
	type base struct{ Other string }
	shop, odd := machine.New("shop"), machine.New("1 ü/{x}")
	echo[paged[base]](shop, "get-all")
	echo[paged[*healthReport]](shop, "get_all")
	echo[base](shop, "getAll")
	echo[struct{ A, B outerBase }](shop, "outer")
	echo[string](odd, "?")
	h := machinetest.New(shop, odd)
	doc, text := served(t, h)
	_, again := served(t, h)
	require.True(t, text == again, "the document is the same each time")

	fixed, ids := readDocument(t), map[string]string{}
	for path, methods := range at(doc, "paths") {
		if known, ok := at(fixed, "paths")[path]; ok {
			require.Equal(t, known, methods)
		} else {
			ids[path] = at(methods, "post")["operationId"].(string)
		}
	}
	require.Equal(t, map[string]string{
		"/v1/call/1%20%C3%BC%2F%7Bx%7D.%3F": "callX1X", "/v1/call/logmesh.delete": "callLogmeshDelete", "/v1/call/logmesh.put": "callLogmeshPut",
		"/v1/call/shop.get-all": "callShopGetAll", "/v1/call/shop.getAll": "callShopGetAll2", "/v1/call/shop.get_all": "callShopGetAll3",
		"/v1/call/shop.outer": "callShopOuter",
	}, ids)
	require.Contains(t, exchange(t.Context(), serverOf(h), `POST /v1/call/1%20%C3%BC%2F%7Bx%7D.%3F "a"`), `200 {"result":"a"`)

	schemas := at(doc, "components", "schemas")
	require.Subset(t, slices.Collect(maps.Keys(schemas)), []string{"ShopBaseInput", "ShopBaseInput2", "ShopPagedHealthReportOutput"})
	require.NotEqual(t, schemas["ShopBaseInput"], schemas["ShopBaseInput2"])
	for name := range schemas {
		require.Regexp(t, `^[A-Z][A-Za-z0-9]*$`, name)
	}
	for _, ref := range regexp.MustCompile(`"\$ref": "([^"]*)"`).FindAllStringSubmatch(text, -1) {
		require.NotEmpty(t, resolve(doc, ref[1]), ref[1])
	}
}

// outerBase has the name of another type in TestNamesInTheDocument.
type outerBase = base
