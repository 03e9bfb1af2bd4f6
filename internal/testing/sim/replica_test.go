package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/follower"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// replicaNode has what a node needs to be a replica, and what the World knows of it.
type replicaNode struct {
	Replica
	loaded  bool                // its directory says that it was current once
	stated  codec.Configuration // of the next log, while it gathers that
	former  *decided            // the ended log that its directory has; nil: it has the present one
	asleep  bool                // it does not start
	revoked bool                // an operator has begun to take its right
	shown   codec.Index         // the newest rows of its earlier processes
	given   codec.Index         // the newest entry or state that any node has sent it
}

func (w *World) replicas() []*member { return w.nodes[len(w.members):] }

// granted returns the right that the replica's invitation gives it.
func (r *replicaNode) granted() codec.Right {
	if r.Ephemeral {
		return min(r.Right, codec.RightRead)
	}
	return min(r.Right, codec.RightWrite)
}

// right returns what the node may do at the end of a run.
func (m *member) right() codec.Right {
	switch config := m.w.decided.config(); {
	case m.replica == nil || !config.Restricted:
		return config.RightOf(m.peer)
	case m.replica.revoked:
		return 0
	}
	return m.replica.granted()
}

// outdated reports whether the node is a replica with the directory of an ended log.
func (m *member) outdated() bool { return m.replica != nil && m.replica.former != nil }

// holdersOfRows returns the running processes of the members, and of the replicas with a right.
func (w *World) holdersOfRows() []*process {
	out := w.lives()
	for _, m := range w.replicas() {
		if m.life != nil && m.right() != 0 && w.closing { // earlier in a sequel, they wait for their admission
			out = append(out, m.life)
		}
	}
	return out
}

// replicaOptions returns the options of a replica, or nil, and how many replicas the node feeds.
func (p *process) replicaOptions() (*follower.Options, int) {
	m, r := p.m, p.m.replica
	if r == nil {
		return nil, m.w.scenario.Places
	}
	o := &follower.Options{MaxLag: r.MaxLag, Loaded: r.loaded, Stated: r.stated, SetLoaded: func() error {
		if p.over {
			return errCrashed
		}
		if r.loaded = true; r.stated.Index != 0 { // the owner joins again
			r.stated = codec.Configuration{}
			p.after(0, func() { m.crash(); m.start() })
		}
		return nil
	}}
	return o, r.Places
}

// logEnded lets the replica gather the next log in an empty directory.
func (p *process) logEnded(next codec.Configuration) {
	m, r := p.m, p.m.replica
	if !m.outdated() {
		m.w.violate("a replica leaves a log that goes on", "replica %d", m.number)
	}
	if _, believed := next.ByPeer(impostor); believed {
		m.w.violate("a replica believes a false configuration", "replica %d, of the next log", m.number)
	}
	m.w.reached["next log"]++
	m.crash()
	m.renew()
	r.loaded, r.stated, r.former, r.shown = false, next, nil, 0
	err := m.open()
	if err == nil {
		err = m.ledger.SetLogID(next.Log)
	}
	if err != nil {
		m.w.violate("a ledger does not open", "replica %d: %v", m.number, err)
	}
	m.disk.Crash(nil)
	m.start()
}

// follows notes the replica's new parent.
func (p *process) follows(parent codec.PeerID) {
	w := p.m.w
	if w.tell("replica %d follows %q", p.m.number, parent); parent != "" && w.byPeer[parent].replica != nil {
		w.reached["leaf of a feeder"]++
	}
}

// refused ends a replica that the leader has refused. It starts again if it was only waiting for its invitation.
func (p *process) refused() {
	m, w := p.m, p.m.w
	w.note('x', uint64(m.number), 0, 0)
	m.crash()
	switch {
	case m.right() == 0:
		m.removed = true
		w.reached["replica stopped"]++
	case w.invited && p.began > w.invitedAt:
		w.violate("a replica with a right is stopped", "replica %d", m.number)
	default:
		m.restartIn(time.Second)
	}
}

// replayTime is how long a replica may need to replay its own log.
const replayTime = 10 * time.Second

// replicaOpened checks that a replica has all rows that it has shown. One that was loaded must show them without any network.
func (p *process) replicaOpened() {
	m, shown := p.m, p.m.replica.shown
	if has := max(p.state.At().Index, m.ledger.HardState().Commit, m.ledger.Head().Last); has < shown {
		m.w.violate("a replica has lost what it has shown", "replica %d has index %d of %d", m.number, has, shown)
	}
	var look func(left, pause time.Duration)
	look = func(left, pause time.Duration) {
		switch seen := p.state.Seen().Index; {
		case p.group.Status().Open && seen < shown:
			m.w.violate("a replica has lost what it has shown", "replica %d is loaded at index %d of %d", m.number, seen, shown)
		case p.group.Status().Open:
		case left <= 0:
			m.w.violate("a loaded replica does not start", "%s", m.describeReplica())
		default:
			p.after(pause, func() { look(left-pause, min(2*pause, time.Second)) })
		}
	}
	if m.replica.loaded {
		p.after(0, func() { look(replayTime, 50*time.Microsecond) })
	}
}

