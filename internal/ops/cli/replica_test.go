package cli

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/status"
)

// planOf returns the plan of `run` with these flags on a directory.
func planOf(t *testing.T, dir string, flags ...string) (plan, error) {
	a := parsed(t, append([]string{"run", "--data", dir}, flags...), nil, "")
	a.err = io.Discard
	return a.plan(a.flags)
}

func TestReplicaSettings(t *testing.T) {
	const server = "/dns4/servers.example/tcp/4001/p2p/12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"
	ticket := logmesh.Ticket{Network: "local", Group: "main", Peers: []string{server}, Key: logmesh.NewKey()}.String()
	leaf, err := planOf(t, t.TempDir(), "--role", "replica", "--join", ticket, "--max-lag", "1d")
	require.NoError(t, err)
	require.True(t, leaf.node.Replica)
	require.Empty(t, leaf.node.Listen)
	require.Equal(t, 24*time.Hour, leaf.group.MaxLag)
	require.Equal(t, []string{server}, leaf.recorder.file.Settings["join"], "the next start has the addresses, and no secret")

	feeder, err := planOf(t, t.TempDir(), "--role", "replica", "--join", ticket, "--feed", "500")
	require.NoError(t, err)
	require.Equal(t, 500, feeder.group.Feed)
	require.NotEmpty(t, feeder.node.Listen)

	quiet, err := planOf(t, t.TempDir(), "--found", "--feed", "0")
	require.NoError(t, err)
	require.Equal(t, logmesh.NoFeed, quiet.group.Feed)

	usual, err := planOf(t, t.TempDir(), "--join", ticket)
	require.NoError(t, err)
	require.Zero(t, usual.group.Feed)
	require.Empty(t, usual.recorder.file.Settings, "a node without settings for replicas records none")

	for want, flags := range map[string][]string{
		"--found is not for a replica":    {"--role", "replica", "--found"},
		"--mdns is not for a replica":     {"--role", "replica", "--mdns"},
		"--max-lag is for --role replica": {"--found", "--max-lag", "10s"},
		"--feed is not for an observer":   {"--role", "observer", "--feed", "1"},
	} {
		_, err := planOf(t, t.TempDir(), flags...)
		require.ErrorContains(t, err, want)
	}
}

// The file of a member has the bytes that the releases write.
func TestMembershipFile(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, membership{Network: "local", Group: "main", Role: logmesh.RoleVoter}.write(dir))
	data, err := os.ReadFile(filepath.Join(dir, membershipFileName))
	require.NoError(t, err)
	require.JSONEq(t, `{"network":"local","group":"main","role":"voter"}`, string(data))
}

// A replica is looked at seldom, but often enough for the watchdog. A stale one is ready for the service manager, and alive.
func TestReplicaUnderManager(t *testing.T) {
	stale := logmesh.Status{Phase: logmesh.PhaseCatchingUp, Replica: &status.Replica{Loaded: true, Stale: true}, Alive: time.Now()}
	require.Equal(t, replicaEvery, followPause(stale, time.Hour, nil))
	require.Equal(t, 2*time.Second, followPause(stale, time.Hour, &notifier{watchdog: 8 * time.Second}))
	require.Equal(t, followLater, followPause(logmesh.Status{Phase: logmesh.PhaseOnline}, time.Hour, nil))

	var sent string
	n := &notifier{watchdog: time.Minute, send: func(text string) { sent = text }}
	n.see(stale, time.Now())
	require.Regexp(t, `^READY=1\nSTATUS=stale: .*\nWATCHDOG=1$`, sent)
}

// A change of the key waits for replicas with other keys, for absent ones, and for servers that do not list theirs.
func TestOtherKeys(t *testing.T) {
	s := logmesh.KeyStatus{Silent: []logmesh.PeerID{"server"}, Replicas: []status.ReplicaKeys{
		{Keys: []string{"new", "old"}, Count: 9000, Examples: []logmesh.PeerID{"a"}},
		{Keys: []string{"old"}, Count: 1000, Examples: []logmesh.PeerID{"b"}},
		{Count: 1, Examples: []logmesh.PeerID{"c"}},
	}}
	require.Equal(t, []string{"1,000 replicas (b, …)", "1 replica (c)", "the replicas of server"}, otherKeys(s, []string{"old", "new"}))
}
