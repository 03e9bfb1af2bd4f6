package state

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// The nodes a, b and c ask for free things, and get them in the order in which they have waited.
func TestLines(t *testing.T) {
	const patience = 100
	all := &lines{of: map[string]*line{}}
	tx := func(peer codec.PeerID, now int64) *Tx {
		tx := NewTx(nil, nil, false)
		tx.lines, tx.origin.Peer, tx.Now = all, peer, time.Unix(0, now)
		return tx
	}
	for i, c := range []struct {
		now  int64
		peer codec.PeerID
		free int
		want bool
	}{
		{1, "a", 1, true}, // nobody waits
		{2, "b", 0, false},
		{3, "c", 0, false},
		{4, "b", 0, false}, // it keeps its place
		{5, "a", 1, false}, // b is first
		{6, "c", 1, false},
		{7, "b", 1, true},
		{8, "b", 0, false},
		{9, "b", 2, false}, // c and a are first
		{10, "a", 2, true}, // there is enough for c, too
		{11, "c", 1, true},
		{12, "b", 1, true},
		{13, "a", 1, true}, // the line is empty
		{20, "a", 0, false},
		{30, "b", 1, false},
		{129, "c", 1, false},
		{130, "c", 1, true}, // a did not come
		{131, "b", 1, true},
	} {
		require.Equal(t, c.want, tx(c.peer, c.now).Turn("lock", c.free, patience), "%d: %v", i, c)
	}
	require.Empty(t, all.of)

	require.False(t, tx("a", 200).Turn("lock", 0, patience))
	tx("b", 201).Freed("lock")
	require.True(t, tx("b", 400).Turn("lock", 1, patience), "a has left long ago")

	for i := range 3 * maxLines {
		tx("a", 1).Turn(fmt.Sprint(i), 0, patience)
	}
	require.LessOrEqual(t, len(all.of), maxLines)
	require.True(t, NewTx(nil, nil, false).Turn("2", 1, patience), "not on the leader")
	clear(all.of)
	require.False(t, tx("a", 1).Turn(string(make([]byte, maxKey+1)), 0, patience))
	require.Empty(t, all.of, "a name that no row can have takes no memory")
}
