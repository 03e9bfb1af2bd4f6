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
// crash cut off. It then continues with an older state. A receipt is written after its
// sync, so the bytes that it covers must be in the file. Receipts for a manifest are synced. Receipts for a
// log are not, because that would double the syncs of every commit. They survive
// the end of the process, and often a loss of power.
//
// Each kind has two receipts, which are written in turn, so that one is always
// intact. A damaged receipt is ignored, because the other one is right.
const syncedFile = "SYNCED"

// receiptFS is a file system that writes the receipts of the database in dir.
type receiptFS struct {
	vfs.FS
	dir string

	mu   sync.Mutex
	file vfs.File // nil: not made yet
	turn [receiptKinds]int
}

const (
	receiptManifest = iota
	receiptLog
	receiptKinds
)

// receiptSize is the size of a receipt in bytes, with its own checksum.
const receiptSize = 3*8 + sumSize

// receipt describes the synced part of a file.
type receipt struct {
	Number uint64 // of the file, in its name; 0: there is no receipt
	Length uint64
	Sum    uint64 // CRC-32C
}

// receiptKind returns the kind of receipts for a file of the database, and the file's
// number.
func receiptKind(name string) (kind int, number uint64, ok bool) {
	text, ok := strings.CutPrefix(name, "MANIFEST-")
	if !ok {
		kind = receiptLog
		text, ok = strings.CutSuffix(name, ".log")
	}
	number, err := strconv.ParseUint(text, 10, 64)
	return kind, number, ok && err == nil
}

func receiptName(kind int, number uint64) string {
	if kind == receiptManifest {
		return fmt.Sprintf("MANIFEST-%06d", number)
	}
	return fmt.Sprintf("%06d.log", number)
}

func receiptKey(kind, turn int) []byte {
	return append([]byte(syncedFile), ' ', "01"[kind], ' ', "01"[turn])
}

// readReceipts returns the intact receipts in dir.
func readReceipts(disk vfs.FS, dir string) (receipts [receiptKinds][2]receipt, err error) {
	data, err := readFile(disk, disk.PathJoin(dir, syncedFile))
	for kind := range receipts {
		for turn := range receipts[kind] {
			if len(data) < receiptSize {
				return receipts, err
			}
			if body, err := bodyOf(receiptKey(kind, turn), data[:receiptSize]); err == nil {
				receipts[kind][turn], _ = readFixed[receipt](body)
			}
			data = data[receiptSize:]
		}
	}
	return receipts, err
}

// put writes a receipt over the older one of its kind.
func (w *receiptFS) put(kind int, n receipt) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	turn := w.turn[kind]
	w.turn[kind] = 1 - turn
	return w.write(kind, turn, n, kind == receiptManifest)
}

// write makes the file if necessary. Receipts of an earlier run remain valid while their
// files exist.
func (w *receiptFS) write(kind, turn int, n receipt, sync bool) (err error) {
	if w.file == nil {
		if w.file, err = w.FS.OpenReadWrite(w.FS.PathJoin(w.dir, syncedFile), vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
		if err := database.SyncDir(w.FS, w.dir); err != nil {
			return err
		}
	}
	_, err = w.file.WriteAt(withSum(receiptKey(kind, turn), fixed(n)), int64(2*kind+turn)*receiptSize)
	if err == nil && sync {
		err = w.file.Sync()
	}
	return err
}

func (w *receiptFS) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file == nil {
		return nil
	}
	file := w.file
	w.file = nil
	return file.Close()
}

// checkReceipts compares the files of the database with their receipts. After a clean stop
// it skips the logs, because the stop flushed everything to tables.
func (s *store) checkReceipts() error {
	_, clean, err := readMarker(s.fs, s.root)
	if err != nil && !isDamageError(err) {
		return err
	}
	receipts, err := readReceipts(s.fs, s.dir)
	if err != nil {
		return err
	}
	for kind := range receipts {
		for _, n := range receipts[kind] {
			if n.Number == 0 || kind == receiptLog && clean {
				continue
			}
			if err := n.check(s.fs, s.dir, receiptName(kind, n.Number)); err != nil {
				return err
			}
		}
	}
	return nil
}

// check verifies the synced part of a file. A missing file is no error here:
// Pebble itself reports the missing files that it needs.
func (n receipt) check(disk vfs.FS, dir, name string) error {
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

func (w *receiptFS) Unwrap() vfs.FS { return w.FS }

// Create deletes the receipts for an older file with the same name. There is one if the
// creation of a database was interrupted.
func (w *receiptFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if kind, number, ok := w.kind(name); ok {
		receipts, err := readReceipts(w.FS, w.dir)
		w.mu.Lock()
		for turn, n := range receipts[kind] {
			if n.Number == number && err == nil {
				err = w.write(kind, turn, receipt{}, true)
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

func (w *receiptFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := w.FS.ReuseForWrite(oldname, newname, c)
	return w.wrap(newname, file, err)
}

// kind is receiptKind for a path. Only files in dir have receipts.
func (w *receiptFS) kind(path string) (kind int, number uint64, ok bool) {
	kind, number, ok = receiptKind(w.FS.PathBase(path))
	return kind, number, ok && w.FS.PathDir(path) == w.dir
}

// wrap returns file, wrapped in a receiptFile if it is a manifest or a log.
func (w *receiptFS) wrap(path string, file vfs.File, err error) (vfs.File, error) {
	kind, number, ok := w.kind(path)
	if err != nil || !ok {
		return file, err
	}
	if kind == receiptLog {
		if file, err = newZeroedFile(file); err != nil {
			return nil, err
		}
	}
	return &receiptFile{File: file, kind: kind, w: w, receipt: receipt{Number: number}}, nil
}

// receiptFile is a manifest or log that is being written. Each sync writes a receipt. After
// a failed write there is no sync: see frozenFS.
type receiptFile struct {
	vfs.File
	kind int
	w    *receiptFS

	mu      sync.Mutex
	receipt receipt
}

// Write computes the checksum first, because a file system in memory may
// overwrite p to detect callers that keep it.
func (f *receiptFile) Write(p []byte) (int, error) {
	f.mu.Lock()
	next := f.receipt
	f.mu.Unlock()
	next.Length += uint64(len(p))
	next.Sum = uint64(crc32.Update(uint32(next.Sum), castagnoli, p)) //nolint:gosec // was one
	n, err := f.File.Write(p)
	f.mu.Lock()
	f.receipt = next
	f.mu.Unlock()
	return n, err
}

func (f *receiptFile) Sync() error     { return f.sync(f.File.Sync) }
func (f *receiptFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *receiptFile) sync(do func() error) error {
	f.mu.Lock()
	n := f.receipt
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
