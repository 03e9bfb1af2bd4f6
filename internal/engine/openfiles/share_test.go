package openfiles

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDivide(t *testing.T) {
	require.Equal(t, Share{Database: 256, Peers: 1024, API: 2048}, Divide(1<<63))
	require.Equal(t, Share{Database: 128, Peers: 384, API: 256}, Divide(1024))
	for limit := range uint64(5000) {
		s := Divide(limit)
		if limit >= 212 { // with less, the least of each part is too much
			require.LessOrEqual(t, 2*s.Database+s.Peers+s.API, int(limit-limit/8), "of %d", limit)
		}
	}
	limit, err := Limit()
	require.NoError(t, err)
	require.Equal(t, Divide(limit), Mine())
}
