package logmesh

import (
	"context"
	"fmt"
	"iter"
	"strconv"
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/follower"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/status"
)

// keptEvents is how many events are kept for those who read later.
const keptEvents = 1024

// journal keeps the last events. The zero value is empty.
type journal struct {
	mu   sync.Mutex
	last uint64            // id
	ring [keptEvents]Event // event n at n % keptEvents
	more chan struct{}     // closed when an event comes; nil: nobody waits
}

// add gives the event its id and time, and keeps it.
func (j *journal) add(e Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.last++
	e.ID, e.Time = j.last, time.Now()
	if e.Session != 0 {
		e.SessionText = strconv.FormatUint(e.Session, 10)
	}
	j.ring[e.ID%keptEvents] = e
	if j.more != nil {
		close(j.more)
		j.more = nil
	}
}

// since implements Group.EventsAfter.
func (j *journal) since(after uint64) (events []Event, more <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	first := max(j.last, keptEvents) - keptEvents + 1 // that is kept
	if after+1 < first || after > j.last {
		events = append(events, Event{ID: first - 1, Time: time.Now(), Type: status.EventGap, Text: "earlier events are not kept any more"})
		after = first - 1
	}
	for n := after + 1; n <= j.last; n++ {
		events = append(events, j.ring[n%keptEvents])
	}
	if j.more == nil {
		j.more = make(chan struct{})
	}
	return events, j.more
}

// EventsAfter returns the events after the one with that id, of the last 1,024, and
// a channel that is closed when there are more. A status.EventGap comes first
// if some of them were dropped, or if there never was an event with that id.
func (g *Group) EventsAfter(id uint64) (events []Event, more <-chan struct{}) {
	return g.events.since(id)
}

// LastEvent is the id of the newest event; 0: there was none.
func (g *Group) LastEvent() uint64 {
	g.events.mu.Lock()
	defer g.events.mu.Unlock()
	return g.events.last
}

// Events yields what has happened after the event with that id (0: from the first
// on), and then what happens, until ctx ends or the group is closed. See
// EventsAfter for what is not kept any more.
func (g *Group) Events(ctx context.Context, after uint64) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for {
			events, more := g.EventsAfter(after)
			for _, e := range events {
				if !yield(e) {
					return
				}
				after = e.ID
			}
			select {
			case <-more:
			case <-ctx.Done():
				return
			case <-g.monitorDone:
				if g.LastEvent() == after {
					return
				}
			}
		}
	}
}

// recordEvents turns news of the actors into events. The actors call it, so it returns at once.
func (g *Group) recordEvents(n any) {
	who := names.Labels(g.names.Name)
	switch n := n.(type) {
	case raft.LeaderIs:
		g.events.add(leaderEvent(n, who))
	case raft.MembersAre:
		for _, e := range memberEvents(n.Before, n.Now, who) {
			g.events.add(e)
		}
	case follower.ParentIs:
		g.events.add(parentEvent(n.Peer, who))
	case follower.LogEnded:
		g.succession.OnNews(n)
	case coordinator.SyncBegan:
		g.events.add(Event{
			Type: status.EventSyncStarted, Session: n.Session,
			Text: fmt.Sprintf("catch-up from block %d to %d: %s", n.From, n.To, n.Why),
		})
	case coordinator.SyncMoved:
		g.events.add(Event{Type: status.EventSyncProgress, Session: n.Status.Session, Text: progress(n.Status)})
	case coordinator.SyncEnded:
		g.events.add(endEvent(n))
	case coordinator.PeerDropped:
		g.events.add(Event{
			Type: status.EventPeerDropped, Session: n.Session, Peer: n.Peer,
			Text: fmt.Sprintf("%s is out of the catch-up: %v", who.Short(n.Peer), n.Err),
		})
	}
	g.wakeMonitor()
}

func leaderEvent(n raft.LeaderIs, who names.Labels) Event {
	e := Event{Type: status.EventLeader, Peer: n.Peer, Term: n.Term, Text: "no leader is known"}
	if n.Peer != "" {
		e.Text = fmt.Sprintf("%s leads in term %d", who.Short(n.Peer), n.Term)
	}
	return e
}

func parentEvent(parent PeerID, who names.Labels) Event {
	if parent == "" {
		return Event{Type: status.EventParent, Text: "this replica follows nobody"}
	}
	return Event{Type: status.EventParent, Peer: parent, Text: "this replica follows " + who.Short(parent)}
}

