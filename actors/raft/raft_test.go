package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// voters returns a configuration of voters whose raft ids count from 1.
func voters(peers ...codec.PeerID) codec.Configuration {
	return actortest.VotersAnswer(peers...).Config
}

// newBase returns the base of a node with an empty ledger, without Raft. It runs in a bubble.
func newBase(t *testing.T, net *actortest.Network) *base {
	return &base{Env: actortest.NewEnv(t, actortest.OpenLedger(t, actortest.Self), net)}
}

// newFollower returns the base of a node that runs Raft on a log whose only member is the voter "founder", with raft id 7.
func newFollower(t *testing.T, net *actortest.Network) *base {
	b := newBase(t, net)
	l := b.Ledger.(*ledger.Ledger)
	require.NoError(t, l.Release(0, actortest.NewLog(t, 1, 100, "a").Blocks))
	_, err := l.AdoptHead()
	require.NoError(t, err)
	b.core, err = consensus.Open(consensus.Config{ID: l.RaftID(), Log: l})
	require.NoError(t, err)
	return b
}
