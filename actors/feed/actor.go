// Package feed has the actor that feeds replicas. It runs on each member and on each feeder, and does nothing while no
// replica asks. The decisions are in the pure package replica.
//
// A head is the leader's claim about its log, which a majority of the voters has signed. Heads are messages: they add
// nothing to the log or the disk.
//
//	parent.go  keeps the children's requests, and answers them with heads and entries
//	heads.go   the newest heads, and the entries that lead to them
//	signer.go  signs claims on a voter, and collects the signatures on the leader
//	herd.go    lets the voters make one checkpoint for all replicas that need the state
//
// The mailbox has one Request or Sign for each stream that the network serves. The actor waits for reads of the log.
package feed

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// Messages to the feed actor. Their functions must return at once.
type (
	// Request is a peer's Follow. Reply is called once, unless a Gone follows.
	Request struct {
		Peer   codec.PeerID
		Follow *codec.Follow
		Reply  func(*codec.Feed)
	}
	// Gone says that a peer waits no more for the answer to a Follow.
	Gone struct {
		Peer   codec.PeerID
		Follow *codec.Follow
	}
	// Sign is a peer's request to sign a claim. Reply is called once.
	Sign struct {
		Peer    codec.PeerID
		Message *codec.Sign
		Reply   func(codec.Answer)
	}

	// Upstream has what a feeder has got from its server, and verified. Feed.Entries is not used.
	Upstream struct {
		Feed *codec.Feed
		At   time.Time // when the leader proposed the head
	}
	// Orphan says whether a feeder is without a server.
	Orphan bool
)

// Config configures the feed actor. Its functions must return at once.
type Config struct {
	Group    codec.GroupID
	Network  actor.FeedPort
	State    *state.State
	Replay   *replay.Actor
	Provider *provider.Actor
	View     func() *raft.View // may return nil
	Seed     uint64

	Places     int            // how many replicas this node feeds
	Replica    bool           // this node is one
	Invitation *codec.Present // of a member; may be nil

	// Denied returns why a replica may not be fed, or an empty string.
	Denied func(codec.PeerID) string
	// Visible returns what a peer may know of a configuration.
	Visible func(codec.PeerID, codec.Configuration) codec.Configuration
}

// Actor is what others have of the feed actor: its address, and what it publishes. Any goroutine may use it.
type Actor struct {
	actor.Address

	wantsState atomic.Bool

	mu       sync.Mutex
	places   *replica.Places // nil before Start
	active   bool            // somebody has asked lately
	older    []codec.PeerID
	anchored bool
}

// Start starts the actor.
func (a *Actor) Start(env actor.Env, cfg Config) {
	a.mu.Lock()
	a.places = replica.NewPlaces(env.Self, cfg.Places, rand.New(rand.NewPCG(cfg.Seed, 0))) //nolint:gosec // it only spreads the load
	a.mu.Unlock()
	p := newParent(a, env, cfg)
	p.Spawn(&a.Address, "feed", p, env.Fail)
}

// with calls f with the places, if the actor has started.
func (a *Actor) with(f func(*replica.Places)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.places != nil {
		f(a.places)
	}
}

// Status describes the replicas below this node. It is nil if nobody has asked for a head lately.
func (a *Actor) Status(now time.Time) (s *status.Feed) {
	a.with(func(p *replica.Places) {
		if a.active {
			s = new(p.Summary(now))
			s.Older, s.Anchored = a.older, a.anchored
		}
	})
	return s
}

// List is replica.Places.List.
func (a *Actor) List(after codec.PeerID) (list []codec.Replica) {
	a.with(func(p *replica.Places) { list = p.List(after) })
	return list
}

// Free returns the number of free places.
func (a *Actor) Free() (n int) {
	a.with(func(p *replica.Places) { n = p.Free() })
	return n
}

// IsFeeder reports whether a peer is a child that feeds others.
func (a *Actor) IsFeeder(peer codec.PeerID) (is bool) {
	a.with(func(p *replica.Places) { is = p.IsFeeder(peer) })
	return is
}

// WantsState reports whether a child has asked for a checkpoint lately.
func (a *Actor) WantsState() bool { return a.wantsState.Load() }