// memberEvents are the differences of two configurations. The first that is known
// makes none.
func memberEvents(before, now codec.Configuration, who names.Labels) (out []Event) {
	if before.Index == 0 {
		return nil
	}
	add := func(t status.EventType, m codec.Member, format string, args ...any) {
		out = append(out, Event{Type: t, Peer: m.Peer, Index: now.Index, Text: who.Short(m.Peer) + fmt.Sprintf(format, args...)})
	}
	for _, m := range before.Members {
		if _, still := now.Member(m.RaftID); !still {
			add(status.EventMemberRemoved, m, " belongs to the group no more; it was %s", m.Role)
		}
	}
	for _, m := range now.Members {
		switch old, was := before.Member(m.RaftID); {
		case !was:
			add(status.EventMemberJoined, m, " joined as %s", m.Role)
		case old.Role != m.Role:
			add(status.EventRole, m, " is %s now, %s before", m.Role, old.Role)
		}
	}
	return out
}

func progress(s *SyncStatus) string {
	text := fmt.Sprintf("%d of %d blocks, %.1f MB/s", s.Done, s.Needed, s.PerSec/1e6)
	if s.Left >= 0 {
		text += fmt.Sprintf(", %v left", s.Left.Round(time.Second))
	}
	return text
}

func endEvent(n coordinator.SyncEnded) Event {
	s := n.Status
	if n.Err != nil {
		return Event{Type: status.EventSyncFailed, Session: s.Session, Text: fmt.Sprintf("catch-up failed after %d of %d blocks: %v", s.Done, s.Needed, n.Err)}
	}
	return Event{
		Type: status.EventSyncDone, Session: s.Session,
		Text: fmt.Sprintf("caught up: %d blocks, %.1f MB in %v", s.Done, float64(s.Bytes)/1e6, s.Elapsed.Round(time.Millisecond)),
	}
}

const (
	// monitorEvery is the interval at which the phase and the alerts are checked when no event asks for it.
	monitorEvery = 500 * time.Millisecond
	// idleEvery replaces it for a node without a vote, of which there may be hundreds, if its last check found no change.
	idleEvery = 2 * time.Second
	// monitorPause is the shortest time between two checks. It grows by memberPause for each member of a large group,
	// whose status takes longer, up to idleEvery.
	monitorPause = 50 * time.Millisecond
	memberPause  = 10 * time.Millisecond
)

// wakeMonitor makes the monitor check the phase and the alerts now.
func (g *Group) wakeMonitor() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

// monitor turns changes of the phase and of the alerts into events: when something
// happened that may have changed them, and now and then. It looks for the last time
// when the group has been closed.
func (g *Group) monitor() {
	defer close(g.monitorDone)
	last := g.LastEvent()
	for s := g.recordChanges(""); ; s = g.recordChanges(s.Phase) {
		checked, every := time.Now(), monitorEvery
		if g.LastEvent() == last && g.actors.Role() != codec.RoleVoter {
			every = idleEvery
		}
		last = g.LastEvent()
		select {
		case <-time.After(every):
		case <-g.done:
			g.recordChanges(s.Phase)
			return
		case <-g.wake:
			pause := monitorPause + time.Duration(max(0, len(s.Members)-codec.FewMembers))*memberPause
			select { // many changes can come together
			case <-time.After(min(pause, idleEvery) - time.Since(checked)):
			case <-g.done:
			}
		}
	}
}

// recordChanges adds events for the alerts that changed, and for the phase if it is not as
// before. It returns the status. Only monitor calls it.
func (g *Group) recordChanges(before Phase) Status {
	s, next := g.statusAndProblems()
	for _, e := range g.problems.Load().Changes(next) {
		g.events.add(e)
	}
	g.problems.Store(&next)
	g.nameKeeper.See(&s)
	if s.Phase == PhaseOnline && before != PhaseOnline && g.dir() != "" {
		if err := groupdir.DropFormer(g.dir()); err != nil {
			g.node.log.Warn("the directory of a former membership is not deleted", "subsystem", "group", "group", g.cfg.Name, "err", err)
		}
	}
	if s.Phase != before {
		g.events.add(Event{Type: status.EventPhase, Text: "the node is " + phaseText(s)})
	}
	return s
}
