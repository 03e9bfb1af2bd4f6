// Command release makes the archives of a version from the checked-out commit:
//
//	go run ./deploy/release v0.3.0-dev
//
// It writes one archive for each target, and the file SHA256SUMS. An archive has one folder with the static
// program, its manual pages and completions, and the licences. One commit and one version of Go always give
// the same bytes.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"

	"github.com/logmesh/logmesh/internal/engine/version"
)

// targets are the systems and processors that have an archive.
var targets = []string{"darwin/amd64", "darwin/arm64", "linux/amd64", "linux/arm64", "windows/amd64", "windows/arm64"}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, ".", os.Args[1:], os.Stdout)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// run makes the archives of the checkout that contains dir, and prints their checksums.
func run(ctx context.Context, dir string, args []string, printed io.Writer) error {
	flags := flag.NewFlagSet("release [flags] NUMBER", flag.ContinueOnError)
	out := flags.String("out", "dist", "empty or new `directory` for the archives")
	list := flags.String("targets", strings.Join(targets, ","), "`list` of the archives to make")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() != 1 {
		return fmt.Errorf("give one number, after the flags: go run ./deploy/release %s", version.Number)
	}
	number := "v" + strings.TrimPrefix(flags.Arg(0), "v")
	if number != version.Number {
		return fmt.Errorf("the sources are %s, not %s: change Number in internal/engine/version, and commit that", version.Number, flags.Arg(0))
	}
	chosen := slices.Compact(slices.Sorted(strings.SplitSeq(*list, ",")))
	for _, target := range chosen {
		if !slices.Contains(targets, target) {
			return fmt.Errorf("there is no target %q: choose from %s", target, strings.Join(targets, ","))
		}
	}
	if old, err := os.ReadDir(*out); len(old) > 0 || err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is no empty directory: remove it, or name another one with -out", *out)
	}
	if err := checkCommit(ctx, dir, number); err != nil {
		return err
	}

	work, err := os.MkdirTemp("", "logmesh-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work) //nolint:errcheck // a temporary directory
	b, err := newBuilder(ctx, dir, work, number)
	if err != nil {
		return err
	}
	archives := files{}
	for _, target := range chosen {
		name, data, err := b.archive(ctx, target)
		if err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
		archives[name] = data
	}
	return publish(*out, archives, printed)
}

// publish writes the archives, and then their checksums. So a directory without SHA256SUMS is incomplete.
func publish(dir string, archives files, printed io.Writer) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, data := range archives {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
	}
	sums := archives.checksums()
	if err := os.WriteFile(filepath.Join(dir, "SHA256SUMS"), sums, 0o644); err != nil {
		return err
	}
	_, err := printed.Write(sums)
	return err
}
