package consensus

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/logmesh/logmesh/codec"
)

// steward manages the membership on the leader, at each tick. It makes at most
// one change at a time.
func (c *Core) steward() error {
	if !c.leading() {
		return nil
	}
	c.sendDelayed()
	c.watchSnapshots()
	c.look()
	c.handOver()
	return c.steer()
}

// steer proposes the most urgent change, if one is due and none is pending.
func (c *Core) steer() error {
	if !c.mayChange() {
		return nil
	}
	ch, why, ok := c.nextChange()
	if !ok {
		return nil
	}
	switch err := c.proposeChange(ch); {
	case err == nil:
		c.cfg.Logger.Info("configuration proposed", "why", why, "peer", string(c.peerOf(ch.id)))
	case errors.Is(err, ErrNoQuorum) || errors.Is(err, errUnsafe):
		c.cfg.Logger.Debug("change not proposed", "why", why, "err", err)
	default:
		return err
	}
	return nil
}

// mayChange reports whether the leader may propose a change. It must have
// committed in its term, all changes in the log must be applied, and no transfer
// of leadership may be running.
func (c *Core) mayChange() bool {
	return c.leading() && c.applied >= c.pendingConfig && c.committedInTerm() && !c.transferring()
}

var (
	errUnsafe = errors.New("the change would cost the quorum")
	errBusy   = errors.New("it must wait: another change, a new leadership or a hand-over is under way")
)

// proposeChange proposes ch after a dry run on the configuration that it will
// apply to.
func (c *Core) proposeChange(ch change) error {
	if !c.mayChange() {
		return errBusy
	}
	data, err := ch.encode()
	if err != nil {
		return err
	}
	next, err := Fold(c.members, codec.Entry{Index: c.last() + 1, Term: c.term, Kind: codec.KindConfig, Data: data})
	if err != nil {
		return fmt.Errorf("%w: %w", errUnsafe, err)
	}
	if !c.safe(next) {
		return errUnsafe
	}
	if err := c.appendEntries([]*raftpb.Entry{{Type: raftpb.EntryConfChangeV2.Enum(), Data: data}}); err != nil {
		return err
	}
	c.drain()
	c.pendingConfig = c.last()
	return nil
}

// safe reports whether the voters that were heard in this leadership are a
// majority of the configuration. A new leader assumes that no other member is
// alive.
func (c *Core) safe(config codec.Configuration) bool {
	return config.Voters() > 0 && config.Voters()-len(c.unheard(config)) >= config.Quorum()
}

// unheard returns the voters of a configuration that were silent for two election
// timeouts, or for this whole leadership.
func (c *Core) unheard(config codec.Configuration) (silent []codec.Member) {
	for _, m := range config.Members {
		if m.Role == codec.RoleVoter && !c.heardLately(m.RaftID) {
			silent = append(silent, m)
		}
	}
	return silent
}

// nextChange returns the most urgent change that is due. The older ids of observers come last, because
// members with the lowest right can make any number of them.
func (c *Core) nextChange() (ch change, why string, ok bool) {
	if ch, why, ok = c.urgentChange(); ok {
		return ch, why, true
	}
	return c.olderID(codec.RoleObserver)
}

// olderID returns the removal of a superseded member with one of the roles.
func (c *Core) olderID(roles ...codec.Role) (ch change, why string, ok bool) {
	for _, m := range c.members.Members {
		if slices.Contains(roles, m.Role) && c.superseded(m) && c.removable(m) {
			return remove(m), "an older id of its peer", true
		}
	}
	return change{}, "", false
}

// urgentChange returns a change that concerns the voters and standbys, or a removal that was asked for.
func (c *Core) urgentChange() (ch change, why string, ok bool) {
	if ch, why, ok = c.olderID(codec.RoleVoter, codec.RoleStandby); ok {
		return ch, why, true
	}
	staying, dead := c.countVoters()
	ready, ticks, isReady := c.bestStandby()
	if staying < c.members.Target && isReady && ticks >= c.cfg.ticks(readyShort) {
		return promote(ready), "below the target of voters", true
	}
	for _, m := range c.members.Members {
		if c.isLeaving(m.RaftID) && c.removable(m) {
			return remove(m), "it leaves, or was asked to be removed", true
		}
	}
	if staying > c.members.Target {
		return c.surplus(dead)
	}
	if dead != nil && isReady && (ticks >= c.cfg.ticks(readyLong) || c.gone(*dead) && ticks >= c.cfg.ticks(readyShort)) {
		return promote(ready), "a voter is dead", true
	}
	return change{}, "", false
}

