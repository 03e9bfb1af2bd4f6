//go:build unix

package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/version"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

const host = runtime.GOOS + "/" + runtime.GOARCH

// sh runs a script in dir, and returns what it prints. Commits get a time at which the date depends on the time zone.
func sh(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := output(t.Context(), dir, []string{
		"GIT_CONFIG_GLOBAL=/dev/null", "GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.org",
		"GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.org", "GIT_COMMITTER_DATE=2026-01-31T23:30:00Z",
	}, "sh", "-ec", script)
	require.NoError(t, err)
	return out
}

const commit = "git add -A; git commit -q --allow-empty -m change; "

func TestRefusals(t *testing.T) {
	const n = version.Number
	for name, c := range map[string]struct{ script, args, says string }{
		"no number":          {says: "give one number"},
		"a flag after it":    {args: n + " -out x", says: "after the flags"},
		"another number":     {args: "v0.0.7", says: "the sources are " + n + ", not v0.0.7"},
		"an unknown target":  {args: "-targets linux/386 " + n, says: `no target "linux/386"`},
		"no target":          {args: "-targets= " + n, says: `no target ""`},
		"older archives":     {script: "mkdir dist; touch dist/old.zip", args: n, says: "no empty directory"},
		"a file as output":   {script: "touch dist", args: n, says: "no empty directory"},
		"no checkout":        {script: "rm -rf .git", args: n, says: "in a git checkout"},
		"a changed file":     {script: "echo x >>file", args: n, says: " M file"},
		"a staged file":      {script: "echo x >>file; git add file", args: n, says: "M  file"},
		"a hidden new file":  {script: "git config status.showUntrackedFiles no; touch new.go", args: n[1:], says: "?? new.go"},
		"the tag is older":   {script: "git tag " + n + "; " + commit, args: n, says: "names another commit"},
		"the tag is another": {script: "git tag -m x v0.0.7", args: n, says: "has the tag v0.0.7"},
		"a failed build":     {script: "git tag -m x " + n + "; git tag v0.0.7", args: n, says: "go build"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			t.Setenv("GIT_CEILING_DIRECTORIES", filepath.Dir(dir))
			sh(t, dir, "git init -q; touch file; "+commit+c.script)
			require.ErrorContains(t, run(t.Context(), ".", strings.Fields(c.args), io.Discard), c.says)
			require.NoFileExists(t, "dist/SHA256SUMS")
		})
	}
}

// entry is a file in an archive.
type entry struct {
	name string
	mode fs.FileMode
}

// Archives have one folder, a fixed order, fixed modes and times, and no owners.
func TestPack(t *testing.T) {
	at := time.Unix(1_800_000_000, 0)
	pack := func(program, target string) (name string, data []byte) {
		content := files{"share/bash-completion/completions/logmesh": {1}, program: {2}, "LICENSE": {3}}
		name, data, err := content.pack("v1.2.3", target, at)
		require.NoError(t, err)
		_, again, err := content.pack("v1.2.3", target, at.In(time.FixedZone("far", 9*3600)))
		require.NoError(t, err)
		require.Equal(t, data, again, "in another time zone")
		return name, data
	}
	want := func(folder, program string) []entry {
		return []entry{{folder + "/LICENSE", 0o644}, {folder + "/" + program, 0o755}, {folder + "/share/bash-completion/completions/logmesh", 0o644}}
	}

	name, data := pack("logmesh", "darwin/arm64")
	require.Equal(t, "logmesh-v1.2.3-darwin-arm64.tar.gz", name)
	uncompressed, err := gzip.NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	require.Zero(t, uncompressed.ModTime)
	var got []entry
	r := tar.NewReader(uncompressed)
	for h, err := r.Next(); err != io.EOF; h, err = r.Next() {
		require.NoError(t, err)
		require.True(t, h.ModTime.Equal(at) && h.Uid == 0 && h.Gid == 0 && h.Uname == "" && h.Gname == "", "%+v", h)
		got = append(got, entry{h.Name, h.FileInfo().Mode()})
	}
	require.Equal(t, want("logmesh-v1.2.3-darwin-arm64", "logmesh"), got)

	name, data = pack("logmesh.exe", "windows/amd64")
	require.Equal(t, "logmesh-v1.2.3-windows-amd64.zip", name)
	z, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	require.NoError(t, err)
	got = nil
	for _, f := range z.File {
		require.True(t, f.Modified.Equal(at), f.Modified)
		got = append(got, entry{f.Name, f.Mode()})
	}
	require.Equal(t, want("logmesh-v1.2.3-windows-amd64", "logmesh.exe"), got)
}

