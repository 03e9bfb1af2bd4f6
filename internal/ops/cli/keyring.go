package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/ops/shell"
)

// givenFileName has the names of the keys that the node was last given: in the file of --group-key, or in a ticket.
const givenFileName = "given-keys"

// keyring has the group keys of a node. They are in group.key of its directory, and may be in the file
// of --group-key. An operator changes the key in either file, and the one that changed last counts.
type keyring struct {
	dir   string // the data directory; empty if it has the key of another group
	file  string // of --group-key; empty: none
	found bool   // this start founds the group, and makes a key if it has none

	ticket [][]byte // the key in a ticket; nil: none

	credential bool // the node gets the key for its credential if it has none

	keys [][]byte            // accepted, the newest last
	seen map[string][][]byte // what each file had when it was last read
	made bool                // load has made group.key
}

// keyNames returns the names of keys, which do not reveal them.
func keyNames(keys [][]byte) (names []string) {
	for _, key := range keys {
		names = append(names, logmesh.KeyName(key))
	}
	return names
}

// sameKeys reports whether two lists have the same keys in the same order.
func sameKeys(a, b [][]byte) bool { return slices.EqualFunc(a, b, bytes.Equal) }

// without returns the keys of a that b lacks.
func without(a, b [][]byte) [][]byte {
	return slices.DeleteFunc(slices.Clone(a), func(key []byte) bool {
		return slices.ContainsFunc(b, func(other []byte) bool { return bytes.Equal(key, other) })
	})
}

// kept returns the path of the keys in the data directory, or "" if it has those of another group.
func (k *keyring) kept() string {
	if k.dir == "" {
		return ""
	}
	return filepath.Join(k.dir, keyFileName)
}

// load reads the keys for a start. It returns a warning if the two files differ.
func (k *keyring) load() (warning string, err error) {
	kept, keptErr := readKeyFile(k.kept())
	if keptErr != nil && !errors.Is(keptErr, fs.ErrNotExist) {
		return "", fmt.Errorf("the group key: %w", keptErr)
	}
	k.seen = map[string][][]byte{k.kept(): kept}
	switch {
	case k.file != "":
		if k.keys, err = readKeyFile(k.file); err != nil {
			return "", explainKeyFile(k.file, err, "")
		}
		k.seen[k.file] = k.keys
		return k.reconcile(kept)
	case kept != nil:
		if len(without(k.ticket, kept)) > 0 && !slices.Equal(k.lastGiven(), keyNames(k.ticket)) { // else the key has changed since
			return "", k.otherKey("the key in the ticket")
		}
		k.keys = kept
	case k.ticket != nil:
		k.keys = k.ticket
	case k.credential: // see plan.getKey
	case k.found:
		k.keys = [][]byte{logmesh.NewKey()}
		k.seen[k.kept()], k.made = k.keys, true
		return "", writeKeyFile(k.kept(), k.keys[0])
	default:
		return "", explainKeyFile(k.kept(), keptErr, "; a node that has not joined yet needs its first command again")
	}
	return "", nil
}

// lastGiven returns the names in the file givenFileName. It returns none if the node has not written that file.
func (k *keyring) lastGiven() []string {
	names, _ := os.ReadFile(filepath.Join(k.dir, givenFileName)) // older versions do not write it
	return strings.Fields(string(names))
}

// reconcile chooses between the keys of --group-key and the kept ones.
func (k *keyring) reconcile(kept [][]byte) (warning string, err error) {
	given, dropped := k.keys, without(kept, k.keys)
	if kept == nil || sameKeys(given, kept) {
		return "", nil
	}
	last := k.lastGiven()
	outdated := slices.Equal(last, keyNames(given))
	if len(last) == 0 { // the file is outdated if it only lacks the newest key
		outdated = len(without(given, kept)) == 0 && len(without(kept[len(kept)-1:], given)) > 0
	}
	switch {
	case outdated:
		k.keys = kept
		return fmt.Sprintf("the node takes the keys in %s, which has changed after %s: leave out --group-key, or update its file", k.kept(), k.file), nil
	case len(dropped) == len(kept):
		return "", k.otherKey(k.file)
	case len(dropped) > 0:
		return fmt.Sprintf("this start drops the group key %s of the last start: %s does not have it", strings.Join(keyNames(dropped), ", "), k.file), nil
	}
	return "", nil
}

