// Package saver has the actor that waits for the disk in place of the Raft actor, which handles the next messages meanwhile.
// It has one Save at a time. A failed write stops the group.
package saver

import (
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

type (
	// Save asks the saver to write a Ready.
	Save struct {
		Ready *consensus.Ready
		Reply *actor.Address // gets Saved
	}
	// Saved says that the Ready is durable.
	Saved struct{}
)

// Start starts the saver at an address.
func Start(at *actor.Address, env actor.Env) {
	s := &saver{env}
	s.Spawn(at, "saver", s, env.Fail)
}

type saver struct{ actor.Env }

func (s *saver) Receive(m any) {
	q, ok := m.(Save)
	if !ok {
		return
	}
	if err := q.Ready.Write(s.Ledger); err != nil {
		s.Fail(err)
		return
	}
	q.Reply.Send(Saved{})
}
