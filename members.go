package logmesh

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// Membership is who belongs to a group, as this node has applied it, and how far
// each has said that it is.
type Membership struct {
	Index   codec.Index    `json:"index"`  // of the entry that made it so
	Target  int            `json:"target"` // how many voters the group wants
	Leader  codec.PeerID   `json:"leader,omitempty"`
	Members []MemberStatus `json:"members"`
}

// Members is who belongs to the group now.
func (g *Group) Members() Membership {
	s := g.Status()
	return Membership{Index: s.ConfigIndex, Target: s.Target, Leader: s.Leader, Members: s.Members}
}

// Find is the member that name means: a peer id, the beginning or the end of one, a raft id, or the member's Name. Six or more
// characters of a peer id never mean a Name. If there is no such member, or more than one, the error is an *UnknownMemberError.
func (m Membership) Find(name string) (MemberStatus, error) {
	for _, member := range m.Members {
		if string(member.Peer) == name || member.RaftID.String() == name {
			return member, nil
		}
	}
	var found []MemberStatus
	if name != "" {
		found = names.Match(m.Members, name, func(m MemberStatus) (PeerID, string) { return m.Peer, m.Name })
	}
	if len(found) == 1 {
		return found[0], nil
	}
	e := &UnknownMemberError{Name: name, Ambiguous: len(found) > 1, Candidates: found}
	if len(found) == 0 {
		e.Candidates = m.Members
	}
	return MemberStatus{}, e
}

// UnknownMemberError says that a name means no member, or several.
type UnknownMemberError struct {
	Name       string
	Ambiguous  bool
	Candidates []MemberStatus // whom it could mean: all members if it means none
}

func (e *UnknownMemberError) Error() string {
	if e.Ambiguous {
		return fmt.Sprintf("%q means %d members", e.Name, len(e.Candidates))
	}
	return fmt.Sprintf("%q is not a member", e.Name)
}

// The changes of the membership below are asked of the leader until they are done or ctx
// ends. This node must be a voter, except for Leave. Each may be asked again: what is done already
// succeeds. Errors: *RefusedError, with the reason, when the leader finds a change
// unsafe or impossible; *UnknownOutcomeError when ctx ended after a leader had it;
// ErrNoLeader when none had; ErrClosed, ErrRemoved.

// Remove takes a member out of the group, alive or not. A leader hands over first.
// It is refused if too few of the voters that would be left are alive to go on.
// The member is told, or learns it when it returns, and stops. It keeps the group
// key, and with an empty directory it can join an open group again. In a restricted group, Remove first ends the
// invitation by which the member came, because others could return by it: see RemoveOnly. A former member that may
// return to a restricted group loses that permission, and its invitation ends, too.
func (g *Group) Remove(ctx context.Context, id codec.RaftID) error { return g.remove(ctx, id, false) }

// RemoveOnly is Remove, but the invitation by which the member came still admits others.
func (g *Group) RemoveOnly(ctx context.Context, id codec.RaftID) error {
	return g.remove(ctx, id, true)
}

func (g *Group) remove(ctx context.Context, id codec.RaftID, keepInvitation bool) error {
	m, err := g.holder(ctx, id)
	if err != nil {
		return err
	}
	if m.Peer == "" {
		return g.change(ctx, &codec.Remove{RaftID: id})
	}
	request, done := "asked to remove "+string(m.Peer), "removed "+string(m.Peer)
	if name := m.Grant.Invitation; name != "" && !keepInvitation {
		revoked := " and revoked the invitation " + name
		request, done = request+revoked, done+revoked
	}
	keepOut := func(tx *state.Tx) {
		tx.Forget(state.Absent, m.RaftID)
		access.KeepOut(tx, m.Peer)
		access.RemoveReplica(tx, g.member.Ledger.LogID(), m.Peer) // the node may have been a replica, too
		if keepInvitation {
			access.Exclude(tx, m)
		} else if m.Grant.Invitation != "" {
			access.Close(tx, m.Grant.Invitation)
		}
	}
	_, config := g.member.Ledger.RaftApplied()
	_, member := config.Member(m.RaftID)
	if _, listed := config.RemovedAt(m.RaftID); !member && !listed { // only the rows remember it
		if err := g.recordAccess(ctx, done, func(tx *state.Tx) error { keepOut(tx); return nil }); err != nil {
			return err
		}
		if m, member = g.memberOf(m.Peer); !member { // it may have returned meanwhile
			return nil
		}
	}
	return g.changeAccess(ctx, m, &codec.Remove{RaftID: m.RaftID}, request, done, keepOut)
}

