package consensus

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Callers repeat the requests in this file until the answer is CallOK. The change is
// then done, and another request has no effect. CallUnavailable means that the change is
// running, or must wait for another one. CallRefused means that the change is not
// possible now, and has the reason.

// Leave removes a member at its own request. It is Remove, except that the answer
// is CallOK if the caller is no longer a member.
func (c *Core) Leave(id codec.RaftID) codec.Answer {
	return c.call(func() codec.Answer {
		if m, ok := c.members.Member(id); ok {
			return c.depart(m)
		}
		return c.ok()
	})
}

// Leaving reports whether this leader has accepted a request to remove a member.
func (c *Core) Leaving(id codec.RaftID) bool { return c.leading() && c.isLeaving(id) }

// Remove removes a live or dead member. A leader first transfers leadership, and
// the next leader removes it. Remove refuses if the reachable voters would be no
// majority of the remaining ones. A ready standby that replaces the member counts
// as a reachable voter. A restricted group removes the peer under all its raft ids,
// also if id is an earlier one.
func (c *Core) Remove(id codec.RaftID) codec.Answer {
	return c.call(func() codec.Answer {
		m, ok := c.members.Member(id)
		if !ok {
			m, ok = c.members.ByPeer(c.FormerPeer(id))
		}
		if ok {
			a := c.depart(m)
			if c.members.Restricted { // the peer must not stay under another id
				c.expelled[m.Peer] = c.peer(m.RaftID).leaving
			}
			return a
		}
		if slices.ContainsFunc(c.roster.later, func(l laterChange) bool { return l.ctx.Peer == c.FormerPeer(id) }) {
			return unavailable("it is joining under another raft id")
		}
		if _, was := c.members.RemovedAt(id); was {
			return c.ok()
		}
		return refused("%v is not a member", id)
	})
}

func (c *Core) depart(m codec.Member) codec.Answer {
	c.look()
	if rest := c.members.Without(m.RaftID); m.Role == codec.RoleVoter && !c.safe(rest) && !c.replaceable(rest) {
		c.peer(m.RaftID).leaving = 0
		if rest.Voters() == 0 {
			return refused("it is the last voter, and no standby is ready to take its place")
		}
		return c.notYet(fmt.Sprintf("no quorum would be left: %d voters, without a word from %s", rest.Voters(), names(c.unheard(rest))))
	}
	c.peer(m.RaftID).leaving = c.now + c.cfg.ticks(leaveTimeout)
	c.handOver()
	if err := c.steer(); err != nil {
		return unavailable(err.Error())
	}
	switch {
	case m.RaftID == c.cfg.ID && c.members.Voters() == 1:
		return unavailable("a standby takes its place first")
	case m.RaftID == c.cfg.ID:
		return unavailable("leadership is handed over first")
	}
	return unavailable("it is being removed")
}

// replaceable reports whether the promotion of a ready standby gives the members in rest
// a quorum.
func (c *Core) replaceable(rest codec.Configuration) bool {
	for _, s := range rest.Members {
		if s.Role == codec.RoleStandby && c.peer(s.RaftID).readyAt != 0 && !c.departs(s) {
			s.Role = codec.RoleVoter
			if c.safe(rest.With(s)) {
				return true
			}
		}
	}
	return false
}

// Promote makes a standby a voter at once, where the steward would wait. If the
// group has its target of voters, instead must name the voter that becomes a
// standby in return, or the operator must raise the target first (Retarget). So
// the steward never undoes a change of an operator.
func (c *Core) Promote(id, instead codec.RaftID) codec.Answer {
	return c.call(func() codec.Answer {
		m, ok := c.members.Member(id)
		if !ok {
			return refused("%v is not a member", id)
		}
		c.look()
		if m.Role == codec.RoleVoter {
			return c.promoted(m, instead)
		}
		if why := c.mayNotVote(m, instead); why != "" {
			return refused("%s", why)
		}
		if a, ready := c.ready(m); !ready {
			return a
		}
		c.outgoing = instead
		return c.change(promote(m)) // one more live voter never breaks the quorum
	})
}

