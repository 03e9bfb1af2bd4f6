package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

// jsonFlag adds the flag --json to a command, and returns it.
func (a *app) jsonFlag(cmd *cobra.Command, usage string) *cobra.Command {
	cmd.Flags().BoolVar(&a.json, "json", false, usage)
	return cmd
}

// encode writes v as one line of JSON.
func (a *app) encode(v any) error { return json.NewEncoder(a.out).Encode(v) }

// printJSON writes v for programs. openapi.json of package api describes each object.
func (a *app) printJSON(v any) error {
	e := json.NewEncoder(a.out)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// print writes v if --json is set, or else the lines that show v to people.
func (a *app) print(v any, lines []string) error {
	if a.json {
		return a.printJSON(v)
	}
	return a.printLines(lines)
}

// tableLines returns a table and the lines under it. It cuts the table to the width of a
// terminal, but not for pipes and files.
func (a *app) tableLines(t *show.Table, under ...string) []string {
	return append(t.Lines(widthOf(a.out)), under...)
}

func (a *app) printLines(lines []string) error {
	_, err := fmt.Fprintln(a.out, strings.Join(lines, "\n"))
	return err
}

// facts prints rows with a name and a value. flush has the error.
func (a *app) facts() (row func(name, format string, args ...any), flush func() error) {
	w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
	return func(name, format string, args ...any) { _, _ = fmt.Fprintf(w, name+"\t"+format+"\n", args...) }, w.Flush
}

// checkedOutput is standard output, unless that is a terminal. It keeps the first error,
// because help, completions and tables do not report theirs.
type checkedOutput struct {
	to  io.Writer
	err error
}

func (o *checkedOutput) Write(p []byte) (int, error) {
	n, err := o.to.Write(p)
	if err != nil && o.err == nil {
		o.err = noAnswer{fmt.Errorf("the output is incomplete: %w", err)}
	}
	return n, err
}

// check returns the error of a command. An error of the output has priority, because it is the cause.
func (o *checkedOutput) check(err error) error { return cmp.Or(o.err, err) }

// safeTerminal shows data from other members on a terminal. It escapes control
// characters. Pipes and files get the data unchanged.
type safeTerminal struct{ file *os.File }

// Fd is for questions about the terminal, as its width.
func (t safeTerminal) Fd() uintptr { return t.file.Fd() }

func (t safeTerminal) Write(p []byte) (int, error) {
	if _, err := t.file.WriteString(show.Escape(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// terminal reports whether w is a terminal.
func terminal(w any) bool {
	f, ok := w.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(f.Fd()))
}

// widthOf returns the number of columns of a terminal, or 0 if w is no terminal.
func widthOf(w any) int {
	if f, ok := w.(interface{ Fd() uintptr }); ok {
		if columns, _, err := term.GetSize(int(f.Fd())); err == nil {
			return columns
		}
	}
	return 0
}

// painter updates a few lines in place on a terminal.
type painter struct {
	w     io.Writer
	lines int // currently shown
}

// paint replaces the shown lines. It cuts each line to the width of the terminal,
// because a wrapped line would shift the next update.
func (p *painter) paint(lines ...string) {
	width := widthOf(p.w)
	text := ""
	for _, line := range lines {
		if width > 0 {
			line = show.Cut(line, width-1)
		}
		text += line + "\x1b[K\n"
	}
	if p.lines > 0 {
		text = fmt.Sprintf("\x1b[%dA", p.lines) + text
	}
	_, _ = io.WriteString(p.w, "\r"+text+"\x1b[J") // there is no place to report this error
	p.lines = len(lines)
}

// clear removes the lines. p may be nil.
func (p *painter) clear() {
	if p != nil && p.lines > 0 {
		p.paint()
	}
}
