package mesh_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/pipe"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/mesh/meshtest"
)

// paths is a Host whose path to its peers changes. A connection loses the data on their way when either end closes it.
type paths struct {
	mesh.Host
	fail    atomic.Int32 // dials that fail next
	garble  atomic.Bool  // peers do not know the first frame of new connections
	current atomic.Pointer[path]
	open    atomic.Int32 // connections on all paths
}

type path struct {
	delay      time.Duration // in each direction
	superseded chan struct{}
	cut        chan struct{}
	open       atomic.Int32 // connections
	written    atomic.Int32 // writes of the dialing side
}

func newPaths(h mesh.Host, delay time.Duration) *paths {
	p := &paths{Host: h}
	p.change(delay)
	return p
}

// change supersedes the current path, and returns it.
func (h *paths) change(delay time.Duration) *path {
	old := h.current.Swap(&path{delay: delay, superseded: make(chan struct{}), cut: make(chan struct{})})
	if old != nil {
		close(old.superseded)
	}
	return old
}

type pathConn struct {
	io.ReadWriteCloser
	path   *path
	garble bool
}

func (c *pathConn) Superseded() <-chan struct{} { return c.path.superseded }

func (c *pathConn) Write(b []byte) (int, error) {
	c.path.written.Add(1)
	if c.garble {
		b = append([]byte{99}, b[1:]...)
	}
	return c.ReadWriteCloser.Write(b)
}

func (h *paths) Dial(ctx context.Context, to codec.PeerID, service string) (io.ReadWriteCloser, error) {
	if h.fail.Load() > 0 {
		h.fail.Add(-1)
		return nil, errors.New("no luck")
	}
	p := h.current.Load()
	far, err := h.Host.Dial(ctx, to, service)
	if err != nil {
		return nil, err
	}
	here, there := pipe.New(p.delay)
	p.open.Add(1)
	h.open.Add(1)
	ended := make(chan struct{}, 2)
	go func() { _, _ = io.Copy(far, there); ended <- struct{}{} }()
	go func() { _, _ = io.Copy(there, far); ended <- struct{}{} }()
	go func() {
		select {
		case <-ended:
		case <-p.cut:
		}
		_, _, _ = here.Close(), there.Close(), far.Close()
		p.open.Add(-1)
		h.open.Add(-1)
	}()
	return &pathConn{here, p, h.garble.Load()}, nil
}

// A feed is a producer of the numbers from 0, and a consumer that checks their order.
type feed struct {
	*mesh.Producer[int]
	from             *meshtest.Node
	to               *paths
	sent             int
	received, missed atomic.Int64
	stop             func() // closes the producer, and checks that each item was received or counted as missed
}

// newFeed starts a feed whose loop takes a pause for each item.
func newFeed(t *testing.T, s mesh.Stream[int], pause time.Duration) *feed {
	var net meshtest.Network
	f := &feed{from: net.Node(mesh.Peer{ID: "from"}), to: newPaths(net.Node(mesh.Peer{ID: "to"}), 20*time.Millisecond)}
	var err error
	f.Producer, err = s.Produce(f.from)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		for item := range s.Consume(ctx, f.to) {
			assert.EqualValues(t, f.received.Add(1)+f.missed.Add(int64(item.Missed))-1, item.Value)
			time.Sleep(pause) // in a bubble
		}
	})
	_, err = f.Consumers(ctx, 1)
	require.NoError(t, err)
	f.stop = func() {
		assert.NoError(t, f.Close())
		cancel()
		loop.Wait()
		time.Sleep(time.Minute) // in a bubble
		assert.EqualValues(t, f.sent, f.received.Load()+f.missed.Load())
		assert.Zero(t, f.to.open.Load())
	}
	return f
}

// send sends n items, with a pause after each.
func (f *feed) send(t *testing.T, n int, pause time.Duration) {
	for range n {
		require.NoError(t, f.Send(f.sent))
		f.sent++
		time.Sleep(pause) // in a bubble
	}
}

// Each burst fills the window and then the buffer, so the items on the old path have left the buffer when the path
// changes. The producer has room for one consumer.
func TestStreamMoves(t *testing.T) {
	for _, buffer := range []int{1, 4, 16} { // a pipe holds 16 writes; with more, a burst may not leave before the next one
		for _, pause := range []time.Duration{0, time.Millisecond} {
			t.Run(fmt.Sprint(buffer, " items, pauses of ", pause), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFeed(t, mesh.Stream[int]{Name: "s", Buffer: buffer, MaxConsumers: 1}, pause)
					defer f.stop()
					for i := range 50 {
						f.send(t, buffer, 0)
						synctest.Wait()
						f.send(t, buffer, 0)
						old := f.to.change(time.Duration(1+i*7%30) * time.Millisecond)
						for range 200 {
							require.Equal(t, 1, f.from.Shared().Services()[0].Consumers)
							time.Sleep(time.Millisecond) // in a bubble
						}
						time.Sleep(3 * time.Second) // in a bubble
						require.Zero(t, old.open.Load())
						require.EqualValues(t, f.sent, f.received.Load())
					}
				})
			})
		}
	}
}

