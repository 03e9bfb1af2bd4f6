package consensus

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/logmesh/logmesh/codec"
)

// Times of the leader's rules. Config.Tick turns them into ticks.
const (
	machineLag    = 2 * time.Second  // a machine that is at most this far behind commit is caught up
	readyLong     = 10 * time.Second // a standby must be ready for this long before its promotion
	readyShort    = time.Second      // replaces readyLong while the group is below its target
	reportTimeout = 3 * time.Second  // lifetime of a member's Progress, which it sends each second
	leaveTimeout  = time.Minute      // lifetime of a Leave or Remove
	tenure        = time.Second      // after which a leader that is to leave hands over. Else two of them would do so for ever
	rejoinPause   = 3 * time.Second  // between the removal of a raft id and the next id of its peer, in a restricted group
	pinTimeout    = time.Minute      // see Floor

	// machineSlack is the number of entries that a caught-up machine may lack,
	// however old they are.
	machineSlack = 256
)

// leadership is the state of a leader. peers is nil on a member that does not
// lead.
type leadership struct {
	peers         map[codec.RaftID]*peer
	since         uint64       // tick of its beginning
	pendingConfig codec.Index  // no configuration is proposed before this is applied
	wantSealed    codec.Index  // must be sealed before a snapshot can be sent; 0: none
	outgoing      codec.RaftID // the voter to demote when there is one too many; 0: any
	joining       map[codec.RaftID]pin
	expelled      map[codec.PeerID]uint64 // the tick until which a peer is removed under all its ids
	waiting       []waiting
	fanout        fanout
	spares        spares
}

// peer is the leader's state of a member, beside the library's Progress.
type peer struct {
	heardAt    uint64         // tick of its last message; 0: never
	report     codec.Progress // its last report
	reportedAt uint64         // tick of the last report; 0: never
	caughtUp   bool           // according to the last report
	readyAt    uint64         // tick since which it could be promoted, or lead; 0: it cannot
	pending    codec.Index    // MsgSnap that it was sent
	moved      uint64         // tick of its last progress towards pending
	match      codec.Index    // last acknowledged index
	grewAt     uint64         // tick in which match last grew
	beatAt     uint64         // tick of the last heartbeat to a member without a vote; 0: none
	askedAt    uint64         // tick of its last write or strong read; 0: never
	sparedAt   uint64         // tick in which an append to it was last delayed because it was a spare voter; 0: never
	transfer   transfer
	delayed    *delayed // nil: no append waits
	demoted    bool     // it has lost its vote in this leadership
	superseded bool     // its peer joined under another id
	leaving    uint64   // tick at which the request to remove it expires; 0: there is none
}

// pin keeps the horizon below an index for a limited time, for a joining peer.
// Each peer has at most one.
type pin struct {
	peer  codec.PeerID
	index codec.Index
	until uint64 // tick
}

func newLeadership(now uint64) leadership {
	return leadership{peers: map[codec.RaftID]*peer{}, since: now, joining: map[codec.RaftID]pin{}, expelled: map[codec.PeerID]uint64{}}
}

func (l *leadership) peer(id codec.RaftID) *peer {
	p := l.peers[id]
	if p == nil {
		p = &peer{}
		l.peers[id] = p
	}
	return p
}

func (c *Core) heard(from codec.RaftID) {
	if !c.leading() {
		return
	}
	if m, ok := c.members.Member(from); ok {
		c.peer(from).heardAt = c.now
		c.watchTransfer(m)
	}
}

// forget drops the state of removed members.
func (c *Core) forget() {
	for _, id := range slices.Sorted(maps.Keys(c.peers)) {
		if _, ok := c.members.Member(id); !ok {
			c.release(c.peers[id]) // it may have the entry that removes the member
			delete(c.peers, id)
			delete(c.joining, id)
		}
	}
	maps.DeleteFunc(c.expelled, func(p codec.PeerID, _ uint64) bool {
		_, member := c.members.ByPeer(p)
		return !member
	})
	maps.DeleteFunc(c.seenAt, func(id codec.RaftID, _ uint64) bool {
		_, member := c.members.Member(id)
		return !member
	})
	maps.DeleteFunc(c.former, func(id codec.RaftID, _ former) bool {
		_, listed := c.members.RemovedAt(id)
		return !listed
	})
	if m, _ := c.members.Member(c.outgoing); m.Role != codec.RoleVoter {
		c.outgoing = 0
	}
}

// silent returns the number of ticks since a member's last message, in this
// leadership.
func (c *Core) silent(id codec.RaftID) uint64 {
	if id == c.cfg.ID {
		return 0
	}
	return c.now - max(c.peer(id).heardAt, c.since)
}

// active reports whether a member was heard within two election timeouts.
func (c *Core) active(id codec.RaftID) bool {
	if p := c.peers[id]; p != nil && p.report.Rests {
		return c.silent(id) <= restBeat+2*c.timeout()
	}
	return c.silent(id) <= 2*c.timeout()
}

