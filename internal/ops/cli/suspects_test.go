package cli

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/config"
)

// misplaced returns secrets as users give them by mistake, each with a part that no output may have.
func misplaced() map[string]string {
	key, _ := hex.DecodeString("8f3ce1b7a94d02f6ffff5b7e19c0d48a6b2e73f50c9d81a4e6273bd95f08c14a")
	ticket := logmesh.Ticket{
		Network: "local", Group: "main", Key: key, Invitation: "web", Secret: key,
		Peers: []string{"/ip4/127.0.0.1/tcp/1/p2p/12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"},
	}.String()
	all := map[string]string{"htps://ada:hunter2/#@localhost:1": "hunter2"}
	for _, s := range []string{ticket, "lmtok_QZ7KD4MX2WJ5HT6RB3NVC4YLPA", base64.StdEncoding.EncodeToString(key), hex.EncodeToString(key)} {
		for _, form := range []string{s, `"` + s[7:len(s)-2] + `"`} {
			all[form] = s[len(s)-20 : len(s)-8]
		}
	}
	return all
}

// said returns all that a command prints.
func said(args ...string) string {
	var out strings.Builder
	start(args, strings.NewReader(""), &out, &out)
	return out.String()
}

// No output repeats a secret that stands in place of a command, an argument, or the value of any setting.
func TestMisplacedSecrets(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, variable := range []string{"HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(variable, dir)
	}
	file, nowhere := filepath.Join(dir, "settings.toml"), "unix:"+filepath.Join(dir, "none")
	for input, part := range misplaced() {
		for _, args := range [][]string{
			{input},
			{"run", input},
			{"kv", input},
			{"status", "--" + input},
			{"key", "status", "--node", nowhere, "--wait", input},
			{"status", "--node", nowhere, "--token-file", input},
			{"doctor", "--data", input},
			{"log", "stat", input},
		} {
			require.NotContains(t, said(args...), part, args)
		}
		for _, s := range (&app{out: io.Discard}).table().Settings {
			line := fmt.Sprintf("%s = %q", s.Name, input)
			if s.Kind() == config.Strings {
				line = fmt.Sprintf("%s = [%q]", s.Name, input)
			}
			require.NoError(t, os.WriteFile(file, []byte(line), 0o600))
			require.NotContains(t, said("config", "check", "--"+s.Name, input), part, s.Name)
			require.NotContains(t, said("config", "show", "--config", file), part, line)
			t.Setenv(s.Env("LOGMESH"), input)
			require.NotContains(t, said("config", "show", "--json"), part, s.Name)
			t.Setenv(s.Env("LOGMESH"), "")
		}
		require.NoError(t, os.WriteFile(file, []byte(input), 0o600))
		for _, flag := range []string{"--config", "--join-file", "--group-key"} {
			require.NotContains(t, said("config", "check", flag, file), part, flag)
		}
	}
}
