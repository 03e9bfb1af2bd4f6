package api_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/api"
)

// The conditions follow RFC 9110, section 13, for every method. x is the tag of the
// present value, w is the same tag as a weak one, and o is another tag.
func TestConditions(t *testing.T) {
	x, o := api.ETag([]byte("v")), api.ETag([]byte("other"))
	w := "W/" + x
	for _, c := range []struct {
		match, none string // If-Match, If-None-Match; empty: not sent
		read, write int    // status if the key has the value
		absent      int    // status of PUT and DELETE if the key has no value
	}{
		{"", "", 200, 200, 200},
		{"*", "", 200, 200, 412},
		{x, "", 200, 200, 412},
		{o, "", 412, 412, 412},
		{w, "", 412, 412, 412}, // If-Match uses the strong comparison
		{o + ", " + x, "", 200, 200, 412},
		{`"a,b" ,, ` + x + " ,", "", 200, 200, 412},
		{"", "*", 304, 412, 200},
		{"", x, 304, 412, 200},
		{"", w, 304, 412, 200}, // If-None-Match uses the weak comparison
		{"", o, 200, 200, 200},
		{"", o + "," + w, 304, 412, 200},
		{o, x, 412, 412, 412}, // If-Match is checked first
		{x, x, 304, 412, 412},
		{x, o, 200, 200, 412},
		{"*", "*", 304, 412, 412},
		{x[1:], "", 400, 400, 400},
		{"", x[:9], 400, 400, 400},
		{"*, " + x, "", 400, 400, 400},
		{"", "w/" + x, 400, 400, 400},
		{x + " " + o, "", 400, 400, 400},
		{`"a b"`, "", 400, 400, 400},
		{",", "", 400, 400, 400},
	} {
		for _, method := range []string{"GET", "HEAD", "PUT", "DELETE"} {
			b := newBench(t)
			_, err := b.client.Put(t.Context(), "k", []byte("v"))
			require.NoError(t, err)
			var header []string
			if c.match != "" {
				header = append(header, "If-Match", c.match)
			}
			if c.none != "" {
				header = append(header, "If-None-Match", c.none)
			}
			writes, want := method == "PUT" || method == "DELETE", c.read
			if writes {
				want = c.write
			}
			value := map[string]string{"PUT": "new"}[method]
			status, body, _ := b.send(t, method, "/v1/kv/k", value, header...)
			require.Equal(t, want, status, "%s %v: %s", method, header, body)
			v, err := b.client.Get(t.Context(), "k", api.Strong)
			require.NoError(t, err)
			require.Equal(t, writes && want == 200, string(v.Data) != "v", "%s %v", method, header)
			if want = c.absent; !writes {
				want = map[bool]int{true: 400, false: 404}[c.read == 400] // without a value, GET ignores the conditions
			}
			status, body, _ = b.send(t, method, "/v1/kv/none", value, header...)
			require.Equal(t, want, status, "%s %v where nothing is: %s", method, header, body)
		}
	}
}

// A request that cannot be carried out exactly is refused.
func TestRequestsThatCannotBeHonoured(t *testing.T) {
	b := newBench(t)
	_, err := b.client.Put(t.Context(), "k", []byte("whole"))
	require.NoError(t, err)
	status, body, _ := b.send(t, "PUT", "/v1/kv/k", "par", "Content-Range", "bytes 0-2/5")
	require.Equal(t, 400, status, body)
	v, err := b.client.Get(t.Context(), "k", api.Strong)
	require.NoError(t, err)
	require.Equal(t, "whole", string(v.Data))

	status, body, _ = b.send(t, "POST", "/v1/tune", `{"serve_rate":1}`, "Content-Type", "application/json", "If-Match", `"x"`)
	require.Equal(t, 412, status, body)
	require.Equal(t, int64(-1), b.rate)
}

// Several lines of a header form one list.
func TestConditionsInSeveralLines(t *testing.T) {
	b := newBench(t)
	_, err := b.client.Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err)
	status, body, _ := b.send(t, "PUT", "/v1/kv/k", "new", "If-Match", `"a"`, "If-Match", api.ETag([]byte("v")))
	require.Equal(t, 200, status, body)
}

// If another write happens meanwhile and the condition still holds, the request
// succeeds.
func TestConditionsAgainstOtherWrites(t *testing.T) {
	b := newBench(t)
	_, err := b.client.Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err)
	writes := 0
	b.store.Before(func(ctx context.Context, method, key string) error {
		if method != "swap" {
			return nil
		}
		writes++
		_, err := b.store.Put(ctx, key, []byte{byte(writes)})
		return err
	})
	status, body, _ := b.send(t, "PUT", "/v1/kv/k", "new", "If-Match", "*")
	require.Equal(t, 200, status, body)
	require.Equal(t, 1, writes, "the request is not tried again")
	status, _, _ = b.send(t, "PUT", "/v1/kv/k", "newer", "If-Match", api.ETag([]byte("new")))
	require.Equal(t, 412, status)
}
