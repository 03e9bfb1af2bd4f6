package groupdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/logmesh/logmesh/internal/engine/datadir"
)

// replicaFile is in the directory of a replica. It has loadedText once the replica was current.
const (
	replicaFile = "REPLICA"
	loadedText  = "loaded\n"
)

// IsReplica reports whether dir is that of a replica, and whether the replica was current once.
func IsReplica(dir string) (is, loaded bool) {
	text, err := os.ReadFile(filepath.Join(dir, replicaFile))
	return err == nil, string(text) == loadedText
}

// SetReplica records, durably, that dir is that of a replica.
func SetReplica(dir string, loaded bool) error {
	text := ""
	if loaded {
		text = loadedText
	}
	return datadir.Replace(filepath.Join(dir, replicaFile), []byte(text))
}

// Next returns the directory in which a replica gathers the group's next log, while it serves the rows in dir.
func Next(dir string) string {
	return filepath.Join(filepath.Dir(filepath.Dir(dir)), "next", filepath.Base(dir))
}

// TakeNext replaces dir by Next(dir) if that is loaded, and sets the old one aside. After a crash, call it again.
func TakeNext(dir string) error {
	if _, loaded := IsReplica(Next(dir)); !loaded {
		return nil
	}
	err := SetAside(dir)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = os.Rename(Next(dir), dir)
	}
	if err != nil {
		return fmt.Errorf("take the directory of the next log: %w", err)
	}
	_ = os.Remove(filepath.Dir(Next(dir))) // unless that of another group is there
	return nil
}
