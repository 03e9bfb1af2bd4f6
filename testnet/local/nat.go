package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

// settleWithin limits the wait for the first punches, before the paths are shown.
const settleWithin = 20 * time.Second

// serverFlags make node 1 reachable, also from a home that admits only the web.
var serverFlags = []string{"--listen", "/ip4/0.0.0.0/tcp/443", "--listen", "/ip4/0.0.0.0/udp/443/quic-v1"}

func natFlag(cmd *cobra.Command, to *string) {
	cmd.Flags().StringVar(to, "nat", "", fmt.Sprintf("make node 1 a server, and put each other node into a home behind a router; needs Linux and root.\n"+
		"The routers have these `kinds` in turn, from %v", internet.Kinds))
	cmd.Flags().Lookup("nat").NoOptDefVal = "keeps-ports,keeps-ports,random-ports,no-udp"
}

// checkNAT checks the value of --nat, and that this machine can do it.
func checkNAT(kinds string) error {
	if kinds == "" {
		return nil
	}
	for kind := range strings.SplitSeq(kinds, ",") {
		if !slices.Contains(internet.Kinds, internet.Kind(kind)) {
			return fmt.Errorf("--nat: there is no router %q; the kinds are %v", kind, internet.Kinds)
		}
	}
	return internet.Check()
}

// routers returns the value of --nat with which the network was made. Empty: its nodes run on loopback.
func (l *local) routers() string {
	kinds, _ := os.ReadFile(l.path("nat")) // most networks have no such file
	return string(kinds)
}

// setRouters stores the value of --nat for a new network.
func (l *local) setRouters(kinds string) error {
	switch {
	case kinds == "" || kinds == l.routers():
		return nil
	case len(l.numbers()) > 0:
		return fmt.Errorf("the network in %s was not made with these routers; leave out --nat, or delete it with testnet/down.sh", l.dir)
	}
	return os.WriteFile(l.path("nat"), []byte(kinds), 0o600)
}

// router returns the kind of the router of node n, or "server".
func (l *local) router(n int) internet.Kind {
	if n == 1 {
		return "server"
	}
	kinds := strings.Split(l.routers(), ",")
	return internet.Kind(kinds[(n-2)%len(kinds)])
}

// placed returns node n, ready to start. In a network with routers it builds the node's host if that is missing.
func (l *local) placed(n int) (node *network.Node, err error) {
	node = l.node(n)
	if l.routers() == "" {
		return node, nil
	}
	if err := l.openInternet(); err != nil {
		return nil, err
	}
	if n == 1 {
		node.Flags = append(node.Flags, serverFlags...)
	}
	if node.Host = l.internet.Find(node.Name()); node.Host != nil {
		return node, nil
	}
	if node.Host, err = l.buildHost(n, node.Name()); err != nil {
		return nil, fmt.Errorf("%w\n'testnet/down.sh --keep' and 'testnet/up.sh' build all hosts anew", err)
	}
	return node, nil
}

func (l *local) buildHost(n int, name string) (*internet.Host, error) {
	if n == 1 {
		return l.internet.Public(name, internet.IPv4)
	}
	home, err := l.internet.Home(fmt.Sprint("router", n), l.router(n), internet.IPv4)
	if err != nil {
		return nil, err
	}
	return home.Host(name)
}

func (l *local) openInternet() (err error) {
	if l.internet == nil {
		l.internet, err = internet.Open(l.path("nat"))
	}
	return err
}

// closeInternet removes the hosts and routers of the network, if it has some.
func (l *local) closeInternet() error {
	if l.routers() == "" {
		return nil
	}
	if err := l.openInternet(); errors.Is(err, internet.ErrUnavailable) {
		return nil // then there are none
	} else if err != nil {
		return err
	}
	return l.internet.Close()
}

// path is the connection between two nodes, as the first of them sees it. It is not bonded if there is none.
type path struct {
	from, to int
	logmesh.PeerStatus
}

// paths returns the paths between all nodes that run, and their numbers by id.
func (l *local) paths(ctx context.Context) (all []path, numbers map[codec.PeerID]int) {
	running, numbers := l.running(), map[codec.PeerID]int{}
	order := slices.DeleteFunc(l.numbers(), func(n int) bool { return running[n] == nil })
	for i, from := range order {
		numbers[codec.PeerID(running[from].Ready().ID)] = from
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		peers, _ := running[from].API().Peers(ctx) // the table of the nodes shows one that does not answer
		cancel()
		for _, to := range order[i+1:] {
			p := path{from: from, to: to}
			if at := slices.IndexFunc(peers, func(s logmesh.PeerStatus) bool { return string(s.Peer) == running[to].Ready().ID }); at >= 0 {
				p.PeerStatus = peers[at]
			}
			if p.Peer != "" || l.kind(from) == member && l.kind(to) == member { // a replica needs only its parent
				all = append(all, p)
			}
		}
	}
	return all, numbers
}

// settle waits until each path is direct or has a reason why it is not, for settleWithin at most.
func (l *local) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	for l.routers() != "" && ctx.Err() == nil {
		all, _ := l.paths(ctx)
		if !slices.ContainsFunc(all, func(p path) bool { return !p.Bonded || p.Relay != "" && p.PunchError == "" }) {
			return
		}
		<-time.After(200 * time.Millisecond)
	}
}

// showPaths prints a table of the paths, if the network has routers.
func (l *local) showPaths(ctx context.Context, out io.Writer) error {
	if l.routers() == "" {
		return nil
	}
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "\nfrom\tto\tpath") // Flush gives the error
	all, numbers := l.paths(ctx)
	for _, p := range all {
		text := "direct, " + p.Transport
		switch {
		case !p.Bonded:
			text = "none"
		case p.Relay != "":
			text = strings.TrimSuffix(fmt.Sprintf("through node %d: %s", numbers[p.Relay], p.PunchError), ": ")
		case p.Punched:
			text = "direct, punched"
		}
		_, _ = fmt.Fprintf(t, "%d %s\t%d %s\t%s\n", p.from, l.router(p.from), p.to, l.router(p.to), text)
	}
	_, _ = fmt.Fprintln(t)
	return t.Flush()
}

// page returns the address of a node's web page. A browser cannot reach into a host behind a router.
func page(node *network.Node) string {
	if strings.HasPrefix(node.Ready().API, "unix:") {
		return "no page; use logmesh top"
	}
	return "http://" + node.Ready().API + "/"
}
