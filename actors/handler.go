package actors

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors/fetch"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/membership"
)

const (
	maxFrames = 64  // limit of the Raft messages that wait for the Raft actor
	maxOffers = 256 // limit of the offers by gossip that wait for the coordinator

	// MaxCalls limits the calls that wait for the Raft actor.
	MaxCalls = 4096

	callTimeout = 30 * time.Second // of a call without a deadline
)

// Handler takes what the network receives for a group, and sends it to the actors. It bounds their mailboxes: each channel
// holds one token for each message that is not handled yet. Any goroutine may use it.
type Handler struct {
	g      *Group
	frames chan struct{}
	offers chan struct{}
	calls  chan struct{}
	order  *clientsession.Sequencer

	mu        sync.Mutex
	bootstrap map[codec.PeerID]bool // bootstrap peers that were ever bonded
}

func newHandler(g *Group) *Handler {
	return &Handler{
		g: g, frames: make(chan struct{}, maxFrames), offers: make(chan struct{}, maxOffers), calls: make(chan struct{}, MaxCalls),
		order: clientsession.NewSequencer(g.cfg.Scheduler), bootstrap: map[codec.PeerID]bool{},
	}
}

// Bonded says that a peer proved the group key. A node without a log adopts the log id of a
// bonded bootstrap peer.
func (h *Handler) Bonded(peer codec.PeerID, log codec.LogID, bootstrap bool) {
	h.mu.Lock()
	if bootstrap {
		h.bootstrap[peer] = true // bounded by the node's own list
	}
	h.mu.Unlock()
	if bootstrap && !log.IsZero() && h.g.cfg.Ledger.LogID().IsZero() {
		if err := h.g.cfg.Ledger.SetLogID(log); err != nil {
			h.g.fail(err)
			return
		}
		h.g.log.Info("joining a log", "log_id", log.Short(), "peer", peer)
	}
	h.g.log.Debug("bonded", "peer", peer)
	h.g.send(&h.g.raft.Address, actor.BondUp{Peer: peer})
	h.g.send(&h.g.coordinator.Address, actor.BondUp{Peer: peer})
}

// Unbonded says that the last connection to a bonded peer was closed.
func (h *Handler) Unbonded(peer codec.PeerID) {
	h.g.log.Debug("bond lost", "peer", peer)
	h.g.invitees.Forget(peer)
	h.g.send(&h.g.raft.Address, actor.BondDown{Peer: peer})
	h.g.send(&h.g.coordinator.Address, actor.BondDown{Peer: peer})
}

// Refused says that no bond with a peer was made, because of err.
func (h *Handler) Refused(peer codec.PeerID, err error) {
	h.g.log.Warn("no bond with a peer", "peer", peer, "err", err)
}

// AvailabilityAsked answers a peer that asked by gossip which blocks this node has.
func (h *Handler) AvailabilityAsked(req codec.AvailabilityRequest) {
	if req.Requester == h.g.cfg.Self || !h.g.running() || !h.g.cfg.Ledger.HasRaftView() && h.g.cfg.Ledger.Head().Blocks == 0 {
		return // a node that has nothing yet does not connect to say so
	}
	if log := h.g.cfg.Ledger.LogID(); !req.Log.IsZero() && req.Log != log || h.g.denied(req.Requester, codec.TypeAvailabilityRequest) != nil {
		return
	}
	select {
	case h.calls <- struct{}{}:
	default:
		return // the requester also asks over streams
	}
	h.g.network.Reply(req.Requester, h.offer(req), actor.RequestTimeout, func(err error) {
		<-h.calls
		if err != nil {
			h.g.log.Debug("offer was not delivered", "peer", req.Requester, "err", err)
		}
	})
}

// AvailabilityReplied takes the answer to a request that this node sent by gossip.
func (h *Handler) AvailabilityReplied(from codec.PeerID, m codec.AvailabilityReply) {
	if m.Nonce == 0 {
		return // only the first offer on a stream has none
	}
	select {
	case h.offers <- struct{}{}:
	default:
		return // no session depends on a single offer
	}
	release := func() { <-h.offers }
	if !h.g.send(&h.g.coordinator.Address, fetch.Offered{Peer: from, Reply: m, Done: release}) {
		release()
	}
}

// ServeSync serves a peer's sync stream. It returns when the session is over.
func (h *Handler) ServeSync(from codec.PeerID, s Stream) {
	c, closed := stream.Accepted(s)
	if h.Serve(from, c) {
		select {
		case <-closed:
		case <-h.g.done:
		}
	}
	c.Close()
}

