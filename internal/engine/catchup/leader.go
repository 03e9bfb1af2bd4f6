package catchup

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// writes follows the leader's commit index, to tell whether the group writes.
type writes struct {
	committed codec.Index   // in the leader's last offer; 0: none
	until     time.Duration // the group counts as writing until then
	idle      bool          // as of that offer
}

// offered takes the commit index in an offer of the leader. The group counts as idle until two offers differ.
func (w *writes) offered(now time.Duration, committed codec.Index) {
	if w.committed != 0 && committed > w.committed {
		w.until = now + quietTime
	}
	w.committed, w.idle = max(w.committed, committed), now >= w.until
}

// spares reports whether x is the leader, and should send less than the others. A far leader has a link of its own that
// limits it, and nothing else needs that link while the group is idle.
func (p *Plan) spares(x *peer) bool { return x.id == p.leader && (x.far == 0 || !p.writes.idle) }

// spared reports whether the plan spares x, and two other peers are sending.
func (p *Plan) spared(x *peer) bool {
	if !p.spares(x) {
		return false
	}
	others := 0
	for _, y := range p.peers {
		if y != x && y.flying() && !p.silent(y) {
			others++
		}
	}
	return others >= 2
}
