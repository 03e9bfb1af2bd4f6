// Package top is the terminal dashboard of `logmesh top`. It shows the pictures of a node
// (see api.Picture).
//
// Render draws a Scene. It is a pure function of the scene, a size and a look. Its golden
// files are in testdata. The model translates keys and messages into changes of
// the Scene, package watch follows the node, and Run puts them on a terminal.
//
// All information is visible without colours. Each state of a block has a glyph, each peer
// has a letter, and chosen or faulty items have a mark.
package top

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/colorprofile"
	"golang.org/x/term"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/cli/watch"
)

// Run shows the dashboard of c's node until the user quits or ctx ends. in and out are
// a terminal. If the terminal cannot move its cursor (TERM=dumb), Run prints one
// picture after the other until ctx ends.
func Run(ctx context.Context, c *api.Client, in io.Reader, out *os.File) error {
	if t := os.Getenv("TERM"); t == "dumb" || t == "" {
		return runScrolling(ctx, c, out, SizeOf(out))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	profile := profileOf(out)
	m := model{
		scene: Scene{Addr: c.Addr()}, look: Look{Colours: profile > colorprofile.ASCII, ASCII: show.ASCII()},
		now: time.Now, answered: time.Now(), size: SizeOf(out),
	}
	m.ask = func() tea.Msg { return askSessions(ctx, c) }
	program := tea.NewProgram(m, tea.WithContext(ctx), tea.WithInput(in), tea.WithOutput(out), tea.WithColorProfile(profile), tea.WithFPS(20))
	var feed sync.WaitGroup
	feed.Go(func() { watch.Usual.Feed(ctx, c, func(msg any) { program.Send(msg) }) })
	_, err := program.Run()
	cancel()
	feed.Wait()
	if errors.Is(err, tea.ErrInterrupted) || errors.Is(err, tea.ErrProgramKilled) && !errors.Is(err, tea.ErrProgramPanic) {
		return nil // the user has quit
	}
	return err
}

// Once prints one picture without colours, for pipes and scripts.
func Once(ctx context.Context, c *api.Client, out io.Writer, size Size) error {
	for p, err := range c.Live(ctx, watch.Cells, watch.Every) {
		if err != nil {
			return err
		}
		_, err := fmt.Fprintln(out, Render(Scene{Addr: c.Addr(), Picture: p, Now: time.Now()}, size, Look{ASCII: show.ASCII()}))
		return err
	}
	return ctx.Err()
}

// scrollEvery is the interval of the pictures on a terminal that cannot move its cursor.
const scrollEvery = 5 * time.Second

func runScrolling(ctx context.Context, c *api.Client, out io.Writer, size Size) error {
	for {
		if err := Once(ctx, c, out, size); err != nil && ctx.Err() == nil {
			return err
		}
		if !watch.Wait(ctx, scrollEvery) {
			return nil
		}
		if _, err := fmt.Fprintln(out); err != nil {
			return err
		}
	}
}

// profileOf returns the colours of a terminal. Any value of NO_COLOR except "" disables
// them (see no-color.org).
func profileOf(out *os.File) colorprofile.Profile {
	if os.Getenv("NO_COLOR") != "" {
		return colorprofile.ASCII
	}
	return colorprofile.Detect(out, os.Environ())
}

// SizeOf returns the size of a terminal, or 80×24 if out is not one.
func SizeOf(out any) Size {
	if file, ok := out.(interface{ Fd() uintptr }); ok {
		columns, rows, err := term.GetSize(int(file.Fd()))
		if err == nil && columns > 0 && rows > 0 {
			return Size{columns, rows}
		}
	}
	return Size{80, 24}
}
