package raft

import (
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/actors/raft/saver"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

// call answers a request; see consensus.Driver.Ask.
func (r *raftActor) call(m Call) {
	// The configuration of a joiner may be old, and list its peer under an earlier raft id. Others must not rely on it.
	if _, members := m.Message.(*codec.Members); members && !r.removal.wasMember {
		m.Reply(r.stillJoining())
		return
	}
	if a := r.policy.ask(m.Peer, m.Message); a.Status != 0 {
		m.Reply(a)
		return
	}
	if q, ok := m.Message.(*codec.Transfer); ok {
		r.driver.Ask(m.Peer, q, func(a codec.Answer) { r.placer.transferAnswered(q, a); m.Reply(a) })
		return
	}
	if q, ok := m.Message.(*codec.Invoke); ok {
		r.execute(replay.Execute{Peer: m.Peer, Commands: [][]byte{q.Command}, Reply: m.Reply})
		return
	}
	switch q, proposes := m.Message.(*codec.Propose); {
	case !proposes:
		r.driver.Ask(m.Peer, m.Message, m.Reply)
	case len(q.Commands) == 0: // see askRoom
		m.Reply(r.disks.answer(r.seen.leads()))
	default:
		r.execute(replay.Execute{Peer: m.Peer, Commands: q.Commands, Reply: m.Reply})
	}
}

func (r *raftActor) stillJoining() codec.Answer {
	return codec.Answer{Status: codec.CallUnavailable, Reason: "this node is still joining", Config: r.Ledger.HeadConfig()}
}

// execute gives a client's requests to replay, which executes them on the leader. Their entries return to propose.
func (r *raftActor) execute(m replay.Execute) {
	if !r.seen.leads() || !r.core.TakesCommands() { // replay does not know yet of a leadership that has just begun
		m.Reply(codec.Answer{Status: codec.CallNotLeader, Leader: r.core.LeaderPeer()})
		return
	}
	if m.Full = r.disks.noRoom(); m.Full != "" && r.disks.stuck() {
		m.Refuse()
		return
	}
	r.core.Awaits(m.Peer)
	m.Near = r.placer.near
	r.cfg.Replay.Send(m)
}

// propose appends the entries of a batch to the log, if this node still leads in their term.
func (r *raftActor) propose(m replay.Proposal) {
	refused := func() { r.cfg.Replay.Send(replay.ProposalRefused(m)) }
	if r.seen.term != m.Term {
		refused()
		return
	}
	r.driver.Propose(m.Commands, refused)
}

// frame handles a message on a peer's Raft stream. If a Raft message is refused, it changes
// nothing here and the later ones of its batch are dropped.
func (r *raftActor) frame(m Frame) {
	switch q := m.Message.(type) {
	case nil:
		r.core.Arriving(m.Peer, m.From)
	case *codec.Progress:
		r.progress.received(m.Peer, m.From, *q, m.Peer == r.seen.leader)
		r.placer.received(m.Peer, m.From, q)
	case *codec.RaftBatch:
		if owner, known := r.core.Peer(m.From); known && owner != m.Peer {
			r.refuse(m.Peer, fmt.Errorf("raft id %v belongs to peer %s", m.From, owner))
			return
		}
		for _, data := range q.Messages {
			err := r.core.Step(m.From, data)
			switch {
			case err == nil:
				continue
			case errors.As(err, new(*consensus.StrangerError)):
				r.shared.counts.Add(func(c *Counts) { c.Refused++ })
				r.removal.askMembers()
			case errors.As(err, new(*consensus.AdmitError)):
				r.refuse(m.Peer, err)
			default:
				r.Fail(err)
			}
			return
		}
	}
}

// refuse counts a message that breaks the protocol, and logs one record a minute.
func (r *raftActor) refuse(peer codec.PeerID, err error) {
	r.shared.counts.Add(func(c *Counts) { c.Refused++ })
	if now := r.Sched.Now(); now.Sub(r.refusedAt) >= time.Minute {
		r.refusedAt = now
		r.Logger.Warn("a Raft message was refused", "peer", peer, "err", err)
	}
}

// Send puts a message on the Raft stream to a member.
func (r *raftActor) Send(peer codec.PeerID, m *consensus.Message) bool {
	return r.Network.SendRaft(peer, r.Ledger.RaftID(), m.To, &codec.RaftBatch{Messages: [][]byte{m.Data}}, m.Heartbeat)
}

// Save sends a Ready to the saver.
func (r *raftActor) Save(rd *consensus.Ready) {
	r.handOver.saveBegan = r.Sched.Now()
	r.cfg.Saver.Send(saver.Save{Ready: rd, Reply: r.Address()})
}

// Apply sends committed entries to replay.
func (r *raftActor) Apply(entries []codec.Entry) { r.cfg.Replay.Apply(entries) }

// Readable allows replay to read the ledger up to an index.
func (r *raftActor) Readable(to codec.Index) { r.cfg.Replay.Send(replay.Advance{To: to}) }
