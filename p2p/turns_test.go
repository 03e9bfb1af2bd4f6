package p2p

import (
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/stretchr/testify/require"
)

// slowConn takes 100 kB a second, in a bubble.
type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Second / 100_000) // in a bubble
	return c.Conn.Write(b)
}

// slowStreams returns a function that opens a stream over a slow link, and returns both ends.
func slowStreams(t *testing.T) (open func() (near, far network.MuxedStream)) {
	here, there := net.Pipe()
	below := &turns{Conn: slowConn{here}}
	near, err := newMuxer().Transport.NewConn(below, false, nil)
	require.NoError(t, err)
	far, err := newMuxer().Transport.NewConn(there, true, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return func() (network.MuxedStream, network.MuxedStream) {
		s, err := below.stream(near.OpenStream(t.Context()))
		require.NoError(t, err)
		accepted, err := far.AcceptStream()
		require.NoError(t, err)
		return s, accepted
	}
}

// Small messages pass a large one, which still gets the whole link.
func TestSmallWritesOvertake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := slowStreams(t)
		large, largeEnd := open()
		small, smallEnd := open()
		began := time.Now()
		var wg sync.WaitGroup
		wg.Go(func() { _, _ = large.Write(make([]byte, 1_000_000)) })
		wg.Go(func() {
			for range 20 {
				time.Sleep(300 * time.Millisecond) // in a bubble
				sent := time.Now()
				_, _ = small.Write([]byte{1})
				if _, err := smallEnd.Read([]byte{0}); err != nil || time.Since(sent) > 100*time.Millisecond {
					t.Errorf("a byte took %v: %v", time.Since(sent), err)
				}
			}
		})
		_, err := io.ReadFull(largeEnd, make([]byte, 1_000_000))
		require.NoError(t, err)
		require.Less(t, time.Since(began), 10100*time.Millisecond)
		wg.Wait()
	})
}

// A link that stands still for longer than yamux's own timeout ends no connection.
func TestConnectionOutlastsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		near, err := newMuxer().Transport.NewConn(&turns{Conn: here}, false, nil)
		require.NoError(t, err)
		defer near.Close() //nolint:errcheck // the test has ended
		_, err = near.OpenStream(t.Context())
		require.NoError(t, err)
		time.Sleep(stallTime) // in a bubble
		far, err := newMuxer().Transport.NewConn(there, true, nil)
		require.NoError(t, err)
		defer far.Close() //nolint:errcheck // the same
		_, err = far.AcceptStream()
		require.NoError(t, err)
	})
}

// A write that waits for its turn ends at its deadline, and with its stream. A stream whose reader pauses holds no other one up.
func TestWaitingWriteEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := slowStreams(t)
		s, _ := open()
		began := time.Now()
		require.NoError(t, s.SetWriteDeadline(began.Add(time.Second)))
		n, err := s.Write(make([]byte, 1_000_000))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.InDelta(t, 100_000, n, minShare)
		require.Equal(t, time.Second, time.Since(began))

		s, _ = open()
		began = time.Now()
		time.AfterFunc(time.Second, func() { _ = s.Reset() })
		_, err = s.Write(make([]byte, 1_000_000))
		require.ErrorIs(t, err, network.ErrReset)
		require.Equal(t, time.Second, time.Since(began))

		unread, _ := open()
		go unread.Write(make([]byte, 2*streamWindow)) //nolint:errcheck // it ends with the connection
		time.Sleep(time.Minute)                       // in a bubble
		s, end := open()
		go s.Write(make([]byte, 100_000)) //nolint:errcheck // the reader checks it
		_, err = io.ReadFull(end, make([]byte, 100_000))
		require.NoError(t, err)
	})
}
