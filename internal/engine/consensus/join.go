package consensus

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/logmesh/logmesh/codec"
)

// Join adds a member as a learner. The joiner repeats its request until the
// answer is CallOK, which means that its id is in the configuration.
// CallUnavailable means that the change is running, or cannot be proposed now. A
// member that asks for another role gets it. A leader first hands over, unless the group needs its vote.
func (c *Core) Join(peer codec.PeerID, j codec.Join) codec.Answer {
	return c.call(func() codec.Answer {
		busy := !c.mayChange()
		a := c.join(peer, j)
		if busy && a.Status == codec.CallUnavailable {
			c.waiting = slices.DeleteFunc(c.waiting, func(w waiting) bool { return w.peer == peer || w.until < c.now })
			c.waiting = append(c.waiting, waiting{peer, j, c.now + c.cfg.ticks(waitingTime)})
		}
		return a
	})
}

func (c *Core) join(peer codec.PeerID, j codec.Join) codec.Answer {
	if a := c.refuseJoin(peer, j); a.Status != 0 {
		return a
	}
	grant, a := c.admit(peer, j.RaftID)
	if a.Status != 0 {
		return a
	}
	if c.rejoinsEarly(peer, j.RaftID) {
		return unavailable("another id of this node was removed a moment ago")
	}
	if c.members.Restricted && !grant.MayVote() {
		j.Role = codec.RoleObserver
	}
	if !c.replicates(j.RaftID) {
		maps.DeleteFunc(c.joining, func(_ codec.RaftID, p pin) bool { return p.peer == peer || p.until < c.now })
		c.joining[j.RaftID] = pin{peer: peer, index: j.Cursor.Index, until: c.now + c.cfg.ticks(pinTimeout)}
	}
	c.supersede(peer, j.RaftID)
	m, ok := c.members.Member(j.RaftID)
	if ok && len(m.Addrs) == 0 && len(j.Addrs) > 0 {
		return c.proposeJoin(newChange(m.RaftID, codec.ConfigContext{Peer: m.Peer, Role: m.Role, Addrs: j.Addrs}))
	}
	if j.RaftID == c.cfg.ID && j.Role == codec.RoleObserver {
		if !c.tenured() {
			return unavailable("the leader is new")
		}
		if c.safe(c.members.Without(c.cfg.ID)) {
			return unavailable(c.stepAside().Reason) // also without a successor: one may soon be ready
		}
	}
	if ok && (m.Role == j.Role || m.Role == codec.RoleVoter && j.Role == codec.RoleStandby || j.RaftID == c.cfg.ID) {
		return c.ok()
	}
	return c.proposeJoin(newChange(j.RaftID, codec.ConfigContext{Peer: peer, Role: j.Role, Addrs: j.Addrs, Grant: grant}))
}

func (c *Core) proposeJoin(ch change) codec.Answer {
	if err := c.proposeChange(ch); err != nil {
		return unavailable(err.Error())
	}
	return unavailable("the change is under way")
}

// probeJoiner sends a member that was just added the entries behind the cursor of its Join. The library begins at the end of
// the log, and would wait a round trip for the member's rejection. So this steps that rejection in the member's place.
func (c *Core) probeJoiner(id codec.RaftID) {
	joined, ok := c.joining[id]
	if !ok || !c.leading() {
		return
	}
	if pr, ok := c.rn.Status().Progress[uint64(id)]; ok && pr.Match == 0 && uint64(joined.index) < pr.Next-1 {
		_ = c.rn.Step(&raftpb.Message{ // it fails only for an unknown member
			Type: raftpb.MsgAppResp.Enum(), From: new(uint64(id)), To: new(uint64(c.cfg.ID)), Term: new(c.rn.BasicStatus().GetTerm()),
			Index: new(pr.Next - 1), Reject: new(true), RejectHint: new(uint64(joined.index)),
		})
	}
}

// waiting is a request that came while another change was under way.
type waiting struct {
	peer  codec.PeerID
	join  codec.Join
	until uint64 // tick; the peer repeats its request
}

const waitingTime = 5 * time.Second

// admitWaiting handles the next requests that wait, until one leads to a change. Otherwise a peer would only be added if
// it asked while no other change was under way.
func (c *Core) admitWaiting() {
	for len(c.waiting) > 0 && c.mayChange() {
		next := c.waiting[0]
		c.waiting = c.waiting[1:]
		if c.now <= next.until {
			c.join(next.peer, next.join) // the peer asks again, and gets the answer
		}
	}
}

// refuseJoin returns the answer to a request that cannot succeed, or a zero Answer.
func (c *Core) refuseJoin(peer codec.PeerID, j codec.Join) codec.Answer {
	m, exists := c.members.Member(j.RaftID)
	if at, was := c.members.RemovedAt(j.RaftID); was {
		return codec.Answer{Status: codec.CallRemoved, Index: at, Reason: "this node was removed from the group"}
	}
	switch t, known := c.termAt(j.Cursor.Index); {
	case !validID(j.RaftID) || j.Role != codec.RoleStandby && j.Role != codec.RoleObserver:
		return refused("raft id %v cannot join as %v", j.RaftID, j.Role)
	case exists && m.Peer != peer:
		return refused("raft id %v belongs to another peer, %s", j.RaftID, m.Peer)
	case !exists && c.full(peer):
		return refused("the group is full, %d members", len(c.members.Members))
	case j.Cursor.Index > c.last():
		return unavailable(fmt.Sprintf("the log here ends at %d, before %v", c.last(), j.Cursor))
	case known && t != j.Cursor.Term:
		return refused("index %d has term %d here, not %d: another history", j.Cursor.Index, t, j.Cursor.Term)
	}
	return codec.Answer{}
}

// supersede marks the older incarnations of a peer that has joined under a new
// id.
func (c *Core) supersede(peer codec.PeerID, now codec.RaftID) {
	for _, m := range c.members.Members {
		if m.Peer == peer {
			c.peer(m.RaftID).superseded = m.RaftID != now
		}
	}
}

// call runs f if this member leads, or else returns the leader.
func (c *Core) call(f func() codec.Answer) (a codec.Answer) {
	err := c.input(func() error {
		if c.leading() {
			a = f()
			return nil
		}
		a = codec.Answer{Status: codec.CallNotLeader, Leader: c.LeaderPeer()}
		return nil
	})
	if err != nil {
		return unavailable(err.Error())
	}
	return a
}

func (c *Core) ok() codec.Answer {
	return codec.Answer{Status: codec.CallOK, Index: c.members.Index, Config: c.members}
}

func unavailable(why string) codec.Answer {
	return codec.Answer{Status: codec.CallUnavailable, Reason: why}
}

func refused(format string, args ...any) codec.Answer {
	return codec.Answer{Status: codec.CallRefused, Reason: fmt.Sprintf(format, args...)}
}
