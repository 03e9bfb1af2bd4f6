package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/backups"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

func (a *app) backupCommand() *cobra.Command {
	b := backup{app: a}
	cmd := a.stream(&cobra.Command{
		Use:   "backup FILE",
		Short: "Write the state of the group to a file",
		Long: `Write the state of the group, with all tables, to a file. With - it goes to standard output.

The backup has all writes that were acknowledged before it began: a node that is behind waits for them, up
to --timeout. If no majority of the voters answers, the node sends the rows that it has, and the command warns
how old they may be. With --confirm it fails instead. Use that in scripts. A node that has never caught up
sends no backup.

The command checks the backup before it succeeds. It never replaces a file. Store the group key
elsewhere: the backup does not have it. logmesh restore reads the backup.`,
		Example: "  logmesh backup --confirm group-$(date +%F).backup\n  kubectl exec logmesh-0 -- logmesh backup --confirm - >group.backup",
		Args:    exactArgs("FILE"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		b.fetch = func(w io.Writer) error { return c.Backup(ctx, w, b.confirm, a.timeout) }
		return b.run(args[0])
	})
	cmd.Flags().BoolVar(&b.confirm, "confirm", false, "fail unless a majority of the voters confirms that the backup has all acknowledged writes")
	return cmd
}

// backup is one run of the command.
type backup struct {
	app     *app
	confirm bool
	fetch   func(io.Writer) error
	about   logmesh.Backup
}

func (b *backup) run(path string) error {
	size, err := b.write(path)
	if err != nil {
		return err
	}
	about, where := b.about, "is in "+path
	if path == "-" {
		where = "went to standard output"
	}
	b.app.say("group %s up to index %s %s: %s, checked without an error", about.Group, show.Count(about.Index), where, show.Size(size))
	if !about.Confirmed {
		b.app.say("warning: %s; --confirm fails instead", staleness(about))
	}
	return nil
}

// staleness says how old the rows of a backup may be that is not confirmed.
func staleness(b logmesh.Backup) string {
	if b.LastWrite.IsZero() {
		return "no leader has confirmed this backup, and it does not tell the age of its rows: it may lack acknowledged writes"
	}
	return fmt.Sprintf("no leader has confirmed this backup: it may lack all writes since %s, %v before it was made",
		b.LastWrite.Format(time.RFC3339), max(b.Time.Sub(b.LastWrite), 0).Round(time.Second))
}

func (b *backup) write(path string) (size int64, err error) {
	if path == "-" {
		if terminal(b.app.out) {
			return 0, hinted(usagef("a backup is not for a terminal, which changes its bytes"), "send it to a file or a pipe; with docker and kubectl leave out -t")
		}
		return b.pipe(b.app.out)
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return 0, err
		}
		size, err = b.pipe(f)
		return size, errors.Join(err, f.Close())
	}
	size, err = backups.WriteFile(path, b.fetch, &b.about, b.accept)
	if errors.Is(err, fs.ErrExist) {
		err = hinted(fmt.Errorf("%s exists already", path), "name another file, or - for standard output")
	}
	return size, err
}

// pipe checks the backup while it passes.
func (b *backup) pipe(to io.Writer) (size int64, err error) {
	r, w := io.Pipe()
	go func() { _ = w.CloseWithError(b.fetch(w)) }() // it never fails
	defer r.Close()                                  //nolint:errcheck // as above
	out := &countingWriter{to: to}
	if _, err := groupdir.Inspect(io.TeeReader(r, out), &b.about); err != nil {
		return 0, err
	}
	if f, ok := outputFile(to); ok && out.err == nil {
		out.err = f.Sync()
	}
	return out.n, errors.Join(out.err, b.accept())
}

// outputFile returns the regular file that w writes to, if there is one.
func outputFile(w io.Writer) (*os.File, bool) {
	if checked, ok := w.(*checkedOutput); ok {
		w = checked.to
	}
	f, ok := w.(*os.File)
	return f, ok && isRegular(f)
}

func isRegular(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}

// accept refuses a backup that had to be confirmed, and is not.
func (b *backup) accept() error {
	if b.confirm && !b.about.Confirmed {
		return hinted(errors.New("the node runs an older program, which cannot confirm a backup"), "upgrade it, or leave out --confirm")
	}
	return nil
}

// countingWriter counts the bytes that it writes, and keeps the error.
type countingWriter struct {
	to  io.Writer
	n   int64
	err error
}

func (w *countingWriter) Write(p []byte) (n int, err error) {
	n, w.err = w.to.Write(p)
	w.n += int64(n)
	return n, w.err
}
