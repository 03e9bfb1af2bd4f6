package cli

import (
	"context"
	"log/slog"
	"strconv"
	"sync"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
)

func (a *app) tuneCommand() *cobra.Command {
	var (
		rate     byteRate
		priority string
	)
	cmd := &cobra.Command{
		Use:   "tune [--serve-rate BYTES/s] [--priority high|normal|low]",
		Short: "Change a running node's limits and priority",
		Long: "Change how fast a running node serves blocks to members that catch up, or how much it should lead.\n" +
			"A restart with nothing but --data keeps both. Any other start takes its own --serve-rate and --priority, and says so.",
		Example: "  logmesh tune --serve-rate 8MiB\n  logmesh tune --serve-rate 0        no limit\n  logmesh tune --priority low",
		Args:    exactArgs(),
	}
	a.request(cmd, func(ctx context.Context, c *api.Client, _ []string) error {
		var t api.Tuning
		if cmd.Flags().Changed("serve-rate") {
			t.ServeRate = new(int64(rate))
		}
		if cmd.Flags().Changed("priority") {
			t.Priority = new(logmesh.Priority)
			if err := t.Priority.UnmarshalText([]byte(priority)); err != nil {
				return usagef("--%v", err)
			}
		}
		if t == (api.Tuning{}) {
			return usagef("nothing to change: give --serve-rate or --priority")
		}
		return c.Tune(ctx, t)
	})
	cmd.Flags().Var(&rate, "serve-rate", "maximum bytes per second for members that catch up; 0: no limit")
	cmd.Flags().StringVar(&priority, "priority", "", "high: this voter should lead; normal; low: it hands the lead over to any other")
	return cmd
}

// tuned has the settings that `logmesh tune` changes. They last when the node joins again, and are recorded for its next start.
type tuned struct {
	recorder *startRecorder

	mu        sync.Mutex
	serveRate int64
	priority  logmesh.Priority
}

// apply puts the present settings into a configuration.
func (t *tuned) apply(cfg *logmesh.GroupConfig) {
	t.mu.Lock()
	defer t.mu.Unlock()
	cfg.ServeRate, cfg.Priority = t.serveRate, t.priority
}

// serve lets the API change the settings of a group.
func (t *tuned) serve(served *api.Node, group *logmesh.Group, log *slog.Logger) {
	record := func(name string, texts ...string) {
		if err := t.recorder.set(name, texts...); err != nil {
			log.Warn("the next start will not have the tuned setting", "err", err)
		}
	}
	served.SetServeRate = func(bytesPerSec int64) {
		t.mu.Lock()
		defer t.mu.Unlock()
		group.SetServeRate(bytesPerSec)
		t.serveRate = bytesPerSec
		record("serve-rate", strconv.FormatInt(bytesPerSec, 10))
	}
	served.SetPriority = func(p logmesh.Priority) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		if err := group.SetPriority(p); err != nil {
			return err
		}
		if t.priority = p; p == logmesh.PriorityNormal {
			record("priority")
		} else {
			record("priority", p.String())
		}
		return nil
	}
}
