// Package logmeshtest runs a group of nodes in one process, for tests of programs that use
// logmesh. The nodes are real: they keep their data on the disk, and talk over loopback.
// Tests that need no network are simpler and faster with machine/machinetest.
package logmeshtest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/seam"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/p2p/p2ptest"
)

// limit is how long a node may take to start, to join and to close.
const limit = time.Minute

// Group is a group of nodes that are numbered from 0. One goroutine at a time may change
// which nodes run and which are apart.
type Group struct {
	t      testing.TB
	dir    string
	key    []byte
	voters int
	nodes  []*node
}

type node struct {
	*logmesh.Node
	group    *logmesh.Group
	machines []*machine.Machine
	addr     string // with /p2p/ID, and the same after a restart
	ticket   string // of a node that was invited
	cut      p2ptest.Cut
	apart    bool
	dead     bool
}

// New starts n nodes that run these machines. It returns when all of them are voters, and
// closes them when the test ends. An error in any of this fails the test. The test's output has the
// nodes' warnings.
func New(t testing.TB, n int, machines ...*machine.Machine) *Group {
	t.Helper()
	g := &Group{t: t, dir: t.TempDir(), key: logmesh.NewKey(), voters: n}
	t.Cleanup(func() {
		for i, x := range g.nodes {
			if !x.dead {
				g.check(i, x.Close())
			}
		}
	})
	for i := range n {
		g.nodes = append(g.nodes, &node{machines: machines})
		g.start(i)
	}
	for i := range n {
		g.wait(i, logmesh.Voters(n))
	}
	return g
}

// Member returns node i's membership. Restart and Upgrade replace it.
func (g *Group) Member(i int) *logmesh.Group { return g.nodes[i].group }

// Invite starts one more node, which gets the next number. The node joins by an invitation of node 0,
// runs that node's machines, and has the right in the invitation.
// Invite returns the node's membership when the node is online. The first call
// restricts the group, for which all nodes must run. A test can see what a program does without a right:
//
//	reader := g.Invite(logmesh.Invitation{Right: logmesh.RightRead})
//	err := sell(ctx, reader) // a *logmesh.DeniedError
func (g *Group) Invite(invitation logmesh.Invitation) *logmesh.Group {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), limit)
	defer cancel()
	inviter := g.nodes[0]
	if !inviter.group.Status().Restricted {
		g.check(0, inviter.group.Restrict(ctx))
	}
	ticket, err := inviter.group.Invite(ctx, invitation)
	g.check(0, err)
	i := len(g.nodes)
	g.nodes = append(g.nodes, &node{machines: inviter.machines, ticket: ticket.String(), apart: inviter.apart})
	g.connect()
	g.start(i)
	g.wait(i, logmesh.Online)
	return g.Member(i)
}

// Kill stops node i as a crash does: the others get no notice, and a leader does not hand
// over. Its data stays.
func (g *Group) Kill(i int) {
	g.t.Helper()
	x := g.nodes[i]
	x.dead = true
	g.connect()
	g.check(i, x.Close())
}

// Restart starts a killed node again, and returns when it is online or, if it is apart from
// the others, at once.
func (g *Group) Restart(i int) {
	g.t.Helper()
	g.nodes[i].dead = false
	g.connect()
	g.start(i)
	if !g.nodes[i].apart {
		g.wait(i, logmesh.Online)
	}
}

// Upgrade stops node i, unless it is killed, and restarts it with its data and other machines: those of another version of
// the program. So a test runs several versions in one group, in any order, and can go back:
//
//	g := logmeshtest.New(t, 3, v1.Machine)
//	g.Upgrade(0, v2.Machine)
//	g.Lead(1) // the old version runs the procedures
func (g *Group) Upgrade(i int, machines ...*machine.Machine) {
	g.t.Helper()
	x := g.nodes[i]
	if !x.dead {
		g.check(i, x.Close())
	}
	x.machines = machines
	g.Restart(i)
}

// Lead returns when voter i is the leader. Procedures run on the leader, so its version of the program matters.
func (g *Group) Lead(i int) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), limit)
	defer cancel()
	x := g.nodes[i]
	m, err := x.group.Members().Find(string(x.ID()))
	g.check(i, err)
	if x.dead || m.Role != codec.RoleVoter {
		g.t.Fatalf("node %d cannot lead: it is killed, or no voter", i)
	}
	for x.group.Status().Leader != x.ID() {
		err := x.group.Transfer(ctx, m.RaftID) // it is refused while the node is behind
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			g.check(i, cmp.Or(err, ctx.Err()))
		}
	}
}

// Part cuts the links between these nodes and the others. It ends an earlier Part.
func (g *Group) Part(nodes ...int) {
	for _, x := range g.nodes {
		x.apart = false
	}
	for _, i := range nodes {
		g.nodes[i].apart = true
	}
	g.connect()
}

// Heal ends Part. The nodes find each other again within seconds.
func (g *Group) Heal() { g.Part() }

// connect cuts and mends the links as the fields of the nodes say.
func (g *Group) connect() {
	for _, x := range g.nodes {
		var away []codec.PeerID
		for _, y := range g.nodes {
			if x != y && y.Node != nil && (x.apart != y.apart || x.dead || y.dead) {
				away = append(away, y.ID())
			}
		}
		x.cut.From(away...)
	}
}

func (g *Group) start(i int) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), limit)
	defer cancel()
	x := g.nodes[i]
	cfg := logmesh.Config{
		Data:   filepath.Join(g.dir, fmt.Sprint(i)),
		Listen: []string{"/ip4/127.0.0.1/tcp/0"},
		Logger: slog.New(slog.NewTextHandler(g.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", i),
	}
	for j, y := range g.nodes {
		if j != i {
			cfg.Peers = append(cfg.Peers, y.addr)
		}
	}
	if x.ticket != "" {
		cfg.Peers = append(cfg.Peers, x.ticket)
	}
	var err error
	x.Node, err = logmesh.Open(seam.With(ctx, seam.Layers{Net: func(c *p2p.Config) { c.Over = x.cut.Over }}), cfg)
	g.check(i, err)
	x.addr = x.Addrs()[0]
	x.group, err = x.Join(ctx, logmesh.GroupConfig{Key: g.key, Found: i == 0, Voters: g.voters}, x.machines...)
	g.check(i, err)
}

func (g *Group) wait(i int, until logmesh.Condition) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), limit)
	defer cancel()
	_, err := g.nodes[i].group.Wait(ctx, until)
	g.check(i, err)
}

func (g *Group) check(i int, err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatalf("node %d: %v", i, err)
	}
}
