package cli

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/cli/watch"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/internal/ops/secret"
)

func (a *app) keyCommand() *cobra.Command {
	return parent(&cobra.Command{Use: "key", Short: "Group keys"}, a.keyStatus(), &cobra.Command{
		Use:   "new FILE",
		Short: "Make a file with a new group key",
		Long: "Make a file with a new group key: 32 random bytes in base64, mode 0600. An existing file is never overwritten.\n" +
			"Every holder of the key can join the group, read and write.",
		Example: "  logmesh key new group.key\n  logmesh run --found --group-key group.key",
		Args:    exactArgs("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := writeKeyFile(args[0], logmesh.NewKey()); err != nil {
				return err
			}
			a.say("wrote a new group key to %s", args[0])
			return nil
		},
	})
}

func (a *app) keyStatus() *cobra.Command {
	var wait string
	cmd := a.stream(&cobra.Command{
		Use:   "status",
		Short: "Show which group keys the members accept",
		Long: `Show which group keys the members and the replicas accept. Keys have short names, which do not reveal them.

To change the key while the group runs, add the new key to the file group.key of each node, as a second line. A node reads
the file again when it changes. When all accept both keys, delete the old one from each file. --wait also
waits for the absent replicas of a restricted group.`,
		Example: "  logmesh key new new.key\n  cat new.key >>node1/group.key\n  logmesh key status --wait node1/group.key",
		Args:    exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		s, err := a.keysOfMembers(ctx, c, wait)
		if err != nil {
			return err
		}
		return a.print(s, a.tableLines(show.Keys(s)))
	})
	cmd.Flags().StringVar(&wait, "wait", "", "wait until all members and replicas accept the keys in a `file`, and no others")
	return a.jsonFlag(cmd, "print JSON")
}

// keysOfMembers returns which group keys the members accept, if file is not empty only when these are the ones in the file.
func (a *app) keysOfMembers(ctx context.Context, c *api.Client, file string) (logmesh.KeyStatus, error) {
	var want []string
	if file != "" {
		keys, err := readKeyFile(file)
		if err != nil {
			return logmesh.KeyStatus{}, err
		}
		want = keyNames(keys)
	}
	for lastList := ""; ; {
		ask, cancel := a.limit(ctx)
		s, err := c.KeyStatus(ask)
		cancel()
		if err != nil || file == "" {
			return s, err
		}
		others := otherKeys(s, want)
		if len(others) == 0 {
			return s, nil
		}
		if list := strings.Join(others, ", "); list != lastList {
			a.say("waiting for %s", list)
			lastList = list
		}
		pause := time.Second
		if len(s.Replicas) > 0 { // each request lets the servers list them all
			pause = 3 * time.Second
		}
		if !watch.Wait(ctx, pause) {
			return s, ctx.Err()
		}
	}
}

// otherKeys names the members and replicas that are not known to accept just the keys in want.
func otherKeys(s logmesh.KeyStatus, want []string) (others []string) {
	differ := func(keys []string) bool {
		return !slices.Equal(slices.Sorted(slices.Values(keys)), slices.Sorted(slices.Values(want)))
	}
	for _, m := range s.Members {
		if differ(m.Keys) {
			others = append(others, names.Beside(m.Peer.Short(), m.Name))
		}
	}
	for _, r := range s.Replicas {
		if differ(r.Keys) {
			others = append(others, show.SomeReplicas(r))
		}
	}
	if len(s.Silent) > 0 {
		others = append(others, "the replicas of "+codec.ShortPeers(s.Silent))
	}
	return others
}

// writeKeyFile makes a file with a group key that only its owner can read. It never
// overwrites.
func writeKeyFile(path string, key []byte) error {
	err := secret.WriteNewFile(path, keyLines(key))
	if errors.Is(err, fs.ErrExist) {
		return hinted(fmt.Errorf("%s exists already and is not overwritten", path), "name another file, or use the key that is there")
	}
	return err
}

// maxKeyFile bounds a key file, in bytes.
const maxKeyFile = 1 << 10

// readKeyFile reads the group keys in a file: one a line, in base64 or hexadecimal. There are several only while the key of
// the group changes.
func readKeyFile(path string) (keys [][]byte, err error) {
	lines, err := secret.ReadFile(path, maxKeyFile)
	var exposed *secret.ExposedError
	var bad *text.Error
	switch {
	case errors.As(err, &exposed):
		return nil, hinted(errors.New(exposed.What()), "%s", exposed.Mend())
	case errors.As(err, &bad):
		return nil, notKey(path, bad.Why)
	case err != nil:
		return nil, err
	case lines == "":
		return nil, notKey(path, "the file is empty")
	}
	for line := range strings.Lines(lines) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		key, why := parseKey(line)
		if why != "" {
			return nil, notKey(path, why)
		}
		keys = append(keys, key)
	}
	if len(keys) > codec.MaxKeys {
		return nil, notKey(path, fmt.Sprintf("it has %d keys, at most %d are allowed", len(keys), codec.MaxKeys))
	}
	return keys, nil
}

// parseKey returns the key in a line, or why there is none.
func parseKey(line string) (key []byte, why string) {
	decode := base64.RawStdEncoding.DecodeString
	if len(line) == hex.EncodedLen(logmesh.GroupKeyBytes) {
		decode = hex.DecodeString
	}
	key, err := decode(strings.TrimRight(line, "="))
	if err == nil && len(key) == logmesh.GroupKeyBytes {
		return key, ""
	}
	if slip := text.Slip(line); slip != nil {
		return nil, slip.Error()
	}
	return nil, fmt.Sprintf("each line must be a key, %d bytes in base64 or hexadecimal", logmesh.GroupKeyBytes)
}

// keyLines returns the content of a file with group keys.
func keyLines(keys ...[]byte) (out []byte) {
	for _, key := range keys {
		out = append(append(out, base64.StdEncoding.EncodeToString(key)...), '\n')
	}
	return out
}

func notKey(path, why string) error {
	return hinted(fmt.Errorf("%s is not a group key: %s", path, why), "copy the file from a member, or make one with `logmesh key new FILE`")
}
