package logmesh

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/p2p"
)

// NewKey is a fresh group key of 32 random bytes.
func NewKey() []byte { return randomBytes(p2p.GroupKeySize) }

func randomBytes(n int) []byte {
	b := make([]byte, n)
	fillRandom(b)
	return b
}

// fillRandom fills b from the system's source; crypto/rand.Read never fails.
func fillRandom(b []byte) { _, _ = rand.Read(b) }

const (
	identityFile = "identity.key"
	maxIdentity  = 1 << 10 // bytes in the file, which needs 65
)

// loadIdentity reads the node's seed from dir, or makes one if dir has no
// groups yet: a new identity is never put over old data.
func loadIdentity(dir string) ([]byte, error) {
	path := filepath.Join(dir, identityFile)
	if err := secret.Tighten(path); err != nil {
		return nil, fmt.Errorf("protect the node's identity: %w", err)
	}
	text, err := secret.ReadFile(path, maxIdentity)
	if errors.Is(err, fs.ErrNotExist) {
		return newIdentity(dir, path)
	}
	if err != nil {
		return nil, fmt.Errorf("read the node's identity: %w", err)
	}
	seed, err := hex.DecodeString(text)
	if err != nil || len(seed) != p2p.SeedSize {
		return nil, fmt.Errorf("%s does not hold an identity: %d hexadecimal characters are expected; put a copy back, or start with an empty directory", path, 2*p2p.SeedSize)
	}
	return seed, nil
}

func newIdentity(dir, path string) ([]byte, error) {
	if groupdir.HasGroups(dir) {
		return nil, fmt.Errorf("%s is missing, but %s holds the groups of the node it belonged to; put the file back, or start with an empty directory", path, dir)
	}
	if err := datadir.Make(dir); err != nil {
		return nil, fmt.Errorf("make the node's directory: %w", err)
	}
	seed := randomBytes(p2p.SeedSize)
	if err := secret.WriteNewFile(path, []byte(hex.EncodeToString(seed)+"\n")); err != nil {
		return nil, fmt.Errorf("write the node's identity: %w", err)
	}
	return seed, nil
}
