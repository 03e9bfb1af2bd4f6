package cli

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/api"
)

func (a *app) kvExport() *cobra.Command {
	var overwrite bool
	cmd := a.stream(&cobra.Command{
		Use:   "export DIR",
		Short: "Write every value to a file below a directory",
		Long: `Write every value to a file below DIR. The key is the path of the file. This is the reverse of
"kv import DIR". Files have no lifetimes, so the command warns of keys that expire: after an import
they would stay. "kv scan --json --lifetimes" keeps them.

The export never writes outside DIR. It fails before the first write if a key is not a
valid path below DIR. Invalid are absolute paths, paths with . or .. or an empty part, and a key that
is the directory of another key.
It stops at a key whose path in DIR has a link. It replaces existing files only with
--overwrite. Values that change during the export may be old or new in the copy.

The files get their names when all values are durable. If the command is interrupted, run it again: a new
DIR does not exist until then, and "kv import" refuses one that existed.`,
		Example: "  logmesh kv export ./copy && diff -r ./tree ./copy",
		Args:    exactArgs("DIR"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		e := export{app: a, store: c, overwrite: overwrite}
		return e.run(ctx, args[0])
	})
	a.readFlag(cmd)
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "replace existing files")
	return a.jsonFlag(cmd, "print the summary as JSON")
}

// export writes keys as files below a directory, and never outside.
type export struct {
	app       *app
	store     api.Store
	overwrite bool

	stage *stage
	keys  int64
	bytes int64
}

func (e *export) run(ctx context.Context, dir string) (err error) {
	began := time.Now()
	if err := e.checkKeys(ctx); err != nil {
		return err
	}
	if e.stage, err = openStage(dir); err != nil {
		return err
	}
	defer e.stage.close()
	q, store := api.ScanQuery{Read: e.app.read(), Lifetimes: true}, &lifetimeScanner{Store: e.store}
	if err := e.app.eachItem(ctx, store, q, e.write); err != nil {
		return err
	}
	if err := e.stage.finish(); err != nil {
		return err
	}
	store.warn(e.app)
	d := time.Since(began)
	if e.app.json {
		return e.app.encode(totals{e.keys, e.bytes, d.Seconds()})
	}
	e.app.say("exported %s", rateLine(e.keys, e.bytes, d))
	return nil
}

// checkKeys finds keys that cannot be files before anything is written.
func (e *export) checkKeys(ctx context.Context) error {
	files := map[string]bool{}
	q := api.ScanQuery{KeysOnly: true, Read: e.app.read()}
	return e.app.eachItem(ctx, e.store, q, func(item api.Item, _ api.Span) error {
		if err := checkFileKey(item.Key); err != nil {
			return err
		}
		// A directory's key stands before the keys in it.
		for dir := path.Dir(item.Key); dir != "."; dir = path.Dir(dir) {
			if files[dir] {
				return unexportable(item.Key, fmt.Sprintf("the key %s would have to be a file and a directory", quoted(dir)))
			}
		}
		files[item.Key] = true
		return nil
	})
}

func unexportable(key, why string) error {
	return hinted(fmt.Errorf("cannot export the key %s: %s", quoted(key), why), "`logmesh kv scan --json` writes any key")
}

// checkFileKey returns an error if a key is not the path of a file below a
// directory.
func checkFileKey(key string) error {
	if path.IsAbs(key) {
		return unexportable(key, "it is an absolute path")
	}
	if first, _, _ := strings.Cut(key, "/"); first == stageName {
		return unexportable(key, "its name is that of an unfinished export")
	}
	for part := range strings.SplitSeq(key, "/") {
		switch {
		case part == "":
			return unexportable(key, "a part of the path is empty")
		case part == "." || part == "..":
			return unexportable(key, "it has a part "+part)
		case strings.ContainsRune(part, 0) || len(part) > 255:
			return unexportable(key, "it is no file name here")
		}
	}
	return nil
}

// write makes one file.
func (e *export) write(item api.Item, _ api.Span) error {
	if err := checkFileKey(item.Key); err != nil {
		return err // the file was written after the check
	}
	err := e.stage.free(item.Key, item.Value, e.overwrite)
	if err == nil {
		err = e.stage.write(item.Key, item.Value)
	}
	if err != nil {
		return unexportable(item.Key, err.Error())
	}
	e.keys++
	e.bytes += int64(len(item.Value))
	return nil
}
