package integration_test

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/mesh"
)

// records collects a JSON log.
type records struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (r *records) logger(level slog.Level) *slog.Logger {
	return slog.New(slog.NewJSONHandler(r, &slog.HandlerOptions{Level: level}))
}

func (r *records) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.buf.Write(p)
}

func (r *records) all(t *testing.T) (out []map[string]any) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, line := range strings.Split(strings.TrimSpace(r.buf.String()), "\n") {
		var m map[string]any
		require.NoError(t, json.Unmarshal([]byte(line), &m), line)
		require.LessOrEqual(t, strings.Count(line, `"subsystem":`), 1, line)
		out = append(out, m)
	}
	return out
}

// listed are the names in the first column of a table in docs/logs.md.
func listed(t *testing.T, section string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile("../../../docs/logs.md")
	require.NoError(t, err)
	_, rest, ok := strings.Cut(string(text), "## "+section)
	require.True(t, ok)
	rest, _, _ = strings.Cut(rest, "\n## ")
	out := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z0-9_]+)` \\|").FindAllStringSubmatch(rest, -1) {
		out[row[1]] = true
	}
	require.NotEmpty(t, out)
	return out
}

// The node's own log has the panics and the type errors of a program's functions.
func TestLogOfProgramsFaults(t *testing.T) {
	t.Parallel()
	var log records
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	n, err := logmesh.Open(ctx, logmesh.Config{Logger: log.logger(slog.LevelWarn)})
	require.NoError(t, err)
	m := machine.New("m")
	fail := machine.Define(m, "fail", func(*machine.Tx, int) (int, error) { panic("one") })
	jobs := collections.NewQueue[int](m, "jobs")
	g, err := n.Join(ctx, logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true}, m)
	require.NoError(t, err)
	_, err = fail.Call(ctx, g, 0)
	require.ErrorContains(t, err, "one")

	require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error { jobs.Add(tx, 1); return nil }))
	var all sync.WaitGroup
	work, stop := context.WithCancel(ctx)
	all.Go(func() {
		_ = jobs.Work(work, g, func(context.Context, collections.Job[int]) error { stop(); panic("two") })
	})

	f := mesh.Function[int, int]{Name: "f"}
	all.Go(func() { _ = f.Serve(ctx, g, func(context.Context, int) (int, error) { panic("three") }) })
	_, err = f.Call(ctx, g, 0)
	require.ErrorContains(t, err, "three")

	texts, err := mesh.Stream[string]{Name: "s"}.Produce(n)
	require.NoError(t, err)
	all.Go(func() {
		for range (mesh.Stream[int]{Name: "s"}).Consume(ctx, n) {
		}
	})
	require.Eventually(t, func() bool {
		require.NoError(t, texts.Send("four"))
		log.mu.Lock()
		defer log.mu.Unlock()
		return strings.Contains(log.buf.String(), "an item has another type")
	}, longtest.Patience, 20*time.Millisecond)
	<-work.Done()
	cancel()
	all.Wait()
	require.NoError(t, texts.Close())
	require.NoError(t, n.Close())
	seen := map[any]any{}
	for _, r := range log.all(t) {
		seen[r["msg"]] = r["subsystem"]
	}
	require.Subset(t, seen, map[any]any{
		"a procedure panicked": "replay", "the function for a job panicked": "replay",
		"a function panicked": "mesh", "an item has another type": "mesh",
	})
}

// All that nodes log while they found a group, write, catch up, lose a leader and
// leave names its subsystem, and has the keys that docs/logs.md lists. Libraries
// have their own.
func TestLogRecords(t *testing.T) {
	t.Parallel()
	var log records
	c := startCluster(&cluster{t: t, log: log.logger(slog.LevelDebug)}, 3)
	last := fill(t, c.group[c.leader()], 2000, 512)
	c.add()
	c.agree(last.Index)
	c.voters(3)
	lead := c.leader()
	c.stop(lead)
	c.put((lead+1)%3, "key", "value") // another leads
	c.start(lead)
	c.settle(4)

	subsystems, keys := listed(t, "Subsystems"), listed(t, "Keys")
	seen := map[string]bool{}
	done := 0
	for _, r := range log.all(t) {
		subsystem, _ := r["subsystem"].(string)
		require.True(t, subsystems[subsystem], "%v", r)
		seen[subsystem] = true
		if r["msg"] == "catch-up done" {
			done++
			require.Positive(t, r["entries"])
			require.Positive(t, r["peers"])
		}
		if subsystem == "gossip" || subsystem == "libp2p" {
			continue
		}
		delete(r, "node") // the test's own
		for key := range r {
			require.True(t, keys[key] || key == "time" || key == "level" || key == "msg", "the key %q in %v", key, r)
		}
		if subsystem == "catchup" || subsystem == "consensus" || subsystem == "group" {
			require.Equal(t, "main", r["group"], "%v", r)
		}
	}
	require.Positive(t, done)
	for _, subsystem := range []string{"catchup", "consensus", "group", "p2p"} {
		require.True(t, seen[subsystem], subsystem)
	}
}
