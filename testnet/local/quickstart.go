package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

// quickstart loads a tree of files into a group, lets an empty node catch up, and
// compares the data.
type quickstart struct {
	local
	cmd            *cobra.Command
	input, program string
	nat            string
	nodes          int
	serveRate      int64
	keep           bool
}

func quickstartCommand() *cobra.Command {
	var q quickstart
	q.cmd = &cobra.Command{
		Use:   "quickstart",
		Short: "Load files into a group, let an empty node catch up, and compare",
		Long: `Start a network in a temporary directory and write a tree of files through a follower. Then start
an empty node, which catches up from all members at once, and another one without a limit of the
rate. The address of each node's web page is printed: a low --serve-rate leaves time to look at it.

Exit status 0: all nodes have one digest, and the late nodes export the files that were written.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return q.run(cmd.Context()) },
	}
	f := q.cmd.Flags()
	f.StringVar(&q.input, "input", "", "write the files of this `directory` (default: the sources of Go)")
	f.IntVar(&q.nodes, "nodes", 4, "members before the late ones")
	f.Int64Var(&q.serveRate, "serve-rate", 8<<20, "bytes a second that each member serves; 0: no limit")
	f.BoolVar(&q.keep, "keep", false, "keep the temporary directory after success, too")
	programFlag(q.cmd, &q.program)
	natFlag(q.cmd, &q.nat)
	return q.cmd
}

func (q *quickstart) run(ctx context.Context) (err error) {
	if q.nodes < 1 {
		return fmt.Errorf("--nodes %d: the late nodes need at least 1 member", q.nodes)
	}
	if q.input, err = inputDir(ctx, q.input); err != nil {
		return err
	}
	if err := checkNAT(q.nat); err != nil {
		return err
	}
	if q.nat != "" {
		if q.internet, err = internet.New(); err != nil { // it does not outlive this run
			return err
		}
		defer func() { err = errors.Join(err, q.internet.Close()) }()
	}
	work, err := os.MkdirTemp("", "logmesh-quickstart.")
	if err != nil {
		return err
	}
	q.dir = filepath.Join(work, "net")
	defer func() {
		q.end(syscall.SIGKILL, q.numbers()...)
		if q.keep || err != nil && ctx.Err() == nil {
			q.cmd.PrintErrln("data and logs are in", work)
			return
		}
		err = errors.Join(err, os.RemoveAll(work))
	}()
	unlock, err := q.open(ctx, q.program, q.nat)
	if err != nil {
		return err
	}
	defer unlock()
	return q.prove(ctx, filepath.Join(work, "export"))
}

// inputDir returns the directory for a value of --input, without symbolic links.
func inputDir(ctx context.Context, input string) (string, error) {
	if input == "" {
		root, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
		if err != nil {
			return "", fmt.Errorf("find the sources of Go: %w", err)
		}
		input = filepath.Join(strings.TrimSpace(string(root)), "src")
	}
	return filepath.EvalSymlinks(input)
}

func (q *quickstart) step(format string, args ...any) {
	_, _ = fmt.Fprintf(q.cmd.OutOrStdout(), "\n== "+format+"\n", args...)
}

func (q *quickstart) prove(ctx context.Context, export string) error {
	rate := fmt.Sprint(q.serveRate)
	q.step("starting %d members, each serves at most %s bytes/s", q.nodes, rate)
	if err := q.up(ctx, q.nodes, 0, []string{"--serve-rate", rate}); err != nil {
		return err
	}
	through := 1
	if leads, err := q.find("leader"); err == nil && leads == through {
		through = q.nodes
	}
	q.step("writing the files of %s through node %d", q.input, through)
	if err := q.logmesh(ctx, through, "kv", "import", "--skip-larger", "--skip-special", q.input); err != nil {
		return err
	}
	if err := q.catchUp(ctx, rate); err != nil {
		return err
	}
	for _, n := range q.numbers() {
		if err := q.logmesh(ctx, n, "tune", "--serve-rate", "0"); err != nil {
			return err
		}
	}
	if err := q.catchUp(ctx, "0"); err != nil {
		return err
	}
	q.step("comparing the export of node %d with the files", len(q.numbers()))
	if err := q.logmesh(ctx, len(q.numbers()), "kv", "export", "--local", export); err != nil {
		return err
	}
	files, err := sameFiles(q.input, export)
	if err != nil {
		return err
	}
	q.step("proved: all nodes have one digest, and the late node has all %d files", files)
	return nil
}

// catchUp adds an empty node, shows its catch-up, and compares the digests of all nodes.
func (q *quickstart) catchUp(ctx context.Context, rate string) error {
	n := len(q.numbers()) + 1
	running := q.running()
	if len(running) == 0 {
		return errors.New("all members have ended")
	}
	node, err := q.placed(n)
	if err != nil {
		return err
	}
	if err := node.Start(ctx, "--join", lowest(running).Ready().Ticket, "--serve-rate", rate); err != nil {
		return err
	}
	q.step("node %d is empty and catches up: %s", n, page(node))
	if err := q.logmesh(ctx, n, "sync", "--watch"); err != nil {
		return err
	}
	if _, err := node.Until(ctx, network.Whole); err != nil {
		return err
	}
	q.settle(ctx)
	return q.status(ctx, q.cmd.OutOrStdout())
}

// logmesh runs a command of the program for a node.
func (q *quickstart) logmesh(ctx context.Context, n int, args ...string) error {
	cmd := exec.CommandContext(ctx, q.path("logmesh"), append(args, "--data", q.node(n).Dir)...)
	cmd.Stdout, cmd.Stderr = q.cmd.OutOrStdout(), q.cmd.ErrOrStderr()
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("logmesh %s: %w", strings.Join(args, " "), err)
	}
	return nil
}

// sameFiles compares the files of input that fit into a value with those of export, and
// returns their number.
func sameFiles(input, export string) (files int, err error) {
	err = filepath.WalkDir(input, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		want, err := os.ReadFile(path)
		if err != nil || len(want) > api.MaxValue {
			return err
		}
		files++
		got, err := os.ReadFile(filepath.Join(export, strings.TrimPrefix(path, input)))
		if err == nil && !bytes.Equal(got, want) {
			err = fmt.Errorf("the export of %s differs", path)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	exported := 0
	err = filepath.WalkDir(export, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			exported++
		}
		return err
	})
	if err == nil && (exported != files || files == 0) {
		err = fmt.Errorf("%d files were written, and %d exported", files, exported)
	}
	return files, err
}