// The checksums are those of all archives, under the names that a user downloads.
func TestChecksums(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "dist")
	require.NoError(t, publish(dir, files{"b.zip": {1}, "a.tar.gz": {2}}, io.Discard))
	check := "sha256sum"
	if _, err := exec.LookPath(check); err != nil {
		check = "shasum -a 256"
	}
	require.Equal(t, "a.tar.gz: OK\nb.zip: OK\n", sh(t, dir, check+" -c SHA256SUMS"))
}

// TestArchive makes this machine's archive from the files of this checkout, unpacks it, and runs the program.
// Another checkout, with other settings, gives the same bytes.
func TestArchive(t *testing.T) {
	longtest.Skip(t)
	first, second, out := t.TempDir(), filepath.Join(t.TempDir(), "with space"), t.TempDir()
	sh(t, "../..", "git ls-files --cached --others --exclude-standard | while read -r f; do [ ! -e \"$f\" ] || echo \"$f\"; done | tar -cf - -T - | tar -xf - -C '"+first+"'")
	sh(t, first, "git init -q; "+commit+"git clone -q . '"+second+"'")
	var sums, again bytes.Buffer
	require.NoError(t, run(t.Context(), first, []string{"-out", filepath.Join(first, "dist"), "-targets", host, version.Number}, &sums))
	require.Empty(t, sh(t, first, "git status --porcelain"), "the output makes no changes")

	folder := "logmesh-" + version.Number + "-" + runtime.GOOS + "-" + runtime.GOARCH
	require.Equal(t, folder+"\n", sh(t, out, "tar -xzf '"+first+"'/dist/"+folder+".tar.gz; ls"))
	t.Chdir(filepath.Join(out, folder))
	require.Equal(t, "logmesh "+version.Number+" "+runtime.Version()+" "+host+"\n", sh(t, ".", "./logmesh version"))
	for _, name := range []string{
		"LICENSE", "README.md", "licenses/go/LICENSE", "licenses/go.etcd.io/raft/v3/LICENSE", "share/man/man1/logmesh-kv-put.1",
		"share/bash-completion/completions/logmesh", "share/zsh/site-functions/_logmesh", "share/fish/vendor_completions.d/logmesh.fish",
		"share/powershell/logmesh.ps1",
	} {
		require.FileExists(t, name)
	}
	require.Contains(t, sh(t, ".", "cat share/man/man1/logmesh.1"), "Jan 2026")
	info, err := buildinfo.ReadFile("logmesh")
	require.NoError(t, err)
	require.Equal(t, version.Number, info.Main.Version)
	for _, setting := range []string{"CGO_ENABLED=0", "-trimpath=true", "vcs.modified=false", "vcs.revision=" + sh(t, first, "git rev-parse HEAD")} {
		require.Contains(t, info.String(), setting)
	}

	sh(t, second, "git tag "+version.Number+"; echo '*.go' >.git/info/exclude; echo 'no Go' >cmd/logmesh/ignored.go")
	for name, value := range map[string]string{
		"TZ": "Asia/Tokyo", "SOURCE_DATE_EPOCH": "1", "CGO_ENABLED": "1", "GOFLAGS": "-tags=chaos", "GOAMD64": "v3", "GOOS": "plan9",
		"XDG_STATE_HOME": out, "XDG_DATA_HOME": out,
	} {
		t.Setenv(name, value)
	}
	require.NoError(t, run(t.Context(), filepath.Join(second, "cmd"), []string{"-out", t.TempDir(), "-targets", host, version.Number}, &again))
	require.Equal(t, sums.String(), again.String())
}
