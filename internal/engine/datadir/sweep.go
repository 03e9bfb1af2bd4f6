package datadir

import (
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// Names of files that exist for a moment, with the numbers of os.CreateTemp. A process that is killed leaves
// them behind. Short numbers, dates and Unix times may be copies that somebody made.
var (
	replacing = regexp.MustCompile(`^(node\.json\.[0-9]+|(group\.json|group\.key|group-[0-9a-f]+\.(keys|names)|given-keys|start\.json|listen)` +
		`\.([0-9]{9}|1[0-4][0-9]{8}|[2-4][0-9]{9}))$`)
	checking = regexp.MustCompile(`^(\.logmesh-check-[0-9]+|doctor\.[0-9]{9,10})$`)
)

// moment is longer than any process needs such a file.
const moment = time.Minute

// Sweep removes the temporary files that killed processes left in a data directory. alone says that no other
// node can use the directory. Otherwise, and for files of checks, young files may be those of a running process.
func Sweep(dir string, alone bool) {
	entries, _ := os.ReadDir(dir) // without a directory there is nothing to remove
	for _, e := range entries {
		if !e.Type().IsRegular() || !replacing.MatchString(e.Name()) && !checking.MatchString(e.Name()) {
			continue
		}
		info, err := e.Info()
		if err != nil || time.Since(info.ModTime()) < moment && (!alone || checking.MatchString(e.Name())) {
			continue
		}
		_ = os.Remove(filepath.Join(dir, e.Name())) // the next start tries again
	}
}
