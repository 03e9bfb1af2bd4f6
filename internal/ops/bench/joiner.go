package bench

import (
	"context"
	"log/slog"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/internal/ops/kv"
)

// joiner is the empty node that catches up. It can also use the directory of another
// node, and replay that log.
type joiner struct {
	log   *slog.Logger
	node  *logmesh.Node
	group *logmesh.Group
}

func newJoiner(log *slog.Logger) stage.Part {
	j := &joiner{log: log}
	return stage.Part{
		Verbs: map[string]stage.Verb{"open": stage.On(j.open), "join": stage.On(j.join), "synced": stage.On(j.synced), "leave": stage.On(j.leave)},
		Close: j.close,
	}
}

// joinerPlace has the joiner's place and bootstrap peers.
type joinerPlace struct {
	Place place
	Peers []string
}

// open creates the node.
func (j *joiner) open(ctx context.Context, args joinerPlace) (_ none, err error) {
	j.node, err = args.Place.openNode(ctx, j.log, args.Peers...)
	return none{}, err
}

// joinArgs says when the catch-up is complete, and what to measure.
type joinArgs struct {
	Last       codec.Index // complete when this index is applied
	Profile    string      // path of the CPU profile; empty: none
	Log        bool        // keep the whole log
	SteadyFrom codec.Index // index after which the rate is steady; 0: not measured
}

// joinResult is the result of a catch-up.
type joinResult struct {
	run
	First  float64 // seconds until the first command was applied
	Steady float64 // commands a second after joinArgs.SteadyFrom
}

// pollEvery is how exact the times are.
const pollEvery = 2 * time.Millisecond

// join joins the group and waits until the last entry of the log is applied. Applied
// entries are durable: blocks go to the machine only after they are synced.
func (j *joiner) join(ctx context.Context, args joinArgs) (out joinResult, err error) {
	begun := time.Now()
	var steadySince time.Time
	var at, applied codec.Index // at: the index when the rate became steady
	out.run, err = measure(args.Profile, func() (err error) {
		if j.group, err = j.node.Join(ctx, args.config(), kv.Machine); err != nil {
			return err
		}
		tick := time.NewTicker(pollEvery)
		defer tick.Stop()
		for ; applied < args.Last; <-tick.C {
			if applied, err = kv.Index(ctx, j.group); err != nil {
				return err
			}
			if applied > 0 && out.First == 0 {
				out.First = time.Since(begun).Seconds()
			}
			if args.SteadyFrom > 0 && applied >= args.SteadyFrom && at == 0 {
				steadySince, at = time.Now(), applied
			}
		}
		return nil
	})
	if at > 0 && at < args.Last {
		out.Steady = float64(args.Last-at) / time.Since(steadySince).Seconds()
	}
	return out, err
}

func (a joinArgs) config() logmesh.GroupConfig {
	cfg := groupConfig()
	if a.Log {
		cfg.KeepLog = logmesh.KeepAll
	}
	return cfg
}

// synced waits for the end of the catch-up, and returns the status of its largest session.
func (j *joiner) synced(ctx context.Context, _ none) (most *logmesh.SyncStatus, err error) {
	_, err = j.group.Wait(ctx, func(s logmesh.Status) bool { return s.LastSync != nil && s.Sync == nil })
	for _, s := range j.group.Syncs(0) {
		if most == nil || s.Bytes > most.Bytes {
			most = &s
		}
	}
	return most, err
}

// leave removes the node from the group, which is then as before.
func (j *joiner) leave(ctx context.Context, _ none) (none, error) {
	if _, err := j.group.Wait(ctx, logmesh.Online); err != nil {
		return none{}, err
	}
	return none{}, j.group.Leave(ctx)
}

func (j *joiner) close() error {
	if j.node == nil {
		return nil
	}
	return j.node.Close()
}
