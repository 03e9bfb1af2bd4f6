package actors

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/feed"
	"github.com/logmesh/logmesh/actors/follower"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
	"github.com/logmesh/logmesh/status"
)

// replicas has what a group needs to feed replicas, and to be one.
type replicas struct {
	g        *Group
	network  actor.FeedPort // nil: the network carries no messages for replicas
	feed     feed.Actor
	follower follower.Actor // on a replica
}

// is reports whether this node is a replica.
func (r *replicas) is() bool { return r.g.cfg.Replica != nil }

// isReplica reports whether a peer is a replica that has dialled this node.
func (r *replicas) isReplica(p codec.PeerID) bool { return r.network != nil && r.network.IsReplica(p) }

// limited reports whether the provider's limits for replicas hold for a peer. A replica may also make a member's bond.
func (r *replicas) limited(p codec.PeerID) bool {
	v := r.g.view()
	return r.isReplica(p) || v != nil && v.Rights.RightOf(p) == 0 && r.grant(p).Right != 0
}

// serves reports whether this node serves catch-ups now.
func (r *replicas) serves() bool {
	v := r.follower.View()
	return !r.is() || r.g.cfg.Feed > 0 && v != nil && !v.Fetching
}

// start starts the feed actor, and on a replica the follower.
func (r *replicas) start() {
	g, cfg := r.g, &r.g.cfg
	if r.network == nil {
		return
	}
	own := cfg.Invitation
	if r.is() {
		g.invitees.PresentReplica(cfg.Self, own) // so an ephemeral replica knows its own right
		own = nil
	}
	r.feed.Start(g.env("feed"), feed.Config{
		Group: cfg.Group, Network: r.network, State: cfg.State, Replay: &g.replay, Provider: &g.provider, View: g.view, Seed: g.nonce(),
		Places: cfg.Feed, Replica: r.is(), Invitation: own, Denied: r.denied,
		Visible: func(p codec.PeerID, c codec.Configuration) codec.Configuration {
			return g.invitees.Visible(cfg.Scheduler.Now(), g.view().Rights, p, c)
		},
	})
	if !r.is() {
		return
	}
	r.follower.Start(g.env("replica"), follower.Config{
		Options: *cfg.Replica, Group: cfg.Group, Network: r.network, State: cfg.State, Seed: g.nonce(), Places: cfg.Feed, Addrs: cfg.Addrs,
		Coordinator: &g.coordinator.Address, Provider: &g.provider.Address, Replay: &g.replay, Feed: &r.feed,
		Anchors:       func(p codec.PeerID, m *codec.Present) bool { return g.invitees.Anchors(cfg.Scheduler.Now(), p, m) },
		LeaderChanged: g.leaderChanged,
		Revoked: func(at codec.Index, why string) error {
			return &refusedReplicaError{RemovedError{Index: at, Revoked: true}, why}
		},
	})
}

// view returns the follower's view in place of that of the Raft actor.
func (r *replicas) view() *raft.View {
	if v := r.follower.View(); v != nil {
		return &v.View
	}
	return nil
}

// grant returns the right of a replica in a restricted group. It is zero for other peers.
func (r *replicas) grant(p codec.PeerID) codec.Grant {
	if v := r.g.view(); v == nil || !v.Rights.Restricted || r.is() && !v.Open {
		return codec.Grant{}
	}
	grant, _ := r.g.invitees.Replica(r.g.cfg.Scheduler.Now(), p)
	return grant
}

// denied returns why a peer may not be fed, or an empty string.
func (r *replicas) denied(p codec.PeerID) string {
	if r.g.RightOf(p) == 0 {
		return "the group is restricted, and has not admitted this replica"
	}
	return ""
}

// follow passes a peer's request to the feed actor.
func (r *replicas) follow(from codec.PeerID, m *codec.Follow, reply func(*codec.Feed)) (gone func()) {
	if !r.g.running() || r.network == nil || !r.g.send(&r.feed.Address, feed.Request{Peer: from, Follow: m, Reply: reply}) {
		reply(&codec.Feed{Status: codec.FeedUnavailable, Reason: "it has not started, or has stopped"})
		return func() {}
	}
	return func() { r.g.send(&r.feed.Address, feed.Gone{Peer: from, Follow: m}) }
}

// call answers a call that is not for the Raft actor, and reports whether it is such a call.
func (r *replicas) call(from codec.PeerID, m codec.Message, reply func(codec.Answer)) bool {
	q, signs := m.(*codec.Sign)
	switch {
	case !r.is() && !signs:
		return false
	case r.is():
		reply(codec.Answer{Status: codec.CallNotLeader})
	case !r.g.running() || r.network == nil || !r.g.send(&r.feed.Address, feed.Sign{Peer: from, Message: q, Reply: reply}):
		reply(actor.ClosedAnswer)
	}
	return true
}

