package main

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// output runs a command in dir, with more variables in its environment, and returns what it prints.
func output(ctx context.Context, dir string, env []string, name string, args ...string) (string, error) {
	var complaint strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), env...), &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(complaint.String()))
	}
	return string(out), nil
}

func git(ctx context.Context, dir string, args ...string) (string, error) {
	out, err := output(ctx, dir, nil, "git", args...)
	return strings.TrimRight(out, "\n"), err
}

// checkCommit returns an error if the checkout differs from its commit, or if a tag contradicts the number.
func checkCommit(ctx context.Context, dir, number string) error {
	changes, err := git(ctx, dir, "status", "--porcelain", "--untracked-files=normal")
	if err != nil {
		return fmt.Errorf("run this in a git checkout of logmesh: %w", err)
	}
	if changes != "" {
		return fmt.Errorf("the checkout has changes, which the archives would lack: commit or remove them\n%s", changes)
	}
	elsewhere, err := git(ctx, dir, "tag", "--list", number)
	if err != nil {
		return err
	}
	here, err := git(ctx, dir, "tag", "--list", "v[0-9]*", "--points-at", "HEAD")
	if err != nil {
		return err
	}
	for tag := range strings.FieldsSeq(here) {
		if tag == number {
			return nil
		}
	}
	if elsewhere != "" {
		return fmt.Errorf("the tag %s names another commit: check that out, or raise Number in internal/engine/version", number)
	}
	if here != "" {
		return fmt.Errorf("this commit has the tag %s, but its sources are %s: move the tag to a commit with its number", here, number)
	}
	return nil
}

// builder builds in a clone, so that ignored files, other tags and the output do not reach the program.
type builder struct {
	work   string // a temporary directory
	clone  string // in work; its only tag is the number, which Go records as the module's version
	number string
	time   time.Time // of the commit
	common files     // the files of all archives
}

func newBuilder(ctx context.Context, dir, work, number string) (*builder, error) {
	b := &builder{work: work, clone: filepath.Join(work, "source"), number: number}
	facts, err := git(ctx, dir, "rev-parse", "--show-toplevel", "HEAD")
	if err != nil {
		return nil, err
	}
	top, commit, _ := strings.Cut(facts, "\n")
	if _, err := git(ctx, work, "clone", "--quiet", "--shared", "--no-tags", "--no-checkout", "--config", "core.autocrlf=false", top, b.clone); err != nil {
		return nil, err
	}
	var epoch string
	for _, args := range [][]string{
		{"checkout", "--quiet", "--detach", commit},
		{"update-ref", "refs/tags/" + number, commit},
		{"log", "-1", "--no-show-signature", "--format=%ct"},
	} {
		if epoch, err = git(ctx, b.clone, args...); err != nil {
			return nil, err
		}
	}
	seconds, err := strconv.ParseInt(epoch, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("the time of the commit: %w", err)
	}
	b.time = time.Unix(seconds, 0).UTC()
	return b, b.document(ctx, epoch)
}

// goFor runs the go command for a target. It overrides the settings of the user that change a program.
func (b *builder) goFor(ctx context.Context, target string, args ...string) (string, error) {
	system, processor, _ := strings.Cut(target, "/")
	return output(ctx, b.clone, []string{
		"GOOS=" + system, "GOARCH=" + processor, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0",
		"GOFLAGS=-mod=readonly", "GOWORK=off", "GOFIPS140=off", "GOEXPERIMENT=",
	}, "go", args...)
}

// build builds the program for a target, and returns its path.
func (b *builder) build(ctx context.Context, target string) (string, error) {
	program := filepath.Join(b.work, target, "logmesh")
	if isWindows(target) {
		program += ".exe"
	}
	_, err := b.goFor(ctx, target, "build", "-trimpath", "-buildvcs=true", "-ldflags=-s -w", "-o", program, "./cmd/logmesh")
	return program, err
}

func isWindows(target string) bool { return strings.HasPrefix(target, "windows/") }

// document lets the program for this machine write the manual pages and the completions.
func (b *builder) document(ctx context.Context, epoch string) error {
	program, err := b.build(ctx, runtime.GOOS+"/"+runtime.GOARCH)
	if err != nil {
		return err
	}
	env := []string{"SOURCE_DATE_EPOCH=" + epoch, "TZ=UTC"}
	if _, err := output(ctx, b.work, env, program, "manual", "share"); err != nil {
		return err
	}
	powershell, err := output(ctx, b.work, env, program, "completion", "powershell")
	if err != nil {
		return err
	}
	b.common = files{"share/powershell/logmesh.ps1": []byte(powershell)}
	for _, name := range []string{"LICENSE", "README.md"} {
		if err := b.common.read(name, filepath.Join(b.clone, name)); err != nil {
			return err
		}
	}
	return fs.WalkDir(os.DirFS(b.work), "share", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return b.common.read(name, filepath.Join(b.work, name))
	})
}

// archive returns the name and the bytes of a target's archive.
func (b *builder) archive(ctx context.Context, target string) (name string, data []byte, err error) {
	program, err := b.build(ctx, target)
	if err != nil {
		return "", nil, err
	}
	content := maps.Clone(b.common)
	if err := content.read(filepath.Base(program), program); err != nil {
		return "", nil, err
	}
	if err := b.addLicences(ctx, target, content); err != nil {
		return "", nil, err
	}
	return content.pack(b.number, target, b.time)
}

// licenceName matches the files that must accompany a library.
var licenceName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)[^.]*(\.(md|txt))?$`)

// addLicences adds the licences of the libraries in a target's program.
func (b *builder) addLicences(ctx context.Context, target string, content files) error {
	const format = "{{if .Standard}}go {{.Root}}{{else if not .Module.Main}}{{.Module.Path}} {{.Module.Dir}}{{end}}"
	list, err := b.goFor(ctx, target, "list", "-deps", "-f", format, "./cmd/logmesh")
	if err != nil {
		return err
	}
	dirs := map[string]string{}
	for line := range strings.Lines(list) {
		if module, dir, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			dirs[module] = dir
		}
	}
	for module, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if entry.IsDir() || !licenceName.MatchString(entry.Name()) {
				continue
			}
			if err := content.read(path.Join("licenses", module, entry.Name()), filepath.Join(dir, entry.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}
