package links

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

// lab is the internet and the nodes of one run of a trial. One goroutine owns it.
type lab struct {
	*Options
	path Path

	name      string // begins the names of the logs
	data      string // directory of the nodes
	internet  *internet.Internet
	nodes     []*network.Node // the founder first
	processes map[*network.Node]*network.Process
}

func newLab(o *Options, path Path, name string) (l *lab, err error) {
	l = &lab{Options: o, path: path, name: name, processes: map[*network.Node]*network.Process{}}
	if l.data, err = os.MkdirTemp(o.Dir, "logmesh-links."); err != nil {
		return nil, err
	}
	if l.internet, err = internet.New(); err != nil {
		return nil, errors.Join(err, os.Remove(l.data))
	}
	return l, nil
}

// close ends the nodes, and removes their hosts and their data.
func (l *lab) close() error {
	for n := range l.processes {
		l.stop(n, os.Kill)
	}
	return errors.Join(l.internet.Close(), os.RemoveAll(l.data))
}

// add returns a node on a new host, which does not run yet. TCP begins with cubic there, as on most systems.
func (l *lab) add(p Path, flags ...string) (*network.Node, error) {
	name := fmt.Sprint("node", len(l.nodes)+1)
	host, err := l.internet.Public(name, internet.IPv4)
	if err != nil {
		return nil, err
	}
	listen := "/ip4/0.0.0.0/tcp/4001"
	if l.QUIC {
		listen = "/ip4/0.0.0.0/udp/4001/quic-v1"
	}
	n := &network.Node{
		Program: l.Program, Dir: filepath.Join(l.data, name), Log: filepath.Join(l.Logs, l.name+"-"+name+".log"), Host: host,
		Flags: append([]string{"--group-key", l.Key, "--listen", listen, "--log-format", "json"}, flags...),
	}
	if len(l.nodes) == 0 {
		n.Flags = append(n.Flags, "--found")
	} else {
		n.Flags = append(n.Flags, "--join", l.nodes[0].Ready().Ticket)
	}
	l.nodes = append(l.nodes, n)
	return n, errors.Join(host.SetCongestionControl("cubic"), host.SetLink(p.link()))
}

// start runs a node until it is online, and returns how long that took.
func (l *lab) start(ctx context.Context, n *network.Node) (time.Duration, error) {
	began := time.Now()
	p, err := n.Launch()
	if err != nil {
		return 0, err
	}
	l.processes[n] = p
	if err := n.Await(ctx, p); err != nil {
		return 0, err
	}
	_, err = l.until(ctx, n, "is not online", network.Online)
	return time.Since(began), err
}

// stop sends a signal to a node, and waits for its end.
func (l *lab) stop(n *network.Node, signal os.Signal) {
	p := l.processes[n]
	_ = p.Signal(signal) // it may have ended
	<-p.Done
}

// until waits for a status of a node. If ctx or the node ends first, the error says that the node "is not …".
func (l *lab) until(ctx context.Context, n *network.Node, isNot string, is logmesh.Condition) (logmesh.Status, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ended := l.processes[n].Done
	go func() {
		select {
		case <-ended:
			cancel(errors.New("it has ended"))
		case <-ctx.Done():
		}
	}()
	st, err := n.Until(ctx, is)
	if err != nil {
		return st, fmt.Errorf("%s %s: %w\n%s", n.Name(), isNot, err, n.Tail(5))
	}
	return st, nil
}

// found starts a group with a voter on each path, and waits until all know that they vote. The first one is the founder.
func (l *lab) found(ctx context.Context, paths [3]Path, flags ...string) error {
	for _, p := range paths {
		n, err := l.add(p, flags...)
		if err != nil {
			return err
		}
		if _, err := l.start(ctx, n); err != nil {
			return err
		}
	}
	for _, n := range l.nodes {
		if _, err := l.until(ctx, n, "is not among three voters", logmesh.Voters(len(paths))); err != nil {
			return err
		}
	}
	return nil
}

// alike returns the paths of three voters that have the same links.
func alike(p Path) [3]Path { return [3]Path{p, p, p} }

// slowDown gives all hosts the trial's path. A row calls it when it has filled a group over fast links.
func (l *lab) slowDown(ctx context.Context) error {
	for _, n := range l.nodes {
		if err := n.Host.SetLink(l.path.link()); err != nil {
			return err
		}
	}
	pause(ctx, 2*time.Second+2*l.path.RoundTrip)
	return nil
}

// command runs a command of the program for a node.
func (l *lab) command(ctx context.Context, n *network.Node, args ...string) error {
	if out, err := exec.CommandContext(ctx, l.Program, append(args, "--data", n.Dir)...).CombinedOutput(); err != nil {
		return fmt.Errorf("logmesh %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
