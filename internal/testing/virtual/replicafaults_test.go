package virtual

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
)

// A ticket names one server, and another one leads.
func TestReplicaFindsTheLeader(t *testing.T) {
	inFleet(t, 3, 0, func(t *testing.T, f *fleet) {
		text, _ := f.restrict(logmesh.Invitation{})
		leader := f.leader()
		ticket, err := logmesh.ParseTicket(text)
		require.NoError(t, err)
		ticket.Peers = []string{f.servers[(slices.Index(f.servers, leader)+1)%3].addr()}
		r := f.replica(ticket.String()).start()
		leader.agree(time.Minute, r)
		require.Empty(t, r.KeyStatus(t.Context()).Silent)
	})
}

// The only parent still has a head of former voters, whom a new replica does not know.
func TestReplicaSkipsOldHeads(t *testing.T) {
	inFleet(t, 1, 0, func(t *testing.T, f *fleet) {
		first := f.servers[0]
		first.agree(time.Minute, f.replica().start())
		first.fill(0, 400)
		require.NoError(t, first.SetVoters(t.Context(), 3))
		for range 2 {
			d := f.server(first.addr())
			d.config.Feed = logmesh.NoFeed
			f.servers = append(f.servers, d.start())
		}
		first.wait(time.Minute, logmesh.Voters(3))
		f.replica().start().wait(2*time.Minute, logmesh.Online)
	})
}

// A replica that has one log neither reads strongly nor writes through the leader of another one.
func TestReplicaDoesNotUseAnotherLog(t *testing.T) {
	inFleet(t, 1, 0, func(t *testing.T, f *fleet) {
		server, r := f.servers[0], f.replica().start()
		server.agree(time.Minute, r)
		r.put("price", []byte("old"))
		server.stop()
		require.NoError(t, os.RemoveAll(filepath.Join(server.cfg.Data, "groups"))) // founded anew, so the replica keeps its log
		server.start().put("price", []byte("new"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.Error(t, r.View(ctx, func(machine.View) error { return nil }))
		ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := kv.Put(ctx, r.Group, "price", []byte("of the old log"))
		require.Error(t, err)
		require.Equal(t, "new", server.local("price"))
	})
}

// All servers are replaced while the link of a replica that catches up is down.
func TestReplicaOutlastsItsSources(t *testing.T) {
	inFleet(t, 1, 0, func(t *testing.T, f *fleet) {
		old := f.servers[0]
		old.fill(0, 700)
		r := f.replica()
		r.link.Down = 500_000
		r.start().wait(time.Minute, func(s logmesh.Status) bool { return s.Sync != nil && s.Sync.Done > 0 })
		f.net.Cut(r.place)
		require.NoError(t, old.SetVoters(t.Context(), 2))
		next := f.server(old.addr())
		next.cfg.Data = t.TempDir()
		next.start().wait(time.Minute, logmesh.Voters(2))
		require.NoError(t, old.Leave(t.Context()))
		old.stop()
		next.stop()
		next.place, next.cfg.Peers = old.place, nil
		next.start()
		f.net.Mend()
		next.agree(5*time.Minute, r)
	})
}
