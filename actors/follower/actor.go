// Package follower has the actor that takes the place of the Raft actor on a replica. It asks one parent for heads and
// entries, with one request in flight. It verifies them, stores them, and hands them to replay. If the replica is far
// behind, it lets the coordinator run a catch-up against a signed root. The decisions are in the pure package replica.
//
//	follower.go  the requests to the parent, and what the replica makes of the answers
//	store.go     the log
//	catchup.go   the sessions for blocks, for the state, and for repairs
//	anchor.go    finds the present voters when heads do not count
//	enroll.go    asks the leader of a restricted group for admission
//
// The mailbox has the answers to this actor's own requests. The actor waits for the sync of each answer's entries.
package follower

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/feed"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// The news that the follower announces, besides raft.LeaderIs and raft.MembersAre.
type (
	// ParentIs says that the replica follows another parent, or none.
	ParentIs struct{ Peer codec.PeerID }
	// LogEnded says that the group goes on with another log, which has this configuration. The replica follows no more.
	LogEnded struct{ Next codec.Configuration }
)

// Options are the settings of a replica.
type Options struct {
	MaxLag  time.Duration
	Name    string
	Program string // its version
	Loaded  bool   // it was current once
	// SetLoaded stores that for the next start. The actor waits for it.
	SetLoaded func() error
	// Stated is the configuration of a log that has ended another one, as the replica of that log has learned it. It takes
	// the place of the word of the peers that this node was told to join.
	Stated codec.Configuration
}

// Config configures the follower. Its functions must return at once.
type Config struct {
	Options
	Group   codec.GroupID
	Network actor.FeedPort
	State   *state.State
	Seed    uint64
	Places  int             // how many replicas this one feeds
	Addrs   func() []string // at which they reach it

	Coordinator *actor.Address
	Provider    *actor.Address
	Replay      *replay.Actor
	Feed        *feed.Actor

	// Anchors reports whether a peer holds an invitation that makes it a witness: see replica.Witness.
	Anchors       func(codec.PeerID, *codec.Present) bool
	LeaderChanged func(raft.LeaderIs)
	// Revoked returns the error that stops the group because the leader refuses this replica, which has the log up to an index.
	Revoked func(at codec.Index, why string) error
}

// View is what the follower publishes. It is immutable.
type View struct {
	raft.View // Open: the replica is loaded

	HeadAt   time.Time    // when the leader proposed the newest applied head; zero: there is none since the start
	Parent   codec.PeerID // empty: none
	Excluded []codec.PeerID
	Heads    uint64 // that were applied
	Switches uint64 // of the parent
	Fetching bool   // blocks arrive whose configurations Rights does not have yet

	sources []codec.PeerID
}

// Actor is what others have of the follower: its address, and what it publishes. Any goroutine may use it.
type Actor struct {
	actor.Address
	view atomic.Pointer[View]
}

// Start starts the actor.
func (a *Actor) Start(env actor.Env, cfg Config) {
	f := &follower{Env: env, cfg: cfg, shared: a, dice: rand.New(rand.NewPCG(cfg.Seed, 0))} //nolint:gosec // it only spreads the load
	f.child = replica.NewChild(env.Sched.Now(), cfg.MaxLag, cfg.Places > 0, f.dice)
	f.store = store{env: &f.Env, replay: cfg.Replay, prover: replica.NewProver(env.Ledger)}
	f.sync = catchUp{f: f}
	f.anchor = anchor{f: f, stated: cfg.Stated, backoff: replica.Backoff{First: time.Second, Most: 30 * time.Second}}
	f.enroller = enroller{f: f, backoff: replica.Backoff{First: time.Second / 4, Most: 30 * time.Second}}
	f.Spawn(&a.Address, "follower", f, env.Fail)
}

// View returns the newest view, or nil until the actor has handled its first message. Do not change it.
func (a *Actor) View() *View { return a.view.Load() }

// Sources returns a Port for the coordinator and its fetch actors. Its bonds are the peers that the follower has chosen for
// the catch-up. The network dials them when they are asked.
func (a *Actor) Sources(p actor.Port) actor.Port { return sources{p, a} }

type sources struct {
	actor.Port
	follower *Actor
}

func (s sources) Bonds() []codec.PeerID {
	if v := s.follower.View(); v != nil {
		return v.sources
	}
	return nil
}

func (sources) Broadcast(codec.AvailabilityRequest) error { return nil }
