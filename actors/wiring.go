package actors

import (
	"cmp"
	"encoding/binary"
	"log/slog"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/raft/saver"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/actors/storer"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/membership"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// spawn starts the actors, and introduces them to each other. The Raft actor or the follower starts last, because it sends the first
// messages to the others.
func (g *Group) spawn() {
	cfg := &g.cfg
	g.system = actor.NewSystem(g.logOf("actors"), cfg.Scheduler)

	g.provider.Start(g.env("provider"), provider.Config{
		BytesPerSec: cfg.ServeRate,
		Offer:       g.handler.offer,
		IsMember:    func(p codec.PeerID) bool { return g.roleOf(p) != 0 },
		MayFetch:    func(p codec.PeerID) bool { return g.replicas.serves() && g.denied(p, codec.TypeFetch) == nil },
		Digests:     cfg.State.Digests,
		Replicas:    provider.Replicas{Is: g.replicas.limited, IsFeeder: g.replicas.feed.IsFeeder, Applied: g.appliedBlocks},
	})

	cfg.State.Reports = g.client.Owns
	executor := state.NewExecutor(cfg.State, cfg.Machines.Procedures)
	executor.Operator = func(p codec.PeerID) (operates, restricted bool) {
		return g.RightOf(p) == codec.RightOperate, g.Restricted()
	}
	log, fetching := &g.raft.Address, g.env("catchup")
	if g.replicas.is() {
		log, fetching.Network = &g.replicas.follower.Address, g.replicas.follower.Sources(g.network)
	}
	g.replay.Start(g.env("replay"), replay.Config{
		State: cfg.State, Executor: executor, Client: g.client, Raft: log, Provider: &g.provider,
		KeepLog: cfg.KeepLog, Bulk: cmp.Or(cfg.Bulk, state.BulkEntries), Prepare: g.prepare(),
		RepairLogger: g.logOf("state"),
	})

	storer.Start(&g.storer, g.env("catchup"), &g.replay)

	g.coordinator.Start(fetching, coordinator.Config{
		Group: cfg.Group, State: cfg.State, Storer: &g.storer, Replay: &g.replay,
		Trust: cfg.Trust, Window: cfg.Window, Uncompressed: cfg.Uncompressed, Archive: cfg.KeepLog < 0,
		Nonce: g.nonce, Relayed: cfg.Relayed, Took: cfg.CatchUpTook,
		FetchFailed: func(err error) { g.logFailure("a fetcher failed", err) },
		Diverged:    func(d coordinator.Divergence) error { return (*RootError)(&d) },
	})

	if g.replicas.start(); g.replicas.is() {
		return
	}
	saver.Start(&g.saver, g.env("consensus"))

	rules := membership.NewRules(cfg.Self, cfg.Ephemeral, g.invitees)
	rules.Procedures = cfg.Machines.Rights
	core := cfg.Raft
	core.Tick = raft.TickEvery
	g.raft.Start(g.env("consensus"), raft.Config{
		Core: core, State: cfg.State, Role: cfg.Role, Addrs: cfg.Addrs, Archive: cfg.KeepLog < 0, Invited: cfg.Invitation != nil,
		Start: raft.Start{FromList: cfg.FromList, Voters: cfg.Voters, Random: cfg.Random, Hold: cfg.Hold},
		Rules: rules, Write: g.writeRows,
		Saver: &g.saver, Coordinator: &g.coordinator.Address, Provider: &g.provider.Address, Replay: &g.replay,
		LeaderChanged: g.leaderChanged,
		Removed:       func(at codec.Index, restricted bool) error { return &RemovedError{Index: at, Revoked: restricted} },
		RepairLogger:  g.logOf("ledger"),
	})
}

// prepare returns replay.Config.Prepare. No member asks a replica for a checkpoint.
func (g *Group) prepare() int64 {
	if g.replicas.is() {
		return 0
	}
	return cmp.Or(g.cfg.Prepare, catchup.LeastLog)
}

// appliedBlocks returns the number of whole blocks that replay has applied.
func (g *Group) appliedBlocks() uint64 {
	if v, _ := g.replay.View(); v.BlockEnd > 0 {
		return v.Block.Block + 1
	}
	return 0
}

// env returns the Env of an actor, which logs as a subsystem.
func (g *Group) env(subsystem string) actor.Env {
	return actor.Env{
		System: g.system, Self: g.cfg.Self, Ledger: g.cfg.Ledger, Network: g.network, Sched: g.cfg.Scheduler, Logger: g.logOf(subsystem),
		Fail: g.fail, Announce: g.cfg.OnNews, Trusted: g.handler.isBootstrap,
	}
}

// logOf returns the group's logger for a subsystem.
func (g *Group) logOf(subsystem string) *slog.Logger {
	return g.cfg.Logger.With("subsystem", subsystem)
}

func (g *Group) nonce() uint64 {
	var b [8]byte
	g.cfg.Random(b[:])
	return binary.BigEndian.Uint64(b[:]) | 1 // 0 means none
}

// newClient returns the client session of this node.
func (g *Group) newClient() *clientsession.Client {
	return clientsession.New(clientsession.Config{
		Propose: func(m *codec.Propose, done func(codec.Answer, error)) {
			g.leader.ask(m, clientsession.AcceptTimeout, done)
		},
		Invoke: func(m *codec.Invoke, done func(codec.Answer, error)) {
			g.leader.ask(m, clientsession.AcceptTimeout, done)
		},
		Overlap:   g.leader.proposalOverlap,
		HasLeader: func() bool { v := g.view(); return v != nil && v.Leader != "" },
		Nonce: func() [codec.OpenNonce]byte {
			var random [codec.OpenNonce / 2]byte
			g.cfg.Random(random[:])
			return state.Nonce(g.cfg.Self, random)
		},
		Refusal: func(a codec.Answer) error {
			if a.Status == codec.CallNoQuorum {
				return &DiskFullError{Reason: a.Reason}
			}
			return &RefusedError{Reason: a.Reason}
		},
		Took: g.cfg.CommitTook, Sched: g.cfg.Scheduler, Logger: g.logOf("consensus"),
	})
}

// writeRows is raft.Config.Write.
func (g *Group) writeRows(w membership.Write, done func()) (abandon func()) {
	call, err := g.BeginThen(w, func(state.Outcome) { done() })
	if err != nil {
		done()
		return func() {}
	}
	return func() { g.Abandon(call) }
}

// leaderChanged sends all requests without an answer to the new leader.
func (g *Group) leaderChanged(news raft.LeaderIs) {
	g.log.Debug("leader changed", "peer", news.Peer, "term", news.Term)
	g.leader.cancelAll()
	g.client.LeaderChanged()
}

// lazyTicks is the number of ticks that an observer gets at once, and any node without a vote in a large group. They
// take no part in elections, and most of what an idle process costs is to wake it.
const lazyTicks = 5

// tickOn sends the Raft actor its ticks, each unless the previous one still waits.
func (g *Group) tickOn() {
	count := 1
	if v := g.view(); v != nil && v.Role != codec.RoleVoter && (g.cfg.Role == codec.RoleObserver || v.Members.Large()) {
		count = lazyTicks
	}
	g.cfg.Scheduler.AfterFunc(time.Duration(count)*raft.TickEvery, func() {
		if g.ctx.Err() != nil {
			return
		}
		if g.ticking.CompareAndSwap(false, true) {
			g.send(&g.raft.Address, raft.Tick{Count: count, Taken: func() { g.ticking.Store(false) }})
		}
		g.tickOn()
	})
}
