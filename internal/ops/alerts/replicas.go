package alerts

import (
	"cmp"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/status"
)

const (
	firstHeadHold = 3 * time.Second // a replica that has just started asks its parent first
	behindHold    = 2 * time.Minute // new and returning replicas catch up first

	// Replicas are behind if at least fewStale are stale, and at least one of staleShare.
	fewStale   = 3
	staleShare = 10
)

// onlyOnMembers has the alerts that a replica never raises. It is connected to its parent only, and follows a recovery by itself.
var onlyOnMembers = []string{
	status.AlertNoQuorum, status.AlertNoLeader, status.AlertMemberDown, status.AlertLogEnded, status.AlertLogDiffers, status.AlertClockGap,
}

// replicaProblems returns the problem of a stale replica. A first catch-up is none.
func replicaProblems(s *status.Status) []problem {
	r := s.Replica
	if r == nil || !r.Stale || s.Error != "" || !r.Loaded && (s.Sync != nil || s.Replay != nil) {
		return nil
	}
	p := problem{id: status.AlertReplicaStale}
	switch {
	case !r.Loaded:
		p.text, p.hold = "this replica has no complete copy yet", r.MaxLag
	case r.Heads == 0:
		p.text, p.hold = "the age of this replica's copy is unknown since its start", firstHeadHold
	default:
		p.text = fmt.Sprintf("the copy of this replica is %v old, and %v are allowed", s.Lag.Round(time.Second), r.MaxLag)
	}
	why := "it has no parent"
	if r.Parent != "" {
		why = "its parent " + names.In(s).Short(r.Parent) + " has nothing newer"
	}
	p.text += " (" + cmp.Or(s.Detail, why) + "): see whether it reaches the servers, and whether they have a leader"
	if len(r.Excluded) > 0 {
		p.text += "; excluded for wrong or withheld data: " + names.In(s).List(r.Excluded)
	}
	return []problem{p}
}

// feedProblems returns the problems of the replicas below a server or a feeder. A replica that is switched off is not among them.
func feedProblems(s *status.Status) (out []problem) {
	f := s.Feed
	if f == nil {
		return nil
	}
	if len(f.Older) > 0 {
		out = append(out, problem{id: status.AlertReplicasUnsigned, text: fmt.Sprintf(
			"replicas get nothing new while the programs of these servers know no replicas: %s; upgrade them", names.In(s).List(f.Older))})
	}
	if f.Full {
		out = append(out, problem{id: status.AlertReplicasFull, text: fmt.Sprintf(
			"this node has refused replicas, because its %d places are taken: start feeders with --role replica --feed 500, or raise --feed here", f.Places)})
	}
	explained := len(f.Older) > 0 || s.NoQuorum != nil || s.Replica != nil && s.Replica.Stale // another alert has the cause
	if f.Stale >= fewStale && f.Stale*staleShare >= f.Replicas && !explained {
		out = append(out, problem{id: status.AlertReplicasBehind, hold: behindHold, text: fmt.Sprintf(
			"%d of the %d replicas below this node are stale: `logmesh replicas` shows them and their parents", f.Stale, f.Replicas)})
	}
	return out
}
