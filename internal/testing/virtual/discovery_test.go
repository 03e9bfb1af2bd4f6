package virtual

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/p2p/p2ptest"
)

// Nodes that know one peer, which takes no part in their group, find each other by the
// announcements that it relays. With -long they are 50.
func TestOnePeerRelaysAll(t *testing.T) {
	nodes := 12
	if *long {
		nodes = 50
	}
	synctest.Test(t, func(t *testing.T) {
		net := p2ptest.New(50 * time.Millisecond)
		defer net.Close()
		open := func(place int, peers ...string) *p2p.Net {
			m := newMember(t, place, p2ptest.Link{Up: fast, Down: fast})
			cfg := p2p.Config{Key: m.seed, Network: "local", Peers: peers, Logger: logger}
			net.Connect(&cfg, place, m.link)
			n, err := p2p.New(t.Context(), cfg)
			require.NoError(t, err)
			return n
		}
		relay := open(0)
		defer relay.Close() //nolint:errcheck // it is not what is tried
		began := time.Now()
		groups := make([]*p2p.Group, nodes)
		for i := range groups {
			n := open(i+1, relay.Addrs()...)
			defer n.Close() //nolint:errcheck // as above
			g, err := n.OpenGroup(p2p.GroupConfig{
				Name: "main", Key: groupKey, Machine: "none/1", Handler: idle{},
				Log:  func() codec.LogID { return codec.LogID{1} },
				Role: func() codec.Role { return codec.RoleVoter },
			})
			require.NoError(t, err)
			groups[i] = g
		}
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for bonds := 0; bonds < nodes*(nodes-1); {
			<-tick.C
			bonds = 0
			for _, g := range groups {
				bonds += len(g.Bonds())
			}
			require.Less(t, time.Since(began), 5*time.Second, "%d of %d bonds", bonds, nodes*(nodes-1))
		}
		t.Logf("%d nodes have found each other after %v", nodes, time.Since(began))
	})
}

// idle is a handler that answers nothing.
type idle struct{}

func (idle) Bonded(codec.PeerID, codec.LogID, bool)                           {}
func (idle) Unbonded(codec.PeerID)                                            {}
func (idle) Refused(codec.PeerID, error)                                      {}
func (idle) AvailabilityAsked(codec.AvailabilityRequest)                      {}
func (idle) AvailabilityReplied(codec.PeerID, codec.AvailabilityReply)        {}
func (idle) ServeSync(codec.PeerID, p2p.Stream)                               {}
func (idle) RaftAnswered(codec.PeerID, codec.Message)                         {}
func (idle) Called(context.Context, codec.PeerID, codec.Message) codec.Answer { return codec.Answer{} }

func (idle) RaftArriving(codec.PeerID, codec.RaftOpen) {}

func (idle) RaftReceived(codec.PeerID, codec.RaftOpen, codec.Message) []codec.Message {
	return nil
}
