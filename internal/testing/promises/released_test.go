package promises

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	// These are the commits of the releases 0.1.0 and 0.2.0.
	first  = "a8dd3db6864975d97dd4923d9b74d16928a74498"
	second = "4ab3b7fe687adf2afab0d64fc43f22650db9ced2"

	// firstFormat is the commit of version 0.0.1, which writes the first format of the ledger. Newer versions
	// refuse its directories.
	firstFormat = "db6387a65c543818f8c104e896a5bb2ce56cc54c"

	repository = "../../.."
	module     = "github.com/logmesh/logmesh"
)

// releases has all releases, oldest first.
var releases = []string{first, second}

// numbers has the number of each release.
var numbers = map[string]string{first: "0.1.0", second: "0.2.0"}

// eachRelease runs a subtest for each release.
func eachRelease(t *testing.T, test func(t *testing.T, commit string)) {
	for _, commit := range releases {
		t.Run(numbers[commit], func(t *testing.T) { test(t, commit) })
	}
}

// cache is the directory of the tools, and of the older versions' sources and programs. They stay
// there for the next run.
var cache = os.Getenv("PROMISES")

// present is the directory of the programs that are built from this checkout.
var present string

// start skips a test that .ci/run does not run, and lets the others run at once.
func start(t *testing.T) {
	t.Helper()
	if cache == "" {
		t.Skip("`.ci/run promises` runs it")
	}
	t.Parallel()
}

func TestMain(m *testing.M) {
	for _, setting := range os.Environ() { // nodes read them
		if name, _, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "LOGMESH_") {
			_ = os.Unsetenv(name) // the name is valid
		}
	}
	var err error
	if present, err = os.MkdirTemp("", "logmesh-promises"); err != nil {
		panic(err)
	}
	code := m.Run()
	_ = os.RemoveAll(present) // it is a temporary directory
	os.Exit(code)
}

// output runs a command in a directory and returns what it prints.
func output(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	out, err := try(t, dir, name, args...)
	require.NoError(t, err)
	return out
}

func try(t *testing.T, dir, name string, args ...string) (string, error) {
	var errors strings.Builder
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Stderr = dir, &errors
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, errors.String(), out)
	}
	return string(out), err
}

// building guards the cache and present.
var building sync.Mutex

// source returns a directory with the sources of a commit.
func source(t *testing.T, commit string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	return checkout(t, commit)
}

func checkout(t *testing.T, commit string) string {
	t.Helper()
	dir := filepath.Join(cache, commit)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	part, err := os.MkdirTemp(cache, "part-")
	require.NoError(t, err)
	archive := filepath.Join(part, "source.tar")
	output(t, repository, "git", "archive", "--output", archive, commit)
	output(t, part, "tar", "-xf", archive)
	require.NoError(t, os.Remove(archive))
	require.NoError(t, os.Rename(part, dir))
	return dir
}

// program returns the program logmesh of a commit, or the present one if commit is empty.
func program(t *testing.T, commit string) string {
	t.Helper()
	if commit == "" {
		return build(t, "", "logmesh", "./cmd/logmesh")
	}
	return build(t, commit, "logmesh", "./cmd/node")
}

// member returns the program member, built with the library of a commit, or with the present one.
func member(t *testing.T, commit string) string {
	t.Helper()
	if commit == "" {
		return build(t, "", "member", "./internal/testing/promises/member")
	}
	files, err := filepath.Glob("member/*.go")
	require.NoError(t, err)
	hash := sha256.New()
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		_, _ = hash.Write(text) // it never fails
	}
	name := fmt.Sprintf("member-%x", hash.Sum(nil)[:8])
	addMember(t, commit, name)
	return build(t, commit, name, "./_"+name)
}

// addMember copies the program member into the sources of a commit, once. Its folder begins with _, so that apidiff ignores it.
func addMember(t *testing.T, commit, name string) {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	folder := filepath.Join(checkout(t, commit), "_"+name)
	if _, err := os.Stat(folder); err == nil {
		return
	}
	part, err := os.MkdirTemp(cache, "part-")
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(part, os.DirFS("member")))
	require.NoError(t, os.Remove(filepath.Join(part, "today.go")))
	if commit == first {
		require.NoError(t, os.Remove(filepath.Join(part, "second.go")))
	}
	require.NoError(t, os.Rename(part, folder))
}

// build builds a program once. Programs of older versions stay in the cache.
func build(t *testing.T, commit, name, folder string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	from, to := repository, present
	if commit != "" {
		from = checkout(t, commit)
		to = from
	}
	path := filepath.Join(to, name)
	if _, err := os.Stat(path); err != nil {
		output(t, from, "go", "build", "-buildvcs=false", "-o", path, folder)
	}
	return path
}