// describe adds to the status of a replica what only the follower knows.
func (r *replicas) describe(s *status.Status, now time.Time) {
	v := cmp.Or(r.follower.View(), &follower.View{})
	x := &status.Replica{Loaded: v.Open, Stale: true, MaxLag: r.g.cfg.Replica.MaxLag, Parent: v.Parent, Excluded: v.Excluded, Heads: v.Heads, Switches: v.Switches}
	if !v.HeadAt.IsZero() {
		s.Lag = replica.Age(now, v.HeadAt)
		x.Stale = s.Lag > x.MaxLag
	}
	grant := r.grant(s.Peer)
	x.Right, x.Invitation = grant.Right, grant.Invitation
	s.Role, s.Replica, s.Alive = status.RoleReplica, x, r.g.replay.Alive()
}

// phase returns the phase of a replica that runs, and what it waits for.
func (r *replicas) phase(s *status.Status, wait string) (status.Phase, string) {
	switch {
	case s.Missing > 0:
		return status.PhaseRepairing, ""
	case s.Stalled:
		return status.PhaseReplaying, ""
	case s.Replica.Loaded && !s.Replica.Stale:
		return status.PhaseOnline, ""
	case s.Sync != nil && s.Sync.Needed > s.Sync.Done:
		return status.PhaseCatchingUp, ""
	case !s.Replica.Loaded && s.Applied < s.Last && s.Applied >= s.Begin:
		return status.PhaseReplaying, ""
	case !s.Replica.Loaded:
		return status.PhaseJoining, cmp.Or(wait, "asking for the group's head")
	case s.Lag == 0:
		return status.PhaseCatchingUp, "its rows are those of an earlier run; " + cmp.Or(wait, "asking for the group's head")
	}
	return status.PhaseCatchingUp, fmt.Sprintf("its rows are %v old; %s", s.Lag.Round(time.Second), cmp.Or(wait, "no newer head comes: the group may lack a quorum"))
}

// listPatience is how long a server may take to begin a part of its list.
const listPatience = 5 * time.Second

// list implements Group.Replicas.
func (r *replicas) list(ctx context.Context) (list []codec.Replica, silent []codec.PeerID, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	v := r.g.view()
	if !r.g.running() || v == nil || r.network == nil {
		return nil, nil, ErrClosed
	}
	if v.Role == 0 {
		return nil, nil, &RefusedError{Reason: "only a member of the group can list its replicas: ask a server"}
	}
	type part struct {
		server codec.PeerID
		list   []codec.Replica
		err    error
	}
	servers := replica.Servers(v.Config)
	parts := make(chan part, len(servers))
	for _, p := range servers {
		go func() {
			list, err := r.below(ctx, p)
			parts <- part{p, list, err}
		}()
	}
	for range servers {
		x := <-parts
		if list = append(list, x.list...); x.err != nil {
			silent = append(silent, x.server)
		}
	}
	// A replica that has just moved is below two parents.
	slices.SortFunc(list, func(a, b codec.Replica) int {
		return cmp.Or(cmp.Compare(a.Peer, b.Peer), cmp.Compare(b.Applied, a.Applied))
	})
	slices.Sort(silent)
	return slices.CompactFunc(list, func(a, b codec.Replica) bool { return a.Peer == b.Peer }), silent, ctx.Err()
}

// maxParts limits the parts of one server's list.
const maxParts = 256

// below returns the replicas below a server.
func (r *replicas) below(ctx context.Context, server codec.PeerID) (list []codec.Replica, err error) {
	if version := r.g.network.Version(server); version != 0 && version < codec.ReplicaVersion {
		return nil, nil
	}
	m := codec.Follow{Ask: codec.AskReplicas, Log: r.g.cfg.Ledger.LogID()}
	for range maxParts {
		a, err := awaitResult(ctx, r.g, func(done func(*codec.Feed, error)) {
			if server == r.g.cfg.Self {
				done(&codec.Feed{Status: codec.FeedOK, Replicas: r.feed.List(m.After)}, nil)
			} else {
				context.AfterFunc(ctx, r.network.Follow(server, new(m), listPatience, done))
			}
		})
		if err != nil {
			return list, err
		}
		if a.Status != codec.FeedOK {
			return list, &RefusedError{Reason: a.Reason}
		}
		if list = append(list, a.Replicas...); len(a.Replicas) < codec.MaxReplicas {
			break
		}
		m.After = list[len(list)-1].Peer
	}
	return list, nil
}
