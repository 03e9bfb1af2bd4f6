package raft

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	restEvery = time.Minute // interval of an unchanged Progress from or to an observer
	restAfter = 2           // repetitions of such a Progress before that interval applies
)

// resting spares the link of an observer the reports that have no news. It has the last report to each peer.
type resting map[codec.PeerID]told

type told struct {
	report  codec.Progress
	leader  codec.PeerID
	repeats int // of report and leader
	at      time.Time
}

// next decides whether a report to a peer is due, and whether it is one without news. It records one that is due.
// A node without a leader does not rest: the answer to a report may tell it that it was removed.
func (r resting) next(peer codec.PeerID, report codec.Progress, leader codec.PeerID, now time.Time) (due, rests bool) {
	t := r[peer]
	switch {
	case t.report != report || t.leader != leader || leader == "":
		t = told{report: report, leader: leader}
	case t.repeats >= restAfter && now.Sub(t.at) < restEvery:
		return false, true
	default:
		t.repeats++
	}
	t.at = now
	r[peer] = t
	return true, t.repeats >= restAfter
}

// bondChanged makes the next reports to a peer due: it may have restarted.
func (r resting) bondChanged(peer codec.PeerID) { delete(r, peer) }
