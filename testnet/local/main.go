// Command local runs networks of nodes on this machine. The scripts of package testnet
// run its commands.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/shell"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := root().ExecuteContext(ctx)
	stop()
	if err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, "testnet:", err)
		}
		os.Exit(1)
	}
}

// errFailed ends a command whose output says what is wrong.
var errFailed = errors.New("failed")

// source is the checkout from which the node is built.
var source string

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:           "local",
		Short:         "Run networks of nodes on this machine",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	cmd.SetOut(os.Stdout)
	cmd.PersistentFlags().StringVar(&source, "source", ".", "build the node from this `checkout`")
	l := &local{}
	for _, c := range []*cobra.Command{l.upCommand(), l.addCommand(), l.statusCommand(), l.writeCommand(), l.killCommand(), l.downCommand()} {
		c.Flags().StringVar(&l.dir, "dir", defaultDir(), "`directory` of the network; LOGMESH_TESTNET names another default")
		cmd.AddCommand(c)
	}
	cmd.AddCommand(quickstartCommand(), linksCommand())
	for _, c := range cmd.Commands() { // people run the script of a command
		line := "testnet/" + c.Name() + ".sh [flags]" + strings.TrimPrefix(c.Use, c.Name())
		c.SetUsageTemplate(strings.Replace(c.UsageTemplate(), "{{.UseLine}}", line, 1))
	}
	return cmd
}

// defaultDir returns the usual directory of the network.
func defaultDir() string {
	if dir := os.Getenv("LOGMESH_TESTNET"); dir != "" {
		return dir
	}
	state := os.Getenv("XDG_STATE_HOME")
	if state == "" {
		home, _ := os.UserHomeDir() // without one the user has to name a directory
		state = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(state, "logmesh", "testnet")
}

// locked returns the body of a command on an existing network.
func (l *local) locked(do func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		unlock, err := l.lock(cmd.Context())
		if err != nil {
			return err
		}
		defer unlock()
		return do(cmd, args)
	}
}

func programFlag(cmd *cobra.Command, to *string) {
	cmd.Flags().StringVar(to, "program", "", "run this build of the node, at `path` (default: build it)")
}

func (l *local) upCommand() *cobra.Command {
	var voters, feeders, leaves int
	var program, routers string
	cmd := &cobra.Command{
		Use:   "up [N] [-- FLAGS…]",
		Short: "Start a network of N nodes, or the nodes of a network that are stopped",
		Long: `Start a network of N nodes (default: 5) and wait until all are online with one digest. The nodes
of an existing network keep their data. Those that are stopped start again, and missing ones are
added. FLAGS are more flags of "logmesh run" for the nodes that start.

--feeders and --replicas add that many replicas, unless the network has them. They get the next
numbers. testnet/write.sh shows how a write reaches them.

With --nat, the nodes run in network namespaces that have no link to this machine's network, and
the paths between them are shown. Commands reach such a node with --data, as root.`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			count, flags, err := numberAndFlags(cmd, args)
			if err != nil {
				return err
			}
			unlock, err := l.open(cmd.Context(), program, routers)
			if err != nil {
				return err
			}
			defer unlock()
			if err := l.up(cmd.Context(), count, voters, flags); err != nil {
				return err
			}
			if err := l.upReplicas(cmd.Context(), feeders, leaves, flags); err != nil {
				return err
			}
			l.settle(cmd.Context())
			if err := l.status(cmd.Context(), cmd.OutOrStdout()); err != nil && !errors.Is(err, errFailed) {
				return err // alerts may be left from before the start
			}
			cmd.Printf("the nodes log to %s\n", filepath.Join(l.dir, "node*.log"))
			cmd.Printf("try: %s\n", shell.Line("logmesh", "kv", "put", "--data", l.node(1).Dir, "greeting", "hello"))
			return nil
		},
	}
	programFlag(cmd, &program)
	natFlag(cmd, &routers)
	cmd.Flags().IntVar(&voters, "voters", 0, "how many nodes vote (default: 3, or 1 of less than 3)")
	cmd.Flags().IntVar(&leaves, "replicas", 0, "how many replicas follow the group, beside the feeders")
	cmd.Flags().IntVar(&feeders, "feeders", 0, "how many replicas feed the others")
	return cmd
}

func (l *local) addCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "add-node [N] [-- FLAGS…]",
		Short: "Add a node to the network, or start node N again",
		Args:  cobra.ArbitraryArgs,
		RunE: l.locked(func(cmd *cobra.Command, args []string) error {
			n, flags, err := numberAndFlags(cmd, args)
			if err != nil {
				return err
			}
			if n, err = l.add(cmd.Context(), n, flags); err != nil {
				return err
			}
			cmd.Printf("node %d is online\n", n)
			return nil
		}),
	}
}

func (l *local) statusCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the nodes of the network",
		Long: `Show the process, phase, role, index, digest and address of each node. In a network
with routers, also show the paths between the nodes.

Exit status 0: all nodes are online, have no alerts and one digest. 1: not so.`,
		Args: cobra.NoArgs,
		RunE: l.locked(func(cmd *cobra.Command, _ []string) error {
			return l.status(cmd.Context(), cmd.OutOrStdout())
		}),
	}
}

func (l *local) killCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "kill-node N…|leader",
		Short: "Kill nodes with SIGKILL",
		Long:  "Kill nodes with SIGKILL. They remain members and keep their data: up and add-node start them again.",
		Args: func(_ *cobra.Command, names []string) error {
			if len(names) == 0 {
				return errors.New("name the numbers of nodes, or leader: testnet/kill-node.sh 2")
			}
			return nil
		},
		RunE: l.locked(func(cmd *cobra.Command, names []string) error {
			for _, name := range names {
				n, err := l.find(name)
				if err != nil {
					return err
				}
				if l.end(syscall.SIGKILL, n) == 0 {
					cmd.Printf("node %d does not run\n", n)
					continue
				}
				cmd.Printf("node %d is killed\n", n)
			}
			return nil
		}),
	}
}

func (l *local) downCommand() *cobra.Command {
	var keep bool
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop all nodes of the network and delete their data",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(l.numbers()) == 0 {
				cmd.Printf("no network in %s\n", l.dir)
				return nil
			}
			unlock, err := l.lock(cmd.Context())
			if err != nil {
				return err
			}
			defer unlock()
			cmd.Printf("%d nodes stopped\n", l.end(syscall.SIGTERM, l.numbers()...))
			if err := l.closeInternet(); err != nil || keep {
				return err
			}
			return l.remove()
		},
	}
	cmd.Flags().BoolVar(&keep, "keep", false, "keep the data: up starts the network again")
	return cmd
}

// numberAndFlags splits the arguments [N] [-- FLAGS…]. n is 0 without N.
func numberAndFlags(cmd *cobra.Command, args []string) (n int, flags []string, err error) {
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args, flags = args[:dash], args[dash:]
	}
	if len(args) > 1 {
		return 0, nil, fmt.Errorf("one number at most, not %q", args)
	}
	if len(args) == 1 {
		n, err = number(args[0])
	}
	return n, flags, err
}

// maxNodes is the greatest number of a node.
const maxNodes = 999

func number(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxNodes {
		return 0, fmt.Errorf("%q is no number from 1 to %d", text, maxNodes)
	}
	return n, nil
}
