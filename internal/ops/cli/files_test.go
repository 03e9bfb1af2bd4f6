package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/logmesh/logmesh/internal/ops/api"
)

func TestKeyFileForms(t *testing.T) {
	key := []byte("0123456789abcdef0123456789ABCDE?")
	path := filepath.Join(t.TempDir(), "key")
	for _, text := range []string{
		base64.StdEncoding.EncodeToString(key) + "\n",
		base64.RawStdEncoding.EncodeToString(key),
		" " + hex.EncodeToString(key) + "\r\n",
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		got, err := readKeyFile(path)
		require.NoError(t, err, "%q", text)
		require.Equal(t, [][]byte{key}, got)
	}
	second := bytes.Repeat([]byte{7}, 32)
	require.NoError(t, os.WriteFile(path, slices.Concat(keyLines(key), []byte(" \r\n"), keyLines(second)), 0o600))
	both, err := readKeyFile(path)
	require.NoError(t, err)
	require.Equal(t, [][]byte{key, second}, both)
	for _, text := range []string{"", "\n", "short", strings.Repeat("z", 64), hex.EncodeToString(key) + "00", base64.StdEncoding.EncodeToString(key[1:])} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := readKeyFile(path)
		require.ErrorContains(t, err, "is not a group key", "%q", text)
	}
	_, err = readKeyFile(t.TempDir())
	require.ErrorContains(t, err, "is a directory")
}

// No key leads out of the directory of an export. checkFileKey accepts only local
// paths in their shortest form.
func TestFileKeysAreLocal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{"a", ".", "..", "", "/", "b", "...", "\x00", "ä"}), 1, 6).Draw(t, "parts"), "/")
		local := filepath.IsLocal(key) && filepath.Clean(key) == key && key != "." && !strings.Contains(key, "\x00")
		if err := checkFileKey(key); (err == nil) != local {
			t.Fatalf("%q: %v", key, err)
		}
	})
}

func TestDataDirIsOnes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node")
	d, err := openDir(path)
	require.NoError(t, err)
	require.NoError(t, writeNodeFile(path, api.NodeFile{PID: 42}))
	_, err = openDir(path)
	require.ErrorContains(t, err, "is in use by process 42")
	d.close()
	require.NoFileExists(t, filepath.Join(path, api.NodeFileName))

	// A killed node leaves its node.json, and the next start removes it.
	require.NoError(t, writeNodeFile(path, api.NodeFile{PID: 42}))
	d, err = openDir(path)
	require.NoError(t, err)
	defer d.close()
	require.NoFileExists(t, filepath.Join(path, api.NodeFileName))
}

// `logmesh doctor` locks the directory for an instant, also while a node starts.
func TestStartBesideDoctor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := t.TempDir()
		doctor := flock.New(filepath.Join(path, lockFileName))
		require.NoError(t, doctor.Lock())
		time.AfterFunc(lockTimeout/2, func() { _ = doctor.Unlock() })
		d, err := openDir(path)
		require.NoError(t, err)
		d.close()
	})
}