// surplus demotes a voter above the target: the one that an operator named, or a
// dead one, or a silent one, or else the last one except us. A demoted voter becomes a
// standby. A new leader does not know yet which voters are silent, and waits.
func (c *Core) surplus(dead *codec.Member) (change, string, bool) {
	if m, ok := c.members.Member(c.outgoing); ok && m.Role == codec.RoleVoter && m.RaftID != c.cfg.ID {
		return demote(m), "another takes its place", true
	}
	if dead != nil {
		return demote(*dead), "it is dead", true
	}
	if c.now-c.since <= 2*c.timeout() {
		return change{}, "", false
	}
	if silent := c.unheard(c.members); len(silent) > 0 {
		return demote(silent[0]), "above the target of voters, and silent", true
	}
	for _, m := range slices.Backward(c.members.Members) {
		if m.Role == codec.RoleVoter && m.RaftID != c.cfg.ID {
			return demote(m), "above the target of voters", true
		}
	}
	return change{}, "", false
}

func remove(m codec.Member) change {
	return change{id: m.RaftID, typ: raftpb.ConfChangeRemoveNode, ctx: codec.ConfigContext{Peer: m.Peer}}
}

func promote(m codec.Member) change { return withRole(m, codec.RoleVoter) }
func demote(m codec.Member) change  { return withRole(m, codec.RoleStandby) }

func withRole(m codec.Member, r codec.Role) change {
	return newChange(m.RaftID, codec.ConfigContext{Peer: m.Peer, Role: r})
}

// removable reports whether m is another member whose removal leaves a quorum.
func (c *Core) removable(m codec.Member) bool {
	return m.RaftID != c.cfg.ID && c.safe(c.members.Without(m.RaftID))
}

// superseded reports whether a newer incarnation of the member's peer is in the
// group. A peer runs one incarnation at a time, so the one that is heard is the
// current one. The exception is an incarnation that was heard a moment before the
// other one joined.
func (c *Core) superseded(m codec.Member) bool {
	if m.RaftID == c.cfg.ID {
		return false
	}
	if c.peer(m.RaftID).superseded {
		return true
	}
	for _, other := range c.members.Members {
		if other.Peer == m.Peer && other.RaftID != m.RaftID && !c.active(m.RaftID) && c.heardLately(other.RaftID) && !c.peer(other.RaftID).superseded {
			return true
		}
	}
	return false
}

// departs reports whether a member is about to be removed.
func (c *Core) departs(m codec.Member) bool { return c.isLeaving(m.RaftID) || c.superseded(m) }

func (c *Core) isLeaving(id codec.RaftID) bool {
	return c.now < c.peer(id).leaving || len(c.expelled) > 0 && c.now < c.expelled[c.peerOf(id)]
}

// countVoters counts the voters that stay, and returns a dead one. A voter whose process has
// ended comes before one that is only silent.
func (c *Core) countVoters() (staying int, dead *codec.Member) {
	for _, m := range c.members.Members {
		if m.Role != codec.RoleVoter || c.departs(m) {
			continue
		}
		staying++
		if c.gone(m) || dead == nil && c.silent(m.RaftID) >= c.cfg.ticks(c.cfg.ReplaceDead) {
			dead = &m
		}
	}
	return staying, dead
}

// bestStandby returns the standby that has been ready for the longest time, and the
// number of ticks.
func (c *Core) bestStandby() (best codec.Member, ticks uint64, ok bool) {
	for _, m := range c.members.Members {
		since := c.peer(m.RaftID).readyAt
		if m.Role == codec.RoleStandby && since != 0 && !c.departs(m) && (!ok || c.now-since > ticks) {
			best, ticks, ok = m, c.now-since, true
		}
	}
	return best, ticks, ok
}
