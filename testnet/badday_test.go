package testnet

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/testing/built"
	"github.com/logmesh/logmesh/testnet/network"
)

// shop is clients that write all the time, through any node, and do not know about faults.
type shop struct {
	mu    sync.Mutex
	acked map[string]time.Time
}

func (s *shop) write(ctx context.Context, c *client.Client, name int) {
	value := []byte(strings.Repeat("x", 2000))
	for i := 0; ctx.Err() == nil; i++ {
		key := fmt.Sprintf("%d/%06d", name, i)
		if c.Put(ctx, key, value) == nil {
			s.mu.Lock()
			s.acked[key] = time.Now()
			s.mu.Unlock()
		}
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// between returns the keys whose writes were acknowledged between two times.
func (s *shop) between(from, to time.Time) (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, at := range s.acked {
		if at.After(from) && at.Before(to) {
			keys = append(keys, key)
		}
	}
	return keys
}

// awaits waits until the clients have written some keys since a time.
func (s *shop) awaits(t *testing.T, since time.Time) {
	t.Helper()
	eventually(t, func() bool { return len(s.between(since, time.Now())) >= 200 }, "the clients write")
}

// restrictedGroup makes three voters of a first node, which runs, and two empty ones.
func restrictedGroup(t *testing.T, nodes []*node) {
	nodes[0].until("leads", online)
	_, err := nodes[0].API().ChangeAccess(t.Context(), "restrict", api.AccessRequest{})
	require.NoError(t, err)
	secret, err := nodes[0].API().NewSecret(t.Context(), "invite", api.AccessRequest{Name: "voters", Right: logmesh.RightOperate, Nodes: 2})
	require.NoError(t, err)
	for _, n := range nodes[1:] {
		n.start("--join", secret.Ticket)
	}
	for _, n := range nodes {
		n.until("votes", func(s logmesh.Status) bool { return online(s) && network.Voters(s) == 3 })
	}
}

func requireKeys(t *testing.T, n *node, keys []string) {
	t.Helper()
	found := map[string]bool{}
	for q, more := (api.ScanQuery{KeysOnly: true, Limit: api.MaxPage, Read: api.Strong}), true; more; {
		page, err := n.API().Scan(t.Context(), q)
		require.NoError(t, err)
		for _, item := range page.Items {
			found[item.Key], q.After = true, item.Key
		}
		more = page.More
	}
	for _, key := range keys {
		require.True(t, found[key], "%s lacks %s, one of %d acknowledged keys", n.Name(), key, len(keys))
	}
}

// killRestore begins a restore, and kills it when its directory has changed some times. It returns true if the restore has
// ended before that.
func killRestore(t *testing.T, args []string, dir string, changes int) (ended bool) {
	cmd := exec.CommandContext(t.Context(), built.Program(t), args...)
	require.NoError(t, cmd.Start())
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	list := func() string {
		var names []string
		for _, pattern := range []string{"*", "*/*", "*/*/*"} {
			more, _ := filepath.Glob(filepath.Join(dir, "groups", "main", pattern))
			names = append(names, more...)
		}
		return strings.Join(names, " ")
	}
	for last := list(); changes > 0; {
		select {
		case err := <-done:
			require.NoError(t, err)
			return true
		default:
		}
		if now := list(); now != last {
			last, changes = now, changes-1
		}
	}
	_ = cmd.Process.Kill() // it may have ended
	return <-done == nil
}

// P10: a restricted group under writes makes its backups. All its disks are lost. The restore is killed at random points and
// repeated. The clients go on with their token, and all that was acknowledged before the last backup began is there.
func TestBadDay(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Log("seed", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	key, backups, sockets := keyFile(t), t.TempDir(), t.TempDir()
	var addrs []string
	nodes := make([]*node, 3)
	for i := range nodes {
		addrs = append(addrs, "unix:"+filepath.Join(sockets, fmt.Sprint(i)))
		nodes[i] = newNode(t, string(rune('a'+i)), "--group-key", key, "--http", addrs[i])
	}
	first, copier := nodes[0], nodes[2]
	first.Flags = append(first.Flags, "--found") // as a service has it
	copier.Flags = append(copier.Flags, "--backup-dir", backups, "--backup-every", "1s", "--backup-keep", "3")
	first.start()
	restrictedGroup(t, nodes)
	secret, err := first.API().NewSecret(t.Context(), "token", api.AccessRequest{Name: "shop", Right: logmesh.RightWrite})
	require.NoError(t, err)
	c, err := client.New(client.Config{Addrs: addrs, Token: secret.Token})
	require.NoError(t, err)

	s := &shop{acked: map[string]time.Time{}}
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for name := range 4 {
		writers.Go(func() { s.write(ctx, c, name) })
	}
	s.awaits(t, time.Time{})
	busy := time.Now()
	copier.until("has made a backup of these writes", func(st logmesh.Status) bool {
		return st.Backups.Last != "" && st.Backups.Age < time.Since(busy)-time.Second
	})

	for _, n := range nodes {
		n.kill()
		require.NoError(t, os.RemoveAll(n.Dir))
	}
	files, err := filepath.Glob(filepath.Join(backups, "main-*"))
	require.NoError(t, err)
	newest, err := os.Open(files[len(files)-1])
	require.NoError(t, err)
	defer newest.Close()
	backup, err := logmesh.ReadBackup(newest)
	require.NoError(t, err)
	safe := s.between(time.Time{}, backup.Time)
	require.GreaterOrEqual(t, len(safe), 200)

	restore, kills := []string{"restore", newest.Name(), "--data", first.Dir, "--keep-tokens"}, 0
	for ; kills < 12 && !killRestore(t, restore, first.Dir, 1+dice.IntN(3+4*kills)); kills++ {
		if _, err := os.Stat(filepath.Join(first.Dir, "groups", "main", "RESTORING")); err == nil {
			require.Equal(t, 1, first.launch().ends(t))
			require.Contains(t, first.Tail(2), "run `logmesh restore` again")
		}
	}
	t.Log("killed restores:", kills)
	out, exit := run(t, restore...)
	require.Zero(t, exit, out)
	require.Contains(t, out, "these tickets end: voters")

	back := time.Now()
	first.start()
	restrictedGroup(t, nodes)
	s.awaits(t, time.Now())
	stop()
	writers.Wait()
	for _, n := range nodes {
		requireKeys(t, n, append(safe, s.between(back, time.Now())...))
	}
	out, exit = run(t, "verify", "--data", first.Dir)
	require.Zero(t, exit, out)
	for _, file := range files[max(0, len(files)-3):] {
		require.FileExists(t, file, "the new log's backups replace none of the old one")
	}
}
