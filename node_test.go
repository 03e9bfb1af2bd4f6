package logmesh_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// A second node in a directory is warned, and leaves the first one's ports for the next start.
func TestSharedDirectory(t *testing.T) {
	dir := t.TempDir()
	start := func(group string) (n *logmesh.Node, log string) {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		t.Cleanup(func() { _ = file.Close() })
		n, err = logmesh.Open(t.Context(), logmesh.Config{Data: dir, Logger: slog.New(slog.NewTextHandler(file, nil))})
		require.NoError(t, err)
		text, err := os.ReadFile(file.Name())
		require.NoError(t, err)
		log = string(text)
		_, err = n.Join(t.Context(), logmesh.GroupConfig{Name: group, Key: logmesh.NewKey(), Found: true})
		require.NoError(t, err)
		return n, log
	}
	ports := func() string {
		data, err := os.ReadFile(filepath.Join(dir, "listen"))
		require.NoError(t, err)
		return string(data)
	}
	const warning = "another node has this directory open"
	first, log := start("a")
	require.NotContains(t, log, warning)
	old := ports()
	second, log := start("b")
	require.Contains(t, log, warning)
	require.Equal(t, old, ports())
	require.NoError(t, second.Close())
	require.NoError(t, first.Close())
	third, log := start("c")
	require.NotContains(t, log, warning)
	require.NoError(t, third.Close())
}

// A node that can neither found nor find its group says so, once.
func TestNoPeerIsLogged(t *testing.T) {
	dir, key := t.TempDir(), logmesh.NewKey()
	warnings := func(cfg logmesh.Config, found bool) int {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		defer file.Close()
		cfg.Logger = slog.New(slog.NewTextHandler(file, nil))
		n, err := logmesh.Open(t.Context(), cfg)
		require.NoError(t, err)
		_, err = n.Join(t.Context(), logmesh.GroupConfig{Key: key, Found: found})
		require.NoError(t, errors.Join(err, n.Close()))
		text, err := os.ReadFile(file.Name())
		require.NoError(t, err)
		return strings.Count(string(text), "no peer is configured")
	}
	require.Equal(t, 1, warnings(logmesh.Config{}, false))
	peer, err := logmesh.Open(t.Context(), logmesh.Config{})
	require.NoError(t, err)
	defer peer.Close()
	require.Zero(t, warnings(logmesh.Config{Peers: peer.Addrs()}, false))
	require.Zero(t, warnings(logmesh.Config{Data: dir}, true))
	require.Zero(t, warnings(logmesh.Config{Data: dir}, false), "a member starts again")
}

// Programs log the errors of Open. These do not repeat a ticket that is quoted, cut or in the wrong place.
func TestErrorsHaveNoTicket(t *testing.T) {
	ticket := logmesh.Ticket{
		Network: "local", Group: "main", Key: []byte("a group key of thirty-two bytes."),
		Peers: []string{"/ip4/127.0.0.1/tcp/1/p2p/12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"},
	}.String()
	for _, entry := range []string{`"` + ticket + `"`, "TICKET=" + ticket, ticket[3:], ticket[40:], ticket[:len(ticket)-1], "/" + ticket[40:]} {
		_, err := logmesh.Open(t.Context(), logmesh.Config{Peers: []string{entry}})
		require.Error(t, err)
		require.NotContains(t, err.Error(), ticket[len(ticket)-30:len(ticket)-15])
	}
}

func TestElectionTimeoutBounds(t *testing.T) {
	for timeout, valid := range map[time.Duration]bool{0: true, time.Second: true, time.Minute: true, -1: false, time.Second - 1: false, time.Minute + 1: false} {
		err := logmesh.GroupConfig{Key: logmesh.NewKey(), ElectionTimeout: timeout}.Validate()
		require.Equal(t, valid, err == nil, "%v: %v", timeout, err)
	}
}

func TestRelayWords(t *testing.T) {
	for _, word := range []string{"", "members", "all", "off"} {
		require.NoError(t, logmesh.Config{Relay: word}.Validate())
	}
	require.ErrorContains(t, logmesh.Config{Relay: "on"}.Validate(), "it must be members, all or off")
}
