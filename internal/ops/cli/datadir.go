package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/errno"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/internal/ops/shell"
	"github.com/logmesh/logmesh/status"
)

// dataDir is a node's directory, held by a lock while the node runs.
type dataDir struct {
	path string
	lock *flock.Flock
}

// lockTimeout is how long a start tries to lock its directory. `logmesh doctor` holds the lock for an instant.
const lockTimeout = 200 * time.Millisecond

// openDir makes and locks a data directory. It removes the node.json and the temporary files of
// an earlier run.
func openDir(path string) (*dataDir, error) {
	if err := datadir.Make(path); err != nil {
		return nil, hinted(fmt.Errorf("the data directory: %w", err), "name another with --data DIR")
	}
	if err := writable(path); err != nil && !errno.DiskFull(err) { // the node waits for room
		return nil, err
	}
	d := &dataDir{path: path, lock: flock.New(filepath.Join(path, lockFileName), flock.SetPermissions(0o600))}
	ctx, cancel := context.WithTimeout(context.Background(), lockTimeout)
	defer cancel()
	locked, err := d.lock.TryLockContext(ctx, lockTimeout/20)
	if !locked && ctx.Err() != nil {
		return nil, d.inUse()
	}
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	datadir.Sweep(path, true)
	if err := errors.Join(d.removeNodeFile(), secret.Tighten(filepath.Join(path, keyFileName))); err != nil {
		return nil, errors.Join(err, d.lock.Unlock())
	}
	return d, nil
}

// probeLock takes the lock of a file for an instant, and reports whether it was free.
func probeLock(path string) (free bool, err error) {
	lock := flock.New(path, flock.SetFlag(0)) // it is not made here
	free, err = lock.TryLock()
	return free, errors.Join(err, lock.Close())
}

func (d *dataDir) inUse() error {
	who := "another process"
	if f, err := api.ReadNodeFile(d.path); err == nil {
		who = fmt.Sprintf("process %d", f.PID)
	}
	return hinted(fmt.Errorf("the data directory %s is in use by %s", d.path, who), "stop that node, or give this one a directory of its own with --data DIR")
}

func (d *dataDir) close() {
	_ = d.removeNodeFile() // the next start removes a stale file
	_ = d.lock.Unlock()    // the end of the process unlocks it too
}

func (d *dataDir) removeNodeFile() error {
	err := os.Remove(filepath.Join(d.path, api.NodeFileName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// nothingToRun returns the error for a start without a group. It names the flags
// that help.
func (a *app) nothingToRun(dir string) error {
	if err := datadir.Check(dir); err != nil {
		return hinted(fmt.Errorf("the data directory: %w", err), "name another with --data DIR, or let this user read it")
	}
	run := shell.Line(programName(), "run", "--data", dir)
	err := usagef("nothing to run in %s: it holds no group", dir)
	if a.flags.role == status.RoleReplica {
		return hinted(err, "`%s --role replica --join TICKET` follows one", run)
	}
	return hinted(err, "`%s --found` founds one, `%[1]s --group-key FILE --join TICKET` joins one", run)
}

// writable checks that files can be made in dir, or that it can be made itself.
func writable(dir string) error {
	for !exists(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	f, err := os.CreateTemp(dir, ".logmesh-check-*")
	if why, ok := errors.AsType[*fs.PathError](err); ok { // it names the file that was tried
		err = fmt.Errorf("%s: %w", dir, why.Err)
	}
	if err != nil {
		return hinted(fmt.Errorf("the data directory: %w", err), "name another with --data DIR, or let this user write there")
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Names in a data directory.
const (
	keyFileName  = "group.key"
	lockFileName = "lock"

	membershipFileName = "group.json"
)

// defaultData returns the default data directory, in the XDG data directory.
func defaultData() (string, error) {
	dir, err := xdg("XDG_DATA_HOME", ".local/share")
	if err != nil {
		return "", hinted(fmt.Errorf("no place for data: %w", err), "give one with --data DIR")
	}
	return dir, nil
}

// xdg returns this program's part of an XDG directory: that of a variable, or else of the home directory.
func xdg(variable, inHome string) (string, error) {
	if dir := os.Getenv(variable); filepath.IsAbs(dir) {
		return filepath.Join(dir, "logmesh"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(home, inHome, "logmesh"), nil
}

func writeNodeFile(dir string, f api.NodeFile) error {
	data, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return datadir.Replace(filepath.Join(dir, api.NodeFileName), append(data, '\n'))
}

// membership is DIR/group.json. It has the network, the group and the role of a data
// directory. With it and the key in DIR/group.key, a later start needs only --data.
type membership struct {
	Network string     `json:"network"`
	Group   string     `json:"group"`
	Role    codec.Role `json:"role"`
	Replica bool       `json:"replica,omitempty"` // Role is observer then, so that no older version starts the node as a voter
}

// readMembership returns the membership of a data directory. It is zero if there is none,
// as in directories of older versions.
func readMembership(dir string) (m membership) {
	data, err := os.ReadFile(filepath.Join(dir, membershipFileName))
	if err == nil {
		data, err = text.Decode(data)
	}
	if err != nil || json.Unmarshal(data, &m) != nil {
		return membership{}
	}
	return m
}

func (m membership) write(dir string) error {
	if m == readMembership(dir) {
		return nil
	}
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return datadir.Replace(filepath.Join(dir, membershipFileName), append(data, '\n'))
}

// holdsGroup reports whether a data directory has what a member of the group stores.
func holdsGroup(dir, group string) bool {
	return exists(groupdir.Path(dir, group))
}

// loadMembership sets missing values from the membership of the data directory, or else from the
// defaults. roleSaid reports whether the role was given.
func (p *plan) loadMembership(roleSaid bool) error {
	m, path := readMembership(p.node.Data), filepath.Join(p.node.Data, membershipFileName)
	if known := p.node.Network != "" && p.group.Name != ""; m == (membership{}) && !known && exists(path) &&
		groupdir.HasGroups(p.node.Data) && !holdsGroup(p.node.Data, cmp.Or(p.group.Name, logmesh.DefaultGroup)) {
		return hinted(usagef("%s is damaged: it has the names of the network and the group", path), "give them with --network and --group")
	}
	p.node.Network = cmp.Or(p.node.Network, m.Network, logmesh.DefaultNetwork)
	p.group.Name = cmp.Or(p.group.Name, m.Group, logmesh.DefaultGroup)
	same := m.Network == p.node.Network && m.Group == p.group.Name
	if same && !roleSaid {
		if p.node.Replica = m.Replica; !m.Replica {
			p.group.Role = m.Role
		}
	}
	p.guest = m.Group != "" && !same && holdsGroup(p.node.Data, m.Group)
	return nil
}

// saveMembership stores the membership in the data directory as soon as the node knows the group's log,
// because a peer has then confirmed the names.
func (p *plan) saveMembership(ctx context.Context, group *logmesh.Group) {
	if p.guest {
		return
	}
	if _, err := group.Wait(ctx, knowsLog); err != nil {
		return // the next start tries again
	}
	m := membership{Network: p.node.Network, Group: p.group.Name, Role: p.group.Role, Replica: p.node.Replica}
	if m.Replica {
		m.Role = codec.RoleObserver
	}
	if err := m.write(p.node.Data); err != nil {
		p.node.Logger.Warn("the next start needs network and group again", "err", err)
	}
}
