package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/text"
)

// What decode takes, it reads as package json does.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"if":[{"key":"a","exists":false},{"KEY":"\u00e9","etag":"x"}],"set":[{"key":"a","value_base64":"YQ==","for":"7d"}],"delete":["b"]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var got, want Transaction
		if decode(body, "", &got) != nil {
			return
		}
		body, err := text.Decode(body)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(body, &want))
		require.JSONEq(t, string(post("", want).body), string(post("", got).body))
	})
}
