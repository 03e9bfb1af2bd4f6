package testnet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// Clients watch a table through three nodes, of which one after the other is killed. Each ends with the right rows.
func TestWatchers(t *testing.T) {
	longtest.Skip(t)
	t.Run("1000 watchers", func(t *testing.T) { testWatchers(t, 1000, 20) })
	t.Run("1000 changes", func(t *testing.T) { testWatchers(t, 20, 1000) })
}

func testWatchers(t *testing.T, watchers, changesPerSecond int) {
	const keys, maxMemory = 10, 200e6
	writers := max(20, changesPerSecond/10)
	var addrs []string
	sockets := t.TempDir()
	nodes := newGroup(t, 3, func(n *node, at int) {
		addrs = append(addrs, fmt.Sprintf("unix:%s/%d", sockets, at)) // the same after a restart
		n.Flags = append(n.Flags, "--http", addrs[at])
	})
	connect := func(i int) *client.Client {
		c, err := client.New(client.Config{Addrs: slices.Concat(addrs[i%3:], addrs[:i%3])})
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	}
	var watching, writing sync.WaitGroup
	defer watching.Wait()
	defer writing.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	const last = "~end" // behind all other keys
	var changes, connections atomic.Int64
	copies := make([]map[string][]byte, watchers)
	for i := range copies {
		c, rows := connect(i), map[string][]byte{}
		copies[i] = rows
		watching.Go(func() {
			for change, err := range client.KV().Watch(ctx, c) {
				if change.Kind == client.Ready {
					connections.Add(1)
				}
				if change.Apply(rows); !assert.NoError(t, err) || rows[last] != nil {
					return
				}
			}
		})
	}
	eventually(t, func() bool { return int(connections.Load()) >= watchers }, "all watch")

	var enough atomic.Bool
	written, began := make([]map[string][]byte, writers), time.Now()
	for w := range writers {
		c, rows := connect(w), map[string][]byte{}
		written[w] = rows
		writing.Go(func() {
			for n := 0; !enough.Load(); n++ {
				<-time.After(time.Until(began.Add(time.Duration(n*writers+w) * time.Second / time.Duration(changesPerSecond))))
				key := fmt.Sprint(w, "/", n%keys)
				rows[key] = fmt.Appendf(nil, "%0100d", n)
				op := client.Set(key, rows[key])
				if n%7 == 6 {
					op = client.Delete(key)
					delete(rows, key)
				}
				if changes.Add(1); !assert.NoError(t, c.Commit(ctx, op)) {
					return
				}
			}
		})
	}
	var most int64
	goOn := func() {
		until := changes.Load() + 3*int64(changesPerSecond)
		eventually(t, func() bool { return changes.Load() >= until }, "the changes go on")
		for _, n := range nodes {
			if n.running() {
				peak, _ := n.peak(t)
				most = max(most, peak)
			}
		}
	}
	for _, n := range nodes {
		goOn()
		n.kill()
		goOn()
		n.start()
		n.until("is back", online)
	}
	goOn()
	enough.Store(true)
	writing.Wait()
	t.Logf("%.0f changes a second; a node took %d MB at most", float64(changes.Load())/time.Since(began).Seconds(), most/1e6)
	require.Less(t, most, int64(maxMemory))

	want := map[string][]byte{last: {1}}
	require.NoError(t, connect(0).Put(ctx, last, want[last]))
	for _, rows := range written {
		maps.Copy(want, rows)
	}
	watching.Wait()
	for i, rows := range copies {
		require.Equal(t, want, rows, "watcher %d", i)
	}
}
