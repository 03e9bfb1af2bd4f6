package catchup

const (
	// precedenceBytes is how much a member must serve in a second for its processors to matter to the catch-up.
	precedenceBytes = 4 << 20
	// precedenceSeconds is the longest time for which a chore waits.
	precedenceSeconds = 10
)

// Precedence lets a chore of a member wait while the member serves a fast catch-up. The chore waits only at the beginning of
// a long one. The zero value is ready.
type Precedence struct {
	served  uint64 // at the last call
	seconds int    // in a row in which the member has served much
}

// Waits reports whether the chore should leave out its present run. Call it once a second, with the bytes that the member has
// served since its start.
func (p *Precedence) Waits(served uint64) bool {
	if served-p.served < precedenceBytes {
		p.seconds = 0
	} else {
		p.seconds++
	}
	p.served = served
	return 0 < p.seconds && p.seconds <= precedenceSeconds
}
