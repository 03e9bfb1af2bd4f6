package actor

import (
	"fmt"
	"log/slog"
	"time"
)

const (
	// A repair that has failed is tried again after a backoff, which doubles within these limits.
	leastBackoff = 10 * time.Second
	mostBackoff  = time.Hour
	// slowRepair is how long a repair may take before a person is told.
	slowRepair = 5 * time.Minute
)

// DamageCounts is about the damage of the log, or of the rows, that a running node has found.
type DamageCounts struct {
	Found    uint64
	Repaired uint64
	since    time.Time // when the present damage was found
	obstacle string    // why it is not repaired; empty: no repair has failed
}

// Problem returns what a person must do about the damage of a part, or "".
func (d DamageCounts) Problem(part string, now time.Time) string {
	switch {
	case d.obstacle != "":
		return fmt.Sprintf("this node's %s is damaged, and is not repaired: %s", part, d.obstacle)
	case d.Found > d.Repaired && now.Sub(d.since) >= slowRepair:
		return fmt.Sprintf("this node's %s is damaged, and its repair has taken more than %v: see whether a majority of the other voters runs", part, slowRepair)
	case d.Repaired > 1:
		return fmt.Sprintf("this node's %s was damaged and repaired %d times since the start: replace the disk", part, d.Repaired)
	}
	return ""
}

// Repair has what the repairs of the log and of the rows have in common: when one begins, and what it reports.
type Repair struct {
	Sched  Scheduler
	Logger *slog.Logger
	Part   string // "log" or "state"
	Counts *Counter[DamageCounts]

	found   bool // there is damage, and it was reported
	running bool
	backoff time.Duration
	next    time.Time
}

// Begin reports whether a repair of damage should begin now. Then Repaired or Failed has to follow.
func (a *Repair) Begin(damage error) bool {
	now := a.Sched.Now()
	if damage == nil || a.running || now.Before(a.next) {
		return false
	}
	if !a.found {
		a.Logger.Warn("the "+a.Part+" is damaged; repairing it while the node runs", "err", damage.Error()) // the text alone: Pebble adds a stack
		a.Counts.Add(func(d *DamageCounts) { d.Found, d.since = d.Found+1, now })
	}
	a.found, a.running = true, true
	return true
}

// Repaired reports that the damage is gone.
func (a *Repair) Repaired() {
	a.found, a.running, a.backoff, a.next = false, false, 0, time.Time{}
	a.Logger.Info("the " + a.Part + " is repaired")
	a.Counts.Add(func(d *DamageCounts) { d.Repaired, d.obstacle = d.Found, "" })
}

// Failed reports why the damage stays. The error says what a person can do.
func (a *Repair) Failed(err error) {
	a.backoff = min(max(2*a.backoff, leastBackoff), mostBackoff)
	a.running, a.next = false, a.Sched.Now().Add(a.backoff)
	a.Logger.Error("the damaged "+a.Part+" is not repaired; it is tried again", "err", err.Error(), "seconds", a.backoff.Seconds())
	a.Counts.Add(func(d *DamageCounts) { d.obstacle = err.Error() })
}
