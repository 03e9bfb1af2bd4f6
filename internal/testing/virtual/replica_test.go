package virtual

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/internal/testing/seam"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/p2p/p2ptest"
)

// fleet has servers and replicas in a bubble. Replicas that feed nobody accept no connections.
type fleet struct {
	t       *testing.T
	net     *p2ptest.Network
	keepLog int64 // of the servers
	places  int
	servers []*device
	all     []*device

	checkpoints atomic.Int64 // that the voters have signed
}

// device is a node of a fleet.
type device struct {
	f      *fleet
	place  int
	cfg    logmesh.Config
	config logmesh.GroupConfig
	link   p2ptest.Link
	node   *logmesh.Node
	*logmesh.Group
}

// inFleet runs a test with a group of servers.
func inFleet(t *testing.T, servers int, keepLog int64, test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, net: p2ptest.New(20 * time.Millisecond), keepLog: keepLog}
		defer time.Sleep(time.Minute) // in a bubble, for the timers of the libraries
		defer f.net.Close()
		defer func() {
			var stopping sync.WaitGroup
			for _, d := range slices.Backward(f.all) {
				stopping.Go(d.stop)
			}
			stopping.Wait()
		}()
		for i := range servers {
			d := f.server(f.addrs()...)
			d.config.Found, d.config.Voters, d.cfg.Data = i == 0, servers, t.TempDir()
			f.servers = append(f.servers, d.start())
		}
		for _, d := range f.servers {
			d.wait(time.Minute, logmesh.Voters(servers))
		}
		test(t, f)
	})
}

func (f *fleet) device(cfg logmesh.Config, config logmesh.GroupConfig) *device {
	d := &device{f: f, place: f.places, cfg: cfg, config: config, link: p2ptest.Link{Up: fast, Down: fast}}
	if !slices.ContainsFunc(cfg.Peers, logmesh.IsTicket) {
		d.config.Key = groupKey
	}
	f.places, f.all = f.places+1, append(f.all, d)
	return d
}

// server returns a server that does not run yet.
func (f *fleet) server(peers ...string) *device {
	return f.device(logmesh.Config{Peers: peers}, logmesh.GroupConfig{KeepLog: f.keepLog})
}

// replica returns a replica with a directory, which does not run yet. By default it joins the servers.
func (f *fleet) replica(peers ...string) *device {
	if len(peers) == 0 {
		peers = f.addrs()
	}
	return f.device(logmesh.Config{Peers: peers, Replica: true, Data: f.t.TempDir()}, logmesh.GroupConfig{})
}

func (f *fleet) addrs() (list []string) {
	for _, d := range f.servers {
		list = append(list, d.addr())
	}
	return list
}

func (d *device) addr() string { return p2ptest.Listen(d.place) + "/p2p/" + string(d.node.ID()) }

// counting counts the checkpoints in the log records, and prints the records if LOG is set.
type counting struct {
	slog.Handler
	f *fleet
}

func (h counting) WithAttrs(a []slog.Attr) slog.Handler { return counting{h.Handler.WithAttrs(a), h.f} }