// The producer sends nearly as fast as its buffer allows on the slowest path. Some changes come during a move.
func TestStreamMovesWithoutPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFeed(t, mesh.Stream[int]{Name: "s", Buffer: 9}, 0)
		defer f.stop()
		for i := range 50 {
			f.send(t, 1+i%20, 5*time.Millisecond)
			f.to.change(time.Duration(1+i*7%20) * time.Millisecond)
		}
		f.send(t, 100, 5*time.Millisecond)
		require.Zero(t, f.missed.Load())
		require.EqualValues(t, 1, f.to.current.Load().open.Load())
		require.EqualValues(t, 1, f.to.open.Load())
	})
}

// A stream stays on its path while the move fails, and moves later.
func TestMoveFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFeed(t, mesh.Stream[int]{Name: "s", Buffer: 9}, 0)
		defer f.stop()
		f.to.fail.Store(3)
		f.to.garble.Store(true)
		old := f.to.change(time.Millisecond)
		f.send(t, 4000, 5*time.Millisecond)
		require.EqualValues(t, 1, old.open.Load())
		require.Less(t, f.to.current.Load().written.Load(), int32(10), "attempts")
		f.to.garble.Store(false)
		f.send(t, 1200, 5*time.Millisecond)
		require.Zero(t, old.open.Load())
		require.Zero(t, f.missed.Load())
	})
}

// A path breaks, or the producer closes, at each moment of a move.
func TestMoveIsInterrupted(t *testing.T) {
	for _, event := range []string{"old path", "new path", "close"} {
		for after := 0; after < 50; after += 3 {
			synctest.Test(t, func(t *testing.T) {
				f := newFeed(t, mesh.Stream[int]{Name: "s", MaxConsumers: 1}, 0)
				defer f.stop()
				f.send(t, 50, time.Millisecond)
				old := f.to.change(5 * time.Millisecond)
				f.send(t, after, time.Millisecond)
				switch event {
				case "close":
					return
				case "new path":
					close(f.to.change(time.Millisecond).cut)
				case "old path":
					close(old.cut)
				}
				f.send(t, 500, time.Millisecond)
				require.Zero(t, f.missed.Load(), "%s after %d ms", event, after)
				require.EqualValues(t, 1, f.to.open.Load(), "%s after %d ms", event, after)
			})
		}
	}
}

// A peer without a connection cannot move. A move would pass the limit of consumers, or take another peer's items.
func TestMoveOfAnotherPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFeed(t, mesh.Stream[int]{Name: "s", MaxConsumers: 1}, 0)
		defer f.stop()
		c, err := f.from.Dial(t.Context(), "from", "stream/s")
		require.NoError(t, err)
		_, err = c.Write([]byte{6, 0, 0})
		require.NoError(t, err)
		answer, err := io.ReadAll(c)
		require.NoError(t, err)
		require.Equal(t, []byte{4, 2}, answer[:2], "an end frame that refuses")
		f.send(t, 10, 0)
	})
}

// Running calls end on their path, new calls take the new one, and idle connections close at once.
func TestCallsMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net meshtest.Network
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		defer all.Wait()
		defer cancel()
		count := mesh.Function[int, int]{Name: "count"}
		var served atomic.Int32
		all.Go(func() {
			_ = count.ServeSeq(ctx, net.Node(mesh.Peer{ID: "server"}), func(_ context.Context, n int, send func(int) error) (err error) {
				served.Add(1)
				for i := 0; i < n && err == nil; i++ {
					time.Sleep(100 * time.Millisecond) // in a bubble
					err = send(i)
				}
				return err
			})
		})
		me := newPaths(net.Node(mesh.Peer{ID: "me"}), time.Millisecond)
		call := func(n int) {
			want := 0
			for got, err := range count.CallSeq(ctx, me, n) {
				assert.NoError(t, err)
				assert.Equal(t, want, got)
				want++
			}
			assert.Equal(t, n, want)
		}
		var long sync.WaitGroup
		long.Go(func() { call(1000) })
		time.Sleep(time.Second) // in a bubble
		me.change(time.Millisecond)
		for range 50 {
			var calls sync.WaitGroup
			for _, n := range []int{1, 1, 5} {
				calls.Go(func() { call(n) })
			}
			time.Sleep(200 * time.Millisecond) // in a bubble
			written := me.current.Load().written.Load()
			old := me.change(time.Millisecond)
			call(1)
			require.EqualValues(t, 1, old.open.Load(), "only the running call")
			calls.Wait()
			synctest.Wait()
			require.Zero(t, old.open.Load())
			require.Equal(t, written, old.written.Load())
		}
		long.Wait()
		require.EqualValues(t, 1+50*4, served.Load(), "no call ran twice")
		me.change(time.Millisecond)
		synctest.Wait()
		require.Zero(t, me.open.Load())
	})
}
