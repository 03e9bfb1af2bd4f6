package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Changes that are forgotten are unknown, and never missing.
func TestKeysAfter(t *testing.T) {
	r := recent{after: 5, from: 10}
	write := func(index codec.Index, weight int32, writes ...Write) {
		c := changeOf(uint64(index)-5, writes)
		c.index, c.weight = index, weight
		r.add(c)
	}
	set := func(key string) Write { return Write{Op: OpSet, Key: []byte(key)} }
	write(11, 1, set("tb"), set("tx"))
	write(13, keptChanges/2, set("ta"), set("tb"))
	check := func(after codec.Index, want ...string) {
		t.Helper()
		keys, known := r.keysAfter(after, span{"ta", "tc"}, 10)
		require.Equal(t, want != nil, known)
		require.Equal(t, want, keys)
	}
	check(9)
	check(10, "ta", "tb")
	check(12, "ta", "tb")
	write(14, keptChanges/2, set("tb")) // the first is forgotten
	check(10)
	check(11, "ta", "tb")
	check(13, "tb")
	write(15, 1, Write{OpClear, []byte("tb"), []byte("td")})
	check(14)
}