// promoted answers for a member that votes already. The voter that it replaces
// may still have to be demoted.
func (c *Core) promoted(m codec.Member, instead codec.RaftID) codec.Answer {
	out, ok := c.members.Member(instead)
	switch {
	case !ok || out.Role != codec.RoleVoter:
		return c.ok()
	case c.members.Voters() <= c.members.Target || instead == m.RaftID:
		return refused("%s is a voter already", name(m))
	case instead == c.cfg.ID:
		return refused("%s leads: transfer leadership to another voter first", name(out))
	}
	c.outgoing = instead
	if err := c.steer(); err != nil {
		return unavailable(err.Error())
	}
	return unavailable(name(out) + " makes place for it")
}

// mayNotVote returns the reason why a member must not become a voter, or an empty
// string.
func (c *Core) mayNotVote(m codec.Member, instead codec.RaftID) string {
	out, ok := c.members.Member(instead)
	staying, _ := c.countVoters()
	switch {
	case m.Role == codec.RoleObserver:
		if c.members.Restricted && !m.Granted().MayVote() {
			return fmt.Sprintf("%s may not vote: an operator can change that: logmesh access set %s --right operate", name(m), m.Peer.Short())
		}
		return name(m) + " is an observer, which never votes: start it again with --role voter"
	case c.departs(m):
		return name(m) + " is being removed"
	case instead != 0 && (!ok || out.Role != codec.RoleVoter):
		return fmt.Sprintf("%v, which it shall replace, is not a voter", instead)
	case instead == c.cfg.ID:
		return name(out) + " leads: transfer leadership to another voter first"
	case instead == 0 && staying >= c.members.Target:
		return fmt.Sprintf("the group has as many voters as it wants, %d: name the one that it shall replace, or raise the target", c.members.Target)
	}
	return ""
}

// Retarget changes the target number of voters. The steward then promotes ready
// standbys or demotes voters, one at a time.
func (c *Core) Retarget(voters int) codec.Answer {
	return c.call(func() codec.Answer {
		self, ok := c.members.Member(c.cfg.ID)
		switch {
		case voters < 1 || voters > codec.MaxVoters:
			return refused("a target of %d voters: 1 to %d are allowed", voters, codec.MaxVoters)
		case c.members.Target == voters:
			return c.ok()
		case !ok:
			return unavailable("the leader is leaving")
		}
		return c.change(newChange(self.RaftID, codec.ConfigContext{Peer: self.Peer, Role: codec.RoleVoter, Target: voters}))
	})
}

// change proposes an operator's change.
func (c *Core) change(ch change) codec.Answer {
	switch err := c.proposeChange(ch); {
	case errors.Is(err, errUnsafe):
		return refused("%v", err)
	case err != nil:
		return unavailable(err.Error())
	}
	return unavailable("the change is under way")
}

// Transfer transfers leadership to a voter that replicates and whose machine is
// caught up. The answer is CallOK when it leads.
func (c *Core) Transfer(to codec.RaftID) codec.Answer {
	return c.call(func() codec.Answer {
		m, ok := c.members.Member(to)
		if !ok {
			return refused("%v is not a member", to)
		}
		c.look()
		switch a, ready := c.ready(m); {
		case to == c.cfg.ID:
			return c.ok()
		case m.Role != codec.RoleVoter:
			return refused("%s has the role %v: only a voter can lead", name(m), m.Role)
		case c.transferring():
			return unavailable("leadership is being handed over")
		case !ready:
			return a
		case c.departs(m):
			return refused("%s is being removed", name(m))
		}
		c.transfer(to)
		return unavailable("leadership is being handed over")
	})
}

// HandOver transfers leadership to the best voter that fit accepts. A nil fit
// accepts all. Repeated calls do not disturb a running transfer.
func (c *Core) HandOver(fit func(codec.Member) bool) error {
	return c.input(func() error {
		if !c.leading() {
			return ErrNotLeader
		}
		if c.transferring() {
			return nil
		}
		c.look()
		id, ok := c.successor(fit)
		if !ok {
			return errors.New("hand over: no other voter is heard, near and caught up")
		}
		c.transfer(id)
		return nil
	})
}

