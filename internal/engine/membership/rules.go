// Package membership decides who may do what in a group: who may send a request, join, return or stay. A new rule about
// rights belongs here.
//
//	rights.go    the right that each message needs
//	invitees.go  the peers that are no members, but may join
//	proofs.go    the invitations that peers have presented
//	replicas.go  the rights of replicas, and their admission in batches
//	admit.go     the admission of a member, and the restriction of a group
//	return.go    members that are away or leave, and their permission to return
//	versions.go  which members understand a restricted group
//
// The package is pure. Each decision takes the Facts of the moment and reads the rows. It returns an answer, a Write, or a
// member to remove. The Raft actor carries that out. Two other packages have a part in rights. Package access has the layout of
// the rows. Package consensus makes the entries that change the configuration, and refuses those that would cost the quorum.
//
// Invariants:
//   - At most one Write is under way. A rule that needs another one waits: it answers codec.CallUnavailable, and the
//     sender repeats its request.
//   - A rule that admits or excludes a node runs only on a leader whose rows have all that earlier leaders committed.
//   - A row is written before the change of the configuration that relies on it.
package membership

import (
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Facts is what the rules know of the group at one moment.
type Facts struct {
	Now    time.Time           // by this node's clock
	RaftID codec.RaftID        // of this node
	Config codec.Configuration // that Raft has applied
	Rights codec.Configuration // see Rights

	Member  bool // the configuration has listed this node since its start
	Leads   bool
	Current bool // this node leads, and its rows have all that earlier leaders committed

	Raft    Raft
	Version func(codec.PeerID) uint64 // of the protocol on the bond with a peer; 0: there is no bond
}

// Raft has the questions that the rules ask a *consensus.Core. These methods do not change the core.
type Raft interface {
	LeaderPeer() codec.PeerID
	Absent(ephemeral func(codec.RaftID) bool) (absent codec.Member, why string, ok bool)
	Leaving(codec.RaftID) bool
	FormerPeer(codec.RaftID) codec.PeerID
}

// Write is a request for the group's rows; nil: none. Send it to the leader like a client's request, and call
// Rules.WriteEnded when it has an outcome or was given up.
type Write []byte

// Rules has the rules of one node. One goroutine at a time may use them.
type Rules struct {
	// Procedures has the least right of the callers of each procedure in this node's program. Set it before the first request.
	Procedures map[string]codec.Right

	self      codec.PeerID
	ephemeral bool // this node does not return after its end
	invitees  *Invitees
	state     *state.State

	writing      bool                    // a Write is under way
	returnsAfter time.Time               // see operatorPriority
	ephemeralAt  time.Time               // when stateEphemeral reads the row again
	versionsAt   time.Time               // when recordVersions looks again
	versions     map[codec.RaftID]uint64 // see lastVersion
	waiting      waiting
	readers      readerLimits
}

// NewRules returns the rules of a node. ephemeral says that the node does not return after its end.
func NewRules(self codec.PeerID, ephemeral bool, invitees *Invitees) *Rules {
	return &Rules{
		self: self, ephemeral: ephemeral, invitees: invitees, state: invitees.state,
		versions: map[codec.RaftID]uint64{}, waiting: waiting{has: map[codec.PeerID]bool{}},
	}
}

// Ask decides on the request of a peer, or of this node. If the status of the answer is 0, the request may go on to Raft
// or to its execution.
func (r *Rules) Ask(f *Facts, peer codec.PeerID, request codec.Message) (codec.Answer, Write) {
	if a := r.checkRight(f, peer, request); a.Status != 0 {
		return a, nil
	}
	switch q := request.(type) {
	case *codec.Return:
		return r.mayReturn(f, peer, q.RaftID), nil
	case *codec.Enroll:
		return r.enroll(f, peer)
	case *codec.Invoke:
		if f.Leads && f.Rights.RightOf(peer) == 0 { // an invitation alone would give a caller without a name, under any number of peer ids
			if _, admitted := r.invitees.Replica(f.Now, peer); !admitted {
				return wait("it has not joined yet"), nil
			}
		}
		return r.readers.check(f, r.Procedures, peer, q), nil
	case *codec.Restrict:
		return r.prepareRestrict(f)
	case *codec.Leave:
		return r.prepareLeave(f, peer, q.RaftID)
	case *codec.Remove, *codec.SetRight, *codec.Revoke:
		return r.prepareExclusion(f, peer, q)
	}
	return codec.Answer{}, nil
}

// Upkeep returns a Write if a row about the members is out of date, or if replicas wait for their rows. Call it at each tick.
func (r *Rules) Upkeep(f *Facts) Write {
	if w := r.stateEphemeral(f); w != nil {
		return w
	}
	if w := r.enrollWaiting(f); w != nil {
		return w
	}
	return r.recordVersions(f)
}

// Writing reports whether a Write is under way. Give it up when the leader changes: an operator may decide otherwise under
// the next one.
func (r *Rules) Writing() bool { return r.writing }

// WriteEnded allows the next Write.
func (r *Rules) WriteEnded() { r.writing = false }

// canWrite reports whether this node may write on the strength of what its rows say.
func (r *Rules) canWrite(f *Facts) bool { return f.Current && !r.writing }

// write returns the request with the writes of do. The leader refuses it if a row that do has read changes before. It is
// nil while the state is being closed.
func (r *Rules) write(f *Facts, do func(*state.Tx)) Write {
	request, err := r.state.Request(f.Now, do)
	if err != nil {
		return nil
	}
	r.writing = true
	return request
}

// read calls do with the rows. It reports whether they could be read. Others report why not.
func (r *Rules) read(f *Facts, do func(*state.Tx)) bool { return r.invitees.read(f.Now, do) == nil }

func (r *Rules) log() codec.LogID { return r.invitees.log() }

// wait returns the answer that makes the sender repeat its request.
func wait(why string) codec.Answer { return codec.Answer{Status: codec.CallUnavailable, Reason: why} }

func refuse(why string) codec.Answer { return codec.Answer{Status: codec.CallRefused, Reason: why} }

func notLeader(f *Facts) codec.Answer {
	return codec.Answer{Status: codec.CallNotLeader, Leader: f.Raft.LeaderPeer()}
}
