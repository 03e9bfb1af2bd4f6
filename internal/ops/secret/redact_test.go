package secret

import (
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRedact(t *testing.T) {
	key := base64.StdEncoding.EncodeToString([]byte("a group key of 32 bytes: \xff\xfe\xfd\xfb?>~"))
	for text, want := range map[string]string{
		`join "logmesh1:owFlbG9_-jYWw" now`: `join "logmesh1:(removed)" now`,
		`{"path":"/x/lmtok_ABC234"}`:        `{"path":"/x/lmtok_(removed)"}`,
		"Authorization: Bearer abcdef":      "Authorization: Bearer (removed)",
		"there is no " + key + ".":          "there is no (removed).",
	} {
		require.Equal(t, want, Redact(text))
	}
	for _, text := range []string{"--join logmesh1:…", "the header Authorization: Bearer TOKEN;", "peer=" + peer + " root=" + hex.EncodeToString(make([]byte, 32))} {
		require.Equal(t, text, Redact(text))
	}
}

const peer = "12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"

func TestAddedSecret(t *testing.T) {
	key, token := []byte("a group key of 32 bytes: \xff\xfe\xfd\xfb?>~"), `s3cret-<token>-of-the-"api"`
	var r Redactor
	r.Add(key)
	r.Add([]byte(token))
	r.Add([]byte("a")) // too short for a secret
	for _, secret := range []string{
		base64.RawStdEncoding.EncodeToString(key), base64.RawURLEncoding.EncodeToString(key), hex.EncodeToString(key), hex.EncodeToString(key)[7:30],
		token, `s3cret-\u003ctoken\u003e-of-the-\"api\"`,
	} {
		require.Equal(t, "a banana [(removed)]", r.Text("a banana ["+secret+"]"))
	}
}

// Keys and tokens in all usual encodings are suspects, also if they are cut or in quotes.
func TestSuspects(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	for range 200 {
		key := make([]byte, 32)
		_, _ = random.Read(key)
		for _, text := range []string{
			base64.RawStdEncoding.EncodeToString(key), base64.RawURLEncoding.EncodeToString(key), hex.EncodeToString(key),
			base32.StdEncoding.EncodeToString(key)[:26],
		} {
			for _, input := range []string{text, text[1:], `"` + text + `"`, "--key=" + text} {
				var r Redactor
				r.Suspect(input)
				require.NotContains(t, r.Text(fmt.Sprintf("%q %s", input, filepath.Join("/srv", input))), text[5:20])
			}
		}
	}
}

func TestPasswordsAreSuspects(t *testing.T) {
	for _, input := range []string{"https://ada:pw@host/x", "ada:pw@host", "htps://ada:p/w#\"pw@host:x", "--node=https://ada:pw@pw@host", "https://ada:pw\n@host"} {
		var r Redactor
		r.Suspect(input)
		got := r.Text(fmt.Sprintf("%s %[1]q", input))
		require.NotContains(t, got, "pw")
		require.Contains(t, got, "host")
	}
}

func TestOrdinaryInputIsNoSuspect(t *testing.T) {
	existing := filepath.Join(t.TempDir(), "0123456789abcdef0123456789abcdef")
	require.NoError(t, os.Mkdir(existing, 0o700))
	for _, input := range []string{
		"/ip4/127.0.0.1/tcp/4001/p2p/" + peer, "/dns4/logmesh-0.logmesh.default.svc/udp/4001/quic-v1", peer[:30], existing + "/node1",
		"/Volumes/AdaLovelace/Library/ApplicationSupport/logmesh", "https://ops.example:8443/logmesh", "unix:@abstract", "nightly-2026-12-24T03-00-00Z.backup",
		"/run/secrets/logmesh/api-token", "production-group-of-2026.key",
	} {
		var r Redactor
		r.Suspect(input)
		require.Equal(t, input, r.Text(input))
	}
}

// A token that a person has chosen does not look random. In place of its file it is still not repeated.
func TestSuspectFile(t *testing.T) {
	dir := t.TempDir()
	for input, want := range map[string]string{
		"correct-horse-battery": Removed, dir + "/correct-horse-battery": dir + "/" + Removed, "ada:my password": Removed,
		"token": "token", "/none/secrets/logmesh/api-token": "/none/secrets/logmesh/api-token", "Production of 2026.key": "Production of 2026.key",
	} {
		var r Redactor
		r.SuspectFile(input)
		require.Equal(t, want, r.Text(input))
	}
}