// Replaying sets how many entries our own machine lacks up to the commit index; 0
// when it has caught up. A replaying leader transfers leadership if it can, and a
// replaying member does not accept it.
func (c *Core) Replaying(behind codec.Index) { c.behind = behind }

// replaying reports whether our own machine lags behind the commit index.
func (c *Core) replaying() bool {
	return c.behind > 0 && !c.caughtUp(c.commit-min(c.commit, c.behind))
}

// handOver tries to transfer leadership from a leader that replays or leaves. The
// library ends an attempt after an election timeout.
func (c *Core) handOver() {
	leaves := c.isLeaving(c.cfg.ID) && c.tenured()
	if !c.replaying() && !leaves || c.transferring() {
		return
	}
	if id, ok := c.successor(nil); ok {
		c.transfer(id)
	}
}

// tenured reports whether this leader has led long enough to hand over on its own wish.
func (c *Core) tenured() bool { return c.now-c.since >= c.cfg.ticks(tenure) }

func (c *Core) transfer(to codec.RaftID) {
	c.cfg.Logger.Info("handing leadership over", "peer", string(c.peerOf(to)))
	c.release(c.peers[to]) // the library waits until the voter has the whole log
	c.rn.TransferLeader(uint64(to))
}

// Transferee returns the voter to which this leader is handing over, or 0.
func (c *Core) Transferee() codec.RaftID { return codec.RaftID(c.rn.BasicStatus().LeadTransferee) }

// Prefer sets the order in which voters succeed this member: the lowest rank first. A voter that is missing has rank 0.
func (c *Core) Prefer(ranks map[codec.PeerID]int) { c.ranks = ranks }

// successor returns a voter that could lead and that fit accepts: of those with the lowest
// rank, the one with the longest log. A nil fit accepts all.
func (c *Core) successor(fit func(codec.Member) bool) (successor codec.RaftID, ok bool) {
	best := 0 // its rank
	for _, m := range c.members.Members {
		p := c.peer(m.RaftID)
		if m.Role != codec.RoleVoter || p.readyAt == 0 || c.departs(m) || fit != nil && !fit(m) {
			continue
		}
		if rank := c.ranks[m.Peer]; !ok || rank < best || rank == best && p.match > c.peer(successor).match {
			successor, best, ok = m.RaftID, rank, true
		}
	}
	return successor, ok
}

// ready reports whether another member can be promoted or lead now; see look. If
// not, the answer says why. The caller may ask again if the member's next messages
// can change that: a member that has just joined, or whose machine is busy, reports
// a moment later.
func (c *Core) ready(m codec.Member) (a codec.Answer, ready bool) {
	p := c.peer(m.RaftID)
	switch trails := c.trails(p); {
	case p.readyAt != 0:
		return a, true
	case !c.active(m.RaftID):
		silent := time.Duration(c.silent(m.RaftID)) * c.cfg.Tick
		return c.notYet(fmt.Sprintf("%s has been silent for %v", name(m), silent.Round(time.Second))), false
	case trails > codec.BlockEntries:
		return c.notYet(fmt.Sprintf("%s is catching up: its log trails by %d entries", name(m), trails)), false
	case !c.replicates(m.RaftID) || !c.reported(p):
		return unavailable(name(m) + " has not said lately how far its machine is"), false
	}
	return c.notYet(fmt.Sprintf("%s is replaying: its machine trails by %d entries", name(m), c.commit-min(c.commit, p.report.MachineApplied))), false
}

// notYet refuses a request because members are silent. A new leader does not know
// yet which members are alive, so it lets the caller ask again.
func (c *Core) notYet(why string) codec.Answer {
	if c.now-c.since <= 2*c.timeout() {
		return unavailable("the leader is new, and as yet " + why)
	}
	return refused("%s", why)
}

// name returns the short name of a member, for messages.
func name(m codec.Member) string { return m.Peer.Short() }

func names(members []codec.Member) string {
	out := make([]string, len(members))
	for i, m := range members {
		out[i] = name(m)
	}
	return strings.Join(out, ", ")
}
