package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/gofrs/flock"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

const (
	onlineWithin = 2 * time.Minute // after a start
	stopWithin   = 8 * time.Second // after SIGTERM
)

// local is a directory with a network whose nodes run until a command ends them.
//
//	logmesh        the program
//	logmesh.toml   settings of all nodes; empty at first
//	group.key      the group key
//	lock           held by the command that works on the network
//	nat            the kinds of its routers, if it has some
//	nodeN          the data of node N, from 1
//	nodeN.log      the output of all its runs
//	nodeN.kind     feeder or leaf, if the node is a replica
type local struct {
	dir      string
	internet *internet.Internet // nil: not opened yet
}

func (l *local) path(name string) string { return filepath.Join(l.dir, name) }

// lock keeps other commands away from an existing network.
func (l *local) lock(ctx context.Context) (unlock func(), err error) {
	if l.dir, err = filepath.Abs(l.dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(l.path("group.key")); err != nil {
		return nil, fmt.Errorf("there is no network in %s; testnet/up.sh starts one", l.dir)
	}
	if err := l.isolate(); err != nil {
		return nil, err
	}
	f := flock.New(l.path("lock"))
	if _, err := f.TryLockContext(ctx, network.PollEvery); err != nil {
		return nil, fmt.Errorf("lock %s: %w", l.dir, err)
	}
	return func() { _ = f.Unlock() }, nil
}

// open locks the network, which it makes if the directory is missing or empty. Without
// program it builds the node. routers is the value of --nat.
func (l *local) open(ctx context.Context, program, routers string) (unlock func(), err error) {
	if err := checkNAT(routers); err != nil {
		return nil, err
	}
	if l.dir, err = filepath.Abs(l.dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(l.dir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(l.path("group.key")); err != nil && len(files) > 0 {
		return nil, fmt.Errorf("%s has other files; name a new or empty directory with --dir", l.dir)
	}
	if err := l.provide(ctx, program); err != nil {
		return nil, err
	}
	if len(files) == 0 {
		if out, err := exec.CommandContext(ctx, l.path("logmesh"), "key", "new", l.path("group.key")).CombinedOutput(); err != nil {
			return nil, errors.Join(fmt.Errorf("make a group key: %w\n%s", err, out), os.Remove(l.path("logmesh")))
		}
	}
	if err := l.setRouters(routers); err != nil {
		return nil, err
	}
	return l.lock(ctx)
}

// isolate keeps the settings of the user's own node away from the network.
func (l *local) isolate() error {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "LOGMESH_") {
			_ = os.Unsetenv(name) // the name was there, so it is valid
		}
	}
	f, err := os.OpenFile(l.path("logmesh.toml"), os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Setenv("LOGMESH_CONFIG", f.Name()))
}

// provide makes program the node of the network, or builds it if no node runs.
func (l *local) provide(ctx context.Context, program string) error {
	if program == "" {
		if len(l.processes()) > 0 {
			return nil
		}
		fmt.Fprintln(os.Stderr, "building the node")
		build := exec.CommandContext(ctx, "go", "build", "-C", source, "-o", l.path("logmesh"), "./cmd/logmesh")
		build.Stderr = os.Stderr
		return build.Run()
	}
	program, err := filepath.Abs(program)
	if err == nil {
		_, err = os.Stat(program)
	}
	if err != nil {
		return fmt.Errorf("--program: %w", err)
	}
	if err := os.Remove(l.path("logmesh")); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.Symlink(program, l.path("logmesh"))
}

// numbers lists the nodes, which have the numbers 1 to their count.
func (l *local) numbers() (all []int) {
	for n := 1; ; n++ {
		if _, err := os.Stat(l.node(n).Log); err != nil {
			return all
		}
		all = append(all, n)
	}
}

// processes returns the process ids of the nodes that run, by number. Their command lines
// name their directories.
func (l *local) processes() map[int]int {
	all := map[int]int{}
	out, _ := exec.Command("ps", "-ww", "-eo", "pid=,args=").Output() // it fails nowhere
	for line := range strings.Lines(string(out)) {
		_, node, ok := strings.Cut(line, " run --data "+l.path("node"))
		if !ok {
			continue
		}
		node, _, _ = strings.Cut(node, " ")
		n, _ := strconv.Atoi(node)
		all[n], _ = strconv.Atoi(strings.Fields(line)[0])
	}
	return all
}

func (l *local) node(n int) *network.Node {
	dir := l.path(fmt.Sprint("node", n))
	flags := append([]string{"--group-key", l.path("group.key")}, kindFlags[l.kind(n)]...)
	return &network.Node{Program: l.path("logmesh"), Dir: dir, Log: dir + ".log", Flags: flags, Detached: true}
}

// running returns the nodes that run and are ready, by number.
func (l *local) running() map[int]*network.Node {
	all := map[int]*network.Node{}
	for n, pid := range l.processes() {
		if node := l.node(n); node.Attach(pid) {
			all[n] = node
		}
	}
	return all
}

// up starts members until count of them run. 0 means as many as there are, or 5.
func (l *local) up(ctx context.Context, count, voters int, flags []string) error {
	have := l.ofKind(member)
	switch {
	case count == 0 && len(have) == 0:
		count = 5
	case count == 0:
		count = len(have)
	case count < len(have):
		return fmt.Errorf("the network has %d nodes, not %d; testnet/kill-node.sh kills one", len(have), count)
	}
	if running := l.processes(); !slices.ContainsFunc(have, func(n int) bool { return running[n] != 0 }) {
		if voters == 0 {
			voters = 1
			if count >= 3 {
				voters = 3
			}
		}
		ctx, cancel := context.WithTimeout(ctx, onlineWithin)
		defer cancel()
		first, err := l.placed(1)
		if err != nil {
			return err
		}
		if err := first.Start(ctx, append([]string{"--found", "--voters", fmt.Sprint(voters)}, flags...)...); err != nil {
			return err
		}
	}
	have = l.ofKind(member) // with the founder
	for next := len(l.numbers()) + 1; len(have) < count; next++ {
		have = append(have, next)
	}
	return l.join(ctx, have, flags)
}

// add starts node n, or a new one if n is 0, and returns its number.
func (l *local) add(ctx context.Context, n int, flags []string) (int, error) {
	if last := len(l.numbers()); n == 0 {
		n = last + 1
	} else if n > last {
		return n, fmt.Errorf("there is no node %d; without a number, the next one is added", n)
	}
	return n, l.join(ctx, []int{n}, flags)
}

// join starts nodes unless they run.
func (l *local) join(ctx context.Context, numbers []int, flags []string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, onlineWithin, fmt.Errorf("not within %v", onlineWithin))
	defer cancel()
	running := l.running()
	members := maps.Clone(running)
	maps.DeleteFunc(members, func(n int, _ *network.Node) bool { return l.kind(n) != member })
	if len(members) == 0 {
		return errors.New("no node runs that is a member; testnet/up.sh starts them")
	}
	if l.routers() != "" && running[1] == nil && numbers[0] != 1 {
		return errors.New("a home cannot reach the others while the server is stopped; 'testnet/add-node.sh 1' starts it")
	}
	var stopped []*network.Node
	for _, n := range numbers {
		if running[n] != nil {
			continue
		}
		node, err := l.placed(n)
		if err != nil {
			return err
		}
		stopped = append(stopped, node)
	}
	return network.Join(ctx, lowest(members), stopped, flags...)
}

