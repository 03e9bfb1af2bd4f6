package actors

import (
	"errors"
	"fmt"
	"sync"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

var errNoRows = errors.New("this node does not take part in the group")

// guests are the peers that may join a restricted group. Any goroutine may use them.
type guests struct {
	// set once
	group  codec.GroupID
	ledger Ledger
	state  *state.State
	sched  Scheduler

	mu        sync.Mutex
	presented map[codec.PeerID]*codec.Present // an entry lasts as long as the bond
}

// present takes notice of a peer's invitation. It returns why the peer may not join, or an empty string.
func (g *guests) present(peer codec.PeerID, m *codec.Present) (refusal string) {
	g.mu.Lock()
	g.presented[peer] = m
	g.mu.Unlock()
	return g.entry(peer).refusal
}

// denied returns an error if a peer may not send a message of a type. A peer that may join may read, so that it can catch up
// before.
func (g *guests) denied(config codec.Configuration, peer codec.PeerID, t codec.FrameType) error {
	need := needs[t]
	if need == 0 || !config.Restricted {
		return nil
	}
	has := g.rightOf(config, peer)
	if has < need {
		return &DeniedError{Peer: peer, Has: has, Need: need}
	}
	return nil
}

func (g *guests) rightOf(config codec.Configuration, peer codec.PeerID) codec.Right {
	right := config.RightOf(peer)
	if right == 0 && g.entry(peer).refusal == "" {
		return codec.RightRead
	}
	return right
}

func (g *guests) forget(peer codec.PeerID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.presented, peer)
}

// entry is how a peer that is no member may join a restricted group.
type entry struct {
	refusal string // empty: it may join
	grant   codec.Grant
	admit   func(*state.Tx) // not nil: this has to be written before the peer joins. It calls enter again
}

// entry returns how a peer may join, according to this node's rows.
func (g *guests) entry(peer codec.PeerID) (e entry) {
	if err := g.rows(func(tx *state.Tx) { e = g.enter(tx, peer) }); err != nil {
		return entry{refusal: err.Error()}
	}
	return e
}

func (g *guests) enter(tx *state.Tx, peer codec.PeerID) (e entry) {
	g.mu.Lock()
	m := g.presented[peer]
	g.mu.Unlock()
	i, invited := access.Presented(tx, g.ledger.LogID(), g.group, peer, m)
	grant, admitted := i.Admitted(tx, peer)
	returning, joins, returns := access.Returning(tx, g.ledger.LogID(), peer)
	switch {
	case invited && admitted:
		e.grant = grant
	case invited && !i.Full(tx):
		e.admit = func(tx *state.Tx) {
			i.Admit(tx, peer, m.Ephemeral)
			access.KeepOut(tx, peer) // the right of an earlier membership must not outlast this one
			access.Record(tx, peer, "", fmt.Sprintf("joins by the invitation %s, with the right to %v", i.Name, i.Right))
		}
	case returns:
		e.grant = returning
		if !joins {
			e.admit = func(tx *state.Tx) {
				access.BeginReturn(tx, g.ledger.LogID(), peer)
				access.Record(tx, peer, "", fmt.Sprintf("returns, with the right to %v", returning.Right))
			}
		}
	case invited:
		e.refusal = fmt.Sprintf("the invitation %s has admitted as many nodes as it may, %d", i.Name, i.Nodes)
	case i.Name != "" && i.Log != g.ledger.LogID():
		e.refusal = fmt.Sprintf("the invitation %s has ended with a restore or a recovery; %s", i.Name, notInvited(peer))
	default:
		e.refusal = notInvited(peer)
	}
	if e.grant.Ended(tx.Now) {
		return entry{refusal: fmt.Sprintf("the right of %s has ended: an operator can make another ticket with `logmesh ticket --right read`", peer.Short())}
	}
	return e
}

// notInvited is the reason for which a restricted group refuses a node.
func notInvited(peer codec.PeerID) string {
	return fmt.Sprintf("the group is restricted, and %s has no valid invitation: an operator can make a ticket with `logmesh ticket --right read`, or `--right operate` for a voter", peer.Short())
}

// rows calls f with the rows of this node.
func (g *guests) rows(f func(*state.Tx)) error {
	if g.state == nil {
		return errNoRows
	}
	view, err := g.state.View()
	if err != nil {
		return err
	}
	defer view.Close()
	return state.Protect(func() error {
		tx := state.NewTx(view, nil, true)
		tx.Now = g.state.Latest(g.sched.Now())
		f(tx)
		return nil
	})
}
