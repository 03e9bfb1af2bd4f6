package cli

import (
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/bench"
)

// benchPart is the hidden command with which a bench starts copies of this program.
const benchPart = "part"

func (a *app) benchCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:   "bench",
		Short: "Measure this machine: a catch-up, or writes",
		Long: `Measure how fast nodes on this machine catch up, or write. The nodes are separate processes that
use loopback TCP. Each run also measures a reference without logmesh on the same machine.
docs/performance.md has results.`,
		Example: `  logmesh bench catchup
  logmesh bench catchup --entries 200000 --size 1024 --runs 5
  logmesh bench write --voters 3 --writers 256`,
	}, a.benchCatchup(), a.benchWrite(), a.benchPart())
}

// stageFlags adds the flags of every bench to its command, and returns it.
func (a *app) stageFlags(cmd *cobra.Command, stage *bench.Stage) *cobra.Command {
	stage.Say = a.say
	cmd.Flags().StringVar(&stage.Dir, "dir", "", "`directory` on the disk to use (default: that of temporary files)")
	cmd.Flags().DurationVar(&stage.Timeout, "timeout", 30*time.Minute, "limit for the whole run")
	return a.jsonFlag(cmd, "print JSON")
}

// measure runs a bench, whose parts are copies of this program, and prints the result.
func measure[R interface{ Table(io.Writer) error }](a *app, stage *bench.Stage, validate func() error, run func() (R, error)) error {
	if err := validate(); err != nil {
		return usageError{err}
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	stage.Self = bench.Self{program, "bench", benchPart}
	r, err := run()
	if err != nil {
		return err
	}
	if a.json {
		return a.encode(r)
	}
	return r.Table(a.out)
}

func (a *app) benchCatchup() *cobra.Command {
	var cfg bench.CatchupConfig
	cmd := &cobra.Command{
		Use:   "catchup",
		Short: "Measure a node that catches up with a log",
		Long: `Start --peers members with a log of --entries commands, and an empty node that joins them. Each node
is a process with its own ledger. The measured time ends when the new node has applied the last entry
and has it on disk.

The same run measures references: one libp2p stream with the same number of bytes (raw), and replay
of the same log from the new node's disk (local). With --bare it also measures the same work as a
bare pipeline: one provider, proof, decoding, storage and machine, without actors, Raft and client
sessions.`,
		Example: `  logmesh bench catchup --entries 1000000 --size 128 --peers 3 --bare --runs 3
  logmesh bench catchup --entries 200000 --size 1024 --memory --json
  logmesh bench catchup --keys 65536`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if (cfg.Bare || cfg.Import) && !cmd.Flags().Changed("writes") {
				cfg.Writes = 0 // the bare pipeline has no such company, and an import ends all writes
			}
			return measure(a, &cfg.Stage, cfg.Validate, func() (bench.CatchupResult, error) { return bench.Catchup(cmd.Context(), cfg) })
		},
	}
	fl := cmd.Flags()
	fl.IntVar(&cfg.Entries, "entries", 1_000_000, "`number` of commands in the log")
	fl.IntVar(&cfg.Size, "size", 128, "`bytes` of a command")
	fl.IntVar(&cfg.Peers, "peers", 3, "`number` of members that have the log")
	fl.IntVar(&cfg.Keys, "keys", 1_000_000, "`number` of different rows")
	fl.BoolVar(&cfg.Memory, "memory", false, "the joining node's ledger is in memory")
	fl.BoolVar(&cfg.Log, "log", false, "the joining node keeps the whole log, and so fetches it even if the state is smaller")
	fl.BoolVar(&cfg.Bare, "bare", false, "measure the bare pipeline, too")
	fl.BoolVar(&cfg.Import, "import", false, "the members import --entries rows, and the node joins right after that")
	fl.IntVar(&cfg.Runs, "runs", 1, "`number` of runs; the output has the medians")
	fl.Float64Var(&cfg.Writes, "writes", 50, "`number` of writes per second through the leader, before and during the catch-up; with --bare or --import 0")
	fl.StringVar(&cfg.Profile, "profile", "", "`directory` for CPU profiles of all processes in the last run")
	return a.stageFlags(cmd, &cfg.Stage)
}

func (a *app) benchWrite() *cobra.Command {
	var via string
	var cfg bench.WriteConfig
	cmd := &cobra.Command{
		Use:   "write",
		Short: "Measure acknowledged writes",
		Long: `Start a group of --voters voters, each a process with its own ledger, and --writers writers. Each
writer waits for the answer before its next write. A write is acknowledged when it is synced on a
majority, and applied on the member that the writer uses.

The same run measures a reference: how often one thread can append to a file on the same disk and
sync it.`,
		Example: `  logmesh bench write --voters 3 --writers 1
  logmesh bench write --voters 5 --writers 256 --via any --json`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.Any = via == "any"
			if via != "any" && via != "leader" {
				return usagef("--via %q: it is leader or any", via)
			}
			return measure(a, &cfg.Stage, cfg.Validate, func() (bench.WriteResult, error) { return bench.Write(cmd.Context(), cfg) })
		},
	}
	fl := cmd.Flags()
	fl.IntVar(&cfg.Voters, "voters", 3, "`number` of voters")
	fl.IntVar(&cfg.Writers, "writers", 16, "`number` of writers")
	fl.Float64Var(&cfg.Seconds, "seconds", 5, "`seconds` to write for")
	fl.StringVar(&via, "via", "leader", "the `member` to write through: leader, or any, which uses all in turn")
	fl.StringVar(&cfg.Profile, "profile", "", "`directory` for CPU profiles of the voters; voter1 is the leader")
	return a.stageFlags(cmd, &cfg.Stage)
}

func (a *app) benchPart() *cobra.Command {
	return &cobra.Command{
		Use:    benchPart + " NAME",
		Hidden: true,
		Args:   exactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			log := slog.New(slog.NewTextHandler(a.err, &slog.HandlerOptions{Level: slog.LevelWarn}))
			return bench.Play(cmd.Context(), args[0], a.in, a.out, log)
		},
	}
}