// otherKey returns the error for a key with which the node could not connect to its group.
func (k *keyring) otherKey(from string) error {
	return hinted(fmt.Errorf("%s is not the key with which this node takes part in the group: that is in %s", from, k.kept()),
		"leave it out; to join another group, use a new directory: --data DIR; if the group has another key now: %s", shell.Line("mv", k.kept(), k.kept()+".old"))
}

// explainKeyFile returns the error for a key file that cannot be read. more ends the hint for a missing file.
func explainKeyFile(path string, err error, more string) error {
	if errors.Is(err, fs.ErrNotExist) {
		return hinted(fmt.Errorf("the group key is missing: there is no %s", path),
			"copy the file from a member and name it with --group-key, or take a ticket of `logmesh ticket --with-key`%s", more)
	}
	return fmt.Errorf("the group key: %w", err)
}

// keysEvery is the time between two looks at the files with the group keys.
const keysEvery = 2 * time.Second

// follow gives the group the keys in a file that changes, until ctx ends. It stores the keys in the data directory
// when the node knows the group's log, because a peer has then proved one of them.
func (k *keyring) follow(ctx context.Context, group *logmesh.Group, log *slog.Logger) {
	stored, warned, every := false, "", keysEvery
	if group.Status().Replica != nil {
		every = replicaEvery
	}
	for ctx.Err() == nil {
		wait, cancel := context.WithTimeout(ctx, every)
		if stored || warned != "" {
			<-wait.Done()
		} else {
			_, _ = group.Wait(wait, knowsLog) // the status is read below
		}
		cancel()
		changed, err := k.reread(group, log)
		stored = stored && !changed
		if !stored && knowsLog(group.Status()) {
			storeErr := k.store()
			stored, err = storeErr == nil, cmp.Or(storeErr, err)
		}
		if err == nil {
			warned = ""
		} else if warned != err.Error() {
			warned = err.Error()
			log.Warn("other group keys are not taken over", "err", err)
		}
	}
}

func knowsLog(s logmesh.Status) bool { return !s.Log.IsZero() }

// reread gives the group the keys of a file that has changed. The present keys stay while a file is invalid.
func (k *keyring) reread(group *logmesh.Group, log *slog.Logger) (changed bool, failed error) {
	for _, file := range []string{k.file, k.kept()} {
		keys, err := readKeyFile(file)
		if errors.Is(err, fs.ErrNotExist) || err == nil && sameKeys(keys, k.seen[file]) {
			continue
		}
		if err == nil && !sameKeys(keys, k.keys) {
			if err = group.SetKeys(keys...); err == nil {
				log.Info("the node accepts other group keys now")
			}
		}
		if err == nil { // else it is tried again
			k.seen[file], k.keys, changed = keys, keys, true
		}
		failed = errors.Join(failed, err)
	}
	return changed, failed
}

// store writes the accepted keys to the data directory, and then records that they include the given ones and their changes.
func (k *keyring) store() error {
	if k.dir == "" {
		return nil
	}
	if !sameKeys(k.keys, k.seen[k.kept()]) {
		if _, err := readKeyFile(k.kept()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err // an operator may be changing it
		}
		if err := datadir.Replace(k.kept(), keyLines(k.keys...)); err != nil {
			return err
		}
		k.seen[k.kept()] = k.keys
	}
	given := k.ticket
	if k.file != "" {
		given = k.seen[k.file]
	}
	if given == nil {
		return nil
	}
	return datadir.Replace(filepath.Join(k.dir, givenFileName), []byte(strings.Join(keyNames(given), "\n")+"\n"))
}
