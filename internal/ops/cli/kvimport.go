package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

// totals are those of an import or an export.
type totals struct {
	Keys    int64   `json:"keys"`
	Bytes   int64   `json:"bytes"`
	Seconds float64 `json:"seconds"`
}

type importSummary struct {
	totals
	Larger  int `json:"larger"`  // skipped: above the limit of a value
	Special int `json:"special"` // skipped: links, devices, pipes
}

func (a *app) kvImport() *cobra.Command {
	var skipLarger, skipSpecial bool
	cmd := &cobra.Command{
		Use:   "import DIR|FILE|-",
		Short: "Write a tree of files, or records",
		Long: `Write the files below DIR, with their paths as keys. Or write records from a file or standard
input. A record is a JSON object that has "key" and "value" or "value_base64". The command also reads
what "consul kv export" and "etcdctl get --write-out=json" print, without their flags and leases.

A record with "for", as in "for": "10m", has that lifetime from the import on. Other keys never expire,
also if they replace one that had a lifetime.

All names and records are checked before the first write, except records from a pipe. Keys must be
UTF-8. Values that are not UTF-8 need "value_base64".

Keys are written in transactions of up to 1 MiB. If a pipe pauses, they are written within a second.
If an import fails half-way, run it again.

Files above 1 MiB are listed and skipped. The command then fails, unless --skip-larger is given. The
same holds for links and devices, with --skip-special. Empty directories are ignored.`,
		Example: "  logmesh kv import ./tree\n  logmesh kv import all.ndjson\n" +
			"  logmesh kv scan --json | logmesh kv import - --node 127.0.0.1:6172\n  tail -f new.ndjson | logmesh kv import -",
		Args: exactArgs("DIR|FILE|-"),
		RunE: func(cmd *cobra.Command, args []string) error {
			sum, err := a.importAll(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if sum.Larger > 0 && !skipLarger {
				err = hinted(fmt.Errorf("%d files above %d bytes were left out", sum.Larger, api.MaxValue), "--skip-larger makes that no failure")
			}
			if sum.Special > 0 && !skipSpecial {
				err = errors.Join(err, hinted(fmt.Errorf("%d links or devices were left out", sum.Special), "--skip-special makes that no failure"))
			}
			return err
		},
	}
	a.withSettings(cmd, forClient)
	f := cmd.Flags()
	f.BoolVar(&skipLarger, "skip-larger", false, "skipping files above 1 MiB is not a failure")
	f.BoolVar(&skipSpecial, "skip-special", false, "skipping links and devices is not a failure")
	return a.jsonFlag(cmd, "print the summary as JSON")
}

// importAll writes all keys of a source, and prints the totals.
func (a *app) importAll(ctx context.Context, from string) (sum importSummary, err error) {
	source, err := openSource(ctx, from, a.in)
	if err != nil {
		return sum, err
	}
	if err := source.check(); err != nil {
		return sum, err
	}
	c, err := a.client()
	if err != nil {
		return sum, err
	}
	defer c.Close()
	began := time.Now()
	p := newPipeline(ctx, setAll(c), a.writeTimeout(api.MaxBatch))
	shown, shownAt := painter{w: a.err}, began
	lost := false
	readErr := source.each(func(f importItem) error {
		if f.lost && !lost {
			lost = true
			shown.clear()
			a.say("flags and leases are not imported, for example of the key %s", quoted(f.key))
		}
		switch {
		case f.larger:
			sum.Larger++
			shown.clear()
			a.say("left out, above %d bytes: %s", api.MaxValue, quoted(f.key))
		case f.special:
			sum.Special++
			shown.clear()
			a.say("left out, not a regular file: %s", quoted(f.key))
		default:
			if terminal(a.err) && time.Since(shownAt) > 200*time.Millisecond {
				shownAt = time.Now()
				shown.paint(rateLine(p.keys.Load(), p.sent.Load(), time.Since(began)))
			}
			return p.put(api.Setting{Key: f.key, Value: f.value, For: f.lasts})
		}
		return nil
	})
	err = cmp.Or(p.wait(), readErr) // if the pipeline has failed, the reader's error only says that it ended
	shown.clear()
	took := time.Since(began)
	sum.Keys, sum.Bytes, sum.Seconds = p.keys.Load(), p.sent.Load(), took.Seconds()
	if a.json {
		return sum, errors.Join(err, a.encode(sum))
	}
	a.say("imported %s", rateLine(sum.Keys, sum.Bytes, took))
	return sum, err
}

func rateLine(keys, bytes int64, d time.Duration) string {
	seconds := max(d.Seconds(), 1e-3)
	return fmt.Sprintf("%s keys, %s in %s: %s, %s keys/s", show.Count(keys), show.Size(bytes), show.Took(d),
		show.Rate(float64(bytes)/seconds), show.Count(int64(float64(keys)/seconds)))
}

// importItem is one item of an import.
type importItem struct {
	key     string
	value   []byte
	lasts   api.Span // 0: until it is replaced
	larger  bool     // value above its limit: not read
	special bool     // not a regular file
	lost    bool     // its flags or its lease are not imported
}

// source is the input of an import.
type source interface {
	// check returns the first error that each would return, as far as a read without
	// writes can find it.
	check() error
	// each is called once. It stops at the first error of its own or of do.
	each(do func(importItem) error) error
}

// openSource opens a directory, a file of records, or standard input. ctx ends the wait for a pipe.
func openSource(ctx context.Context, from string, in io.Reader) (source, error) {
	if from == "-" {
		return records{name: "standard input", r: cancelableReader(ctx, in)}, nil
	}
	info, err := os.Stat(from)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return tree(from), nil
	}
	f, err := openFile(ctx, from)
	if err != nil {
		return nil, err
	}
	return records{name: from, r: cancelableReader(ctx, f)}, nil
}

