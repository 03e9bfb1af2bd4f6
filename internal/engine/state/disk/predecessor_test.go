package disk_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

func countOld(s *state.State) (rows int) {
	s.OldRows().Scan("", "\xff", func(string, []byte) bool { rows++; return true })
	return rows
}

// Rows that were set aside count only while the state is empty. Reading them changes nothing, and their damage stops nothing.
func TestFormerRows(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		fs := stored(t)
		for name, content := range files(t, fs, "state") {
			if damaged && strings.HasSuffix(name, ".sst") {
				f, err := fs.OpenReadWrite(name, "")
				require.NoError(t, err)
				_, err = f.WriteAt([]byte{^content[10]}, 10)
				require.NoError(t, err)
				require.NoError(t, f.Close())
			}
		}
		before, log := files(t, fs, "state"), has
		log.Former = []string{"missing", "state"}
		s, err := disk.Open(fs, "new", 100, quiet, log)
		require.NoError(t, err)
		require.Positive(t, s.OldRows().Size())
		old := countOld(s)
		require.Equal(t, damaged, old == 0)

		require.NoError(t, s.Apply(time.Now(), entries(100, 1), nil))
		require.Equal(t, s.Size(), s.OldRows().Size())
		require.Positive(t, countOld(s))
		require.NoError(t, s.Close())
		require.Zero(t, countOld(s))
		require.Equal(t, before, files(t, fs, "state"))
	}
}
