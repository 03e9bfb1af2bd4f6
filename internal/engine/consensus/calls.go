package consensus

import "github.com/logmesh/logmesh/codec"

// Ask answers a call of a peer or of this node. It calls reply once: for a
// ReadIndex after a quorum has confirmed this leader, for all others at once. Call Work
// afterwards.
func (d *Driver) Ask(peer codec.PeerID, question codec.Message, reply func(codec.Answer)) {
	if why := d.mayNotAsk(peer, question); why != "" {
		reply(d.hint(refused("%s", why)))
		return
	}
	switch q := question.(type) {
	case *codec.ReadIndex:
		d.core.Awaits(peer)
		d.readIndex(reply)
	case *codec.Join:
		reply(d.hint(d.core.Join(peer, *q)))
	case *codec.Leave:
		reply(d.hint(d.core.Leave(q.RaftID)))
	case *codec.Remove:
		reply(d.hint(d.core.Remove(q.RaftID)))
	case *codec.Promote:
		reply(d.hint(d.core.Promote(q.RaftID, q.Instead)))
	case *codec.Transfer:
		reply(d.hint(d.core.Transfer(q.RaftID)))
	case *codec.Retarget:
		reply(d.hint(d.core.Retarget(int(q.Voters))))
	case *codec.Restrict:
		reply(d.hint(d.core.Restrict()))
	case *codec.SetRight:
		reply(d.hint(d.core.SetRight(*q)))
	case *codec.Revoke:
		reply(d.hint(d.core.Revoke(peer, q.Invitation)))
	case *codec.Members:
		reply(d.hint(codec.Answer{Status: codec.CallOK, Config: d.core.Configuration()}))
	default:
		reply(refused("%T is not a question", q))
	}
}

// mayNotAsk returns the reason why a peer is not entitled to its request, or an empty
// string. Every holder of the group key can read, write and join. Only a voter can
// change the membership of others, and a member can leave by itself. A completed
// change is confirmed to any peer, because the change itself may have taken the
// caller's vote. The caller of Ask has checked the rights in a restricted group.
func (d *Driver) mayNotAsk(peer codec.PeerID, question codec.Message) string {
	config := d.core.Configuration()
	switch q := question.(type) {
	case *codec.Leave:
		if member, ok := config.Member(q.RaftID); ok && member.Peer != peer {
			return "a member can only leave by itself"
		}
	case *codec.Remove, *codec.Promote, *codec.Transfer, *codec.Retarget, *codec.Restrict:
		if sender, ok := config.ByPeer(peer); !config.Restricted && (!ok || sender.Role != codec.RoleVoter) && !Done(config, question) {
			why := "only a voter can ask for this change: run the command on a node that votes"
			if leader := d.core.LeaderPeer(); leader != "" {
				why += ", such as " + leader.Short()
			}
			return why
		}
	}
	return ""
}

// Done reports whether a configuration already has the change that an operator asks
// for.
func Done(config codec.Configuration, question codec.Message) bool {
	votes := func(id codec.RaftID) bool {
		m, _ := config.Member(id)
		return m.Role == codec.RoleVoter
	}
	switch q := question.(type) {
	case *codec.Remove:
		_, removed := config.RemovedAt(q.RaftID)
		return removed
	case *codec.Promote:
		return votes(q.RaftID) && !votes(q.Instead)
	case *codec.Retarget:
		return config.Target == int(q.Voters)
	case *codec.Restrict:
		return config.Restricted
	case *codec.SetRight:
		m, ok := config.Member(q.RaftID)
		return ok && hasRight(m, *q)
	}
	return false
}

// hint adds the leader to an answer.
func (d *Driver) hint(a codec.Answer) codec.Answer {
	if a.Leader == "" {
		a.Leader = d.core.LeaderPeer()
	}
	return a
}

func (d *Driver) readIndex(reply func(codec.Answer)) {
	d.token++
	if err := d.core.ReadIndex(d.token); err != nil {
		reply(codec.Answer{Status: codec.CallNotLeader, Leader: d.core.LeaderPeer()})
		return
	}
	d.reads[d.token] = reply
}

func (d *Driver) answerRead(token uint64, a codec.Answer) {
	if reply := d.reads[token]; reply != nil {
		delete(d.reads, token)
		reply(a)
	}
}

// Close answers all open calls with a, refuses the commands that wait, and sends the notices.
func (d *Driver) Close(a codec.Answer) {
	d.Notify()
	d.refuse()
	for token := range d.reads {
		d.answerRead(token, a)
	}
}
