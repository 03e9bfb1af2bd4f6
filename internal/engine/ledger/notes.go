package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// syncedFile is a file beside Pebble's. It has the length of the manifest and of
// the log at their last sync, and the checksums up to there.
//
// Pebble cannot distinguish damage near the end of these files from a write that a
// crash cut off. It then continues with an older state. A note is written after its
// sync, so the noted bytes must be in the file. Notes on a manifest are synced. Notes on a
// log are not, because that would double the syncs of every commit. They survive
// the end of the process, and often a loss of power.
//
// Each kind has two notes, which are written in turn, so that one is always
// intact. A damaged note is ignored, because the other one is right.
const syncedFile = "SYNCED"

// notingFS is a file system that writes the notes of the database in dir.
type notingFS struct {
	vfs.FS
	dir string

	mu   sync.Mutex
	file vfs.File // nil: not made yet
	turn [noteKinds]int
}

const (
	noteManifest = iota
	noteLog
	noteKinds
)

// noteSize is the size of a note in bytes, with its own checksum.
const noteSize = 3*8 + sumSize

// note describes the synced part of a file.
type note struct {
	Number uint64 // of the file, in its name; 0: there is no note
	Length uint64
	Sum    uint64 // CRC-32C
}

// noteKind returns the kind of notes for a file of the database, and the file's
// number.
func noteKind(name string) (kind int, number uint64, ok bool) {
	text, ok := strings.CutPrefix(name, "MANIFEST-")
	if !ok {
		kind = noteLog
		text, ok = strings.CutSuffix(name, ".log")
	}
	number, err := strconv.ParseUint(text, 10, 64)
	return kind, number, ok && err == nil
}

func noteName(kind int, number uint64) string {
	if kind == noteManifest {
		return fmt.Sprintf("MANIFEST-%06d", number)
	}
	return fmt.Sprintf("%06d.log", number)
}

func noteKey(kind, turn int) []byte { return fmt.Appendf(nil, "%s %d %d", syncedFile, kind, turn) }

// readNotes returns the intact notes in dir.
func readNotes(disk vfs.FS, dir string) (notes [noteKinds][2]note, err error) {
	data, err := readFile(disk, disk.PathJoin(dir, syncedFile))
	for kind := range notes {
		for turn := range notes[kind] {
			if len(data) < noteSize {
				return notes, err
			}
			if body, err := bodyOf(noteKey(kind, turn), data[:noteSize]); err == nil {
				notes[kind][turn], _ = readFixed[note](body)
			}
			data = data[noteSize:]
		}
	}
	return notes, err
}

// put writes a note over the older one of its kind.
func (w *notingFS) put(kind int, n note) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	turn := w.turn[kind]
	w.turn[kind] = 1 - turn
	return w.write(kind, turn, n, kind == noteManifest)
}

// write makes the file if necessary. Notes of an earlier run remain valid while their
// files exist.
func (w *notingFS) write(kind, turn int, n note, sync bool) (err error) {
	if w.file == nil {
		if w.file, err = w.FS.OpenReadWrite(w.FS.PathJoin(w.dir, syncedFile), vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
		if err := database.SyncDir(w.FS, w.dir); err != nil {
			return err
		}
	}
	_, err = w.file.WriteAt(withSum(noteKey(kind, turn), fixed(n)), int64(2*kind+turn)*noteSize)
	if err == nil && sync {
		err = w.file.Sync()
	}
	return err
}

func (w *notingFS) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file == nil {
		return nil
	}
	file := w.file
	w.file = nil
	return file.Close()
}

// checkNotes compares the files of the database with their notes. After a clean stop
// it skips the logs, because the stop flushed everything to tables.
func (s *store) checkNotes() error {
	_, clean, err := readMarker(s.fs, s.root)
	if err != nil && !isDamageError(err) {
		return err
	}
	notes, err := readNotes(s.fs, s.dir)
	if err != nil {
		return err
	}
	for kind := range notes {
		for _, n := range notes[kind] {
			if n.Number == 0 || kind == noteLog && clean {
				continue
			}
			if err := n.check(s.fs, s.dir, noteName(kind, n.Number)); err != nil {
				return err
			}
		}
	}
	return nil
}