// heardLately reports whether a member was heard within two election timeouts,
// and in this leadership.
func (c *Core) heardLately(id codec.RaftID) bool {
	return id == c.cfg.ID || c.peer(id).heardAt != 0 && c.active(id)
}

// Replaced sets the peers whose processes have ended, because other members answer at their
// addresses. The leader need not wait for them to return.
func (c *Core) Replaced(peers []codec.PeerID) { c.replaced = peers }

// gone reports whether a member is silent because its process has ended for good.
func (c *Core) gone(m codec.Member) bool {
	return !c.active(m.RaftID) && slices.Contains(c.replaced, m.Peer)
}

// reported reports whether the last report of a member is recent.
func (c *Core) reported(p *peer) bool {
	return p.reportedAt != 0 && c.now-p.reportedAt <= c.cfg.ticks(reportTimeout)
}

// others calls f for each other member, with the library's state of it.
func (c *Core) others(f func(id codec.RaftID, p *peer, pr tracker.Progress)) {
	c.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if codec.RaftID(id) != c.cfg.ID {
			f(codec.RaftID(id), c.peer(codec.RaftID(id)), pr)
		}
	})
}

func (c *Core) replicates(id codec.RaftID) (yes bool) {
	c.others(func(other codec.RaftID, _ *peer, pr tracker.Progress) {
		yes = yes || other == id && pr.State == tracker.StateReplicate
	})
	return yes
}

// look updates the leader's state of its members, once a tick.
func (c *Core) look() {
	c.others(func(id codec.RaftID, p *peer, pr tracker.Progress) {
		if m := codec.Index(pr.Match); m > p.match || p.grewAt == 0 {
			p.match, p.grewAt = m, c.now
		}
		if pr.State == tracker.StateReplicate {
			delete(c.joining, id)
		}
		logCurrent := pr.State == tracker.StateReplicate && c.trails(p) <= codec.BlockEntries
		machineCurrent := c.reported(p) && p.caughtUp
		ready := c.active(id) && logCurrent && machineCurrent
		switch {
		case !ready:
			p.readyAt = 0
		case p.readyAt == 0:
			p.readyAt = c.now
		}
	})
}

// trails returns the number of committed entries that a member's log lacks. A spare voter gets its appends late, so only
// the entries that were committed before the previous tick count for it.
func (c *Core) trails(p *peer) codec.Index {
	due := c.commit
	if p.sparedAt != 0 && c.now-p.sparedAt <= 1 {
		due = c.pace[max(0, len(c.pace)-2)]
	}
	return due - min(due, p.match)
}

// caughtUp reports whether a machine at index applied is at most machineLag or
// machineSlack entries behind the commit index.
func (c *Core) caughtUp(applied codec.Index) bool {
	return applied+machineSlack >= c.commit || len(c.pace) == int(c.cfg.ticks(machineLag)) && applied >= c.pace[0]
}

// maxHorizons limits how far a pin can hold the horizon back, in horizons.
const maxHorizons = 4

// Floor returns the lowest index that the horizon must not hide, because a member
// will soon need it, or 0. On the leader it is the lowest of
//   - the cursor of a joiner that does not replicate yet, for 60 s after its request;
//   - a pending snapshot, for 60 s after the last progress of its member;
//   - the next index of a member that replicates, for 60 s after its last new acknowledgement;
//
// Each counts only within four horizons of the newest sealed block, so that one
// slow member cannot keep the whole log visible.
func (c *Core) Floor() codec.Index {
	if !c.leading() || c.failed != nil {
		return 0
	}
	lowest := codec.Index(0)
	keep := func(i codec.Index) {
		if (lowest == 0 || i < lowest) && c.withinReach(i) {
			lowest = i
		}
	}
	for _, p := range c.joining {
		if c.now <= p.until {
			keep(p.index + 1)
		}
	}
	span := c.cfg.ticks(pinTimeout)
	c.others(func(_ codec.RaftID, p *peer, pr tracker.Progress) {
		switch {
		case pr.State == tracker.StateSnapshot && (p.pending != codec.Index(pr.PendingSnapshot) || c.now-p.moved <= span):
			keep(codec.Index(pr.PendingSnapshot) + 1)
		case pr.State == tracker.StateReplicate && c.now-p.grewAt <= span:
			keep(codec.Index(pr.Match) + 1)
		}
	})
	return lowest
}

// withinReach reports whether at most maxHorizons horizons of sealed blocks
// follow i.
func (c *Core) withinReach(i codec.Index) bool {
	sealed, _ := c.cfg.Log.Sealed()
	reach := maxHorizons * uint64(c.cfg.HorizonBlocks)
	if uint64(i)+reach > uint64(sealed.Index) { // each block has an entry
		return true
	}
	newest, _, err := c.cfg.Log.BlockOf(sealed.Index)
	if err != nil {
		return false
	}
	number, _, err := c.cfg.Log.BlockOf(i)
	return err == nil && newest-number < reach
}
