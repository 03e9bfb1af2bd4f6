package promises

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/version"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

// patience is for what must happen, however busy the machine is.
const patience = longtest.Patience

// nodes are a group that runs programs of several versions.
type nodes struct {
	t     *testing.T
	dir   string
	all   []*node
	hosts map[string]*internet.Host // on which the nodes run, by name; nil: on loopback
}

type node struct {
	*network.Node
	run *network.Process
}

// start runs a program on the directory with a name, until it is online.
func (g *nodes) start(name, program string, flags ...string) *node {
	g.t.Helper()
	n := &node{Node: &network.Node{Program: program, Dir: filepath.Join(g.dir, name), Log: filepath.Join(g.dir, name+".log")}}
	n.Flags, n.Host = []string{"--log-format", "text"}, g.hosts[name]
	ctx, cancel := context.WithTimeout(g.t.Context(), patience)
	defer cancel()
	var err error
	n.run, err = n.Launch(flags...)
	require.NoError(g.t, err)
	g.t.Cleanup(func() { _ = n.run.Kill(); <-n.run.Done }) // it may have ended
	require.NoError(g.t, n.Await(ctx, n.run))
	_, err = n.Until(ctx, network.Online)
	require.NoError(g.t, err, n.Tail(20))
	g.all = append(g.all, n)
	return n
}

// join starts a node that joins the group.
func (g *nodes) join(name, program string) *node {
	g.t.Helper()
	n := g.start(name, program, "--group-key", filepath.Join(g.dir, "a", "group.key"), "--join", g.all[0].Ready().Ticket)
	ctx, cancel := context.WithTimeout(g.t.Context(), patience)
	defer cancel()
	_, err := n.Until(ctx, network.Whole)
	require.NoError(g.t, err, n.Tail(20))
	return n
}

func (g *nodes) stop(n *node) {
	g.t.Helper()
	g.all = slices.DeleteFunc(g.all, func(other *node) bool { return other == n })
	require.NoError(g.t, n.run.Signal(syscall.SIGTERM))
	<-n.run.Done
	require.Zero(g.t, n.run.Exit, n.Tail(20))
}

// replace runs another program on a node's directory.
func (g *nodes) replace(n *node, program string) *node {
	g.t.Helper()
	g.stop(n)
	return g.start(n.Name(), program)
}

// ask runs a command for a node, and returns what it prints.
func (g *nodes) ask(program string, n *node, command ...string) string {
	g.t.Helper()
	out, err := try(g.t, g.dir, program, append(command, "--data", n.Dir)...)
	require.NoError(g.t, err, "%s, which runs %s", n.Name(), n.Program)
	return out
}

// operate runs commands of operators. Each program asks each node, unless both are of a release.
func (g *nodes) operate(now string, releases ...string) {
	g.t.Helper()
	for i, program := range append(releases, now) {
		for _, n := range g.all {
			if program != now && n.Program != now {
				continue
			}
			key := fmt.Sprintf("operate/%d/%s", i, n.Name())
			for _, command := range []string{
				"status", "members", "peers", "sync", "top --once", "ticket", "tune --serve-rate 0", "mesh list", "table list",
				"kv put " + key + " 1", "kv cas " + key + " 1 2", "kv scan " + key, "verify",
			} {
				g.ask(program, n, strings.Fields(command)...)
			}
			require.Equal(g.t, "2", strings.TrimSpace(g.ask(program, n, "kv", "get", key)))
			g.ask(program, n, "kv", "del", key)
			if slices.ContainsFunc(g.all, func(other *node) bool { return other != n && other.Program == now }) {
				require.Contains(g.t, g.ask(program, n, "peers", "--json"), `"logmesh/`+version.Number+`"`, "each version reads the number")
			}
			g.ask(program, n, "members", "transfer", n.Ready().ID)
			require.Equal(g.t, "leader", strings.TrimSpace(g.ask(program, n, "status", "--format", "{{.Role}}")))
		}
	}
}

// writer writes one key after the other, until stop.
type writer struct {
	stop    context.CancelFunc
	done    chan struct{}
	written []string // keys that were acknowledged
}

// write begins to write through the present nodes. If one is away, it takes the next.
func (g *nodes) write(program string) *writer {
	var dirs []string
	for _, n := range g.all {
		dirs = append(dirs, n.Dir)
	}
	ctx, cancel := context.WithCancel(g.t.Context())
	w := &writer{stop: cancel, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("written/%06d", i)
			for _, dir := range dirs {
				if _, err := try(g.t, "", program, "kv", "put", key, "x", "--data", dir, "--timeout", "10s"); err == nil {
					w.written = append(w.written, key)
					break
				}
			}
		}
	}()
	return w
}

