package disk

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// Damage that an optional read meets is reported, and commits go on. After another read they do not.
func TestOptionalRows(t *testing.T) {
	fs := vfs.NewMem()
	s := openRows(t, fs)
	value := make([]byte, 200<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // it never fails
	writes := []state.Write{{Op: state.OpSet, Key: []byte("trow"), Value: value}}
	require.NoError(t, s.Commit(writes))
	require.NoError(t, s.db.Flush())
	tables, err := s.Tables()
	require.NoError(t, err)
	names, err := fs.List(s.dir)
	require.NoError(t, err)
	name := names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, fmt.Sprint(slices.Max(tables), ".sst")) })]
	f, err := fs.OpenReadWrite(fs.PathJoin(s.dir, name), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("nonsense"), 100<<10)
	require.NoError(t, err)
	require.NoError(t, f.Close())

	rows, err := s.Snapshot()
	require.NoError(t, err)
	defer rows.Close()
	read := func(rows state.Rows) error { return state.Protect(func() error { rows.Get("trow"); return nil }) }
	require.Error(t, read(rows.(state.OptionalRows).Optional())) //nolint:forcetypeassert // see Snapshot
	require.Error(t, s.Damaged())
	require.NoError(t, s.Commit(writes))
	require.Error(t, read(rows))
	require.Error(t, s.Commit(writes))
}
