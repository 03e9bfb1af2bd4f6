package cli

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// Two nodes on one machine need no flag for the API: the second takes a free port
// and says so. An address that the user chose is not replaced.
func TestAPIPort(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer other.Close()
	taken := other.Addr().String()
	var out strings.Builder
	a := &app{err: &out}
	l, err := a.listenAPI(plan{flags: runFlags{http: taken}, httpAny: true})
	require.NoError(t, err)
	defer l.Close()
	require.Contains(t, out.String(), taken+" is taken; the API is at http://"+l.Addr().String())
	_, err = a.listenAPI(plan{flags: runFlags{http: taken}})
	require.ErrorContains(t, err, "is taken")
}

// An API that other machines can reach asks for a token.
func TestAPIBeyondLoopbackAsksForAToken(t *testing.T) {
	a := &app{err: io.Discard}
	for addr, public := range map[string]bool{"0.0.0.0:0": true, "127.0.0.1:0": false, "unix:" + filepath.Join(t.TempDir(), "api"): false} {
		l, err := a.listenAPI(plan{flags: runFlags{http: addr}})
		require.NoError(t, err)
		require.Equal(t, public, isPublic(l), addr)
		require.NoError(t, l.Close())
	}
}

func TestPlanOfTickets(t *testing.T) {
	const peer = "/ip4/127.0.0.1/tcp/4001/p2p/12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"
	ticket := logmesh.Ticket{Network: "n", Group: "g", Peers: []string{peer}, Key: make([]byte, logmesh.GroupKeyBytes)}
	a := &app{data: t.TempDir()}
	p, err := a.plan(runFlags{role: "voter", priority: "normal", join: []string{ticket.String(), peer}})
	require.NoError(t, err)
	require.Equal(t, "n", p.node.Network)
	require.Equal(t, "g", p.group.Name)
	require.Equal(t, []string{ticket.String(), peer}, p.node.Peers)
	require.Equal(t, ticket.Key, p.group.Key)
	require.NoError(t, a.loadKeys(p))
	require.Equal(t, [][]byte{ticket.Key}, p.keys.keys)

	// A key file takes precedence over a ticket's key.
	p, err = a.plan(runFlags{role: "observer", priority: "normal", join: []string{ticket.String()}, groupKey: "file"})
	require.NoError(t, err)
	require.ErrorContains(t, a.loadKeys(p), "there is no file")

	p, err = a.plan(runFlags{role: "voter", priority: "normal", join: []string{peer}})
	require.NoError(t, err)
	require.Equal(t, logmesh.DefaultNetwork, p.node.Network)
	require.Equal(t, logmesh.DefaultGroup, p.group.Name)
}

// The line that joins never names the directory of the node that prints it.
func TestNextTo(t *testing.T) {
	for dir, want := range map[string]string{
		"/tmp/node1": "node2", "/tmp/node2": "node3", "n9": "n10", "/srv/logmesh": "node2", "/srv/2026": "node2",
		"/srv/n99999999999999999999": "node2",
	} {
		require.Equal(t, want, nextDirName(dir), dir)
	}
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "node2"), 0o700))
	require.Equal(t, "node3", nextDirName(filepath.Join(dir, "node1")), "node2 is in use")
}
