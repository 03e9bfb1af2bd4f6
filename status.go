package logmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/alerts"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// These types describe the state of a node's groups; see package status.
type (
	Status          = status.Status
	Phase           = status.Phase
	MemberStatus    = status.MemberStatus
	ReplayStatus    = status.ReplayStatus
	SyncStatus      = status.SyncStatus
	SyncPeer        = status.SyncPeer
	SyncCounts      = status.SyncCounts
	BlockMap        = status.BlockMap
	PeerStatus      = status.PeerStatus
	OwnAddress      = status.OwnAddress
	UnreachablePeer = status.UnreachablePeer
	NoQuorum        = status.NoQuorum
	NoQuorumError   = status.NoQuorumError
	Alert           = status.Alert
	Event           = status.Event
)

// The phases.
const (
	PhaseJoining    = status.PhaseJoining
	PhaseCatchingUp = status.PhaseCatchingUp
	PhaseRepairing  = status.PhaseRepairing
	PhaseReplaying  = status.PhaseReplaying
	PhaseOnline     = status.PhaseOnline
	PhaseRemoved    = status.PhaseRemoved
	PhaseStopped    = status.PhaseStopped
)

// Status returns the state of the group as this node sees it now.
func (g *Group) Status() Status {
	s, _ := g.statusAndProblems()
	return s
}

// statusAndProblems returns the status, and the problems behind its alerts.
func (g *Group) statusAndProblems() (Status, alerts.Seen) {
	s := g.actors.Status()
	s.Network, s.Group, s.Machine = g.node.cfg.Network, g.cfg.Name, g.machines.String()
	s.Reach, s.Unreachable = g.node.net.OwnAddrs(), g.unreachable()
	s.DHT = g.net.DHT()
	g.names.Fill(&s)
	s.Addrs = p2p.PeerAddrs(s.Reach, g.node.id)
	if err := g.Err(); err != nil {
		s.Error = err.Error()
	}
	for i, m := range s.Members {
		s.Members[i].Addrs = g.node.net.WithRelays(m.Peer, m.Addrs)
		if s.Replica != nil && !m.Connected { // a replica needs only its parent
			s.Members[i].Distant = true
		}
		if m.Connected && !m.Self {
			s.Members[i].RTT = g.node.net.RTT(m.Peer)
		}
	}
	if next := g.succession.Next(); next != nil && s.Detail != "" {
		s.Detail += "; its copy of the next log is " + phaseText(next.Status())
	}
	if len(s.Bonds) == 0 && (s.Replica == nil || s.Log.IsZero() && (len(s.Unreachable) > 0 || !g.knowsPeer())) && (s.Phase == PhaseJoining || s.Phase == PhaseRepairing) {
		s.Detail = strings.TrimPrefix(s.Detail+"; "+g.whyNoBond(s), "; ")
	}
	s.Compared, s.Backups = g.compared.Load(), g.backups.Status()
	s.ClockGap, s.ClockAhead = g.member.State.Doubts(time.Now())
	var seen alerts.Seen
	seen, s.Alerts = alerts.Look(*g.problems.Load(), &s, g.actors.Syncs(0), g.net.Refusals(), time.Now())
	return s, seen
}

// unreachable lists the members and configured peers that this node cannot reach, or
// that refuse it.
func (g *Group) unreachable() []UnreachablePeer {
	out := []UnreachablePeer{}
	for _, r := range g.net.Refusals() {
		if !r.Known {
			continue
		}
		reason := cmp.Or(errors.Unwrap(r.Err), r.Err) // without the peer's id
		out = append(out, UnreachablePeer{Peer: r.Peer, Reason: reason.Error()})
	}
	return append(out, g.net.Unreachable()...)
}

const noPeer = "no peer is configured: name one (Peers, --join), or found the group (Found, --found)"

// whyNoBond prefers the reason of a member or configured peer. Others may refuse for no
// reason.
func (g *Group) whyNoBond(s Status) string {
	if len(s.Unreachable) > 0 {
		first, more := s.Unreachable[0], ""
		if n := len(s.Unreachable) - 1; n > 0 {
			more = fmt.Sprintf(" (and %d more peers)", n)
		}
		return fmt.Sprintf("peer %s: %s%s", first.Peer, first.Reason, more)
	}
	var strangers []string
	for _, r := range g.net.Refusals() {
		strangers = append(strangers, r.Err.Error())
	}
	if len(strangers) > 0 {
		return slices.Min(strangers)
	}
	if s.DHT != nil && len(g.node.dial) == 0 {
		return whyNotFound(s.DHT, g.net.Searched())
	}
	if len(g.node.dial) == 0 && s.Log.IsZero() {
		return noPeer
	}
	for _, c := range g.net.Configured() {
		if c.Peer == "" {
			return strings.TrimSuffix("nobody answers at "+c.Addr+": "+c.Why, ": ")
		}
	}
	return "no peer of the group answers yet"
}

