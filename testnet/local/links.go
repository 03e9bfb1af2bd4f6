package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/links"
)

func linksCommand() *cobra.Command {
	var o links.Options
	var given links.Path
	var keep bool
	cmd := &cobra.Command{
		Use:   "links [ROW…]",
		Short: "Measure groups on far and slow links",
		Long: `Measure groups of three voters on far and slow links, each beside a control without such links, and print
a table. The nodes run in network namespaces that have no link to this machine's network. It needs Linux
and root. Without a ROW, all are measured:

` + links.Describe() + `
Each row has its own links. A flag replaces that figure in all of them.`,
		Example: "  testnet/links.sh large catchup --up 3 --down 20 --rtt 80ms",
		RunE: func(cmd *cobra.Command, names []string) error {
			o.Rows, o.Progress = names, cmd.ErrOrStderr()
			o.Change = func(p links.Path) links.Path { return replace(p, given, cmd.Flags()) }
			if err := errors.Join(o.Check(), internet.Check()); err != nil {
				return err
			}
			return measureLinks(cmd.Context(), cmd, o, keep)
		},
	}
	f := cmd.Flags()
	f.Float64Var(&given.Up, "up", 0, "rate of each uplink in `Mbit/s`; 0: no limit")
	f.Float64Var(&given.Down, "down", 0, "rate of each downlink in `Mbit/s`; 0: no limit")
	f.DurationVar(&given.RoundTrip, "rtt", 0, "round trip between two nodes; in the row leader, to the far voter")
	f.DurationVar(&given.Queue, "queue", 0, "longest wait of a packet at a link with a rate")
	f.DurationVar(&given.Jitter, "jitter", 0, "the delay of each direction varies by up to this")
	f.Float64Var(&given.Loss, "loss", 0, "`percent` of the packets that are lost in each direction")
	f.BoolVar(&o.QUIC, "quic", false, "connect the nodes over QUIC instead of TCP")
	f.IntVar(&o.Runs, "runs", 1, "measure each row so many times, and print medians and ranges")
	f.DurationVar(&o.Duration, "duration", time.Minute, "how long the rows large, leader and idle measure; writers takes a third of it")
	f.StringVar(&o.Input, "input", "", "the row catchup fetches the files of this `directory` (default: the sources of Go)")
	f.IntVar(&o.TableRows, "table-rows", 100_000, "size of the table in the row differ")
	f.StringVar(&o.Dir, "dir", "/dev/shm", "put the nodes' data below this `directory`, which needs 2 GB; in memory, no disk affects the figures")
	f.BoolVar(&keep, "keep", false, "keep the nodes' logs after success, too")
	programFlag(cmd, &o.Program)
	return cmd
}

// replace returns p with the figures that the user has given.
func replace(p, given links.Path, flags *pflag.FlagSet) links.Path {
	flags.Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "up":
			p.Up = given.Up
		case "down":
			p.Down = given.Down
		case "rtt":
			p.RoundTrip = given.RoundTrip
		case "queue":
			p.Queue = given.Queue
		case "jitter":
			p.Jitter = given.Jitter
		case "loss":
			p.Loss = given.Loss
		}
	})
	return p
}

// measureLinks provides the program and the group key in a temporary directory, which also gets the logs, and measures.
func measureLinks(ctx context.Context, cmd *cobra.Command, o links.Options, keep bool) (err error) {
	if _, err := os.ReadDir(o.Dir); err != nil {
		return fmt.Errorf("%w; name another directory with --dir", err)
	}
	if o.Input, err = inputDir(ctx, o.Input); err != nil {
		return err
	}
	var l local
	if l.dir, err = os.MkdirTemp("", "logmesh-links."); err != nil {
		return err
	}
	measured := false
	defer func() {
		if measured && ctx.Err() == nil && (keep || err != nil) {
			err = errors.Join(err, os.Remove(l.path("logmesh")))
			cmd.PrintErrln("the logs are in", l.dir)
			return
		}
		err = errors.Join(err, os.RemoveAll(l.dir))
	}()
	unlock, err := l.open(ctx, o.Program, "")
	if err != nil {
		return err
	}
	defer unlock()
	o.Program, o.Key, o.Logs, measured = l.path("logmesh"), l.path("group.key"), l.dir, true
	table, err := links.Measure(ctx, o)
	_, _ = fmt.Fprint(cmd.OutOrStdout(), table)
	return err
}
