package raft

import "time"

const (
	duplicateTime = 5 * time.Second // without a leader that counts this node: then this process stops
	proofTime     = 8 * time.Second // lifetime of a proof; members are asked again sooner
)

// duplicate decides what this process does while another one runs with its identity. The process that no leader counts
// neither votes nor leads, and stops after duplicateTime.
type duplicate struct {
	proofAt time.Time // of the last proof
	since   time.Time // since when there is proof without a leader that counts this node; zero: there is none
}

// proved takes a proof, and reports whether this process has to stop.
func (d *duplicate) proved(now time.Time, counted bool) (stop bool) {
	d.proofAt = now
	switch {
	case counted:
		d.since = time.Time{}
	case d.since.IsZero():
		d.since = now
	default:
		return now.Sub(d.since) >= duplicateTime
	}
	return false
}

// tick ends the suspension if a leader counts this node, or if the other process seems to have stopped.
func (d *duplicate) tick(now time.Time, counted bool) {
	if counted || now.Sub(d.proofAt) > proofTime {
		d.since = time.Time{}
	}
}

// suspends reports whether this process must neither vote nor lead.
func (d *duplicate) suspends() bool { return !d.since.IsZero() }