// truth returns the log that the replica's directory must have.
func (m *member) truth() *decided {
	if m.outdated() {
		return m.replica.former
	}
	return &m.w.decided
}

// takes checks that a replica stores only committed entries.
func (m *member) takes(entries []codec.Entry) {
	for _, e := range entries {
		if d := m.truth(); int(e.Index) > len(d.entries) || !d.same(e) {
			m.w.violate("a replica stores what was not decided", "replica %d: %v", m.number, e.Cursor())
		}
	}
}

// checkVoters checks that a replica does not believe the impostor.
func (p *process) checkVoters() {
	if slices.ContainsFunc(p.group.Status().Members, func(x status.MemberStatus) bool { return x.Peer == impostor }) {
		p.m.w.violate("a replica believes a false configuration", "replica %d", p.m.number)
	}
}

// gotBlock records that a node sends the replica a block, or a page of a checkpoint.
func (r *replicaNode) gotBlock(data []byte, checkpoint codec.Index) {
	var b codec.Block
	if r.given = max(r.given, checkpoint); checkpoint == 0 && codec.DecodeBlock(data, &b) == nil {
		entries := b.Entries()
		r.given = max(r.given, entries[len(entries)-1].Index)
	}
}

// awaitReplicas waits until each replica with a right is current, and each other one that was loaded has stopped.
func (w *World) awaitReplicas() {
	if len(w.replicas()) == 0 {
		return
	}
	var late *member
	current := func() bool {
		for _, late = range w.replicas() {
			if !late.settled() {
				return false
			}
		}
		late = nil
		return w.level()
	}
	switch {
	case w.until(w.time.now+2*calm, current) || w.failure != nil:
	case late == nil:
		w.violate("not level beside replicas", "%s", w.describe())
	default:
		w.violate("a replica is not current", "%s; %s", late.describeReplica(), w.describe())
	}
}

func (m *member) settled() bool {
	if m.right() == 0 {
		return m.removed || !m.replica.loaded
	}
	if m.life == nil || m.outdated() {
		return false
	}
	s := m.life.group.Status()
	return s.Phase == status.PhaseOnline && int(m.life.state.Seen().Index) == len(m.w.decided.entries) && s.Sync == nil
}

func (m *member) describeReplica() string {
	if m.life == nil {
		return fmt.Sprintf("replica %d is down", m.number)
	}
	s := m.life.group.Status()
	return fmt.Sprintf("replica %d, %+v, may %v: %s (%s), log from %d to %d, applied %d, %+v, session %+v",
		m.number, m.replica.Replica, m.right(), s.Phase, s.Detail, s.Begin, s.Last, s.Applied, *s.Replica, s.Sync)
}

func (m *member) inviteReplica(tx *state.Tx) {
	if r := m.replica; r.Right != 0 {
		access.Invite(tx, access.Invitation{Name: string(m.ticket), ReplicaKey: m.ticket.public(), Right: r.Right, Nodes: access.Any, Log: m.w.decided.config().Log})
	}
}

// revokeReplica ends the invitation of a replica. It then revokes the invitation's nodes, or else removes the replica.
func (m *member) revokeReplica(byInvitation bool) {
	w := m.w
	if !w.invited || m.right() == 0 {
		return
	}
	m.replica.revoked = true
	var revoke func(codec.Index)
	revoke = func(codec.Index) {
		w.ask(&codec.Revoke{Invitation: string(m.ticket)}, func(a codec.Answer) {
			if a.Status != codec.CallOK {
				w.time.after(operatorPause, func() { revoke(0) })
				return
			}
			w.revoking--
		})
	}
	w.revoking++
	w.write(func(tx *state.Tx) { access.Close(tx, string(m.ticket)) }, func(closed codec.Index) {
		if byInvitation {
			revoke(closed)
			return
		}
		w.write(func(tx *state.Tx) { access.RemoveReplica(tx, w.decided.config().Log, m.peer) }, func(codec.Index) { w.revoking-- })
	})
}

