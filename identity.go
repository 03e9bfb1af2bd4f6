package logmesh

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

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

// keyFile has the keys of a group that the node joined by a ticket. It is JSON in the node's directory.
// It is not in the group's directory, which a node loses when it joins again.
type keyFile struct {
	Keys   [][]byte `json:"keys"`   // the newest last
	Ticket string   `json:"ticket"` // the name of the key in the last ticket, which SetKeys may have replaced
}

func (f keyFile) has(key []byte) bool {
	return slices.ContainsFunc(f.Keys, func(k []byte) bool { return bytes.Equal(k, key) })
}

// maxKeyFile bounds a keyFile, in bytes.
const maxKeyFile = 4 << 10

func (n *Node) keyFilePath(group string) string {
	return filepath.Join(n.cfg.Data, "group-"+groupID(n.cfg.Network, group).String()[:16]+".keys")
}

// readKeyFile returns the keys that the node has of a group. The error is fs.ErrNotExist if it has none.
func (n *Node) readKeyFile(group string) (f keyFile, err error) {
	if n.cfg.Data == "" {
		return f, fs.ErrNotExist
	}
	path := n.keyFilePath(group)
	if err := secret.Tighten(path); err != nil {
		return f, err
	}
	text, err := secret.ReadFile(path, maxKeyFile)
	if err == nil && (json.Unmarshal([]byte(text), &f) != nil || len(f.Keys) == 0) {
		return keyFile{}, fmt.Errorf("%s is damaged: give a ticket with the key in Config.Peers again", path)
	}
	return f, err
}

func (n *Node) writeKeyFile(group string, f keyFile) error {
	if n.cfg.Data == "" {
		return nil
	}
	data, err := json.Marshal(f)
	if err == nil {
		err = datadir.Replace(n.keyFilePath(group), append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("keep the key of group %q for the next start: %w", group, err)
	}
	return nil
}

// ticketKey returns the key of the first ticket for a group that has one, or nil.
func (n *Node) ticketKey(group string) []byte {
	for _, t := range n.tickets {
		if t.Group == group && len(t.Key) != 0 {
			return t.Key
		}
	}
	return nil
}

// withKeys gives a configuration without a key that of a new ticket, which it keeps, or else the kept ones.
func (n *Node) withKeys(cfg GroupConfig) (GroupConfig, error) {
	if len(cfg.Key) != 0 {
		return cfg, nil
	}
	n.keyFiles.Lock()
	defer n.keyFiles.Unlock()
	group := cmp.Or(cfg.Name, DefaultGroup)
	f, err := n.readKeyFile(group)
	if key := n.ticketKey(group); key != nil && KeyName(key) != f.Ticket {
		if f.Ticket = KeyName(key); !f.has(key) {
			f.Keys = [][]byte{key}
		}
		err = n.writeKeyFile(group, f)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && n.holds(group):
		return cfg, fmt.Errorf("the node is a member of group %q, but does not have its key: give it in GroupConfig.Key, or a ticket with it in Config.Peers", group)
	case errors.Is(err, fs.ErrNotExist):
		return cfg, nil // Validate reports it
	case err != nil:
		return cfg, fmt.Errorf("the key of group %q: %w", group, err)
	}
	for _, key := range cfg.MoreKeys {
		if !f.has(key) {
			f.Keys = append(f.Keys, key)
		}
	}
	cfg.Key, cfg.MoreKeys = f.Keys[0], f.Keys[1:]
	return cfg, nil
}

// holds reports whether the node's directory has a group.
func (n *Node) holds(group string) bool {
	_, err := os.Stat(groupdir.Path(n.cfg.Data, group))
	return n.cfg.Data != "" && err == nil
}

// replaceKeys replaces the kept keys of a group, if there are any. n.keyFiles is held.
func (n *Node) replaceKeys(group string, keys [][]byte) error {
	f, err := n.readKeyFile(group)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	f.Keys = keys // also if the file was damaged
	return n.writeKeyFile(group, f)
}
