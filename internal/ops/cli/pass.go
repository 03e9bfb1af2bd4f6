package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/ops/cli/watch"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/p2p"
)

func (a *app) relayPass() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pass [FILE]",
		Short: "Print the pass with which a relay recognises a group",
		Long: `Print the pass of each group key in FILE, or else in the node's data directory. A relay with the pass
connects the nodes that have the key. The pass is a secret: its holders can use the relay. But they
cannot join the group, or read its traffic.`,
		Example: "  logmesh relay pass group.key\n  logmesh relay pass --data node1 | ssh server 'cat >>.local/share/logmesh-relay/passes'",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return exactArgs("FILE")(cmd, args)
		},
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				dir, err := a.dataPath()
				if err != nil {
					return err
				}
				args = []string{filepath.Join(dir, keyFileName)}
			}
			keys, err := readKeyFile(args[0])
			if errors.Is(err, fs.ErrNotExist) {
				return hinted(fmt.Errorf("the group key is missing: there is no %s", args[0]),
					"name its file, or a node's directory with --data DIR; `logmesh key new FILE` makes the key of a new group")
			}
			for _, key := range keys {
				_, _ = fmt.Fprintln(a.out, p2p.PassOf(key).Text()) // start checks the output
			}
			return err
		},
	}
	a.withSettings(cmd, forPass)
	return cmd
}

// checkPass checks the text of a pass.
func checkPass(text string) error {
	if _, err := p2p.ParsePass(text); err != nil {
		return hinted(err, "copy the whole line that `logmesh relay pass` prints; a relay needs no group key")
	}
	return nil
}

const (
	passFileName = "passes"
	maxPassFile  = 64 << 10 // bytes
)

// passFile has the passes of a relay, one a line. A # begins a comment.
type passFile struct {
	path   string
	text   string // when it was last read
	passes []p2p.Pass
}

// openPasses reads the file of --pass-file, or else the one in the relay's directory. It makes the latter, and adds the
// passes of --pass to it.
func (a *app) openPasses(dir string) (*passFile, error) {
	given := a.table().Lookup("pass").Origin
	if a.flags.passFile != "" {
		if len(a.flags.passes) > 0 {
			return nil, hinted(usagef("%v and --pass-file exclude each other", given), "add the pass to %s", a.flags.passFile)
		}
		f := &passFile{path: a.flags.passFile}
		return f, f.read()
	}
	if given.Source == config.FromFlag {
		a.say("warning: other users see this pass in the list of processes; give it in LOGMESH_PASS, or with --pass-file")
	}
	f := &passFile{path: filepath.Join(dir, passFileName)}
	if err := secret.Tighten(f.path); err != nil {
		return nil, err
	}
	err := f.read()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	text := f.text
	for _, pass := range a.flags.passes {
		if parsed, _ := p2p.ParsePass(pass); !slices.Contains(f.passes, parsed) { // it was checked
			text, f.passes = text+"\n"+pass, append(f.passes, parsed)
		}
	}
	if err == nil && text == f.text {
		return f, nil
	}
	return f, datadir.Replace(f.path, []byte(strings.TrimLeft(text+"\n", "\n")))
}

// read reads the file. After an error the passes stay as they were.
func (f *passFile) read() error {
	text, err := secret.ReadFile(f.path, maxPassFile)
	if exposed, ok := errors.AsType[*secret.ExposedError](err); ok {
		return hinted(errors.New(exposed.What()), "%s", exposed.Mend())
	}
	if err != nil {
		return fmt.Errorf("the file of passes: %w", err)
	}
	var passes []p2p.Pass
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		if err := checkPass(line); err != nil {
			return fmt.Errorf("%s:%d: %w", f.path, i+1, err)
		}
		if pass, _ := p2p.ParsePass(line); !slices.Contains(passes, pass) {
			passes = append(passes, pass)
		}
	}
	f.text, f.passes = text, passes
	return nil
}

// follow gives the relay the passes in the file when they change, until ctx ends.
func (f *passFile) follow(ctx context.Context, relay *p2p.Relay, log *slog.Logger) {
	for warned := ""; watch.Wait(ctx, keysEvery); {
		before := f.passes
		switch err := f.read(); {
		case err == nil:
			warned = ""
		case warned != err.Error():
			warned = err.Error()
			log.Warn("the relay keeps its passes", "err", err)
		}
		if !slices.Equal(before, f.passes) {
			relay.SetPasses(f.passes)
			log.Info("the relay has other passes now", "passes", fmt.Sprint(f.passes))
		}
	}
}