// lowest returns the node with the lowest number. With routers, that is the server.
func lowest(nodes map[int]*network.Node) *network.Node {
	return nodes[slices.Min(slices.Collect(maps.Keys(nodes)))]
}

// status prints a table, and fails if a node is not well.
func (l *local) status(ctx context.Context, out io.Writer) error {
	running, well, online := l.running(), []*network.Node{}, 0
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "node\tphase\trole\tindex\tdigest\tprocess\tpage\talerts") // Flush gives the error
	for _, n := range l.numbers() {
		node := running[n]
		if node == nil {
			_, _ = fmt.Fprintf(t, "%d\tdoes not run\t\t\t\t\t\t\n", n)
			continue
		}
		st, ok := node.Status()
		if !ok {
			st.Phase = "no answer"
		}
		var alerts []string
		faults := 0
		for _, a := range st.Alerts {
			alerts = append(alerts, a.ID)
			if a.ID != status.AlertDiskSlow { // the nodes share a disk, which their start keeps busy
				faults++
			}
		}
		_, _ = fmt.Fprintf(t, "%d\t%s\t%s\t%d\t%.12s\t%d\t%s\t%s\n",
			n, st.Phase, l.role(n, st), st.Applied, st.Digest, node.Ready().PID, page(node), strings.Join(alerts, ", "))
		if network.Online(st) {
			online++
			if faults == 0 {
				well = append(well, node)
			}
		}
	}
	if err := errors.Join(t.Flush(), l.showPaths(ctx, out)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(out, "%d of %d nodes are online, %d without alerts\n", online, len(l.numbers()), len(well)); err != nil || len(well) < len(l.numbers()) {
		return errors.Join(err, errFailed)
	}
	ctx, cancel := context.WithTimeout(ctx, onlineWithin)
	defer cancel()
	st, err := network.Agree(ctx, well)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "all have the digest %s at index %d\n", st.Digest, st.Applied)
	return err
}

// find returns the number of a node that exists; "leader" is the node that leads.
func (l *local) find(name string) (int, error) {
	if name != "leader" {
		n, err := number(name)
		if err == nil && !slices.Contains(l.numbers(), n) {
			err = fmt.Errorf("there is no node %d", n)
		}
		return n, err
	}
	leads, best := 0, codec.Term(0)
	for n, node := range l.running() {
		if st, ok := node.Status(); ok && st.Role == name && st.Term >= best {
			leads, best = n, st.Term
		}
	}
	if leads == 0 {
		return 0, errors.New("no node leads now; try again in some seconds")
	}
	return leads, nil
}

// end sends a signal to nodes, waits for their end, and kills those that need longer than
// stopWithin. It returns how many ran.
func (l *local) end(signal syscall.Signal, numbers ...int) int {
	left := func() (pids []int) {
		for n, pid := range l.processes() {
			if slices.Contains(numbers, n) {
				pids = append(pids, pid)
			}
		}
		return pids
	}
	first := left()
	for began, pids := time.Now(), first; len(pids) > 0; pids = left() {
		if time.Since(began) > stopWithin {
			signal = syscall.SIGKILL
		}
		for _, pid := range pids {
			network.Signal(pid, signal)
		}
		if signal != syscall.SIGKILL {
			signal = 0
		}
		<-time.After(100 * time.Millisecond)
	}
	return len(first)
}

// remove deletes the network's files, and the directory unless it has others.
func (l *local) remove() error {
	paths := []string{l.path("logmesh"), l.path("logmesh.toml"), l.path("group.key"), l.path("lock"), l.path("nat")}
	for _, n := range l.numbers() {
		paths = append(paths, l.node(n).Dir, l.node(n).Log, l.kindFile(n))
	}
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return os.Remove(l.dir)
}
