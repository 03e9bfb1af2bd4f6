package replica

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	firstWait     = 2 * time.Second // for a parent that may have to get its first head
	feederWait    = time.Second
	feederSilence = 15 * time.Second // at most, because the leaves of a feeder wait too
	leastPatience = 5 * time.Second  // for a first answer, or that to a probe

	// The shortest times between two requests. Each answer costs a parent as much, whether it has one entry or many.
	leafPace   = 100 * time.Millisecond
	feederPace = 20 * time.Millisecond

	spread      = time.Second // of the children's next requests, when their parent has failed
	compareTime = time.Hour   // between two comparisons of a feeder's heads with a server's
	excludeTime = time.Hour
	confirmTime = 3 * time.Second // until a second probe, because a new head may be on its way through the parent
	orphanTime  = 5 * time.Second // without a server, until a feeder tells its leaves
)

// Backoff returns waits that double from First to Most. Each is between a half and the whole of its nominal length.
type Backoff struct {
	First, Most time.Duration
	next        time.Duration
}

// Wait returns the next wait.
func (b *Backoff) Wait(dice *rand.Rand) time.Duration {
	d := max(b.next, b.First)
	b.next = min(2*d, b.Most)
	return d/2 + time.Duration(dice.Int64N(int64(d/2)))
}

// Reset returns to the first wait.
func (b *Backoff) Reset() { b.next = 0 }

// Request says whom a replica asks. A request to a parent replaces one that has no answer yet. A probe runs beside it.
type Request struct {
	To    codec.PeerID
	Probe bool // it asks for the newest head alone, and takes no place

	Wait, Patience time.Duration // for which the peer may keep the request, and after which it counts as silent
	Eager          bool          // any newer head is worth an answer
	Move           bool          // the replica wants to know feeders
}

// Outcome says how a request ended.
type Outcome int

// The outcomes.
const (
	Fed     Outcome = iota // the peer has a place for the replica, with or without a head
	Useless                // the same, but the replica can do nothing with the head
	Refused                // there was no answer, or one without a place
	Silent                 // the patience has run out
	Lied                   // the entries or the signatures were wrong
)

// Result is what a replica has made of an answer.
type Result struct {
	Outcome Outcome
	Head    codec.Claim // zero unless it counts
	Age     time.Duration
	Feeders []codec.PeerID
	Orphan  bool
}

// Child chooses the parent of a replica. It has at most one request to a parent in flight, and one probe.
//
// A replica leaves a parent that answers only for a current feeder, or for a server with a much newer head. So replicas
// stay where they are while the group has no quorum.
type Child struct {
	maxLag time.Duration
	feeder bool
	dice   *rand.Rand

	servers, joined []codec.PeerID
	excluded        map[codec.PeerID]time.Time // until when
	head            codec.Claim                // the newest one from a parent
	headAt          time.Time                  // when the leader proposed it

	parent   codec.PeerID // that is asked; empty: none
	attached bool         // it has given this replica a place
	last     codec.PeerID // the last parent that did
	lostAt   time.Time
	asking   bool
	askAt    time.Time
	queue    []codec.PeerID        // left to try in this round
	failed   map[codec.PeerID]bool // in an earlier round: they are tried last
	search   Backoff
	useless  Backoff

	probes   probes
	switches uint64
}

// probes has a Child's looks at other parents.
type probes struct {
	to        codec.PeerID   // of the one in flight; empty: there is none
	named     []codec.PeerID // feeders that are left to try
	moveAt    time.Time      // when the replica asks for feeders again
	move      Backoff
	doubtAt   time.Time // no server is probed earlier because of the lag
	doubt     Backoff
	compareAt time.Time
	turn      int // of the servers
	orphan    bool
	suspect   bool // the last probe has found a much newer head
}

// NewChild returns the Child of a feeder or of a leaf. It asks nobody before SetPeers.
func NewChild(now time.Time, maxLag time.Duration, feeder bool, dice *rand.Rand) *Child {
	return &Child{
		maxLag: maxLag, feeder: feeder, dice: dice, lostAt: now, excluded: map[codec.PeerID]time.Time{}, failed: map[codec.PeerID]bool{},
		search: Backoff{First: time.Second / 2, Most: 30 * time.Second}, useless: Backoff{First: time.Second / 2, Most: maxLag / 3},
		probes: probes{
			move: Backoff{First: time.Minute, Most: time.Hour}, doubt: Backoff{First: 2 * time.Second, Most: 2 * time.Minute}, turn: dice.IntN(1 << 16),
		},
	}
}

// SetPeers sets the servers, and the peers that the replica was told to join.
func (c *Child) SetPeers(servers, joined []codec.PeerID) {
	c.servers, c.joined = servers, joined
	maps.DeleteFunc(c.failed, func(p codec.PeerID, _ bool) bool { return !slices.Contains(servers, p) && !slices.Contains(joined, p) })
}

