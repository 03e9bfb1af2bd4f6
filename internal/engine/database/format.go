// Package database has what the ledger and the rows of a group have in common: the format of their Pebble
// databases, and the error for files of another version of the program.
package database

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"path"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
)

// Format is the format of Pebble's files in all databases. It does not follow pebble.FormatNewest: an update of
// Pebble would then change the files of each node that starts, and older programs could not open them.
const Format = pebble.FormatValueSeparation

// FormatError says that this program cannot read a database, because another version of the program wrote it. The
// database is not damaged.
type FormatError struct {
	Dir           string // of the database
	What          string // the version that differs, for example "ledger format"
	Stored, Known uint64
}

func (e *FormatError) Error() string {
	text := fmt.Sprintf("%s has %s %d, and this program knows %d", e.Dir, e.What, e.Stored, e.Known)
	if e.Stored < e.Known {
		return text + ": start version 0.0.1 on it, and pipe its `logmesh kv scan --json` into `logmesh kv import -` of a new group: " +
			"see docs/upgrading.md. Nothing was changed"
	}
	return text + ": start the newer program that wrote it. Nothing was changed"
}

// CheckFormat returns a *FormatError if this program does not know the format of Pebble's files in a directory. It
// reads only the names of the files.
func CheckFormat(fs vfs.FS, dir string) error {
	text, err := atomicfs.ReadMarker(fs, dir, "format-version")
	if err != nil || text == "" {
		return nil //nolint:nilerr // there is no database, or pebble.Open says what is wrong with it
	}
	stored, err := strconv.ParseUint(text, 10, 64)
	known := uint64(pebble.FormatNewest)
	if err == nil && stored < uint64(pebble.FormatMinSupported) {
		known = uint64(pebble.FormatMinSupported)
	}
	if err != nil || stored >= uint64(pebble.FormatMinSupported) && stored <= known {
		return nil //nolint:nilerr // as above
	}
	return &FormatError{Dir: dir, What: "Pebble format", Stored: stored, Known: known}
}

// Explain returns a *FormatError if a database failed with err because it has tables in a format that this program
// does not know. Pebble calls such tables corrupt. Otherwise it returns err.
func Explain(fs vfs.FS, dir string, err error) error {
	if err == nil || errors.As(err, new(*FormatError)) {
		return err
	}
	names, listErr := fs.List(dir)
	if listErr != nil {
		return err
	}
	magic, known := pebble.FormatNewest.MaxTableFormat().AsTuple()
	_, own := tableFormat.AsTuple()
	for _, name := range names {
		if path.Ext(name) != ".sst" {
			continue
		}
		end, readErr := tail(fs, fs.PathJoin(dir, name), 4+len(magic))
		if readErr != nil || string(end[4:]) != magic {
			continue
		}
		stored := binary.LittleEndian.Uint32(end)
		if stored > known && bits.OnesCount32(stored^known) > 1 && bits.OnesCount32(stored^own) > 1 { // one changed bit is damage
			return &FormatError{Dir: dir, What: "table format", Stored: uint64(stored), Known: uint64(known)}
		}
	}
	return err
}

// tail reads the last n bytes of a file.
func tail(fs vfs.FS, name string, n int) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	b := make([]byte, n)
	_, err = f.ReadAt(b, max(info.Size()-int64(n), 0))
	return b, err
}