func (h counting) Handle(ctx context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "signed a checkpoint") {
		h.f.checkpoints.Add(1)
	}
	if os.Getenv("LOG") == "" {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (d *device) start() *device {
	t := d.f.t
	ctx := seam.With(t.Context(), seam.Layers{Net: func(cfg *p2p.Config) {
		if d.cfg.Replica && d.config.Feed == 0 {
			d.f.net.ConnectBehind(cfg, d.place, d.link)
		} else {
			d.f.net.Connect(cfg, d.place, d.link)
		}
	}})
	if d.cfg.Logger = slog.New(counting{slog.NewTextHandler(os.Stderr, nil), d.f}).With("place", d.place); d.config.Feed > 0 {
		d.cfg.Listen = []string{p2ptest.Listen(d.place)}
	}
	var err error
	d.node, err = logmesh.Open(ctx, d.cfg)
	require.NoError(t, err)
	d.Group, err = d.node.Join(ctx, d.config, kv.Machine)
	require.NoError(t, err)
	return d
}

func (d *device) stop() {
	if d.node != nil {
		assert.NoError(d.f.t, d.node.Close())
	}
}

func (d *device) wait(patience time.Duration, until logmesh.Condition) logmesh.Status {
	d.f.t.Helper()
	ctx, cancel := context.WithTimeout(d.f.t.Context(), patience)
	defer cancel()
	s, err := d.Wait(ctx, until)
	require.NoError(d.f.t, err, "place %d", d.place)
	return s
}

func (d *device) put(key string, value []byte) codec.Index {
	d.f.t.Helper()
	ctx, cancel := context.WithTimeout(d.f.t.Context(), time.Minute)
	defer cancel()
	_, err := kv.Put(ctx, d.Group, key, value)
	require.NoError(d.f.t, err)
	return d.Status().Applied
}

// fill writes rows of 4 KiB that cannot be compressed.
func (d *device) fill(from, to int) {
	for ; from < to; from += 16 {
		var pairs []kv.Pair
		for i := from; i < min(from+16, to); i++ {
			pairs = append(pairs, kv.Pair{Key: fmt.Sprintf("row%05d", i), Value: make([]byte, 4<<10)})
			_, _ = rand.Read(pairs[len(pairs)-1].Value)
		}
		require.NoError(d.f.t, kv.PutAll(d.f.t.Context(), d.Group, pairs))
	}
}

// prune writes until the servers have deleted the log that they have now.
func (f *fleet) prune(from, to int) {
	last := f.servers[0].Status().Committed
	for round := 0; slices.ContainsFunc(f.servers, func(d *device) bool { return d.Status().Begin <= last }); round++ {
		require.Less(f.t, round, 1000)
		f.servers[0].fill(from, to)
		time.Sleep(time.Second / 2) // in a bubble
	}
}

func (d *device) local(key string) (value string) {
	d.f.t.Helper()
	require.NoError(d.f.t, d.ViewLocal(d.f.t.Context(), func(v machine.View) error {
		b, _ := kv.Get(v, key)
		value = string(b)
		return nil
	}))
	return value
}

// agree waits until replicas have the rows of a server that writes no more.
func (d *device) agree(patience time.Duration, replicas ...*device) {
	d.f.t.Helper()
	d.put("agree", []byte(rand.Text()))
	end := time.Now().Add(patience)
	for _, r := range replicas {
		r.wait(time.Until(end), func(s logmesh.Status) bool {
			want := d.Status()
			return logmesh.Online(s) && s.Applied == want.Applied && s.Digest == want.Digest
		})
	}
}

func (f *fleet) leader() *device {
	id := f.servers[0].wait(time.Minute, logmesh.Online).Leader
	return f.servers[slices.IndexFunc(f.servers, func(d *device) bool { return d.node.ID() == id })]
}

// restrict restricts the group, and returns a ticket for replicas and one for servers.
func (f *fleet) restrict(i logmesh.Invitation) (replicas, servers string) {
	g, ctx := f.servers[0], f.t.Context()
	require.NoError(f.t, g.Restrict(ctx))
	i.Replica, i.Nodes, i.Expires = true, logmesh.AnyNodes, logmesh.Forever
	forReplicas, err := g.Invite(ctx, i)
	require.NoError(f.t, err)
	forServers, err := g.Invite(ctx, logmesh.Invitation{Name: "servers", Right: logmesh.RightOperate, Nodes: logmesh.AnyNodes, Expires: logmesh.Forever})
	require.NoError(f.t, err)
	return forReplicas.String(), forServers.String()
}

func stale(s logmesh.Status) bool { return s.Replica.Stale }

func TestReplicaReadsAndWrites(t *testing.T) {
	for _, servers := range []int{1, 3} {
		inFleet(t, servers, 0, func(t *testing.T, f *fleet) {
			server := f.servers[0]
			server.put("price", []byte("1"))
			r := f.replica().start()
			s := r.wait(5*time.Second, logmesh.Online)
			require.Equal(t, "1", r.local("price"))
			require.Equal(t, "replica", s.Role)
			require.Len(t, server.Status().Members, servers)
			require.Empty(t, s.Alerts)

			r.wait(time.Second/2, logmesh.Applied(server.put("price", []byte("2"))))
			require.Equal(t, "2", r.local("price"))
			r.put("own", []byte("write"))
			require.Equal(t, "write", r.local("own"), "it reads its own write")
			at := server.put("price", []byte("3"))
			require.NoError(t, r.View(t.Context(), func(machine.View) error { return nil }))
			require.GreaterOrEqual(t, r.Status().Applied, at)

			server.put("large", make([]byte, 1<<20))
			server.fill(0, 2000) // more than one answer holds
			server.agree(20*time.Second, r)

			at = server.Status().Committed
			for range 60 {
				time.Sleep(10 * time.Second) // in a bubble
				require.Less(t, r.Status().Lag, 35*time.Second)
			}
			require.Equal(t, at, server.Status().Committed, "heads add nothing to the log")
			all, err := server.Replicas(t.Context())
			require.NoError(t, err)
			require.Len(t, all.List, 1)
			require.Equal(t, at, all.List[0].Applied)
			require.Len(t, server.Status().Bonds, servers-1)
		})
	}
}

func TestReplicaStartsOffline(t *testing.T) {
	inFleet(t, 3, 0, func(t *testing.T, f *fleet) {
		r := f.replica()
		f.net.Cut(r.place)
		r.start()
		time.Sleep(time.Minute) // in a bubble
		require.False(t, logmesh.Loaded(r.Status()), "it was never current")
		f.net.Mend()
		f.servers[0].put("price", []byte("1"))
		f.servers[0].agree(time.Minute, r)
		r.stop()

		f.net.Cut(r.place)
		f.servers[0].put("price", []byte("2"))
		s := r.start().wait(time.Second/10, logmesh.Loaded)
		require.Equal(t, "1", r.local("price"))
		require.True(t, s.Replica.Stale)
		require.False(t, logmesh.Online(s))
		time.Sleep(5 * time.Minute) // in a bubble
		f.net.Mend()
		f.servers[0].agree(time.Minute, r)

		f.net.Cut(r.place)
		s = r.wait(95*time.Second, stale)
		require.Greater(t, s.Lag, 90*time.Second)
		require.True(t, logmesh.Loaded(s))
		require.False(t, logmesh.Online(s))
	})
}

func TestReplicasStayWithoutAQuorum(t *testing.T) {
	inFleet(t, 3, 0, func(t *testing.T, f *fleet) {
		leader := f.leader()
		var replicas []*device
		for range 9 {
			replicas = append(replicas, f.replica().start())
		}
		leader.agree(time.Minute, replicas...)
		for _, d := range f.servers {
			if d != leader {
				d.stop()
			}
		}
		time.Sleep(2 * time.Minute) // in a bubble
		for _, r := range replicas {
			before := r.Status().Replica
			require.True(t, before.Stale, "a leader without a quorum signs alone")
			require.Equal(t, leader.node.ID(), before.Parent)
			time.Sleep(time.Minute) // in a bubble
			require.Equal(t, before, r.Status().Replica)
		}
		for _, d := range f.servers {
			if d != leader {
				d.start()
			}
		}
		leader.agree(time.Minute, replicas...)
	})
}

func TestFeeders(t *testing.T) {
	inFleet(t, 3, 1, func(t *testing.T, f *fleet) {
		server := f.servers[0]
		f.prune(0, 256)
		feeder := f.replica()
		feeder.config.Feed = 4
		server.agree(time.Minute, feeder.start())
		var leaves []*device
		for range 6 {
			leaves = append(leaves, f.replica().start())
		}
		server.agree(time.Minute, leaves...)
		time.Sleep(3 * time.Minute) // in a bubble
		require.Equal(t, 4, feeder.Status().Feed.Children)
		all, err := server.Replicas(t.Context())
		require.NoError(t, err)
		require.Equal(t, []int{7, 1, 0}, []int{all.Connected, all.Feeders, all.Stale})
		for _, r := range leaves {
			r.put("by", []byte(r.node.ID()))
		}
		server.agree(time.Second, leaves...)

		f.net.Cut(feeder.place)
		server.agree(time.Minute, leaves...)
	})
}

// A replica that was off until the log was pruned fetches only the rows that differ.
func TestReplicaFetchesDifferences(t *testing.T) {
	inFleet(t, 3, 1, func(t *testing.T, f *fleet) {
		server, r := f.servers[0], f.replica().start()
		server.fill(0, 2048)
		server.agree(time.Minute, r)
		r.stop()
		f.prune(0, 64)
		server.agree(time.Minute, r.start())
		syncs := r.Syncs(0)
		i := slices.IndexFunc(syncs, func(s logmesh.SyncStatus) bool { return s.State != 0 })
		require.GreaterOrEqual(t, i, 0)
		require.Less(t, syncs[i].Fetched, uint64(1<<20), "of 8 MiB")
	})
}

// A replica on a link of 0.25 Mbit/s needs longer for one answer than its parent may be silent.
func TestReplicaOnASlowLink(t *testing.T) {
	inFleet(t, 3, 0, func(t *testing.T, f *fleet) {
		r := f.replica()
		r.link, r.config.MaxLag = p2ptest.Link{Up: 250_000, Down: 250_000}, 20*time.Second
		f.servers[0].agree(time.Minute, r.start())
		f.servers[0].fill(0, 400)
		f.servers[0].agree(3*time.Minute, r)
	})
}

// A replica sleeps while all servers are replaced. New servers answer at the old addresses, as pods do.
func TestReplicaFindsNewServers(t *testing.T) {
	for _, anchored := range []bool{true, false} {
		inFleet(t, 3, 0, func(t *testing.T, f *fleet) {
			ticket, forServers := f.restrict(logmesh.Invitation{})
			r := f.replica(ticket).start()
			f.servers[0].agree(time.Minute, r)
			r.stop()
			if !anchored {
				later, err := f.servers[0].Invite(t.Context(), logmesh.Invitation{Name: "later", Right: logmesh.RightOperate, Nodes: logmesh.AnyNodes})
				require.NoError(t, err)
				forServers = later.String()
			}
			for range 6 {
				old := f.servers[0]
				require.NoError(t, old.Leave(t.Context()))
				old.stop()
				f.servers = f.servers[1:]
				d := f.server(append(f.addrs(), forServers)...)
				d.place = old.place
				f.servers = append(f.servers, d.start())
				d.wait(time.Minute, logmesh.Voters(3))
			}
			if r.start(); anchored {
				f.servers[0].agree(time.Minute, r)
				return
			}
			s := r.wait(time.Minute, func(s logmesh.Status) bool { return strings.Contains(s.Detail, "names other voters") })
			time.Sleep(5 * time.Minute) // in a bubble
			require.Equal(t, s.Applied, r.Status().Applied)
		})
	}
}

// After a recovery a replica serves its old rows until it has the new ones, also over a restart.
func TestReplicaAfterARecovery(t *testing.T) {
	inFleet(t, 3, 0, func(t *testing.T, f *fleet) {
		ticket, _ := f.restrict(logmesh.Invitation{})
		survivor, r := f.servers[0], f.replica(ticket).start()
		survivor.agree(time.Minute, r)
		f.net.Cut(survivor.place)
		time.Sleep(10 * time.Second) // in a bubble
		f.servers[1].put("lost", []byte("with the fire"))
		f.servers[1].agree(2*time.Minute, r)
		for _, d := range f.servers {
			d.stop()
		}
		f.net.Mend()
		_, err := logmesh.Recover(logmesh.RecoverConfig{Data: survivor.cfg.Data})
		require.NoError(t, err)
		survivor.start().put("after", []byte("the fire"))

		waits := func(s logmesh.Status) bool { return strings.Contains(s.Detail, "the group refuses this replica") }
		r.wait(5*time.Minute, waits)
		r.stop()
		require.True(t, logmesh.Loaded(r.start().wait(5*time.Minute, waits)))
		require.Equal(t, "with the fire", r.local("lost"))

		n, err := survivor.Readmit(t.Context())
		require.NoError(t, err)
		require.Equal(t, 1, n)
		select {
		case <-r.Done():
		case <-time.After(2 * time.Minute):
		}
		require.ErrorIs(t, r.Err(), logmesh.ErrLogEnded)
		r.stop()
		f.net.Cut(r.place)
		r.start().wait(time.Second, logmesh.Loaded)
		require.Equal(t, []string{"", "the fire"}, []string{r.local("lost"), r.local("after")})
		f.net.Mend()
		survivor.agree(time.Minute, r)
	})
}

// After a recovery the leaves take the server's places first. A feeder must displace one, or the other leaves find no parent.
func TestFeederAfterARecovery(t *testing.T) {
	inFleet(t, 2, 0, func(t *testing.T, f *fleet) {
		ticket, _ := f.restrict(logmesh.Invitation{})
		server, feeder, first, second := f.servers[0], f.replica(ticket), f.replica(ticket), f.replica(ticket)
		feeder.config.Feed = 4
		server.agree(time.Minute, feeder.start(), first.start(), second.start())
		feeder.stop()
		server.stop()
		f.servers[1].stop()
		_, err := logmesh.Recover(logmesh.RecoverConfig{Data: server.cfg.Data})
		require.NoError(t, err)
		server.config.Feed = 1
		server.start()
		says := func(text string) logmesh.Condition {
			return func(s logmesh.Status) bool { return strings.Contains(s.Detail, text) }
		}
		second.wait(5*time.Minute, says("the group refuses this replica"))
		f.net.Cut(second.place)
		_, err = server.Readmit(t.Context())
		require.NoError(t, err)
		rejoin := func(d *device) {
			select {
			case <-d.Done():
			case <-time.After(5 * time.Minute):
			}
			require.ErrorIs(t, d.Err(), logmesh.ErrLogEnded, "place %d", d.place)
			d.stop()
			server.agree(time.Minute, d.start())
		}
		rejoin(first)
		f.net.Mend()
		second.wait(5*time.Minute, says("it feeds as many replicas as it may"))
		rejoin(feeder.start())
		rejoin(second)
	})
}

// Another group of the same name and key at the servers' addresses destroys nothing.
func TestReplicaKeepsItsRowsBesideANewGroup(t *testing.T) {
	inFleet(t, 1, 0, func(t *testing.T, f *fleet) {
		old, r := f.servers[0], f.replica().start()
		old.put("price", []byte("1"))
		old.agree(time.Minute, r)
		old.stop()
		d := f.server()
		d.place, d.config.Found = old.place, true
		d.start().put("price", []byte("none"))
		r.wait(5*time.Minute, func(s logmesh.Status) bool { return strings.Contains(s.Detail, "founded anew") })
		require.Equal(t, "1", r.local("price"))
	})
}

func TestKindsOfDirectories(t *testing.T) {
	inFleet(t, 1, 0, func(t *testing.T, f *fleet) {
		join := func(d *device) error {
			node, err := logmesh.Open(seam.With(t.Context(), seam.Layers{Net: func(cfg *p2p.Config) { f.net.Connect(cfg, d.place, d.link) }}), d.cfg)
			require.NoError(t, err)
			defer node.Close()
			_, err = node.Join(t.Context(), d.config, kv.Machine)
			return err
		}
		d := f.replica()
		d.cfg.Replica, d.config.Role = false, logmesh.RoleObserver
		d.start().wait(time.Minute, logmesh.Online)
		d.stop()
		d.cfg.Replica = true
		require.ErrorContains(t, join(d), "is the directory of a member")

		d.cfg.Replica = false
		d.start().wait(time.Minute, logmesh.Online)
		require.NoError(t, d.Leave(t.Context()))
		d.stop()
		d.cfg.Replica = true
		f.servers[0].agree(time.Minute, d.start())
		d.stop()
		d.cfg.Replica = false
		require.ErrorContains(t, join(d), "is the directory of a replica")
	})
}

// Three servers feed 500 devices that accept no connections, with the default settings.
func TestFiveHundredReplicas(t *testing.T) {
	count := 500
	if !longtest.Wanted() {
		count = 25
	}
	defer debug.SetGCPercent(debug.SetGCPercent(25)) // 500 nodes have some gigabytes
	inFleet(t, 3, 1<<20, func(t *testing.T, f *fleet) {
		ticket, _ := f.restrict(logmesh.Invitation{Name: "shops"})
		leader := f.leader()
		late := f.servers[(slices.Index(f.servers, leader)+1)%3]
		late.stop()
		f.servers = append([]*device{leader}, slices.DeleteFunc(f.servers, func(d *device) bool { return d == late || d == leader })...)
		f.prune(0, 512)

		ctx, stop := context.WithCancel(t.Context())
		var background sync.WaitGroup
		defer background.Wait()
		defer stop()
		var reports sync.Map
		report := mesh.Function[string, bool]{Name: "report", Right: logmesh.RightRead}
		background.Go(func() {
			assert.NoError(t, report.Serve(ctx, f.servers[1].Group, func(ctx context.Context, health string) (bool, error) {
				caller := mesh.Caller(ctx)
				reports.Store(caller.ID, health)
				return caller.Right == logmesh.RightRead && caller.Invitation == "shops", nil
			}))
		})
		writing, stopWriting := context.WithCancel(ctx)
		defer stopWriting()
		background.Go(func() {
			for ; writing.Err() == nil; time.Sleep(time.Second) { // in a bubble
				_, _ = kv.Put(writing, f.servers[1].Group, "clock", []byte(time.Now().String()))
			}
		})

		began, replicas := time.Now(), make([]*device, count)
		for i := range replicas {
			replicas[i] = f.replica(ticket)
			replicas[i].cfg.Data = ""
			replicas[i].start()
		}
		time.Sleep(time.Second) // in a bubble
		late.start().wait(30*time.Second, logmesh.Applied(leader.Status().Applied))
		t.Logf("the voter has caught up after %v", time.Since(began))
		for _, r := range replicas {
			r.wait(5*time.Minute-time.Since(began), logmesh.Online)
		}
		t.Logf("%d replicas are current after %v, from %d checkpoints", count, time.Since(began), f.checkpoints.Load())
		require.EqualValues(t, 1, f.checkpoints.Load())
		stopWriting()

		var calls sync.WaitGroup
		for _, r := range replicas {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, time.Minute)
				defer cancel()
				ok, err := report.Call(ctx, r.Group, "fine")
				assert.NoError(t, err)
				assert.True(t, ok)
			})
		}
		calls.Wait()
		for _, r := range replicas {
			_, reported := reports.Load(r.node.ID())
			require.True(t, reported)
		}

		began = time.Now()
		f.net.Cut(leader.place)
		f.servers[1].agree(time.Minute-time.Since(began), replicas...)
		t.Logf("all are current %v after the leader has fallen silent", time.Since(began))
	})
}
