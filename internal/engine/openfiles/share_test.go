package openfiles

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDivide(t *testing.T) {
	require.Equal(t, Share{Database: 256, Peers: 1024, API: 2048, Replicas: 20_000}, Divide(1<<63))
	require.Equal(t, Share{Database: 128, Peers: 384, API: 256, Replicas: 64}, Divide(1024))
	require.Equal(t, 820, Divide(4096).Replicas)
	for limit := range uint64(5000) {
		s := Divide(limit)
		if limit >= 212 { // with less, the least of each part is too much
			require.LessOrEqual(t, 2*s.Database+s.Peers+s.API, int(limit-limit/8), "of %d", limit)
			require.LessOrEqual(t, 2*s.Database+s.Peers+s.API+s.Replicas, int(limit-limit/16), "of %d", limit)
		}
	}
	limit, err := Limit()
	require.NoError(t, err)
	require.Equal(t, Divide(limit), Mine())
}
