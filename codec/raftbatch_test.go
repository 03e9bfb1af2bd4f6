package codec

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// The code for RaftBatch accepts and returns what the library does.
func FuzzRaftBatchAsLibrary(f *testing.F) {
	for _, messages := range [][][]byte{nil, {nil}, {{1}, {}, make([]byte, 24)}, {make([]byte, 1<<16)}, make([][]byte, MaxRaftBatch), make([][]byte, MaxRaftBatch+1)} {
		data, err := encMode.Marshal(&RaftBatch{messages})
		require.NoError(f, err)
		f.Add(data)
		f.Add(data[:len(data)-1])
		f.Add(append(data, 0))
	}
	f.Add([]byte{0xa0})
	f.Add([]byte{0xa1, 1, 0xf6})
	f.Add([]byte{0xa1, 1, 0x81, 0x58, 1, 7})
	f.Fuzz(func(t *testing.T, data []byte) {
		var want, got RaftBatch
		wantErr, input := decodeCanonical(data, &want), bytes.Clone(data)
		err := got.decode(input)
		require.Equal(t, wantErr == nil, err == nil, "%v, %v", wantErr, err)
		if clear(input); err == nil {
			require.Equal(t, want, got)
			require.Equal(t, data, got.append(nil))
			require.LessOrEqual(t, len(data), got.size())
		}
	})
}
