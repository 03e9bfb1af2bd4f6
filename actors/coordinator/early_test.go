package coordinator

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
)

// A new node fetches from its only far peer while it dials the other voters. It stores the blocks only if they confirm them.
func TestEarlyFetch(t *testing.T) {
	log, other := actortest.NewLog(t, 9, 1000, "a"), actortest.NewLog(t, 9, 1000, "b")
	for name, c := range map[string]struct {
		trip         time.Duration
		log          *actortest.Log // of the first peer
		head         int
		early, later int // blocks that it serves alone, and that all serve afterwards
	}{
		"far":         {time.Second, log, 9, 9, 0},
		"near":        {time.Millisecond, log, 9, 0, 9},
		"behind":      {time.Second, log, 5, 5, 4},
		"another log": {time.Second, other, 9, 9, 9},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				peers := actortest.Peers(log, 3, 9)
				peers[0].Log, peers[0].Head = c.log, c.head
				x := newSyncer(t, peers...)
				x.net.Trip, x.net.OnBroadcast = c.trip, nil
				x.net.SetBonds(peers[0].ID)
				served := func() (sum int) {
					for _, p := range peers {
						sum += p.Get(func(p *actortest.Peer) int { return p.Served })
					}
					return sum
				}
				x.want(Want{Why: "test"})
				answered, _ := x.done(3 * time.Second)
				require.False(t, answered)
				require.Equal(t, c.early, served())
				require.Zero(t, x.ledger.Head().Blocks)

				if c.log != log {
					peers[0].Set(func(p *actortest.Peer) { p.Mute = true })
				}
				x.net.SetBonds(peers[0].ID, peers[1].ID, peers[2].ID)
				x.Send(actor.BondUp{Peer: peers[1].ID})
				x.Send(actor.BondUp{Peer: peers[2].ID})
				answered, err := x.done(time.Minute)
				require.True(t, answered)
				require.NoError(t, err)
				require.Equal(t, strings.Count(x.logs.String(), "catch-up begins"), strings.Count(x.logs.String(), "catch-up done"))
				if blocks := int(x.ledger.Head().Blocks); c.head == 9 {
					require.Equal(t, c.later, served()-c.early)
					x.requireHas(log, 9)
				} else { // Raft may ship the rest
					require.GreaterOrEqual(t, blocks, c.head)
					require.Equal(t, blocks, served())
					x.requireHas(log, blocks)
				}
			})
		})
	}
}