// holder returns the present or former member that a raft id means in a restricted group, or a zero Member.
func (g *Group) holder(ctx context.Context, id codec.RaftID) (codec.Member, error) {
	_, config := g.member.Ledger.RaftApplied()
	if !config.Restricted {
		return codec.Member{}, nil
	}
	if m, ok := config.Member(id); ok {
		return m, nil
	}
	if err := g.View(ctx, func(machine.View) error { return nil }); err != nil { // waits until the rows are up to date
		return codec.Member{}, err
	}
	m, err := g.actors.Holder(ctx, id)
	return m, g.withCause(err)
}

// Promote makes a standby a voter without waiting until one is needed. When the
// group has the voters that it wants, instead names the one that becomes a standby
// for it; 0 means none, and is refused then: see SetVoters. An observer is never
// promoted, nor is a member that is silent, catching up or replaying.
func (g *Group) Promote(ctx context.Context, id, instead codec.RaftID) error {
	return g.change(ctx, &codec.Promote{RaftID: id, Instead: instead})
}

// Transfer hands leadership to a voter, and returns when it leads. A voter that is
// silent, catching up or replaying is refused.
//
// The voter keeps the lead against priorities and distances, until it loses the lead or a voter's priority changes.
func (g *Group) Transfer(ctx context.Context, id codec.RaftID) error {
	return g.change(ctx, &codec.Transfer{RaftID: id})
}

// SetVoters changes how many voters the group wants, 1 to codec.MaxVoters. It
// returns when that is decided; the leader then promotes standbys that are ready,
// or makes voters standbys, one at a time.
func (g *Group) SetVoters(ctx context.Context, voters int) error {
	if voters < 1 || voters > codec.MaxVoters {
		return refuse("a target of %d voters: 1 to %d are allowed", voters, codec.MaxVoters)
	}
	return g.change(ctx, &codec.Retarget{Voters: uint64(voters)})
}

func (g *Group) change(ctx context.Context, m codec.Message) error {
	config, err := g.actors.Change(ctx, m)
	if err != nil {
		return g.withCause(err)
	}
	// Wait until this node has the new configuration, so that its next status shows it.
	_, _ = g.Wait(ctx, func(s Status) bool { return s.ConfigIndex >= config.Index })
	return nil
}

// Leave ends this node's membership: it hands over leadership if it has it, is
// removed from the configuration, and stops. The group goes on without it. A later Join with
// Config.Peers joins the group again. Errors
// are those of Remove; after one the node still takes part. ErrRemoved: it was no
// member any more.
func (g *Group) Leave(ctx context.Context) error {
	if err := g.actors.Leave(ctx); err != nil {
		return g.withCause(err)
	}
	if err := g.Close(); err != nil || g.dir() == "" {
		return err
	}
	return groupdir.SetLeft(g.dir(), g.member.Ledger.RaftID())
}

const (
	returnWait  = 30 * time.Second       // for the leader's answer whether a removed node may return
	returnRetry = 200 * time.Millisecond // between two questions
)

// rejoin lets a node that the group has removed join it again, as a new member. It moves the old directory aside,
// because a removed member must not vote under its old raft id. It returns false if the node must stay out.
func (g *Group) rejoin(ctx context.Context) (bool, error) {
	dir, id := g.dir(), g.member.Ledger.RaftID()
	if dir == "" {
		return false, nil
	}
	if may, err := g.mayReturn(ctx, id, groupdir.HasLeft(dir, id)); !may {
		return false, err
	}
	if err := g.member.Close(); err != nil {
		return false, err
	}
	if err := groupdir.SetAside(dir); err != nil {
		return false, fmt.Errorf("join group %q again: move the old directory aside: %w", g.cfg.Name, err)
	}
	g.node.log.Info("this node was removed from the group, and joins it again", "subsystem", "group", "group", g.cfg.Name)
	return true, nil
}

