package cli

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/config"
)

const deployDir = "../../../deploy"

// parsed returns the settings of `run` for the given words and variables, parsed by the
// real command line.
func parsed(t *testing.T, words, environ []string, path string) *app {
	t.Helper()
	a := &app{in: strings.NewReader(""), out: io.Discard, err: io.Discard}
	cmd, rest, err := a.root().Find(words)
	require.NoError(t, err)
	require.NoError(t, cmd.ParseFlags(rest))
	require.Empty(t, cmd.Flags().Args(), words)
	in := config.Input{Scope: forRun, Flags: cmd.Flags(), Environ: environ}
	if path != "" {
		in.File, err = config.ReadFile(path)
		require.NoError(t, err)
	}
	err = a.table().Load(in)
	require.NoError(t, err, words)
	return a
}

// compose has the parts of a compose file that the tests check.
type compose struct {
	Services map[string]struct {
		Image       string
		Command     []string
		Environment map[string]string
		Volumes     []string
		Restart     string
		ReadOnly    bool     `yaml:"read_only"`
		CapDrop     []string `yaml:"cap_drop"`
		Networks    map[string]struct {
			Address string `yaml:"ipv4_address"`
		}
	}
	Volumes  map[string]any
	Networks map[string]any
}

func TestCompose(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(deployDir, "compose.yaml"))
	require.NoError(t, err)
	var c compose
	require.NoError(t, yaml.Unmarshal(text, &c))
	require.Len(t, c.Services, 5)
	ticket := logmesh.Ticket{Network: "local", Group: "main", Peers: []string{
		"/ip4/172.30.61.11/tcp/4001/p2p/12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw",
	}, Key: make([]byte, logmesh.GroupKeyBytes)}
	founders, addresses := 0, map[string]bool{}
	for name, s := range c.Services {
		environ := imageEnv(t)
		for key, value := range s.Environment {
			require.Equal(t, "${"+key+":-}", value)
			environ = append(environ, key+"="+ticket.String())
		}
		a := parsed(t, s.Command, environ, "")
		require.Equal(t, "/data", a.data)
		require.NotEqual(t, a.flags.member.Found, len(a.flags.join) > 0, "%s founds the group, or joins it", name)
		if a.flags.member.Found {
			founders++
			require.Equal(t, 5, a.flags.member.Voters)
		}
		require.Equal(t, []string{name + ":/data"}, s.Volumes)
		require.Contains(t, c.Volumes, name)
		require.Equal(t, "unless-stopped", s.Restart, "it returns after a reboot")
		require.True(t, s.ReadOnly)
		require.Equal(t, []string{"ALL"}, s.CapDrop)
		for network, at := range s.Networks {
			require.Contains(t, c.Networks, network)
			addresses[at.Address] = true
		}
	}
	require.Equal(t, 1, founders)
	require.Len(t, addresses, 5, "each has an address of its own")
}

// instructions are a Dockerfile's, with continued lines put together.
func instructions(t *testing.T) (lines []string) {
	f, err := os.Open(filepath.Join(deployDir, "Dockerfile"))
	require.NoError(t, err)
	defer f.Close()
	open := false
	for scan := bufio.NewScanner(f); scan.Scan(); {
		line := scan.Text()
		if strings.HasPrefix(line, "#") || line == "" {
			continue
		}
		text, more := strings.CutSuffix(line, "\\")
		text = strings.TrimSpace(text)
		if open {
			lines[len(lines)-1] += " " + text
		} else {
			lines = append(lines, text)
		}
		open = more
	}
	return lines
}

// imageEnv is the environment that the image sets.
func imageEnv(t *testing.T) (environ []string) {
	for _, line := range instructions(t) {
		if vars, ok := strings.CutPrefix(line, "ENV "); ok {
			environ = append(environ, strings.Fields(vars)...)
		}
	}
	require.NotEmpty(t, environ)
	return environ
}