// errStopped is the error of a read that a signal has ended.
var errStopped = noAnswer{errors.New("stopped before the end of the input")}

// openFile opens a file. A named pipe opens when a program opens its other end. ctx ends the wait.
func openFile(ctx context.Context, path string) (*os.File, error) {
	var (
		f      *os.File
		err    error
		opened = make(chan struct{})
	)
	go func() {
		defer close(opened)
		f, err = os.Open(path)
	}()
	select {
	case <-opened:
		return f, err
	case <-ctx.Done():
		return nil, errStopped
	}
}

// cancelableReader returns a reader of the same input. If that is no file, a Read ends when ctx does, also
// while it waits for input.
func cancelableReader(ctx context.Context, in io.Reader) io.Reader {
	if file, ok := in.(io.Seeker); ok {
		if _, err := file.Seek(0, io.SeekCurrent); err == nil {
			return in
		}
	}
	out, to := io.Pipe()
	go func() {
		_, err := io.Copy(to, in)
		_ = to.CloseWithError(err) // it returns nil
	}()
	context.AfterFunc(ctx, func() { _ = to.CloseWithError(errStopped) })
	return out
}

// tree is a directory: a file's path below it is its key.
type tree string

// check finds names that cannot be keys.
func (t tree) check() error {
	return t.walk(func(_ *os.Root, path string, _ fs.DirEntry) error {
		if path == stageName {
			return hinted(fmt.Errorf("an export into %s has not ended, so files may be missing", t), "run `logmesh kv export` again; nothing was written")
		}
		if err := api.CheckKey(path); err != nil {
			return hinted(fmt.Errorf("%s cannot be imported: %w", quoted(filepath.Join(string(t), path)), err), "rename it; nothing was written")
		}
		return nil
	})
}

func (t tree) each(do func(importItem) error) error {
	return t.walk(func(root *os.Root, path string, d fs.DirEntry) error {
		if d.IsDir() {
			return nil
		}
		f, err := readItem(root, path, d)
		if err != nil {
			return err
		}
		return do(f)
	})
}

// walk calls do for every file and directory in the tree. Paths have slashes and begin
// below the tree.
func (t tree) walk(do func(root *os.Root, path string, d fs.DirEntry) error) error {
	root, err := os.OpenRoot(string(t)) // follows no link out of the tree
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // it was only read
	return fs.WalkDir(root.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		return do(root, path, d)
	})
}

func readItem(root *os.Root, path string, d fs.DirEntry) (importItem, error) {
	f := importItem{key: path}
	if err := api.CheckKey(f.key); err != nil {
		return f, err
	}
	if !d.Type().IsRegular() {
		f.special = true
		return f, nil
	}
	file, err := root.Open(path)
	if err != nil {
		return f, err
	}
	defer file.Close() //nolint:errcheck // it was only read
	f.value, err = io.ReadAll(io.LimitReader(file, api.MaxValue+1))
	if len(f.value) > api.MaxValue {
		f.value, f.larger = nil, true
	}
	return f, err
}
