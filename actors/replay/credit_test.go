package replay

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// A sender that waits for credit goes on when replay ends: the group could not stop otherwise.
func TestNoCreditAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCredit()
		require.True(t, c.take(maxCredit))
		got := make(chan bool, 1)
		go func() { got <- c.await(1, nil) }()
		synctest.Wait()
		require.Empty(t, got)
		c.end()
		require.False(t, <-got)
	})
}
