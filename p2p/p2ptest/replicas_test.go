package p2ptest

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p"
)

// parent answers a Follow after its wait, with as many bytes as its index says.
type parent struct {
	p2p.Handler // nil: the other methods are not called
	replicas    atomic.Int64
	bonds       atomic.Int64 // that replicas have made
}

func (*parent) Bonded(codec.PeerID, codec.LogID, bool)       {}
func (*parent) Unbonded(codec.PeerID)                        {}
func (p *parent) ReplicaBonded(codec.PeerID, *codec.Present) { p.replicas.Add(1); p.bonds.Add(1) }
func (p *parent) ReplicaUnbonded(codec.PeerID)               { p.replicas.Add(-1) }

func (*parent) Followed(ctx context.Context, _ codec.PeerID, m *codec.Follow) *codec.Feed {
	select {
	case <-time.After(time.Duration(m.Wait) * time.Millisecond):
	case <-ctx.Done():
	}
	return &codec.Feed{Status: codec.FeedOK, Entries: make([]byte, m.Index)}
}

// fleetNode starts a node at a port of a place. It is a replica unless it has a parent as its handler.
func (w *world) fleetNode(place, at int, l Link, feed *parent, join *site) *site {
	key := make([]byte, p2p.SeedSize)
	binary.BigEndian.PutUint64(key, uint64(1+len(w.nodes)))
	cfg := p2p.Config{
		Key: key, Network: "test", Replica: feed == nil, Logger: slog.New(slog.DiscardHandler), QUIC: w.net.Options(l),
		Listen: []string{fmt.Sprintf("/ip4/%s/udp/%d/quic-v1", address(place), at)},
	}
	if join != nil {
		cfg.Peers = join.net.Addrs()
	}
	n, err := p2p.New(w.t.Context(), cfg)
	require.NoError(w.t, err)
	s := &site{place: place, net: n}
	w.nodes = append(w.nodes, s)
	group := p2p.GroupConfig{
		Name: "main", Key: make([]byte, p2p.GroupKeySize), Handler: feed,
		Log: func() codec.LogID { return codec.LogID{1} }, Role: func() codec.Role { return codec.RoleVoter },
	}
	if feed != nil {
		group.Feed = feed
	}
	s.group, err = n.OpenGroup(group)
	require.NoError(w.t, err)
	return s
}

func (s *site) follow(ctx context.Context, parent *site, size codec.Index, wait time.Duration) error {
	_, err := s.group.Follow(ctx, parent.net.ID(), &codec.Follow{Ask: codec.AskEntries, Index: size, Wait: uint32(wait.Milliseconds())}, wait+5*time.Second)
	return err
}

// Many more replicas than an address may have connections start at once behind one. A member behind it still gets its bond.
func TestReplicasShareAnAddress(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const count = 200
		feed := &parent{}
		server := w.fleetNode(0, port, w.link, feed, nil)
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		defer all.Wait()
		defer cancel()
		for i := range count {
			r := w.fleetNode(1, port+i, w.link, nil, server)
			all.Go(func() {
				for ctx.Err() == nil {
					if r.follow(ctx, server, 0, 30*time.Second) != nil {
						time.Sleep(time.Second + rand.N(time.Second)) // in a bubble
					}
				}
			})
		}
		time.Sleep(8 * time.Second) // in a bubble; the rate of new connections would admit 128
		require.EqualValues(t, count, feed.replicas.Load())
		member := w.fleetNode(1, port+count, w.link, &parent{}, server)
		time.Sleep(2 * time.Minute) // in a bubble; the connection manager has had its turn
		require.Equal(t, []codec.PeerID{member.net.ID()}, server.group.Bonds())
		require.Len(t, server.net.Peers(), 1)
		require.EqualValues(t, count, feed.bonds.Load())
		require.EqualValues(t, count, feed.replicas.Load())
	})
}

func TestUnusedConnectionsOfReplicasEnd(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		feed := &parent{}
		server := w.fleetNode(0, port, w.link, feed, nil)
		r := w.fleetNode(1, port, w.link, nil, server)
		time.Sleep(time.Minute) // in a bubble
		require.Empty(t, r.net.Peers(), "it dials only for a request")
		for range 5 {
			require.NoError(t, r.follow(t.Context(), server, 0, 30*time.Second))
			time.Sleep(9 * time.Second) // in a bubble
		}
		require.EqualValues(t, 1, feed.bonds.Load())
		require.Len(t, r.net.Peers(), 1)
		time.Sleep(2 * time.Second) // in a bubble
		require.Empty(t, r.net.Peers())
		require.Zero(t, feed.replicas.Load())

		// The server ends the connection of a replica that keeps it without asking anything.
		require.NoError(t, r.follow(t.Context(), server, 0, 0))
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		for range 11 {
			time.Sleep(5 * time.Second)                               // in a bubble
			_, _ = r.group.Call(gone, server.net.ID(), &codec.Keys{}) // it uses the bond, and sends nothing
		}
		require.EqualValues(t, 1, feed.replicas.Load())
		time.Sleep(6 * time.Second) // in a bubble
		require.Zero(t, feed.replicas.Load())
	})
}

// Patience is for the first byte. An answer may take much longer, and a silent parent may not.
func TestFollowOnASlowLink(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		feed := &parent{}
		server := w.fleetNode(0, port, w.link, feed, nil)
		r := w.fleetNode(1, port, Link{Up: 128_000, Down: 128_000}, nil, server)
		w.net.Move(1, 2*time.Second)
		began := time.Now()
		require.NoError(t, r.follow(t.Context(), server, codec.MaxFeedBytes, 0))
		require.Greater(t, time.Since(began), time.Minute)
		require.NoError(t, r.follow(t.Context(), server, 0, 0))
		require.EqualValues(t, 1, feed.bonds.Load())

		w.net.Cut(1)
		began = time.Now()
		require.ErrorIs(t, r.follow(t.Context(), server, 0, 0), os.ErrDeadlineExceeded)
		require.Equal(t, 5*time.Second, time.Since(began))
		w.net.Mend()
		require.NoError(t, r.follow(t.Context(), server, 0, 0))
		require.EqualValues(t, 1, feed.replicas.Load())
		require.Equal(t, 1, server.net.Counts().Conns["inbound"], "the dead connection is closed")
	})
}

// Calls that time out one after the other do not keep a dead connection.
func TestReplicaNoticesADeadConnection(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		server := w.fleetNode(0, port, w.link, &parent{}, nil)
		r := w.fleetNode(1, port, w.link, nil, server)
		calls := func() (err error) { // for less than QUIC's own timeout
			for range 10 {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				_, err = r.group.Call(ctx, server.net.ID(), &codec.Keys{})
				<-ctx.Done()
				cancel()
			}
			return err
		}
		require.NoError(t, calls())
		require.True(t, r.group.Alive(server.net.ID()))
		w.net.Cut(0)
		require.Error(t, calls())
		require.False(t, r.group.Alive(server.net.ID()))
	})
}