// replicaRights checks that all members give each replica its right. It then applies the log, and checks that no node has sent
// a replica anything behind the entry that ended its right.
func (w *World) replicaRights() {
	if len(w.replicas()) == 0 || !w.decided.config().Restricted {
		return
	}
	for _, m := range w.replicas() {
		for _, p := range w.lives() {
			granted, may := m.right(), m.right()
			switch {
			case p.children[m.peer]:
			case m.replica.Ephemeral: // without a bond, nobody knows it
				granted, may = 0, 0
			default: // it writes only over a replica's bond
				may = min(may, codec.RightRead)
			}
			if grant, has := p.group.GrantOf(m.peer).Right, p.group.RightOf(m.peer); grant != granted || has != may {
				w.violate("a replica has another right", "replica %d is granted %v and may %v at member %d, not %v and %v", m.number, grant, has, p.m.number, granted, may)
			}
		}
	}
	s, err := state.Open(state.NewMemory())
	if err != nil {
		panic(err) // it is empty and in memory
	}
	configs, ended := w.decided.configs, map[*member]codec.Index{}
	for _, e := range w.decided.entries {
		if len(configs) > 1 && configs[1].Index <= e.Index {
			configs = configs[1:]
		}
		_ = s.Apply(epoch, []codec.Entry{e}, func(state.Outcome) {}) // the oracle has applied them
		view, err := s.View()
		if err != nil {
			panic(err) // it is open
		}
		for _, m := range w.replicas() {
			if !configs[0].Restricted || m.admitted(state.NewTx(view, nil, true), configs[0].Log) {
				ended[m] = e.Index + 1
			}
		}
		view.Close()
	}
	for _, m := range w.replicas() {
		if m.replica.given > ended[m] {
			w.violate("a replica is served behind its revocation", "replica %d got index %d, and has no right since %d", m.number, m.replica.given, ended[m])
		}
	}
}

// admitted reports whether rows give the replica a right in a log. An ephemeral one must not have a row.
func (m *member) admitted(tx *state.Tx, log codec.LogID) bool {
	row, found := access.FindReplica(tx, m.peer)
	if !m.replica.Ephemeral {
		return found && row.Log == log && !row.Removed
	}
	if found {
		m.w.violate("an ephemeral replica has a row", "replica %d", m.number)
	}
	i, found := access.Find(tx, string(m.ticket))
	return found && i.Log == log && i.Valid(tx, log)
}

// inheritReplicas starts the replicas that had a right in the World before a recovery, with their directories.
func (w *World) inheritReplicas(before *World) {
	for i, m := range w.replicas() {
		old := before.replicas()[i]
		old.crash()
		w.invited = true
		m.disk, m.rows, m.salts = old.disk, old.rows, old.salts
		m.replica.loaded, m.replica.shown, m.replica.former = old.replica.loaded, old.replica.shown, &before.decided
		m.replica.revoked, m.removed = old.right() == 0, old.right() == 0
		m.start()
	}
}

// readmit checks that a recovery has ended all admissions. It then admits the former replicas again. Those without a row get a new ticket.
func (w *World) readmit() {
	if len(w.replicas()) == 0 || w.failure != nil {
		return
	}
	for _, m := range w.replicas() {
		for _, p := range w.lives() {
			if p.group.RightOf(m.peer) != 0 {
				w.violate("an admission outlasts a recovery", "of replica %d, at member %d", m.number, p.m.number)
			}
		}
	}
	w.write(func(tx *state.Tx) {
		log := w.decided.config().Log
		access.Readmit(tx, log)
		for _, m := range w.replicas() {
			switch _, found := access.FindReplica(tx, m.peer); {
			case m.replica.revoked: // a backup may be older than that
				access.RemoveReplica(tx, log, m.peer)
			case !found:
				m.inviteReplica(tx)
			}
		}
	}, func(codec.Index) { w.reached["readmission"]++ })
}

// replaceVoters lets voters leave one after the other. A node with another identity takes the address of each.
// Some replicas sleep meanwhile.
func (w *World) replaceVoters() {
	if len(w.replicas()) == 0 {
		return
	}
	w.await("a revocation does not end", func() bool { return w.revoking == 0 && w.invited == w.scenario.Restrict })
	if w.scenario.Replacements == 0 {
		return
	}
	w.awaitReplicas() // a replica that lacks the servers' invitations in its rows would need a new ticket
	for _, m := range w.replicas() {
		if m.replica.asleep = m.replica.Sleeps; m.replica.asleep {
			m.crash()
		}
	}
	for n := 0; n < w.scenario.Replacements && w.failure == nil; n++ {
		voters := w.voting()
		w.replace(voters[n%len(voters)], n)
	}
	for _, m := range w.replicas() {
		m.replica.asleep = false
		m.start()
	}
}

// replace replaces a voter, unless the group cannot go on without it.
func (w *World) replace(m *member, n int) {
	m.leaving = true
	m.leave()
	if w.await("a voter cannot leave", func() bool { return m.removed || !m.leaving }); !m.removed {
		return
	}
	w.await("a bond does not end", func() bool {
		return !slices.ContainsFunc(w.lives(), func(p *process) bool { return p.bonds[m.peer] })
	})
	m.peer, m.removed, m.leaving = codec.PeerID(fmt.Sprintf("peer%02d.%d", m.number, n)), false, false
	w.byPeer[m.peer] = m
	w.reached["new identity"]++
	m.renew()
	m.start()
	w.await("not level after a replacement", w.level)
}
