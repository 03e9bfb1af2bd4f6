//go:build !linux

package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/logmesh/logmesh/internal/engine/database"
)

// syncTree makes all files below a directory durable. It passes over files that it may not write: an export has made none of these.
func syncTree(dir string) error {
	return filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return database.SyncDir(nil, name)
		case !d.Type().IsRegular():
			return nil
		}
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if errors.Is(err, fs.ErrPermission) {
			return nil
		}
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}