// TestDockerfile checks a few rules of hadolint, and that the commands in the file
// exist.
func TestDockerfile(t *testing.T) {
	lines := instructions(t)
	all := strings.Join(lines, "\n")
	stages := regexp.MustCompile(`(?m)^FROM (.*)$`).FindAllStringSubmatch(all, -1)
	require.Len(t, stages, 2)
	require.Equal(t, "scratch", stages[1][1])
	mod, err := os.ReadFile("../../../go.mod")
	require.NoError(t, err)
	toolchain := regexp.MustCompile(`(?m)^go (\S+)$`).FindStringSubmatch(string(mod))[1]
	require.Equal(t, "golang:"+toolchain+"-bookworm AS build", stages[0][1], "the image's Go is that of go.mod")
	require.Regexp(t, `CGO_ENABLED=0 go build -trimpath -ldflags .*main\.version=`, all)
	last := all[strings.LastIndex(all, "\nFROM "):]
	require.NotContains(t, last, "\nRUN ", "there is no shell in the image")
	require.Regexp(t, `(?m)^USER [1-9][0-9]*:[1-9][0-9]*$`, last, "a number, and not root's")
	require.NotContains(t, all, "\nADD ")
	for _, line := range regexp.MustCompile(`(?m)(?:^ENTRYPOINT|^CMD|^HEALTHCHECK.* CMD) (.*)$`).FindAllStringSubmatch(last, -1) {
		var words []string
		require.NoError(t, yaml.Unmarshal([]byte(line[1]), &words), "the form of a list: no shell is there")
		if words[0] == "/logmesh" {
			words = words[1:]
		}
		if len(words) > 0 {
			requireCommand(t, words)
		}
	}
	require.Equal(t, "/data", parsed(t, []string{"run"}, imageEnv(t), "").data)
}

// The build of the image gets all files of the program, and no secrets.
func TestDockerignore(t *testing.T) {
	rules, err := os.ReadFile("../../../.dockerignore")
	require.NoError(t, err)
	toRegexp := strings.NewReplacer(".", `\.`, "**/", "(.*/)?", "**", ".*", "*", "[^/]*")
	copied := func(path string) bool {
		is := true
		for rule := range strings.Lines(string(rules)) { // the last one that matches decides
			pattern, exception := strings.CutPrefix(strings.TrimSpace(rule), "!")
			if regexp.MustCompile("^" + toRegexp.Replace(pattern) + "$").MatchString(path) {
				is = exception
			}
		}
		return is
	}
	const format = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}{{range .EmbedFiles}}{{$.ImportPath}}/{{.}} {{end}}{{end}}`
	files, err := exec.Command("go", "list", "-deps", "-f", format, "../../../cmd/logmesh").Output()
	require.NoError(t, err)
	for _, file := range append(strings.Fields(string(files)), "go.mod", "go.sum") {
		require.True(t, copied(strings.TrimPrefix(file, "github.com/logmesh/logmesh/")), file)
	}
	for _, file := range []string{"deploy/.env", "group.key", "node1/identity.key", "shop.token", "group.backup", ".git/config"} {
		require.False(t, copied(file), file)
	}
}

// requireCommand checks that the program has a command with these words.
func requireCommand(t *testing.T, words []string) {
	t.Helper()
	a := &app{in: strings.NewReader(""), out: io.Discard, err: io.Discard}
	cmd, rest, err := a.root().Find(words)
	require.NoError(t, err)
	require.True(t, cmd.Runnable() && cmd.HasParent(), words)
	require.NoError(t, cmd.ParseFlags(rest))
}

// unit is a unit file's keys of all sections, each with its values.
func unit(t *testing.T) map[string][]string {
	text, err := os.ReadFile(filepath.Join(deployDir, "systemd/logmesh.service"))
	require.NoError(t, err)
	keys := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "[") {
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		require.True(t, ok, line)
		keys[key] = append(keys[key], value)
	}
	return keys
}

// TestUnit: the unit starts the program with valid settings, and restricts its rights.
func TestUnit(t *testing.T) {
	u := unit(t)
	start := strings.Fields(u["ExecStart"][0])
	require.Equal(t, "/usr/local/bin/logmesh", start[0])
	a := parsed(t, start[1:], nil, filepath.Join(deployDir, "systemd/config.toml"))
	require.Equal(t, "/var/lib/"+u["StateDirectory"][0], a.data)
	require.Equal(t, "/etc/"+u["ConfigurationDirectory"][0]+"/config.toml", a.config)
	require.Equal(t, "prod", a.flags.network)
	require.True(t, a.flags.member.Found)
	for key, want := range map[string]string{
		"Type": "notify", "Restart": "on-failure", "StartLimitIntervalSec": "0", "WantedBy": "multi-user.target", "RestartPreventExitStatus": "2 3", "User": "logmesh",
		"NoNewPrivileges": "yes", "ProtectSystem": "strict", "CapabilityBoundingSet": "", "ProtectHome": "yes",
	} {
		require.Equal(t, []string{want}, u[key], key)
	}
	require.Equal(t, []string{"@system-service", "~@privileged"}, u["SystemCallFilter"])
	require.Equal(t, 3, exitRemoved)
	users, err := os.ReadFile(filepath.Join(deployDir, "systemd/logmesh.sysusers.conf"))
	require.NoError(t, err)
	require.Contains(t, string(users), "\nu "+u["User"][0]+" ")
}
