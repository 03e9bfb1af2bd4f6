package consensus

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/logmesh/logmesh/codec"
)

// A group may have hundreds of observers. The library sends each of them two appends for each write, and each answers
// after a sync. So the leader of a large group sends only a limited number of appends to observers in each tick.
// Further ones wait in line, and those for the same observer become one. To Raft this is a delay in the network.

const (
	// appendsPerTick is the number of appends to observers that a leader of a large group sends without a delay.
	appendsPerTick = 20
	// awaitTime is how long an observer skips the line after it has asked for a write or strong read.
	awaitTime = 10 * time.Second
	// promptTime is how long such a member is also spared the short delays: those of notices, and those of spare voters.
	promptTime = 300 * time.Millisecond
	// entryOverhead bounds the encoding of an entry without its data, in bytes.
	entryOverhead = 32

	// These are the ticks between two heartbeats to a member without a vote. Elections and reads do not need its answers.
	learnerBeat  = 3
	observerBeat = 10 // in a large group
	restBeat     = 35 // for an observer that rests
	// observerTimeout is the silence after which an observer has lost its leader. A heartbeat can be lost and repaired in this time.
	observerTimeout = 50
)

// fanout has the observers for which an append waits.
type fanout struct {
	line []codec.RaftID // the one that has waited longest is the first
	sent int            // appends in this tick
}

// delayed is an append that waits.
type delayed struct {
	*raftpb.Message
	size int // of its entries, in bytes
}

func sizeOf(entries []*raftpb.Entry) (size int) {
	for _, e := range entries {
		size += len(e.GetData()) + entryOverhead
	}
	return size
}

// join adds an append. It reports false if that does not continue d, or does not fit.
func (d *delayed) join(m *raftpb.Message) bool {
	size := d.size + sizeOf(m.GetEntries())
	if m.GetTerm() != d.GetTerm() || m.GetIndex() != d.GetIndex()+uint64(len(d.Entries)) || size > MaxMessage {
		return false
	}
	d.Entries, d.Commit, d.size = append(d.Entries, m.GetEntries()...), m.Commit, size
	return true
}

// crowds reports whether a member is an observer of a large group.
func (c *Core) crowds(id codec.RaftID) bool {
	m, _ := c.members.Member(id)
	return m.Role == codec.RoleObserver && c.members.Large()
}

// sendAppend adds an append to b, or delays it. Appends to a member that has acknowledged nothing yet are not delayed:
// they search for the end of its log.
func (c *Core) sendAppend(b *batch, m *raftpb.Message) {
	to := codec.RaftID(m.GetTo())
	p := c.peers[to]
	switch {
	case p == nil:
	case p.delayed != nil:
		if !p.delayed.join(m) {
			c.replicate(b, p.delayed.Message)
			p.delayed = delay(m) // it has the same place in the line
		}
		if len(m.GetEntries()) > 0 && !c.crowds(to) && !c.spare(to) {
			c.release(p)
		}
		return
	case p.match == 0:
	case c.spare(to) && c.replicates(to):
		p.delayed, p.sparedAt = delay(m), c.now
		return
	case !c.crowds(to) || c.asked(to, awaitTime):
	case c.fanout.sent < appendsPerTick:
		c.fanout.sent++
	default:
		p.delayed, c.fanout.line = delay(m), append(c.fanout.line, to)
		return
	}
	c.replicate(b, m)
}

func delay(m *raftpb.Message) *delayed {
	m.Entries = slices.Clip(m.GetEntries()) // the library owns the array
	return &delayed{m, sizeOf(m.GetEntries())}
}

// sendDelayed sends the appends whose turn has come, once a tick.
func (c *Core) sendDelayed() {
	f := &c.fanout
	f.sent = min(len(f.line), appendsPerTick)
	for _, id := range f.line[:f.sent] {
		c.release(c.peers[id])
	}
	f.line = f.line[f.sent:]
}

// release sends the append that waits for a member, if there is one. p is nil if the member was removed.
func (c *Core) release(p *peer) {
	if p != nil && p.delayed != nil {
		c.replicate(&c.next, p.delayed.Message)
		p.delayed = nil
	}
}

// Awaits tells a leader that a peer waits for entries, because it has asked for a write or a strong read.
func (c *Core) Awaits(peer codec.PeerID) {
	if !c.leading() {
		return
	}
	if m, ok := c.members.ByPeer(peer); ok {
		p := c.peer(m.RaftID)
		p.askedAt = c.now
		c.release(p)
	}
}

// asked reports whether a member has lately asked for a write or a strong read.
func (c *Core) asked(id codec.RaftID, within time.Duration) bool {
	p := c.peers[id]
	return p != nil && p.askedAt != 0 && c.now-p.askedAt < c.cfg.ticks(within)
}

// beats reports whether a heartbeat to a member is due.
func (c *Core) beats(to codec.RaftID) bool {
	if m, _ := c.members.Member(to); m.Role == codec.RoleVoter {
		return true
	}
	p, every := c.peer(to), uint64(learnerBeat)
	if p.report.Rests && p.report.RaftApplied >= c.last() {
		every = restBeat
	} else if c.crowds(to) {
		every = observerBeat
	}
	if p.beatAt != 0 && c.now-p.beatAt < every {
		return false
	}
	p.beatAt = c.now
	return true
}
