package actors

import (
	"context"
	"errors"

	"github.com/logmesh/logmesh/codec"
)

// Bonded: a peer proved the group key. A node without a log adopts the log id of a
// bonded bootstrap peer.
func (g *Group) Bonded(peer codec.PeerID, log codec.LogID, bootstrap bool) {
	g.mu.Lock()
	if bootstrap {
		g.bootstrap[peer] = true // bounded by the node's own list
	}
	g.mu.Unlock()
	if bootstrap && !log.IsZero() && g.cfg.Ledger.LogID().IsZero() {
		if err := g.cfg.Ledger.SetLogID(log); err != nil {
			g.fail(err)
			return
		}
		g.log.Info("joining a log", "log_id", log.Short(), "peer", peer)
	}
	g.log.Debug("bonded", "peer", peer)
	g.send(&g.consensus.env, bondUp{peer})
	g.send(&g.coordinator.env, bondUp{peer})
}

// Unbonded: the last connection to a bonded peer was closed.
func (g *Group) Unbonded(peer codec.PeerID) {
	g.log.Debug("bond lost", "peer", peer)
	g.guests.forget(peer)
	g.send(&g.consensus.env, bondDown{peer})
	g.send(&g.coordinator.env, bondDown{peer})
}

// Refused: no bond with a peer was made, because of err.
func (g *Group) Refused(peer codec.PeerID, err error) {
	g.log.Warn("no bond with a peer", "peer", peer, "err", err)
}

// AvailabilityAsked: a peer asked by gossip which blocks this node has.
func (g *Group) AvailabilityAsked(req codec.AvailabilityRequest) {
	if req.Requester == g.cfg.Self || !g.running() || !g.cfg.Ledger.HasRaftView() && g.cfg.Ledger.Head().Blocks == 0 {
		return // a node that has nothing yet does not connect to say so
	}
	if log := g.cfg.Ledger.LogID(); !req.Log.IsZero() && req.Log != log || g.denied(req.Requester, codec.TypeAvailabilityRequest) != nil {
		return
	}
	select {
	case g.calls <- struct{}{}:
	default:
		return // the requester also asks over streams
	}
	g.network.Reply(req.Requester, g.offer(req), openTimeout, func(err error) {
		<-g.calls
		if err != nil {
			g.log.Debug("offer was not delivered", "peer", req.Requester, "err", err)
		}
	})
}

// AvailabilityReplied: a peer answered a request that this node sent by gossip.
func (g *Group) AvailabilityReplied(from codec.PeerID, m codec.AvailabilityReply) {
	if m.Nonce == 0 {
		return // only the first offer on a stream has none
	}
	select {
	case g.offers <- struct{}{}:
	default:
		return // no session depends on a single offer
	}
	release := func() { <-g.offers }
	if !g.send(&g.coordinator.env, offered{peer: from, reply: m, done: release}) {
		release()
	}
}

// ServeSync serves a peer's sync stream. It returns when the session is over.
func (g *Group) ServeSync(from codec.PeerID, s Stream) {
	c := newConn(s)
	if g.Serve(from, c) {
		select {
		case <-c.stopped:
		case <-g.done:
		}
	}
	c.Close()
}

// Serve starts to serve a peer's sync stream. It returns false if the group has
// stopped.
func (g *Group) Serve(from codec.PeerID, c Conn) bool {
	return g.send(&g.provider.env, sessionOpened{peer: from, conn: c})
}

// RaftReceived handles a frame of a peer's Raft stream, and returns the answers. It
// waits while too many frames wait for consensus. A peer that does not vote may have
// only one frame there, so that it cannot delay the voters.
func (g *Group) RaftReceived(from codec.PeerID, open codec.RaftOpen, m codec.Message) []codec.Message {
	select {
	case g.raftCredit <- struct{}{}:
	case <-g.ctx.Done():
		return nil
	}
	handled := make(chan struct{})
	answers := g.TakeRaft(from, open, m, func() { <-g.raftCredit; close(handled) })
	if g.roleOf(from) != codec.RoleVoter {
		select {
		case <-handled:
		case <-g.ctx.Done():
		}
	}
	return answers
}

// TakeRaft is RaftReceived without waiting. It calls done once, after m was handled.
func (g *Group) TakeRaft(from codec.PeerID, open codec.RaftOpen, m codec.Message, done func()) []codec.Message {
	if g.ctx.Err() != nil {
		done()
		return nil
	}
	if mine := g.cfg.Ledger.RaftID(); open.To != mine {
		done()
		return []codec.Message{&codec.NotMe{Asked: open.To, Mine: mine}}
	}
	if v := g.view(); v != nil {
		if at, gone := removedFrom(v.Config, open.From, m); gone {
			done()
			return []codec.Message{&codec.RemovedAt{Index: at}}
		}
	}
	if !g.send(&g.consensus.env, raftIn{from, open.From, m, done}) {
		done()
	}
	return nil
}

