package integration_test

import (
	"crypto/rand"
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
)

// sizeOfFiles returns the size of the files below a directory. It counts each link.
func sizeOfFiles(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil // files come and go
	})
	return size
}

// The space of deleted and expired rows comes back without a further write, although a watch of another table keeps an
// old view. The status says so.
func TestSpaceOfRowsComesBack(t *testing.T) {
	t.Parallel()
	m := machine.New("space")
	large, quiet := collections.NewMap[int, []byte](m, "large"), collections.NewMap[string, int](m, "quiet")
	data, ctx := t.TempDir(), testContext(t)
	g, err := openNode(t, logmesh.Config{Data: data}).Join(ctx, logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true, KeepLog: 1 << 20}, m)
	require.NoError(t, err)
	value := make([]byte, 500<<10)
	for i := range 40 {
		_, _ = rand.Read(value)
		require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error { large.Set(tx, i, value); return nil }))
	}
	watching := make(chan struct{}, 100)
	go g.Watch(ctx, func(v machine.View) error { //nolint:errcheck // it ends with the group
		for range quiet.Changed(v) { //nolint:revive // there are none
		}
		watching <- struct{}{}
		return nil
	})
	<-watching
	rows := filepath.Join(data, "groups", logmesh.DefaultGroup, "state")
	require.Eventually(t, func() bool { return sizeOfFiles(rows) > 15<<20 }, longtest.Patience, 20*time.Millisecond)
	require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error {
		for i := range 20 {
			large.Delete(tx, 2*i)
			large.SetFor(tx, 2*i+1, nil, time.Millisecond)
		}
		return nil
	}))
	waitFor(t, g, func(s logmesh.Status) bool { return s.StateBytes < 1<<20 && sizeOfFiles(rows) < 1<<20 })
}
