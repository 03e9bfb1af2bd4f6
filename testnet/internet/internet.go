// Package internet builds a small internet in network namespaces: public hosts, and homes
// behind routers, on links that may be slow, far and lossy. It needs Linux, root, iproute2, nftables and conntrack.
//
// No namespace has a link to the machine's own network. So the internet can use addresses that
// belong to others, 11.0.0.0/16 and 2a00::/16. It has to: libp2p treats the ranges for
// documentation as neither public nor private.
//
// Each internet has a directory in /run, which is locked while its maker runs. New and Open
// remove the internets of makers that were killed, with the processes in them.
package internet

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/gofrs/flock"
)

const (
	runDir       = "/run/logmesh-internet"
	namespaceDir = "/run/netns" // of iproute2
)

// ErrUnavailable says that this machine cannot build an internet. The error that wraps it says what is missing.
var ErrUnavailable = errors.New("no network namespaces")

// Internet forwards packets between public addresses, and drops all others in silence. Its methods are safe
// for concurrent use.
type Internet struct {
	id   string
	lock *flock.Flock
	core *Host // the router in the middle

	shaper shaper

	mu         sync.Mutex // guards the numbers of links, and stopShaper
	stopShaper func()     // nil: the packets do not pass the shaper
}

// New builds an internet without hosts. It lasts until Close, or the end of this process.
func New() (*Internet, error) { return open(strings.ToLower(rand.Text()[:8]), "") }

// Open returns the internet that belongs to a file, and builds it if there is none. It outlives this process:
// it lasts until Close, or until the file is gone. The path must be absolute.
func Open(path string) (*Internet, error) {
	sum := sha256.Sum256([]byte(path))
	return open(fmt.Sprintf("%x", sum[:4]), path)
}

func open(id, owner string) (*Internet, error) {
	if err := Check(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(runDir, 0o700); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	all := flock.New(runDir + ".lock") // no sweep sees a directory that is not locked yet
	if err := all.Lock(); err != nil {
		return nil, err
	}
	defer all.Unlock() //nolint:errcheck // the lock ends with the process, too
	sweep()
	in := named(id)
	if err := os.MkdirAll(in.dir(), 0o700); err != nil {
		return nil, err
	}
	if err := os.WriteFile(in.lock.Path(), []byte(owner), 0o600); err != nil {
		return nil, err
	}
	if err := in.lock.RLock(); err != nil {
		return nil, err
	}
	if in.core.exists() {
		return in, nil
	}
	if err := in.buildCore(); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w\nA container needs --privileged", ErrUnavailable, err), in.Close())
	}
	return in, nil
}

func named(id string) *Internet {
	in := &Internet{id: id}
	in.shaper.dice = mathrand.New(mathrand.NewPCG(mathrand.Uint64(), 0))
	in.lock = flock.New(filepath.Join(in.dir(), "owner"))
	in.core = &Host{Name: "internet", in: in}
	return in
}

func (in *Internet) dir() string { return filepath.Join(runDir, in.id) }

// prefix begins the names of all namespaces of this internet.
func (in *Internet) prefix() string { return "logmesh-" + in.id + "-" }

// Check returns ErrUnavailable if the system, the user or a missing program rules out an internet.
func Check() error {
	if runtime.GOOS != "linux" {
		return fmt.Errorf("%w: they need Linux", ErrUnavailable)
	}
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w: they need root; run the command with sudo", ErrUnavailable)
	}
	for _, program := range []string{"ip", "nft", "conntrack", "nsenter"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w: the program %s is missing; on Debian, run: apt-get install iproute2 nftables conntrack util-linux", ErrUnavailable, program)
		}
	}
	return nil
}

func (in *Internet) buildCore() error {
	if err := in.core.create(Dual, forwarding...); err != nil {
		return err
	}
	if err := in.core.ip("route add blackhole 0.0.0.0/0", "route add blackhole ::/0"); err != nil {
		return err
	}
	// The routers need NAT in the kernel.
	return in.core.run("add table inet probe\nadd chain inet probe c { type nat hook postrouting priority 100; }\n"+
		"add rule inet probe c masquerade\ndelete table inet probe", "nft", "-f", "-")
}

// sweep removes the internets that have neither a process nor a file as their owner.
func sweep() {
	dirs, _ := os.ReadDir(runDir) // the next sweep tries again
	for _, d := range dirs {
		in := named(d.Name())
		if free, _ := in.lock.TryLock(); !free {
			continue
		}
		owner, _ := os.ReadFile(in.lock.Path())
		if _, err := os.Stat(string(owner)); errors.Is(err, os.ErrNotExist) {
			_ = in.Close()
		}
		_ = in.lock.Unlock()
	}
}

// Close kills the processes that run in the internet, and removes it.
func (in *Internet) Close() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopShaper != nil {
		in.stopShaper()
		in.stopShaper = nil
	}
	defer in.lock.Unlock() //nolint:errcheck // its file is gone
	paths, _ := filepath.Glob(filepath.Join(namespaceDir, in.prefix()+"*"))
	for _, path := range paths {
		if err := removeNamespace(filepath.Base(path)); err != nil {
			return err // the directory stays, so that a sweep tries again
		}
	}
	return os.RemoveAll(in.dir())
}

func removeNamespace(name string) error {
	pids, _ := exec.Command("ip", "netns", "pids", name).Output() // it fails for a namespace that was half made
	for word := range strings.FieldsSeq(string(pids)) {
		if pid, err := strconv.Atoi(word); err == nil && pid != os.Getpid() {
			if p, err := os.FindProcess(pid); err == nil {
				_ = p.Kill() // it may have ended
			}
		}
	}
	return run(exec.Command("ip", "netns", "delete", name), "")
}

// run runs a command with an input. Its error has the output.
func run(cmd *exec.Cmd, input string) error {
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, strings.TrimSpace(string(out)))
	}
	return nil
}