// Hurry ends the backoffs, because the replica has learned something that may help.
func (c *Child) Hurry(now time.Time) {
	c.askAt, c.probes.doubtAt = now, now
	c.search.Reset()
	c.useless.Reset()
}

// Renew gives up the request to the parent, so that Next makes another one.
func (c *Child) Renew() { c.asking = false }

// Parent returns the parent that has given the replica a place, or an empty id.
func (c *Child) Parent() codec.PeerID {
	if !c.attached {
		return ""
	}
	return c.parent
}

// Switches returns how often the replica has taken another parent.
func (c *Child) Switches() uint64 { return c.switches }

// Orphan reports whether the replica has been without a parent for some seconds.
func (c *Child) Orphan(now time.Time) bool { return !c.attached && now.Sub(c.lostAt) >= orphanTime }

// Excluded returns the peers that the replica does not follow at present, sorted.
func (c *Child) Excluded(now time.Time) []codec.PeerID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.excluded)), func(p codec.PeerID) bool { return !c.excludes(now, p) })
}

func (c *Child) excludes(now time.Time, p codec.PeerID) bool { return now.Before(c.excluded[p]) }

func (c *Child) exclude(now time.Time, p codec.PeerID) {
	maps.DeleteFunc(c.excluded, func(_ codec.PeerID, until time.Time) bool { return !now.Before(until) })
	c.excluded[p] = now.Add(excludeTime)
}

// Next returns the requests that are due, and when to call it again; zero: after the next answer.
func (c *Child) Next(now time.Time) (due []Request, wake time.Time) {
	if c.parent == "" && !now.Before(c.askAt) {
		c.choose(now)
	}
	if c.parent != "" && !c.asking && !now.Before(c.askAt) {
		due = append(due, c.ask(now))
	}
	if !c.asking {
		wake = c.askAt
	}
	if c.attached && c.probes.to == "" {
		at := c.probeAt()
		if !at.IsZero() && !now.Before(at) {
			if c.probes.to = c.probeWhom(now); c.probes.to != "" {
				return append(due, Request{To: c.probes.to, Probe: true, Wait: firstWait, Patience: leastPatience}), wake
			}
			at = c.probeAt()
		}
		if wake.IsZero() || !at.IsZero() && at.Before(wake) {
			wake = at
		}
	}
	return due, wake
}

// choose takes the next parent to try. A round has the feeders that the replica was told to join, the last parent, and
// the servers in random order.
func (c *Child) choose(now time.Time) {
	if len(c.queue) == 0 {
		if !c.feeder {
			c.queue = slices.DeleteFunc(slices.Clone(c.joined), c.isServer)
			c.shuffle(c.queue)
		}
		servers := slices.DeleteFunc(slices.Clone(c.servers), func(p codec.PeerID) bool { return p == c.last })
		if c.shuffle(servers); c.last != "" && !slices.Contains(c.queue, c.last) && (!c.failed[c.last] || c.isServer(c.last)) {
			c.queue = append(c.queue, c.last)
		}
		all := append(c.queue, servers...)
		c.queue = slices.DeleteFunc(slices.Clone(all), func(p codec.PeerID) bool { return c.failed[p] })
		c.queue = append(c.queue, slices.DeleteFunc(all, func(p codec.PeerID) bool { return !c.failed[p] })...)
	}
	if c.queue = slices.DeleteFunc(c.queue, func(p codec.PeerID) bool { return c.excludes(now, p) }); len(c.queue) == 0 {
		c.askAt = now.Add(c.search.Wait(c.dice))
		return
	}
	c.parent, c.queue = c.queue[0], c.queue[1:]
}

func (c *Child) isServer(p codec.PeerID) bool { return slices.Contains(c.servers, p) }

func (c *Child) shuffle(list []codec.PeerID) {
	c.dice.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}

// ask returns the next request to the parent.
func (c *Child) ask(now time.Time) Request {
	r := Request{To: c.parent, Wait: min(c.maxLag/3, Duration(codec.MaxWait))}
	r.Patience = r.Wait * 3 / 2
	c.asking, c.askAt = true, now.Add(leafPace)
	if c.feeder {
		r.Wait, r.Patience, c.askAt = feederWait, min(r.Patience, feederSilence), now.Add(feederPace)
	}
	r.Eager = c.feeder || !c.attached || c.head.Index == 0 || Age(now, c.headAt) > r.Wait
	if !c.attached {
		r.Wait, r.Patience = min(r.Wait, firstWait), leastPatience
	}
	r.Move = !c.feeder && c.isServer(c.parent) && len(c.probes.named) == 0 && !now.Before(c.probes.moveAt)
	return r
}

