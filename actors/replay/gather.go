package replay

import "time"

// gatherTime is how long entries of a catch-up wait for further ones.
const gatherTime = 150 * time.Millisecond

// gather holds entries of a catch-up back until they fill a chunk. The rows of a chunk become a table at once. Those of
// fewer entries go through the database's memory, which takes several times as long.
type gather struct {
	replay *replayer
	more   bool   // the catch-up will send further entries
	stop   func() // stops the timer; nil: no entries wait
}

// hold returns false if replay should apply the entries that it has. Otherwise it lets replay continue after gatherTime.
func (g *gather) hold() bool {
	r := g.replay
	if leads := r.execution.executor.Term() != 0; !g.more || leads || r.shared.Queued() >= min(replayChunk, r.shared.credit.limit/2) {
		if g.stop != nil {
			g.stop()
			g.stop = nil
		}
		return false
	}
	if g.stop == nil {
		g.stop = r.After(gatherTime, func() {
			g.more, g.stop = false, nil
			r.continueReplay()
		})
	}
	return true
}
