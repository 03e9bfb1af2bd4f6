// Package alerts finds the problems that a person should look at.
package alerts

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// problem is a possible alert: one problem of one peer, or of this node.
type problem struct {
	id, about string
	text      string
	since     time.Time     // zero: since it was first seen
	hold      time.Duration // it becomes an alert when it has lasted this long
}

type key struct{ id, about string }

// Seen has the problems at one moment, and since when each lasts. It is immutable.
type Seen map[key]problemState

type problemState struct {
	since time.Time
	due   bool // it is an alert
	text  string
}

// Look returns the problems of now, and the alerts among them, the most important first.
// A problem that is in before lasts since then.
func Look(before Seen, s *status.Status, syncs []status.SyncStatus, refusals []p2p.Refusal, now time.Time) (Seen, []status.Alert) {
	who := names.In(s)
	problems := slices.Concat(
		ownProblems(s, now), memberProblems(s, refusals, now), stateProblems(s.Compared, who), backupProblems(s.Backups), clockProblems(s),
		syncProblems(cmp.Or(s.Sync, s.LastSync), now), wrongBlockProblems(syncs, who, now), refusalProblems(refusals, who, now),
		replicaProblems(s), feedProblems(s),
	)
	if s.Replica != nil {
		problems = slices.DeleteFunc(problems, func(p problem) bool { return slices.Contains(onlyOnMembers, p.id) })
	}
	return before.next(now, problems)
}

func (a Seen) next(now time.Time, problems []problem) (Seen, []status.Alert) {
	next := make(Seen, len(problems))
	out := []status.Alert{}
	for _, p := range problems {
		p.text = strings.ReplaceAll(p.text, "\n", "; ")
		key := key{p.id, p.about}
		since := cmp.Or(p.since, a[key].since, now)
		due := now.Sub(since) >= p.hold
		next[key] = problemState{since: since, due: due, text: p.text}
		if due {
			out = append(out, status.Alert{ID: p.id, Text: p.text, Since: since})
		}
	}
	order := status.Alerts()
	slices.SortStableFunc(out, func(a, b status.Alert) int {
		return cmp.Compare(slices.Index(order, a.ID), slices.Index(order, b.ID))
	})
	return next, out
}

// Changes returns an event for each alert that only next has, and for each that only a
// has.
func (a Seen) Changes(next Seen) (events []status.Event) {
	for _, key := range slices.SortedFunc(maps.Keys(next), key.compare) {
		if is := next[key]; is.due && !a[key].due {
			events = append(events, status.Event{Type: status.EventAlertRaised, Alert: key.id, Text: is.text})
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(a), key.compare) {
		if was := a[key]; was.due && !next[key].due {
			events = append(events, status.Event{Type: status.EventAlertCleared, Alert: key.id, Text: "over: " + was.text})
		}
	}
	return events
}

func (k key) compare(o key) int {
	return cmp.Or(cmp.Compare(k.id, o.id), cmp.Compare(k.about, o.about))
}