// mayReturn reports whether the group takes this node back: the node has left or was removed because it was away, and a
// restricted group admits it.
func (g *Group) mayReturn(ctx context.Context, id codec.RaftID, left bool) (bool, error) {
	_, config := g.member.Ledger.RaftApplied()
	if len(g.node.dial) == 0 && g.node.cfg.DHT == nil && (left || len(config.Members) == 0) {
		return false, nil // nobody has told it to join again
	}
	if left && !config.Restricted {
		return true, nil
	}
	if g.node.showsCredential(g.cfg) {
		renew, cancel := context.WithTimeout(ctx, returnWait)
		_ = g.node.newcomer(g.cfg).Renew(renew, nil) // the leader's answer decides
		cancel()
	}
	// The handler of a group that is not started drops all messages.
	idle := actors.New(actors.Config{Self: g.node.id, Group: g.id, Ledger: g.member.Ledger, Logger: g.node.log.With("group", g.cfg.Name)})
	defer idle.Close()
	net, err := g.openNet(idle, nil, nil)
	if err != nil {
		return false, err
	}
	defer net.Close() //nolint:errcheck // it fails only if a method of the handler hangs, and those return at once
	net.Know(config.Members)
	a, err := g.askToReturn(ctx, net, id)
	if a.Status == codec.CallRefused {
		return false, &RefusedError{Reason: a.Reason}
	}
	return a.Status == codec.CallOK || left && a.Status == codec.CallRemoved, err
}

// askToReturn returns the leader's answer to a codec.Return, or an error that wraps ErrNoLeader. The answer is zero if
// the leader may run an older program, which does not know the question and removes no member for its absence.
func (g *Group) askToReturn(ctx context.Context, net *p2p.Group, id codec.RaftID) (codec.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, returnWait)
	defer cancel()
	invitation, older := g.invitation(), false
	ask := func(peer PeerID) (codec.Answer, error) {
		if version := net.Version(peer); version != 0 && version < codec.RestrictedVersion {
			older = true
		} else if invitation != nil {
			if a, err := net.Call(ctx, peer, invitation); err != nil {
				return a, err
			}
		}
		return net.Call(ctx, peer, &codec.Return{RaftID: id})
	}
	for ctx.Err() == nil {
		for _, peer := range net.Bonds() {
			a, err := ask(peer)
			if err == nil && a.Status == codec.CallNotLeader && a.Leader != "" {
				a, err = ask(a.Leader)
			}
			if err == nil && (a.Status == codec.CallOK || a.Status == codec.CallRemoved || a.Status == codec.CallRefused) {
				return a, nil
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(returnRetry):
		}
	}
	if older {
		return codec.Answer{}, nil
	}
	return codec.Answer{}, fmt.Errorf("ask whether this node may return: %w", ErrNoLeader)
}

// Comparison is the result of Group.Verify.
type (
	Comparison = status.Comparison
	Difference = status.Difference
)

// ErrAlone says that no other member is connected with which Verify could compare.
var ErrAlone = actors.ErrAlone

// Verify compares the states of all connected members at one index, and names the first row in which a
// member differs from most others. Writes go on meanwhile. Each member reads its whole state once. A group's
// leader does the same once a day, and raises an alert if there is a difference.
func (g *Group) Verify(ctx context.Context) (Comparison, error) {
	c, err := g.actors.Compare(ctx)
	if err != nil {
		return c, g.withCause(err)
	}
	for i := range c.Differences {
		d := &c.Differences[i]
		d.Table, d.Key = tables.Describe(d.Row)
		if d.Peer == g.node.id && !c.Tied { // most others are right
			g.actors.HandOver()
		}
	}
	g.compared.Store(&c)
	g.wakeMonitor()
	return c, nil
}

const (
	verifyEvery = 24 * time.Hour
	verifyTime  = 10 * time.Minute
)

// verifyDaily compares the members once a day while this node leads.
func (g *Group) verifyDaily() {
	for {
		select {
		case <-time.After(verifyEvery + rand.N(verifyEvery/12)): // not all groups at once
		case <-g.done:
			return
		}
		if g.Status().Role != "leader" {
			continue
		}
		ctx, stop := context.WithTimeout(context.Background(), verifyTime)
		if _, err := g.Verify(ctx); err != nil && !errors.Is(err, ErrAlone) {
			g.node.log.Warn("the members' states were not compared", "group", g.cfg.Name, "err", err)
		}
		stop()
	}
}
