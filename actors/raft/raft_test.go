package raft

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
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
