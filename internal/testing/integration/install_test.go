package integration_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// replacements records the indexes of the states that a node installed.
type replacements struct {
	slog.Handler
	index *atomic.Uint64
}

func (r replacements) Handle(_ context.Context, m slog.Record) error {
	if m.Message == "the state was replaced by a checkpoint of the other members" {
		m.Attrs(func(a slog.Attr) bool {
			r.index.Store(a.Value.Uint64())
			return false
		})
	}
	return nil
}

func (r replacements) Enabled(context.Context, slog.Level) bool { return true }
func (r replacements) WithAttrs([]slog.Attr) slog.Handler       { return r }
func (r replacements) WithGroup(string) slog.Handler            { return r }

// A member lacks more log than the state has, and so fetches the state. Raft brings it the entries at the same
// time, and is faster. The state that then arrives is old: the member must not go back to it.
func TestStateNeverGoesBack(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	installed := new(atomic.Uint64)
	c := startCluster(&cluster{t: t, log: slog.New(replacements{slog.DiscardHandler, installed})}, 3)
	c.voters(3)
	write := func(n int) {
		for i := range n {
			value := make([]byte, 1_000_000)
			copy(value, fmt.Sprint(i))
			_, err := kv.Put(testContext(t), c.group[c.leader()], fmt.Sprintf("key/%d", i%8), value)
			require.NoError(t, err)
		}
	}
	write(8)
	away := c.followers()[0]
	c.stop(away)
	write(120)
	for _, g := range c.group {
		if g != nil {
			g.SetServeRate(1 << 20) // of catch-up, not of Raft
		}
	}
	c.start(away)
	newest, receives := codec.Index(0), false
	for end := time.Now().Add(longtest.Patience); time.Now().Before(end); {
		_, err := kv.Put(testContext(t), c.group[c.leader()], "tick", []byte("x"))
		require.NoError(t, err)
		if at := codec.Index(installed.Load()); at != 0 {
			require.GreaterOrEqual(t, at, newest, "this node had applied more when it installed an older state")
			return
		}
		st := c.group[away].Status()
		newest = st.Applied
		if now := st.Sync != nil && st.Sync.State != 0; receives && !now {
			return // Raft was faster, and the state was not needed
		} else if now {
			receives = true
		}
	}
	t.Fatal("the node did not catch up")
}

// A node receives the state slowly. Meanwhile the members are compared. That must not disturb the transfer.
func TestVerifyWhileStateIsSent(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := pruned(t, 3)
	for i := range 30 {
		c.put(i%3, fmt.Sprint("big", i), string(make([]byte, 500_000)))
	}
	for _, g := range c.group {
		g.SetServeRate(1 << 20)
	}
	c.add()
	joiner := c.group[3]
	most := func() (done, needed uint64) {
		if s := joiner.Status().Sync; s != nil && s.State != 0 {
			return s.Done, s.Needed
		}
		return 0, 1
	}
	require.Eventually(t, func() bool { done, needed := most(); return done > needed/2 }, longtest.Patience, 20*time.Millisecond)
	before, _ := most()
	c.put(0, "more", "x")
	_, err := c.group[0].Verify(testContext(t))
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		done, _ := most()
		require.True(t, done >= before || joiner.Status().Applied > 0, "the transfer began again")
		return joiner.Status().Applied > 0
	}, longtest.Patience, 20*time.Millisecond)
}
