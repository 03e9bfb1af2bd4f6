package watch

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// brisk has short intervals for tests.
var brisk = Pace{Quiet: 200 * time.Millisecond, Timeout: time.Second, First: 20 * time.Millisecond, Last: 100 * time.Millisecond}

// follow returns the messages of a feed.
func follow(t *testing.T, addr string) <-chan any {
	c, err := api.NewClient(addr)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	told, done := make(chan any, 100), make(chan struct{})
	go func() {
		defer close(done)
		brisk.Feed(ctx, c, func(msg any) { told <- msg })
	}()
	t.Cleanup(func() {
		cancel()
		<-done
		c.Close()
	})
	return told
}

func picture() api.Picture { return api.Picture{Boot: "a1b2", Status: logmesh.Status{Term: 3}} }

// await returns the next message of a type.
func await[T any](t *testing.T, told <-chan any) T {
	t.Helper()
	deadline := time.After(longtest.Patience)
	for {
		select {
		case msg := <-told:
			if m, ok := msg.(T); ok {
				return m
			}
		case <-deadline:
			t.Fatalf("no %T", *new(T))
		}
	}
}

func TestFeed(t *testing.T) {
	p := picture()
	node := newFakeNode(t, p)
	told := follow(t, node.addr())
	require.Equal(t, p.Boot, await[Picture](t, told).Boot)
	p.Status.Term = 9
	node.show(p)
	require.EqualValues(t, 9, await[Picture](t, told).Status.Term)

	addr := node.addr()
	node.stop()
	require.Error(t, await[Away](t, told).Why)
	p.Boot = "other"
	node.listen(addr)
	node.show(p)
	require.Equal(t, "other", await[Picture](t, told).Boot)
}

// A silent node is asked whether it is there. If it does not answer, it counts as away,
// even if the connection is open.
func TestFeedOfASilentNode(t *testing.T) {
	node := newFakeNode(t, picture())
	told := follow(t, node.addr())
	await[Picture](t, told)
	await[Here](t, told)
	node.silence(true)
	require.ErrorContains(t, await[Away](t, told).Why, "did not answer")
	node.silence(false)
	await[Picture](t, told)
}
