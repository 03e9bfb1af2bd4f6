package consensus

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/logmesh/logmesh/codec"
)

// The election timeout follows the links. It delays elections and a leader's resignation, and never decides a read or a commit.
const (
	// timeoutTrips is the number of round trips in an election timeout. An election takes two, and the repair of a lost packet up to three.
	timeoutTrips = 6
	// fullTicks is the least timeout while large appends fill a link. Its queue then overflows, and the repairs take longer.
	fullTicks = 4 * electionTicks
	// maxTimeoutTicks limits what round trips can make of the timeout.
	maxTimeoutTicks = 10 * electionTicks
	// fullFor is how long a link counts as full after a slow append.
	fullFor = 5 * time.Second

	largeAppend = 16 << 10 // bytes of entries
	slowTicks   = 3        // without an acknowledgement, after which a large append is slow
)

// timer has what determines the election timeout. The library's timeout is fixed, so the Core gives it only some of the ticks.
type timer struct {
	trips     uint64 // timeoutTrips round trips, in ticks
	fullUntil uint64 // tick
	credit    uint64 // towards the library's next tick
}

// transfer is a leader's record of the appends to a member.
type transfer struct {
	sent    codec.Index // end of the last append with entries; 0: that was a probe
	probed  codec.Index // first entry of the last probe
	large   codec.Index // end of the last large append
	largeAt uint64      // tick since which a large append is unacknowledged
}

// timeout returns the election timeout in ticks.
func (c *Core) timeout() uint64 {
	switch {
	case c.cfg.ElectionTimeout != 0:
		return max(electionTicks, c.cfg.ticks(c.cfg.ElectionTimeout))
	case c.now < c.timer.fullUntil:
		return max(fullTicks, c.timer.trips)
	}
	return max(electionTicks, c.timer.trips)
}

// RoundTrips fits the election timeout to the distance of the leader and of a majority of the voters. trip returns 0 if it does
// not know a peer. Call RoundTrips before each Tick.
func (c *Core) RoundTrips(trip func(codec.PeerID) time.Duration) {
	var longest time.Duration
	known := make([]time.Duration, 0, 8)
	for _, m := range c.members.Members {
		if m.Role != codec.RoleVoter {
			continue
		}
		if m.RaftID == c.cfg.ID {
			known = append(known, 0)
		} else if d := trip(m.Peer); d > 0 {
			known = append(known, d)
			if m.RaftID == c.lead {
				longest = d
			}
		}
	}
	if slices.Sort(known); len(known) > 0 {
		longest = max(longest, known[min(c.members.Quorum(), len(known))-1])
	}
	c.timer.trips = min(c.cfg.ticks(timeoutTrips*longest), maxTimeoutTicks)
}

// tickLibrary lets electionTicks pass in the library during each timeout. A leader sends its heartbeats as often as ever,
// because other members may have shorter timeouts.
func (c *Core) tickLibrary() {
	timeout := c.timeout()
	if c.timer.credit += electionTicks; c.timer.credit >= timeout {
		c.timer.credit %= timeout
		c.rn.Tick()
	} else if c.leading() && c.now%uint64(c.cfg.HeartbeatTicks) == 0 {
		_ = c.rn.Step(&raftpb.Message{Type: raftpb.MsgBeat.Enum(), From: new(raft.LocalAppendThread)}) // the library takes it only from its threads
	}
}

// Arriving says that bytes of an unfinished append have come from a member. If that is the leader, they count as its heartbeat,
// which may wait behind them. The answer has no context, so it confirms no read.
func (c *Core) Arriving(peer codec.PeerID, from codec.RaftID) {
	if owner, _ := c.Peer(from); owner != peer || from != c.lead || c.state != raft.StateFollower {
		return
	}
	_ = c.input(func() error {
		c.timer.fullUntil = c.now + c.cfg.ticks(fullFor)
		return c.receive(from, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(from)), To: new(uint64(c.cfg.ID)), Term: new(uint64(c.term))})
	})
}

// watchTransfer notices a full link on the leader: a voter answers, but does not acknowledge a large append.
func (c *Core) watchTransfer(m codec.Member) {
	p := c.peer(m.RaftID)
	if t := p.transfer; m.Role == codec.RoleVoter && p.match < t.large && c.now-max(t.largeAt, p.grewAt) >= slowTicks {
		c.timer.fullUntil = c.now + c.cfg.ticks(fullFor)
	}
}

// Congested reports whether a large append to a member is on a full link. A transfer of leadership to that member would time out.
func (c *Core) Congested(id codec.RaftID) bool {
	p := c.peers[id]
	return p != nil && p.match < p.transfer.large && c.now < c.timer.fullUntil
}

// limitProbe records an append, and takes the entries out of a probe that is large or repeated. The library repeats a probe at each
// answer to a heartbeat, which on a slow link is much more often than the probe can leave. The entries follow when the member has accepted it.
func (c *Core) limitProbe(m *raftpb.Message) {
	p := c.peers[codec.RaftID(m.GetTo())]
	if p == nil || len(m.GetEntries()) == 0 {
		return
	}
	t, after := &p.transfer, codec.Index(m.GetIndex())
	continues := after == t.sent && after != 0
	t.sent = after + codec.Index(len(m.GetEntries()))
	large := sizeOf(m.GetEntries()) >= largeAppend
	switch {
	case !continues && !c.replicates(codec.RaftID(m.GetTo())):
		if large || t.probed == after+1 {
			m.Entries, t.sent = nil, 0
		}
		t.probed = after + 1
	case !large:
	case p.match >= t.large:
		t.large, t.largeAt = t.sent, c.now
	default:
		t.large = t.sent
	}
}
