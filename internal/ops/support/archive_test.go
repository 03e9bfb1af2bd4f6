package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// unpack reads an archive.
func unpack(t *testing.T, data []byte) map[string]string {
	zip, err := gzip.NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	out := map[string]string{}
	for r := tar.NewReader(zip); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return out
		}
		require.NoError(t, err)
		content, err := io.ReadAll(r)
		require.NoError(t, err)
		out[h.Name] = string(content)
	}
}

// Files, values and the reasons for missing files all pass the function that removes secrets.
func TestArchiveHasNoSecrets(t *testing.T) {
	var file bytes.Buffer
	a := New(&file, "support", time.Unix(1e9, 0), strings.NewReplacer("s3cret", "(removed)").Replace)
	require.NoError(t, a.Add("log.txt", []byte("token s3cret"), nil))
	require.NoError(t, a.Add("status.json", map[string]string{"token": "s3cret", "phase": "online"}, nil))
	require.NoError(t, a.Add("peers.json", nil, errors.New("no node answers with s3cret")))
	require.NoError(t, a.Close())
	got := unpack(t, file.Bytes())
	require.Equal(t, "token (removed)", got["support/log.txt"])
	require.Equal(t, "{\n  \"phase\": \"online\",\n  \"token\": \"(removed)\"\n}\n", got["support/status.json"])
	require.Contains(t, got["support/README.txt"], "peers.json        missing: no node answers with (removed)\n")
	require.Len(t, got, 3)
}
