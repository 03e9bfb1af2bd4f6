package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/follower"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// epoch is the start time of every simulation.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// process is a running member. It is the Scheduler of its group's actors, and their
// Port on the simulated network.
type process struct {
	m        *member
	group    *actors.Group
	ledger   store
	state    *state.State
	over     bool // the process has ended; its scheduled events are dropped
	bonds    map[codec.PeerID]bool
	children map[codec.PeerID]bool     // replicas that have dialled it
	met      map[codec.PeerID]bool     // peers to which there was a bond
	heard    map[*member]time.Duration // when a message of Raft last came
	barred   map[*member]bool          // expelled nodes to which it has refused a session
	began    time.Duration
	hearsLog bool     // see HearsLog
	calls    int      // requests without an answer yet
	atEnd    []func() // tell users that their operation has no answer
}

func newProcess(m *member) *process {
	p := &process{m: m, bonds: map[codec.PeerID]bool{}, met: map[codec.PeerID]bool{}, heard: map[*member]time.Duration{}, barred: map[*member]bool{}, began: m.w.time.now}
	p.children = map[codec.PeerID]bool{}
	p.ledger = store{m.ledger, p}
	var err error
	if p.state, err = p.openState(); err != nil {
		m.w.violate("the rows do not open", "member %d: %v", m.number, err)
	}
	s := &m.w.scenario
	cfg := actors.Config{
		Self: m.peer, Group: group, Ledger: p.ledger, State: p.state, Machines: &state.Machines{Procedures: procedures}, Role: m.wish, Priority: m.priority, Addrs: m.addrs,
		FromList: m.configured() && m.empty(), Voters: s.Voters, Ephemeral: s.Ephemeral>>m.number&1 == 1, Invitation: m.invitation(),
		ServeRate: m.serveRate, Uncompressed: true, Window: s.Window, KeepLog: s.KeepLog, Bulk: 4, Prepare: s.Prepare,
		Raft:      consensus.Config{ReplaceDead: s.ReplaceDead, Absence: s.Absence, HeartbeatTicks: s.Heartbeat, HorizonBlocks: s.Horizon},
		Scheduler: p, Random: p.random, OnNews: p.told, Logger: slog.New(logChecker{p}),
	}
	cfg.Replica, cfg.Feed = p.replicaOptions()
	p.group = actors.New(cfg)
	return p
}

func (p *process) random(b []byte) {
	for i := range b {
		b[i] = byte(p.m.dice.Uint32())
	}
}

// deliver runs f in the process, unless it has ended. A paused process runs f later.
func (p *process) deliver(f func()) {
	switch {
	case p.over:
	case p.m.frozen > 0:
		p.m.queue = append(p.m.queue, func() { p.deliver(f) })
	default:
		f()
	}
}

// after runs f in the process after d.
func (p *process) after(d time.Duration, f func()) {
	p.m.w.time.after(d, func() { p.deliver(f) })
}

// Now returns the virtual time, on the member's wall clock.
func (p *process) Now() time.Time { return reading(p.m.w.time.now, p.m.wallAhead) }

// AfterFunc runs f after d, or a little later.
func (p *process) AfterFunc(d time.Duration, f func()) (stop func()) {
	stopped := false
	p.after(d+p.short(), func() {
		if !stopped {
			f()
		}
	})
	return func() { stopped = true }
}

// Dispatch lets an actor handle its messages a little later. Actors that write need as
// long as the disk.
func (p *process) Dispatch(actor string, f func()) {
	switch actor {
	case "saver":
		if !p.crashes(beforeSync) {
			p.after(p.m.syncTime(), f)
		}
	case "storer":
		p.after(p.m.syncTime(), f)
	case "replay":
		if !p.crashes(beforeApply) {
			p.after(p.short(), f)
		}
	default:
		p.after(p.short(), f)
	}
}

// Go runs f a little later.
func (p *process) Go(f func()) { p.after(p.short(), f) }

// short returns a random time that a message waits in a mailbox.
func (p *process) short() time.Duration {
	return p.m.w.hurried(time.Duration(p.m.dice.Int64N(int64(200 * time.Microsecond))))
}

