package follower

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

// admissionRetry is about the wait for a leader that has promised to write the admission.
const admissionRetry = time.Second / 2

// enroller asks the leader of a restricted group to admit this replica, when a parent has denied it. That parent may be
// behind, so only the leader's refusal counts.
type enroller struct {
	f       *follower
	backoff replica.Backoff
	running bool // a call or the pause after it
	problem string
}

// need asks for the admission, unless that is under way. denier is the parent that has denied this replica.
func (e *enroller) need(denier codec.PeerID) {
	servers := replica.Servers(e.f.anchor.known())
	if e.running || len(servers) == 0 {
		return
	}
	if e.running = true; !slices.Contains(servers, denier) {
		denier = servers[e.f.dice.IntN(len(servers))]
	}
	e.ask(denier, enrollTries)
}

// enrollTries limits the calls after one denial.
const enrollTries = 8

func (e *enroller) ask(server codec.PeerID, tries int) {
	f := e.f
	f.Network.Call(server, &codec.Enroll{}, actor.RequestTimeout, func(a codec.Answer, err error) {
		f.Post(func() {
			switch {
			case f.anchor.ended:
			case err != nil:
				f.anchor.need() // it may lack the server's address
			case a.Status == codec.CallOK:
				e.problem = ""
				f.child.Hurry(f.Sched.Now())
			case a.Status == codec.CallRefused && f.cfg.Loaded && replica.Final(a, f.Ledger.LogID(), f.store.last()):
				f.Logger.Warn("the leader refuses this replica", "peer", server, "why", a.Reason)
				f.Fail(f.cfg.Revoked(f.store.last(), a.Reason))
			case a.Status == codec.CallRefused: // an operator may still admit it
				e.problem = "the group refuses this replica: " + a.Reason
			case tries == 0:
			case a.Status == codec.CallUnavailable:
				f.After(admissionRetry/2+time.Duration(f.dice.Int64N(int64(admissionRetry))), func() { e.ask(server, tries-1) })
				return
			case slices.Contains(replica.Servers(f.anchor.known()), a.Leader):
				e.ask(a.Leader, tries-1)
				return
			case a.Leader != "":
				f.anchor.need()
			}
			f.After(e.backoff.Wait(f.dice), func() { e.running = false })
		})
	})
}