// Answered takes the result of the last request to a parent, or of the last probe.
func (c *Child) Answered(now time.Time, r Request, result Result) {
	if result.Outcome == Lied {
		c.exclude(now, r.To)
	}
	if r.Probe {
		c.probed(now, r.To, result)
		return
	}
	c.asking = false
	if result.Head.After(c.head) {
		c.head, c.headAt = result.Head, now.Add(-result.Age)
	}
	if result.Outcome > Useless {
		c.lose(now, result)
		return
	}
	if !c.attached {
		c.attach(now)
	}
	if c.probes.orphan = result.Orphan; r.Move {
		c.probes.named = result.Feeders
	}
	if result.Outcome == Useless {
		c.askAt = now.Add(c.useless.Wait(c.dice))
	} else {
		c.useless.Reset()
	}
	if !result.Orphan && Age(now, c.headAt) < c.maxLag/2 {
		c.probes.doubt.Reset()
	}
}

// attach records that the parent has given the replica a place.
func (c *Child) attach(now time.Time) {
	if c.last != "" && c.last != c.parent {
		c.switches++
	}
	c.attached, c.last, c.queue = true, c.parent, nil
	delete(c.failed, c.parent)
	c.search.Reset()
	c.probes.named, c.probes.doubtAt, c.probes.compareAt = nil, now.Add(firstWait), now.Add(c.about(compareTime))
}

// about returns between three quarters and the whole of d.
func (c *Child) about(d time.Duration) time.Duration {
	return d - time.Duration(c.dice.Int64N(int64(d/4)))
}

// lose gives the parent up. A parent whose connection has only broken is the first of the next round.
func (c *Child) lose(now time.Time, result Result) {
	c.failed[c.parent] = !c.attached || result.Outcome == Silent
	if !c.feeder && c.isServer(c.parent) { // a full server names feeders
		c.queue = append(slices.Clone(result.Feeders[:min(len(result.Feeders), 2)]), c.queue...)
	}
	switch {
	case c.attached:
		c.lostAt, c.askAt = now, now.Add(time.Duration(c.dice.Int64N(int64(spread))))
	case len(c.queue) == 0:
		c.askAt = now.Add(c.search.Wait(c.dice))
	}
	c.parent, c.attached = "", false
}

// Exhausted reports whether the replica has tried all parents of a round in vain.
func (c *Child) Exhausted() bool { return c.parent == "" && len(c.queue) == 0 && c.search.next != 0 }

// probeAt returns when the next probe is due; zero: never.
func (c *Child) probeAt() time.Time {
	p := &c.probes
	if len(p.named) > 0 {
		return c.lostAt // now
	}
	at := c.headAt.Add(c.maxLag * 2 / 3)
	if p.orphan || at.Before(p.doubtAt) {
		at = p.doubtAt
	}
	if !c.isServer(c.parent) && p.compareAt.Before(at) {
		return p.compareAt
	}
	return at
}

// probeWhom returns the next named feeder, or else the next server. The id is empty if there is nobody to ask.
func (c *Child) probeWhom(now time.Time) codec.PeerID {
	p := &c.probes
	for len(p.named) > 0 {
		to := p.named[0]
		if p.named = p.named[1:]; len(p.named) == 0 {
			p.moveAt = now.Add(p.move.Wait(c.dice))
		}
		if !c.excludes(now, to) && !c.isServer(to) {
			return to
		}
	}
	p.doubtAt, p.compareAt = now.Add(p.doubt.Wait(c.dice)), now.Add(c.about(compareTime))
	for range c.servers {
		p.turn++
		if to := c.servers[p.turn%len(c.servers)]; to != c.parent && !c.excludes(now, to) {
			return to
		}
	}
	return ""
}

// probed moves the replica to a peer that is a better parent.
func (c *Child) probed(now time.Time, to codec.PeerID, result Result) {
	p := &c.probes
	if p.to = ""; !c.attached || result.Head.Index == 0 {
		return
	}
	ahead := time.Duration(result.Head.Time - c.head.Time)
	if !c.isServer(to) {
		if result.Outcome != Fed || result.Orphan || result.Age > c.maxLag/2 || ahead < -c.maxLag/2 {
			return
		}
		if len(p.named) > 0 {
			p.moveAt = now.Add(p.move.Wait(c.dice)) // in case the feeder fails soon
		}
	} else {
		withheld := ahead > c.maxLag/2 && result.Head.After(c.head)
		confirmed := withheld && p.suspect
		if p.suspect = withheld && !confirmed; p.suspect {
			p.doubtAt, p.compareAt = now.Add(confirmTime), now.Add(confirmTime)
		}
		if !confirmed && (!p.orphan || result.Outcome != Fed) {
			return
		}
		if withheld && !p.orphan && !c.isServer(c.parent) {
			c.exclude(now, c.parent)
		}
	}
	c.parent, c.attached, c.asking, c.askAt, c.lostAt, p.named, p.orphan, p.suspect = to, false, false, now, now, nil, false, false
	if c.excludes(now, c.last) {
		c.failed[c.last] = true
	}
}
