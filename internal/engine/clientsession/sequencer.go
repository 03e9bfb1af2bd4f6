package clientsession

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/memory"
)

// AcceptTimeout is how long a leader may take to accept a proposal that has arrived.
const AcceptTimeout = 5 * time.Second

const (
	maxHeldBytes = 32 << 20 // limit of the proposals that wait in a Sequencer
	maxChains    = 4096     // number of peers above which a Sequencer forgets those of which no proposal waits
)

var outOfOrder = codec.Answer{Status: codec.CallOutOfOrder}

// Sequencer restores the order of each peer's proposals on the leader. It passes a proposal on when the one that it names as
// its predecessor was accepted. It answers codec.CallOutOfOrder if the predecessor was not accepted or does not come
// within AcceptTimeout, if a later proposal has passed, and if too much waits. Any goroutine may use it.
type Sequencer struct {
	sched Scheduler

	mu     sync.Mutex
	chains map[codec.PeerID]*chain
	room   int // bytes of further proposals that may wait
}

// chain has the proposals of a peer's newest client session. Its numbers are the highest of their kind.
type chain struct {
	session  codec.SessionID
	passed   uint64
	accepted uint64
	failed   uint64
	held     []*arrival // by number
}

type arrival struct {
	*codec.Propose
	size  int
	pass  func(reply func(codec.Answer))
	reply func(codec.Answer)
	stop  func() // stops its timer; nil: it has none
}

// NewSequencer returns an empty Sequencer.
func NewSequencer(sched Scheduler) *Sequencer {
	return &Sequencer{sched: sched, chains: map[codec.PeerID]*chain{}, room: memory.Fit(maxHeldBytes)}
}

// Take takes a peer's proposal. When its turn has come, pass gives it to the leader. reply is called once. Both must return at
// once. A proposal without a number passes at once.
func (s *Sequencer) Take(from codec.PeerID, m *codec.Propose, pass func(reply func(codec.Answer)), reply func(codec.Answer)) {
	if m.Number == 0 || len(m.Commands) == 0 {
		pass(reply)
		return
	}
	a := &arrival{Propose: m, pass: pass, reply: reply}
	for _, command := range m.Commands {
		a.size += len(command)
	}
	first, _ := codec.DecodeCommand(m.Commands[0]) // the leader drops a damaged one
	s.mu.Lock()
	c := s.chainOf(from, first.Session)
	if m.After > c.accepted && (a.size > s.room || len(c.held) >= MaxOverlap) {
		s.mu.Unlock()
		reply(outOfOrder)
		return
	}
	s.room -= a.size
	at, _ := slices.BinarySearchFunc(c.held, m.Number, func(a *arrival, n uint64) int { return cmp.Compare(a.Number, n) })
	c.held = slices.Insert(c.held, at, a)
	if m.After > c.accepted {
		a.stop = s.sched.AfterFunc(AcceptTimeout, func() { s.expire(c, a) })
	}
	s.release(c)
}

// chainOf returns the chain for a peer's session. A peer that starts again has another session, and counts from 1.
func (s *Sequencer) chainOf(peer codec.PeerID, session codec.SessionID) *chain {
	if c := s.chains[peer]; c != nil && c.session == session {
		return c
	}
	if len(s.chains) >= maxChains {
		maps.DeleteFunc(s.chains, func(_ codec.PeerID, c *chain) bool { return len(c.held) == 0 })
	}
	s.chains[peer] = &chain{session: session}
	return s.chains[peer]
}

// release passes or refuses the proposals that need not wait any more. s.mu is held, and release unlocks it.
func (s *Sequencer) release(c *chain) {
	var passed, refused []*arrival
	for i := 0; i < len(c.held); {
		a := c.held[i]
		switch {
		case a.Number <= c.passed:
			refused = append(refused, a)
		case a.After <= c.accepted:
			c.passed, passed = a.Number, append(passed, a)
		case a.After <= c.failed:
			c.failed, refused = max(c.failed, a.Number), append(refused, a)
		default:
			i++
			continue
		}
		s.remove(c, i)
		i = 0 // it may have outdated earlier ones
	}
	s.mu.Unlock()
	for _, a := range refused {
		a.reply(outOfOrder)
	}
	for _, a := range passed {
		a.pass(func(answer codec.Answer) { s.answered(c, a, answer) })
	}
}

func (s *Sequencer) remove(c *chain, i int) {
	a := c.held[i]
	if a.stop != nil {
		a.stop()
	}
	s.room += a.size
	c.held = slices.Delete(c.held, i, i+1)
}

func (s *Sequencer) answered(c *chain, a *arrival, answer codec.Answer) {
	s.mu.Lock()
	if answer.Status == codec.CallOK && int(answer.Index) >= len(a.Commands) {
		c.accepted = max(c.accepted, a.Number)
	} else {
		c.failed = max(c.failed, a.Number)
	}
	s.release(c)
	a.reply(answer)
}

func (s *Sequencer) expire(c *chain, a *arrival) {
	s.mu.Lock()
	i := slices.Index(c.held, a)
	if i >= 0 {
		s.remove(c, i)
	}
	s.mu.Unlock()
	if i >= 0 {
		a.reply(outOfOrder)
	}
}
