package cli

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The first signal stops the node cleanly, and a second request ends the process at
// once. A signal that is delivered twice does not count as a second request, nor does
// a closed terminal.
func TestObey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals, done := make(chan os.Signal), make(chan struct{})
		stops, exits := 0, 0
		go handleSignals(signals, done, func() { stops++ }, func() { exits++ })
		counts := func(after time.Duration, s os.Signal, wantStops, wantExits int) {
			t.Helper()
			time.Sleep(after)
			signals <- s
			synctest.Wait()
			require.Equal(t, []int{wantStops, wantExits}, []int{stops, exits})
		}
		counts(0, syscall.SIGTERM, 1, 0)
		counts(time.Millisecond, syscall.SIGTERM, 1, 0)
		counts(time.Second, syscall.SIGHUP, 1, 0)
		counts(time.Second, os.Interrupt, 1, 1)
		close(done)
	})
}