// End handles the end of the group on this node. Errors that faults can cause are
// expected. Any other error is a violation.
func (p *process) End(err error, _ func()) {
	m := p.m
	switch {
	case p.over:
	case errors.Is(err, actors.ErrRemoved) && m.replica != nil:
		p.refused()
	case errors.Is(err, actors.ErrRemoved):
		m.removed = true
		m.w.note('x', uint64(m.number), 0, 0)
		m.end()
		m.forget()
		m.askToReturn()
	case m.broken && m.ledger.Failed() != nil:
		m.crash()
		m.restartIn(m.crashFor)
	default:
		m.w.violate("a member stopped", "member %d stopped: %v", m.number, err)
		m.end()
	}
}

// told handles the news of the group.
func (p *process) told(n any) {
	m, w := p.m, p.m.w
	switch n := n.(type) {
	case raft.LeaderIs:
		if n.Peer == m.peer {
			w.leads(m, n.Term)
			m.tookLead()
		}
	case follower.LogEnded:
		p.after(0, func() { p.logEnded(n.Next) })
	case follower.ParentIs:
		p.follows(n.Peer)
	case coordinator.PeerDropped:
		w.distrusted(m, w.byPeer[n.Peer], n.Err)
	case coordinator.SyncEnded:
		w.note('s', uint64(m.number), n.Status.Done, m.ledger.Head().Blocks)
		if n.Status.Reused > 0 {
			w.reached["old rows reused"]++
		}
		if n.Err != nil {
			w.reached["failed session"]++
		}
		if most := n.Status.MaxHeld; most > w.scenario.Window+2*codec.MaxBlock {
			w.violate("more held than the window", "member %d: %d bytes", m.number, most)
		}
	}
}

// bonded tells the group about a connection to another member.
func (p *process) bonded(other *member) {
	p.bonds[other.peer], p.met[other.peer] = true, true
	p.hearsLog = p.hearsLog || !other.ledger.LogID().IsZero()
	p.group.Handler().Bonded(other.peer, other.ledger.LogID(), other.wish != codec.RoleObserver)
}

func (p *process) unbonded(other *member) {
	delete(p.bonds, other.peer)
	p.group.Handler().Unbonded(other.peer)
}

// logChecker is the slog.Handler of a member. Some warnings are violations here, because only
// members that were told to lie do so.
type logChecker struct{ p *process }

// Enabled leaves out what is for developers.
func (c logChecker) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

// WithAttrs ignores the attributes.
func (c logChecker) WithAttrs([]slog.Attr) slog.Handler { return c }

// WithGroup ignores the group.
func (c logChecker) WithGroup(string) slog.Handler { return c }

// Handle checks warnings, errors, and the reason of a change of the members.
func (c logChecker) Handle(_ context.Context, r slog.Record) error {
	w, m := c.p.m.w, c.p.m
	var err error
	why, peer := "", ""
	r.Attrs(func(a slog.Attr) bool {
		if found, ok := a.Value.Any().(error); ok && a.Key == "err" {
			err = found
		} else if a.Key == "why" {
			why = a.Value.String()
		} else if a.Key == "peer" {
			peer = fmt.Sprintf("%s", a.Value.Any())
		}
		return true
	})
	switch {
	case c.p.over:
		return nil
	case why == "a voter is dead":
		w.replaces(c.p)
	}
	if r.Level < slog.LevelWarn {
		return nil
	}
	var dispute *catchup.DisputeError
	switch {
	case errors.As(err, &dispute):
		w.disputed(m, dispute)
	case strings.HasPrefix(r.Message, "a parent has sent wrong"):
		w.reached["parent excluded"]++
		w.distrusted(m, w.byPeer[codec.PeerID(peer)], err)
	case r.Message == "a Raft message was refused", r.Message == "a peer broke the sync protocol":
		w.violate("an honest message was refused", "member %d: %s: %v", m.number, r.Message, err)
	}
	w.tell("member %d: %s: %v", m.number, r.Message, err)
	return nil
}