// Serve starts to serve a peer's sync stream. It returns false if the group has
// stopped.
func (h *Handler) Serve(from codec.PeerID, c Conn) bool {
	return h.g.send(&h.g.provider.Address, provider.StreamOpened{Peer: from, Conn: c})
}

// RaftReceived handles a frame of a peer's Raft stream, and returns the answers. It
// waits while too many frames wait for the Raft actor. A peer that does not vote may have
// only one frame of each stream there, so that it cannot delay the voters.
func (h *Handler) RaftReceived(from codec.PeerID, open codec.RaftOpen, m codec.Message) []codec.Message {
	select {
	case h.frames <- struct{}{}:
	case <-h.g.ctx.Done():
		return nil
	}
	handled := make(chan struct{})
	answers := h.TakeRaft(from, open, m, func() { <-h.frames; close(handled) })
	if h.g.roleOf(from) != codec.RoleVoter {
		select {
		case <-handled:
		case <-h.g.ctx.Done():
		}
	}
	return answers
}

// TakeRaft is RaftReceived without waiting. It calls done once, after m was handled.
func (h *Handler) TakeRaft(from codec.PeerID, open codec.RaftOpen, m codec.Message, done func()) []codec.Message {
	if h.g.ctx.Err() != nil {
		done()
		return nil
	}
	if mine := h.g.cfg.Ledger.RaftID(); open.To != mine {
		done()
		return []codec.Message{&codec.NotMe{Asked: open.To, Mine: mine}}
	}
	if v := h.g.view(); v != nil {
		if at, gone := membership.RemovedFrom(v.Config, open.From, m); gone {
			done()
			return []codec.Message{&codec.RemovedAt{Index: at}}
		}
	}
	if !h.g.send(&h.g.raft.Address, raft.Frame{Peer: from, From: open.From, Message: m, Done: done}) {
		done()
	}
	return nil
}

// RaftArriving says that a peer's Raft stream brings bytes of a frame which is not whole yet. It never waits.
func (h *Handler) RaftArriving(from codec.PeerID, open codec.RaftOpen) {
	if v := h.g.view(); v == nil || v.Leader != from || open.To != h.g.cfg.Ledger.RaftID() {
		return
	}
	select {
	case h.frames <- struct{}{}:
	default:
		return // the Raft actor has enough to read
	}
	done := func() { <-h.frames }
	if !h.g.send(&h.g.raft.Address, raft.Frame{Peer: from, From: open.From, Done: done}) {
		done()
	}
}

// RaftAnswered handles an answer on this node's Raft stream to a peer.
func (h *Handler) RaftAnswered(from codec.PeerID, m codec.Message) {
	switch m := m.(type) {
	case *codec.RemovedAt:
		h.g.send(&h.g.raft.Address, raft.RemovalClaimed{Peer: from, Index: m.Index})
	case *codec.NotMe:
		h.g.log.Debug("a member has another raft id now", "peer", from, "was", m.Asked, "raft_id", m.Mine)
	}
}

// Duplicate accepts proof that another process runs with the identity of this node. The
// process that no leader counts stops. If that is this one, the group stops here with err.
func (h *Handler) Duplicate(err error) { h.g.send(&h.g.raft.Address, raft.DuplicateProved{Err: err}) }