// check stops the writer, and checks that a node has all that was written.
func (w *writer) check(g *nodes, program string, n *node) {
	g.t.Helper()
	w.stop()
	<-w.done
	require.NotEmpty(g.t, w.written)
	keys := strings.Fields(g.ask(program, n, "kv", "scan", "written/", "--keys-only"))
	for _, key := range w.written {
		require.Contains(g.t, keys, key, "an acknowledged write")
	}
	g.t.Logf("%d writes", len(w.written))
}

// records are values that a careless conversion would change, as `kv import` reads them.
func records() string {
	var b strings.Builder
	for i := range 300 {
		fmt.Fprintf(&b, `{"key":"text/%d ä\u0000\n\"\\","value":"%d ü\u0000\r\n\""}`+"\n", i, i)
		fmt.Fprintf(&b, `{"key":"data/%d","value_base64":"AP/+%04d"}`+"\n", i, i)
	}
	fmt.Fprintf(&b, `{"key":"/../empty","value":""}`+"\n"+`{"key":"text","value":"a directory, too"}`+"\n")
	for i := range 3 {
		fmt.Fprintf(&b, `{"key":"large/%d","value":"%s"}`+"\n", i, bytes.Repeat([]byte{'a' + byte(i)}, 1<<20))
	}
	return b.String()
}

// importRecords writes records to a node's group, and returns all that the group has then.
func (g *nodes) importRecords(program string, n *node, text string) string {
	g.t.Helper()
	file := filepath.Join(g.t.TempDir(), "records")
	require.NoError(g.t, os.WriteFile(file, []byte(text), 0o600))
	g.ask(program, n, "kv", "import", file)
	return g.ask(program, n, "kv", "scan", "--json")
}

// TestProgram upgrades a group of nodes one by one while a client writes, and lets nodes go back to both releases.
// In between, the commands of all versions run on nodes of all versions.
func TestProgram(t *testing.T) {
	start(t)
	g := &nodes{t: t, dir: t.TempDir()}
	old, recent, now := program(t, first), program(t, second), program(t, "")
	a := g.start("a", old, "--found")
	b, c := g.join("b", recent), g.join("c", old)
	values := g.importRecords(old, a, records())
	same := func(program string, n *node) {
		t.Helper()
		now, _, _ := strings.Cut(g.ask(program, n, "kv", "scan", "--json"), `{"key":"written/`)
		require.True(t, values == now, "the values that %s has", n.Name())
	}
	g.ask(old, a, "backup", "old.backup")
	g.ask(recent, b, "backup", "recent.backup")

	w := g.write(old)
	c = g.replace(c, now)
	same(old, c)
	g.operate(now, old, recent)
	b = g.replace(b, now)
	a = g.replace(a, now)
	same(old, a)
	late := g.join("late", old)
	g.ask(now, a, "members", "promote", late.Ready().ID, "--instead", b.Ready().ID)
	g.ask(old, late, "members", "remove", b.Ready().ID)
	<-b.run.Done
	require.Equal(t, 3, b.run.Exit, "the node that was removed")
	g.all = slices.DeleteFunc(g.all, func(n *node) bool { return n == b })
	g.ask(now, late, "leave")
	g.all = slices.DeleteFunc(g.all, func(n *node) bool { return n == late })

	c = g.replace(c, old)
	same(now, c)
	w.check(g, old, c)
	g.ask(now, a, "backup", "new.backup")
	a = g.replace(a, recent)
	same(recent, a)
	for _, n := range []*node{a, c} {
		require.NotContains(t, n.Said(), "stored rows cannot be used", "%s reads its rows, and does not make them again", n.Name())
	}

	for i, restore := range [][2]string{{"old.backup", now}, {"recent.backup", now}, {"new.backup", old}, {"new.backup", recent}} {
		g := &nodes{t: t, dir: g.dir}
		backup, program, dir := restore[0], restore[1], fmt.Sprint("restored", i)
		output(t, g.dir, program, "restore", backup, "--data", dir)
		n := g.start(dir, program, "--group-key", filepath.Join(g.dir, "a", "group.key"))
		same(program, n)
	}
}
