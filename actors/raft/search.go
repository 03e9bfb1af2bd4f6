package raft

import (
	"errors"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
)

// maxHints bounds how many peers a leaderSearch asks: an answer can name any peer as the
// leader.
const maxHints = 2 * codec.MaxMembers

var errNobody = errors.New("no peer answers")

// leaderSearch sends a request to the leader when this node does not know it. It asks
// one peer after the other. If an answer names the leader, that peer is next.
type leaderSearch struct {
	*actor.Env
	m     codec.Message
	until time.Time
	done  func(codec.Answer, error)

	first      []codec.PeerID // they end the search if they say that they lead
	tried      map[codec.PeerID]bool
	candidates []codec.PeerID
	last       codec.Answer
	err        error
}

// begin asks the peers in first, and then all bonded peers. Within first, the bonded peers
// come before the others: these may be dead, and a dial to one of them takes seconds.
func (s *leaderSearch) begin(first []codec.PeerID) {
	bonds := s.Network.Bonds()
	for _, p := range first {
		if slices.Contains(bonds, p) {
			s.candidates = append(s.candidates, p)
		}
	}
	s.first, s.candidates = first, slices.Concat(s.candidates, first, bonds)
	s.tried = map[codec.PeerID]bool{s.Self: true, "": true}
	s.last, s.err = codec.Answer{Status: codec.CallNotLeader}, errNobody
	s.next()
}

func (s *leaderSearch) next() {
	s.candidates = slices.DeleteFunc(s.candidates, func(p codec.PeerID) bool { return s.tried[p] })
	left := s.until.Sub(s.Sched.Now())
	if len(s.candidates) == 0 || len(s.tried) >= maxHints || left <= 0 {
		if s.last.Status != codec.CallNotLeader || s.last.Leader != "" {
			s.err = nil
		}
		s.done(s.last, s.err)
		return
	}
	peer := s.candidates[0]
	s.tried[peer] = true
	s.Network.Call(peer, s.m, left, func(a codec.Answer, err error) {
		if s.err = err; err == nil {
			if a.Status != codec.CallNotLeader && (a.Status != codec.CallUnavailable || a.Leader == peer && slices.Contains(s.first, peer)) {
				s.done(a, nil)
				return
			}
			if s.last.Status != codec.CallUnavailable { // which only a leader says
				s.last = a
			}
			s.candidates = append([]codec.PeerID{a.Leader}, s.candidates...)
		}
		s.next()
	})
}