// Called answers a peer's request.
func (h *Handler) Called(ctx context.Context, from codec.PeerID, m codec.Message) codec.Answer {
	timeout := callTimeout
	switch m.(type) { // the caller of a write or a strong read waits as long as this node is alive
	case *codec.Propose, *codec.Invoke:
		timeout = clientsession.AcceptTimeout
	case *codec.ReadIndex:
		timeout = readTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := await(ctx, h.g, func(done func(codec.Answer)) { h.Ask(from, m, done) })
	switch {
	case errors.Is(err, ErrClosed):
		return actor.ClosedAnswer
	case err != nil:
		return lateAnswer
	}
	return a
}

// Ask passes the request of a peer, or of this node, to the Raft actor. It calls reply once,
// unless the group stops before. reply must return at once.
func (h *Handler) Ask(from codec.PeerID, m codec.Message, reply func(codec.Answer)) {
	if h.g.replicas.call(from, m, reply) {
		return
	}
	if q, ok := m.(*codec.Present); ok {
		a := codec.Answer{Status: codec.CallOK}
		if refusal := h.g.invitees.Present(h.g.cfg.Scheduler.Now(), from, q); refusal != "" && h.g.Restricted() {
			a = codec.Answer{Status: codec.CallRefused, Reason: refusal}
		}
		reply(a)
		return
	}
	if q, ok := m.(*codec.Propose); ok && h.g.denied(from, codec.TypePropose) == nil {
		h.order.Take(from, q, func(reply func(codec.Answer)) { h.call(from, m, reply) }, reply)
		return
	}
	h.call(from, m, reply)
}

// call sends a request to the Raft actor, unless too many wait there.
func (h *Handler) call(from codec.PeerID, m codec.Message, reply func(codec.Answer)) {
	select {
	case h.calls <- struct{}{}:
	default:
		reply(actor.BusyAnswer)
		return
	}
	answered := func(a codec.Answer) {
		<-h.calls
		if v := h.g.view(); v != nil {
			a.Config = h.g.invitees.Visible(h.g.cfg.Scheduler.Now(), v.Rights, from, a.Config)
		}
		reply(a)
	}
	if !h.g.send(&h.g.raft.Address, raft.Call{Peer: from, Message: m, Reply: answered}) {
		answered(actor.ClosedAnswer)
	}
}

// ReplicaBonded says that a replica has proved the group key. invitation may be nil.
func (h *Handler) ReplicaBonded(peer codec.PeerID, invitation *codec.Present) {
	h.g.invitees.PresentReplica(peer, invitation)
}

// ReplicaUnbonded says that the bond with a replica has ended.
func (h *Handler) ReplicaUnbonded(peer codec.PeerID) { h.g.invitees.ForgetReplica(peer) }

// Followed answers a peer's Follow. It returns nil if ctx ends or the group stops before.
func (h *Handler) Followed(ctx context.Context, from codec.PeerID, m *codec.Follow) *codec.Feed {
	var gone func()
	a, err := await(ctx, h.g, func(done func(*codec.Feed)) { gone = h.Follow(from, m, done) })
	if err != nil {
		gone()
	}
	return a
}

// Follow is Followed without waiting. It calls reply once, unless the group stops or gone is called before. reply must
// return at once.
func (h *Handler) Follow(from codec.PeerID, m *codec.Follow, reply func(*codec.Feed)) (gone func()) {
	return h.g.replicas.follow(from, m, reply)
}

// isBootstrap reports whether a peer is a bootstrap peer.
func (h *Handler) isBootstrap(p codec.PeerID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.bootstrap[p]
}

// introduced reports whether a bootstrap peer was ever bonded.
func (h *Handler) introduced() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.bootstrap) > 0
}

// offer returns this node's offer: the blocks that it has, and its head.
func (h *Handler) offer(req codec.AvailabilityRequest) codec.AvailabilityReply {
	l := h.g.cfg.Ledger
	head := l.Head()
	r := codec.AvailabilityReply{Nonce: req.Nonce, Head: head, Horizon: l.FirstIndex(), Bytes: l.Size(), StateBytes: uint64(h.g.cfg.State.Size())}
	r.Held = l.Held()
	r.Held = r.Held[:min(len(r.Held), codec.MaxHeld)]
	r.Rounded = h.sizedRoot(head.Blocks - head.Blocks%codec.ProofGroup)
	for _, n := range req.Sizes {
		if n <= head.Blocks {
			r.Roots = append(r.Roots, h.sizedRoot(n))
		}
	}
	if v := h.g.view(); v != nil && v.Open {
		r.Voter, r.Leader = v.Role == codec.RoleVoter, v.Lead
		r.Committed = codec.Cursor{Index: v.Commit}
		if term, err := l.Term(v.Commit); err == nil {
			r.Committed.Term = term
		}
	}
	if v, ok := h.g.replay.View(); ok {
		r.Digest, r.Applied, r.Mark = v.Block, v.Applied, v.Mark
	}
	if c := h.g.provider.Checkpoint(); c.Index >= l.Begin().Index {
		r.Checkpoint = c
	}
	if req.Mark != 0 && req.Mark != r.Checkpoint.Index && req.Mark != r.Mark {
		h.g.send(&h.g.replay.Address, replay.MarkWanted{At: req.Mark})
	}
	return r
}

func (h *Handler) sizedRoot(n uint64) codec.SizedRoot {
	root, err := h.g.cfg.Ledger.RootAt(n)
	if err != nil {
		return codec.SizedRoot{}
	}
	return codec.SizedRoot{Blocks: n, Root: root}
}
