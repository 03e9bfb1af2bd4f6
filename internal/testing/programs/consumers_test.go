package programs

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/mesh"
)

// A producer waits for nodes with a tag. A tag counts also if it comes after the connection, and a node counts once. The
// first item after the wait reaches all consumers.
func TestConsumersWithTag(t *testing.T) {
	onNetworks(t, func(t *testing.T, w *world) {
		stream := mesh.Stream[int]{Name: "numbers"}
		a, early, late := w.node("a", 0), w.node("early", 0, "eu", "till"), w.node("late", 0, "eu")
		p, err := stream.Produce(a)
		require.NoError(t, err)
		wait := func(n int, tag string) ([]mesh.Peer, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return p.ConsumersWithTag(ctx, n, tag)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		got := make(chan int, 3)
		for _, h := range []*member{early, early, late} {
			wg.Go(func() {
				for item := range stream.Consume(ctx, h) {
					got <- item.Value
				}
			})
		}
		peers, err := wait(2, "till")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Len(t, peers, 1)
		require.Equal(t, "early", w.name(peers[0].ID))

		time.AfterFunc(time.Second, func() { late.setTags("till") })
		peers, err = wait(2, "till")
		require.NoError(t, err)
		require.Len(t, peers, 2)
		require.NoError(t, p.Send(7))
		require.Equal(t, []int{7, 7, 7}, []int{<-got, <-got, <-got})

		early.setTags()
		w.spread()
		peers, err = wait(0, "eu")
		require.NoError(t, err)
		require.Empty(t, peers, "both have given the tag up")

		time.AfterFunc(time.Second, func() { _ = p.Close() })
		_, err = wait(2, "till")
		require.ErrorContains(t, err, "the Producer is closed")
	})
}

// The wait ends with the node.
func TestConsumersOfClosedNode(t *testing.T) {
	onNetworks(t, func(t *testing.T, w *world) {
		a := w.node("a", 0)
		p, err := prices.Produce(a)
		require.NoError(t, err)
		time.AfterFunc(time.Second, a.close)
		_, err = p.ConsumersWithTag(t.Context(), 1, "till")
		require.ErrorContains(t, err, "the node is closed")
	})
}