// RaftAnswered handles an answer on this node's Raft stream to a peer.
func (g *Group) RaftAnswered(from codec.PeerID, m codec.Message) {
	switch m := m.(type) {
	case *codec.RemovedAt:
		g.send(&g.consensus.env, run(func() { g.consensus.claimRemoved(from, m.Index) }))
	case *codec.NotMe:
		g.log.Debug("a member has another raft id now", "peer", from, "was", m.Asked, "raft_id", m.Mine)
	}
}

// Called answers a peer's request.
func (g *Group) Called(ctx context.Context, from codec.PeerID, m codec.Message) codec.Answer {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a, err := await(ctx, g, func(done func(codec.Answer)) { g.Ask(from, m, done) })
	switch {
	case errors.Is(err, ErrClosed):
		return closedAnswer
	case err != nil:
		return lateAnswer
	}
	return a
}

// Ask passes the request of a peer, or of this node, to consensus. It calls reply once,
// unless the group stops before. reply must return at once.
func (g *Group) Ask(from codec.PeerID, m codec.Message, reply func(codec.Answer)) {
	if q, ok := m.(*codec.Present); ok {
		a := codec.Answer{Status: codec.CallOK}
		if refusal := g.guests.present(from, q); refusal != "" && g.Restricted() {
			a = codec.Answer{Status: codec.CallRefused, Reason: refusal}
		}
		reply(a)
		return
	}
	select {
	case g.calls <- struct{}{}:
	default:
		reply(busyAnswer)
		return
	}
	answered := func(a codec.Answer) {
		<-g.calls
		if v := g.view(); len(a.Config.Members) > 0 && v.rights.Restricted && g.guests.rightOf(v.rights, from) == 0 {
			a.Config = a.Config.Public()
		}
		reply(a)
	}
	if !g.send(&g.consensus.env, asked{peer: from, m: m, reply: answered}) {
		answered(closedAnswer)
	}
}

// isTrusted reports whether a peer is a bootstrap peer.
func (g *Group) isTrusted(p codec.PeerID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.bootstrap[p]
}

// introduced reports whether a bootstrap peer was ever bonded.
func (g *Group) introduced() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.bootstrap) > 0
}

// roleOf returns the role of a peer according to the applied configuration, or 0 if it is
// not a member.
func (g *Group) roleOf(p codec.PeerID) codec.Role {
	if v := g.view(); v != nil {
		m, _ := v.Config.ByPeer(p)
		return m.Role
	}
	return 0
}

// view returns the view of consensus, or nil before Start.
func (g *Group) view() *raftView {
	if !g.started.Load() {
		return nil
	}
	return g.consensus.view.Load()
}

// offer returns this node's offer: the blocks that it has, and its head.
func (g *Group) offer(req codec.AvailabilityRequest) codec.AvailabilityReply {
	l := g.cfg.Ledger
	head := l.Head()
	r := codec.AvailabilityReply{Nonce: req.Nonce, Head: head, Horizon: l.FirstIndex(), Bytes: l.Size(), StateBytes: uint64(g.cfg.State.Size())}
	r.Held = l.Held()
	r.Held = r.Held[:min(len(r.Held), codec.MaxHeld)]
	r.Rounded = g.sizedRoot(head.Blocks - head.Blocks%codec.ProofGroup)
	for _, n := range req.Sizes {
		if n <= head.Blocks {
			r.Roots = append(r.Roots, g.sizedRoot(n))
		}
	}
	if v := g.view(); v != nil && v.open {
		r.Voter, r.Leader = v.role == codec.RoleVoter, v.Lead
		r.Committed = codec.Cursor{Index: v.Commit}
		if term, err := l.Term(v.Commit); err == nil {
			r.Committed.Term = term
		}
	}
	if v := g.replay.view.Load(); v != nil {
		r.Digest, r.Applied, r.Mark = v.block, v.applied, v.making
	}
	if c := g.checkpoint.Load(); c != nil && c.Index >= l.Begin().Index {
		r.Checkpoint = *c
	}
	if req.Mark != 0 && req.Mark != r.Checkpoint.Index && req.Mark != r.Mark {
		g.send(&g.replay.env, markWanted{req.Mark})
	}
	return r
}

func (g *Group) sizedRoot(n uint64) codec.SizedRoot {
	root, err := g.cfg.Ledger.RootAt(n)
	if err != nil {
		return codec.SizedRoot{}
	}
	return codec.SizedRoot{Blocks: n, Root: root}
}
