package raft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
)

// callOrder is a network that records who is called. Nobody answers.
type callOrder struct {
	actor.Port
	bonds, called []codec.PeerID
}

func (o *callOrder) Bonds() []codec.PeerID { return o.bonds }

func (o *callOrder) Call(to codec.PeerID, _ codec.Message, _ time.Duration, done func(codec.Answer, error)) func() {
	o.called = append(o.called, to)
	done(codec.Answer{}, errNobody)
	return func() {}
}

// After a recovery, a joiner knows the dead voters from the log. It must not dial them before
// it asks the connected members.
func TestLeaderSearchAsksBondedPeersFirst(t *testing.T) {
	o := &callOrder{bonds: []codec.PeerID{"stranger", "member"}}
	env := &actor.Env{Self: "self", Network: o, Sched: actor.Goroutines(nil)}
	s := &leaderSearch{Env: env, until: time.Now().Add(time.Minute), done: func(codec.Answer, error) {}}
	s.begin([]codec.PeerID{"", "dead1", "dead2", "member"})
	require.Equal(t, []codec.PeerID{"member", "dead1", "dead2", "stranger"}, o.called)
}