// knowsPeer reports whether the id of a configured peer is known.
func (g *Group) knowsPeer() bool {
	return slices.ContainsFunc(g.net.Configured(), func(c p2p.ConfiguredPeer) bool { return c.Peer != "" })
}

// whyNotFound says why the DHT has led to no member.
func whyNotFound(dht *status.DHT, searched bool) string {
	switch {
	case dht.Error != "":
		return dht.Error
	case !searched:
		return "looking for the group in the DHT"
	case dht.Found > 0:
		return "no node that the DHT names for the group answers"
	}
	return "the DHT names no member: one with the same key, network and group must use this DHT, at an address that others can dial"
}

// Syncs returns the running sync session, if there is one, and then the last 16 that
// ended and had something to fetch, newest first. If cells > 0, each has a map of at
// most that many cells, which is limited to status.MinCells to status.MaxCells. The
// map of an ended session has at most 512 cells.
func (g *Group) Syncs(cells int) []SyncStatus {
	if cells > 0 {
		cells = min(max(cells, status.MinCells), status.MaxCells)
	}
	syncs := slices.Clone(g.actors.Syncs(cells))
	for i := range syncs {
		syncs[i] = g.names.Named(syncs[i])
	}
	return syncs
}

// Peers returns the connected peers, sorted by id, without the replicas that this node feeds.
func (g *Group) Peers() []PeerStatus {
	s, peers := g.actors.Status(), g.node.net.Peers()
	for i := range peers {
		p := &peers[i]
		p.Bonded, p.Role, p.Name = slices.Contains(s.Bonds, p.Peer), "none", g.names.Name(p.Peer)
		if s.Replica != nil && s.Replica.Parent == p.Peer { // a parent that is no member is a feeder
			p.Role = status.RoleReplica
		}
		for _, m := range s.Members {
			if m.Peer == p.Peer {
				p.Role = m.Role.String()
			}
		}
	}
	return peers
}

// Condition is something that Wait waits for.
type Condition func(Status) bool

// Online: the node is a member that has caught up and follows a leader, or a replica that is not stale.
func Online(s Status) bool { return s.Phase == PhaseOnline && s.Leader != "" }

// Loaded: local reads see the group's rows, however old. A replica is loaded if it was current once, and has replayed its
// log since its start, which needs no network. A member is loaded in PhaseOnline.
func Loaded(s Status) bool {
	if s.Replica != nil {
		return s.Replica.Loaded
	}
	return s.Phase == PhaseOnline
}

// Applied: this node has applied index i.
func Applied(i codec.Index) Condition {
	return func(s Status) bool { return s.Applied >= i }
}

// Members: the group has n members, and this node is one of them.
func Members(n int) Condition {
	return func(s Status) bool { return len(s.Members) >= n && s.Phase == PhaseOnline }
}

// Voters: the group has n voters, and this node knows the leader.
func Voters(n int) Condition {
	return func(s Status) bool { return voters(s) >= n && Online(s) }
}

func voters(s Status) (n int) {
	for _, m := range s.Members {
		if m.Role == codec.RoleVoter {
			n++
		}
	}
	return n
}

// A condition is checked after pauses of a sixteenth of the time waited so far, within these limits.
const (
	waitEvery = 20 * time.Millisecond
	waitMost  = time.Second
)

// Wait returns when until holds, with the status in which it did. It fails when
// ctx ends, saying where the node stands, and when the group stops.
func (g *Group) Wait(ctx context.Context, until Condition) (Status, error) {
	for began := time.Now(); ; {
		s := g.Status()
		if until(s) {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return s, fmt.Errorf("stopped waiting for the condition; the group is %s (members: %d, voters: %d, applied: %d): %w",
				phaseText(s), len(s.Members), voters(s), s.Applied, ctx.Err())
		case <-g.done:
			return s, cmp.Or(g.Err(), ErrClosed)
		case <-time.After(min(max(time.Since(began)/16, waitEvery), waitMost)):
		}
	}
}

// phaseText names the phase of a node, and what it waits for.
func phaseText(s Status) string { return strings.TrimSuffix(string(s.Phase)+": "+s.Detail, ": ") }
