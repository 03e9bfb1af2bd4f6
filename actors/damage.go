package actors

import (
	"fmt"
	"log/slog"
	"time"
)

const (
	// A repair that has failed is tried again after a pause, which doubles within these limits.
	leastMendPause = 10 * time.Second
	mostMendPause  = time.Hour
	// mendPatience is how long a repair may take before a person is told.
	mendPatience = 5 * time.Minute
)

// DamageCounts is about the damage of the log, or of the rows, that a running node has found.
type DamageCounts struct {
	Found    uint64
	Repaired uint64
	since    time.Time // when the present damage was found
	obstacle string    // why it is not repaired; empty: no repair has failed
}

// problem returns what a person must do about the damage of a part, or "".
func (d *DamageCounts) problem(part string, now time.Time) string {
	switch {
	case d.obstacle != "":
		return fmt.Sprintf("this node's %s is damaged, and is not repaired: %s", part, d.obstacle)
	case d.Found > d.Repaired && now.Sub(d.since) >= mendPatience:
		return fmt.Sprintf("this node's %s is damaged, and its repair has taken more than %v: see whether a majority of the other voters runs", part, mendPatience)
	case d.Repaired > 1:
		return fmt.Sprintf("this node's %s was damaged and repaired %d times since the start: replace the disk", part, d.Repaired)
	}
	return ""
}

// attempts has what the repairs of the log and of the rows have in common: when one begins, and what it reports.
type attempts struct {
	env    *env
	log    *slog.Logger
	part   string
	counts func(*Counts) *DamageCounts

	found   bool // there is damage, and it was reported
	running bool
	pause   time.Duration
	next    time.Time
}

// begin reports whether a repair of damage should begin now. Then repaired or failed has to follow.
func (a *attempts) begin(damage error) bool {
	now := a.env.sched.Now()
	if damage == nil || a.running || now.Before(a.next) {
		return false
	}
	if !a.found {
		a.log.Warn("the "+a.part+" is damaged; repairing it while the node runs", "err", damage.Error()) // the text alone: Pebble adds a stack
		a.report(func(d *DamageCounts) { d.Found, d.since = d.Found+1, now })
	}
	a.found, a.running = true, true
	return true
}

func (a *attempts) repaired() {
	a.found, a.running, a.pause, a.next = false, false, 0, time.Time{}
	a.log.Info("the " + a.part + " is repaired")
	a.report(func(d *DamageCounts) { d.Repaired, d.obstacle = d.Found, "" })
}

// failed reports why the damage stays. The error says what a person can do.
func (a *attempts) failed(err error) {
	a.pause = min(max(2*a.pause, leastMendPause), mostMendPause)
	a.running, a.next = false, a.env.sched.Now().Add(a.pause)
	a.log.Error("the damaged "+a.part+" is not repaired; it is tried again", "err", err.Error(), "seconds", a.pause.Seconds())
	a.report(func(d *DamageCounts) { d.obstacle = err.Error() })
}

func (a *attempts) report(change func(*DamageCounts)) {
	a.env.counters.add(func(c *Counts) { change(a.counts(c)) })
}

// ScrubRead counts bytes that the scrub has read.
func (g *Group) ScrubRead(bytes int) {
	g.counters.add(func(c *Counts) { c.ScrubBytes += uint64(bytes) })
}

// ScrubEnded counts a whole pass of the scrub.
func (g *Group) ScrubEnded() { g.counters.add(func(c *Counts) { c.Scrubs++ }) }
