package consensus

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Restrict makes the group a restricted one. Callers repeat it until the answer is CallOK. They check before that each
// member understands the entry.
func (c *Core) Restrict() codec.Answer {
	return c.call(func() codec.Answer {
		self, ok := c.members.Member(c.cfg.ID)
		switch {
		case c.members.Restricted:
			return c.ok()
		case !ok:
			return unavailable("the leader is leaving")
		}
		return c.change(newChange(self.RaftID, codec.ConfigContext{Peer: self.Peer, Role: codec.RoleVoter, Restricts: true}))
	})
}

// SetRight changes what a member of a restricted group may do. Voters and standbys become observers unless they keep all
// rights for ever. SetRight refuses that if no quorum would be left.
func (c *Core) SetRight(q codec.SetRight) codec.Answer {
	return c.call(func() codec.Answer {
		m, ok := c.members.Member(q.RaftID)
		if ok && hasRight(m, q) { // then an earlier incarnation of the peer may have another right
			i := slices.IndexFunc(c.members.Members, func(other codec.Member) bool { return other.Peer == m.Peer && !hasRight(other, q) })
			if i < 0 {
				return c.ok()
			}
			m = c.members.Members[i]
		}
		switch {
		case !c.members.Restricted:
			return refused("the group is not restricted: each holder of its key has all rights")
		case !ok:
			return refused("%v is not a member", q.RaftID)
		}
		grant := m.Grant
		grant.Right, grant.Ends = q.Right, q.Ends
		role := m.Role
		if !grant.MayVote() {
			role = codec.RoleObserver
		}
		if m.RaftID == c.cfg.ID && role != m.Role {
			return c.stepAside()
		}
		return c.change(newChange(m.RaftID, codec.ConfigContext{Peer: m.Peer, Role: role, Grant: grant}))
	})
}

func hasRight(m codec.Member, q codec.SetRight) bool {
	return m.Right() == q.Right && m.Grant.Ends == q.Ends
}

// stepAside hands leadership over, so that the next leader can change this member.
func (c *Core) stepAside() codec.Answer {
	c.look()
	if id, ok := c.successor(nil); !ok {
		return c.notYet("it leads, and no other voter is ready to lead")
	} else if !c.transferring() {
		c.transfer(id)
	}
	return unavailable("leadership is handed over first")
}

// Revoke removes the members that came by an invitation, one after the other: at last the one that asks, because it
// has to ask for each. The rules are those of Remove. The caller makes sure that no further one comes.
func (c *Core) Revoke(asks codec.PeerID, invitation string) codec.Answer {
	return c.call(func() codec.Answer {
		var next codec.Member
		for _, m := range c.members.Members {
			if m.Grant.Invitation == invitation && (next.RaftID == 0 || next.Peer == asks) {
				next = m
			}
		}
		if next.RaftID != 0 {
			a := c.depart(next)
			a.Reason = name(next) + ": " + a.Reason
			return a
		}
		if !c.mayChange() { // a change that is under way may add one
			return unavailable(errBusy.Error())
		}
		return c.ok()
	})
}

// Expire removes a member whose right has ended, and returns it. now is the group's time. Call it again for the next one.
func (c *Core) Expire(now time.Time) (expired codec.Member, err error) {
	err = c.input(func() error {
		for _, m := range c.members.Members {
			if m.Role == codec.RoleObserver && m.Grant.Ended(now) && c.mayChange() {
				expired = m
				return c.proposeChange(remove(m))
			}
		}
		return nil
	})
	return expired, err
}

// admit returns the right with which a peer joins, or the answer for a peer that cannot join now. A member keeps its
// right under another raft id and in another role.
func (c *Core) admit(peer codec.PeerID, id codec.RaftID) (codec.Grant, codec.Answer) {
	if !c.members.Restricted {
		return codec.Grant{}, codec.Answer{}
	}
	m, ok := c.members.Member(id)
	if ok {
		return m.Granted(), codec.Answer{}
	}
	if m, ok = c.members.ByPeer(peer); !ok {
		return c.cfg.Admit(peer)
	}
	if slices.ContainsFunc(c.members.Members, func(other codec.Member) bool {
		return other.Peer == peer && (other.RaftID != m.RaftID || c.isLeaving(other.RaftID))
	}) {
		return codec.Grant{}, unavailable("an older id of this node is removed first")
	}
	return m.Granted(), codec.Answer{}
}

// former describes a raft id that was removed. The configuration keeps only the id.
type former struct {
	peer      codec.PeerID
	removedAt uint64 // tick
}

// FormerPeer returns the peer of a raft id that a restricted group has removed lately, or an empty id.
func (c *Core) FormerPeer(id codec.RaftID) codec.PeerID { return c.former[id].peer }

// rejoinsEarly reports whether a peer asks for a new raft id within rejoinPause. The group makes one change at a time, so
// a peer that changes its id without a pause would block all other changes.
func (c *Core) rejoinsEarly(peer codec.PeerID, id codec.RaftID) bool {
	if _, member := c.members.Member(id); member {
		return false
	}
	for _, f := range c.former {
		if f.peer == peer && c.now-f.removedAt < c.cfg.ticks(rejoinPause) {
			return true
		}
	}
	return false
}
