package catchup

import (
	"fmt"
	"strconv"
	"time"

	"github.com/logmesh/logmesh/status"
)

// Reason says why a peer is idle, or what limits the session.
type Reason = string

// The reasons.
const (
	ReasonNone       Reason = ""                          // the peer is busy
	ReasonTarget     Reason = "no target yet"             // the voters have not agreed on a root
	ReasonWindow     Reason = "window full"               // the window is full of blocks that wait for an earlier one
	ReasonDisk       Reason = "waiting for disk"          // the window is full of released blocks
	ReasonNobody     Reason = "nobody has it"             // no peer has the missing blocks
	ReasonNothing    Reason = "nothing it has is missing" // the peer has none of the missing blocks
	ReasonAsked      Reason = "everything is asked for"   // all missing blocks are leased to other peers
	ReasonBackoff    Reason = "resting"                   // the peer failed lately
	ReasonAllBackoff Reason = "everybody rests"           // all peers with the missing blocks failed lately
	ReasonProof      Reason = "waiting for proof"         // the peer cannot prove its blocks: its log is too short
	ReasonSpared     Reason = "spared leader"             // the leader pauses between leases
	ReasonPeers      Reason = "peers"                     // the session is as fast as the peers send
	ReasonGone       Reason = "gone"                      // the peer disconnected
	ReasonOut        Reason = "out"                       // the peer is excluded: its block or proof was wrong
)

// Reasons returns all reasons except ReasonNone.
func Reasons() []Reason {
	return []Reason{
		ReasonTarget, ReasonWindow, ReasonDisk, ReasonNobody, ReasonNothing, ReasonAsked, ReasonBackoff,
		ReasonAllBackoff, ReasonProof, ReasonSpared, ReasonPeers, ReasonGone, ReasonOut,
	}
}

// The outcome of a block that arrives is a key of status.SyncCounts.Blocks.
const (
	BlockNew     = "new"           // it was missing, and is correct
	BlockDoubled = "doubled"       // it had arrived before
	DropSession  = "other session" // an offer with the nonce of another session
	DropPeer     = "unknown peer"  // from a peer without an offer, or excluded
	DropLease    = "other lease"   // of a lease that is unknown or over
	DropUnasked  = "unasked"       // a block or leaves that the lease did not ask for
	DropWindow   = "no room"       // a block for which the window has no room
	DropBad      = "bad block"     // a block that failed its check
)

// Outcomes returns all outcomes.
func Outcomes() []string {
	return []string{BlockNew, BlockDoubled, DropSession, DropPeer, DropLease, DropUnasked, DropWindow, DropBad}
}

// Status returns the state of the session as of the last Step. The caller fills in
// what only it knows.
func (p *Plan) Status() status.SyncStatus {
	s := status.SyncStatus{
		Session:     p.cfg.Session,
		SessionText: strconv.FormatUint(p.cfg.Session, 10),
		From:        p.cfg.From,
		Done:        p.queue.stored - p.cfg.From,
		Needed:      p.target - p.cfg.From,
		Bytes:       p.doneBytes,
		Doubled:     p.doubled,
		Reused:      p.reused,
		Fetched:     p.counts.LeaderBytes + p.counts.OtherBytes + p.doubled,
		PerSec:      p.rate.recent(p.now),
		GroupPerSec: p.growth.perSec(p.now, p.target) * p.mean,
		Left:        -1,
		Elapsed:     p.now - p.began,
		Held:        p.queue.held,
		Leased:      int64(float64(p.leased) * p.mean),
		MaxHeld:     p.queue.maxHeld,
		Waiting:     p.waiting(),
		Finished:    p.ended,
		Counts:      p.Counts(),
		Peers:       make([]status.SyncPeer, 0, len(p.peers)),
	}
	switch {
	case p.err != nil:
		s.Error = p.err.Error()
	case !p.ended && s.GroupPerSec > s.PerSec && s.PerSec > 0:
		s.Waiting = fmt.Sprintf("the group writes %.1f MB/s, faster than the %.1f MB/s that come in here", s.GroupPerSec/1e6, s.PerSec/1e6)
	}
	if p.ended && s.Elapsed > 0 {
		s.PerSec = float64(p.doneBytes) / s.Elapsed.Seconds()
	}
	if p.aimed && s.PerSec > 0 {
		s.Left = take(float64(s.Needed-p.counts.Blocks[BlockNew])*p.mean, s.PerSec)
	}
	for _, x := range p.peers {
		s.Peers = append(s.Peers, p.peerStatus(x))
	}
	return s
}

func (p *Plan) peerStatus(x *peer) status.SyncPeer {
	s := status.SyncPeer{
		Peer: x.id, Leader: x.id == p.leader,
		Blocks: x.blocks, Bytes: x.bytes, Doubled: x.doubled,
		PerSec: x.rate.rate(), RTT: x.trip, Rests: x.backoffs, FailedProofs: x.failed,
	}
	s.State, _ = p.state(x)
	if x.out != nil {
		s.Error = x.out.Error()
	}
	return s
}

// state returns what a peer is doing, and why it is idle.
func (p *Plan) state(x *peer) (string, Reason) {
	switch {
	case x.out != nil:
		return "out", ReasonOut
	case !x.here:
		return "gone", ReasonGone
	case x.lease != nil && !x.lease.cancelled:
		return "busy", ReasonNone
	case p.now < x.backoffEnd:
		return "resting", ReasonBackoff
	}
	return "idle", x.idle
}

// waiting returns what limits the session now.
func (p *Plan) waiting() Reason {
	switch {
	case p.ended:
		return ReasonNone
	case !p.aimed:
		return ReasonTarget
	case p.queue.floor >= p.target:
		return ReasonDisk
	case p.unserved.is && !p.flying():
		return ReasonNobody
	}
	if !p.free.empty() && p.room() == 0 {
		return p.full()
	}
	if !p.flying() && p.leastBadPeer() != nil {
		return ReasonAllBackoff
	}
	return ReasonPeers
}

// Stuck checks an invariant: when a block is missing that an idle peer could serve,
// some request must be in flight. It returns an error if none was for stuckTime.
func (p *Plan) Stuck(now time.Duration) error {
	if p.ended || !p.aimed || now-p.lastBusy < stuckTime {
		return nil
	}
	for _, x := range p.peers {
		if !x.serves() || x.lease != nil || now < min(x.backoffEnd, x.retry+backoffMin) {
			continue
		}
		r, ok := p.free.first(0, x.fit)
		if ok && r.From < p.reach() && (p.room() > 0 || p.floorFree(x)) {
			return fmt.Errorf("block %d is missing and %s could serve it, but nothing was in flight for %v", r.From, x.id, now-p.lastBusy)
		}
	}
	return nil
}