// check verifies the synced part of a file. A missing file is no error here:
// Pebble itself reports the missing files that it needs.
func (n note) check(disk vfs.FS, dir, name string) error {
	f, err := disk.Open(disk.PathJoin(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	sum := crc32.New(castagnoli)
	length, err := io.Copy(sum, io.LimitReader(f, int64(n.Length))) //nolint:gosec // was one
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	if uint64(length) != n.Length || uint64(sum.Sum32()) != n.Sum { //nolint:gosec // not negative
		return &DamageError{What: fmt.Sprintf("%s, of which %d bytes were synced", name, n.Length), Index: firstLost(disk, dir), Cause: errSum}
	}
	return nil
}

func (w *notingFS) Unwrap() vfs.FS { return w.FS }

// Create deletes the notes on an older file with the same name. There is one if the
// creation of a database was interrupted.
func (w *notingFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if kind, number, ok := w.kind(name); ok {
		notes, err := readNotes(w.FS, w.dir)
		w.mu.Lock()
		for turn, n := range notes[kind] {
			if n.Number == number && err == nil {
				err = w.write(kind, turn, note{}, true)
			}
		}
		w.mu.Unlock()
		if err != nil {
			return nil, err
		}
	}
	file, err := w.FS.Create(name, c)
	return w.wrap(name, file, err)
}

func (w *notingFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := w.FS.ReuseForWrite(oldname, newname, c)
	return w.wrap(newname, file, err)
}

// kind is noteKind for a path. Only files in dir have notes.
func (w *notingFS) kind(path string) (kind int, number uint64, ok bool) {
	kind, number, ok = noteKind(w.FS.PathBase(path))
	return kind, number, ok && w.FS.PathDir(path) == w.dir
}

// wrap returns file, wrapped in a notedFile if it is a manifest or a log.
func (w *notingFS) wrap(path string, file vfs.File, err error) (vfs.File, error) {
	kind, number, ok := w.kind(path)
	if err != nil || !ok {
		return file, err
	}
	if kind == noteLog {
		if file, err = newZeroedFile(file); err != nil {
			return nil, err
		}
	}
	return &notedFile{File: file, kind: kind, w: w, note: note{Number: number}}, nil
}

// notedFile is a manifest or log that is being written. Each sync writes a note. After
// a failed write there is no sync: see frozenFS.
type notedFile struct {
	vfs.File
	kind int
	w    *notingFS

	mu   sync.Mutex
	note note
}

// Write computes the checksum first, because a file system in memory may
// overwrite p to detect callers that keep it.
func (f *notedFile) Write(p []byte) (int, error) {
	f.mu.Lock()
	next := f.note
	f.mu.Unlock()
	next.Length += uint64(len(p))
	next.Sum = uint64(crc32.Update(uint32(next.Sum), castagnoli, p)) //nolint:gosec // was one
	n, err := f.File.Write(p)
	f.mu.Lock()
	f.note = next
	f.mu.Unlock()
	return n, err
}

func (f *notedFile) Sync() error     { return f.sync(f.File.Sync) }
func (f *notedFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *notedFile) sync(do func() error) error {
	f.mu.Lock()
	n := f.note
	f.mu.Unlock()
	if err := do(); err != nil {
		return err
	}
	return f.w.put(f.kind, n)
}

// firstLost estimates where the damage begins in a database whose log Pebble
// refuses: the index after the last entry or block in the intact part of the log.
// It returns 0 if it cannot tell. The result is only for the error message.
func firstLost(fs vfs.FS, dir string) codec.Index {
	logs, err := wal.Scan(wal.Dir{FS: fs, Dirname: dir})
	if err != nil {
		return 0
	}
	last := codec.Index(0)
	for _, log := range logs {
		if !lastIn(log, &last) && last > 0 {
			return last + 1
		}
	}
	return 0
}

// lastIn raises last to the highest index in the log, and reports whether the log
// is intact.
func lastIn(log wal.LogicalLog, last *codec.Index) bool {
	r := log.OpenForRead()
	defer func() { _ = r.Close() }()
	for {
		record, _, err := r.NextRecord()
		if err != nil {
			return errors.Is(err, io.EOF)
		}
		var repr bytes.Buffer
		if _, err := io.Copy(&repr, record); err != nil {
			return false
		}
		if repr.Len() < batchrepr.HeaderLen {
			continue
		}
		for b := batchrepr.Read(repr.Bytes()); ; {
			kind, key, value, ok, err := b.Next()
			if err != nil || !ok {
				break
			}
			if kind != pebble.InternalKeyKindSet || len(key) != 9 {
				continue
			}
			switch key[0] {
			case prefixEntry:
				*last = max(*last, codec.Index(numberOf(key)))
			case prefixSpan:
				body, _ := bodyOf(key, value)
				where, _ := readSpan(body)
				*last = max(*last, where.Last.Index)
			}
		}
	}
}
