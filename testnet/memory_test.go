package testnet

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// containerMemory is the least memory of a container that docs/operating.md names, in bytes.
const containerMemory = 128 << 20

// A node in a small container takes the largest values, and another one fetches them.
func TestSmallContainer(t *testing.T) {
	longtest.Skip(t)
	t.Setenv("GOMEMLIMIT", fmt.Sprint(containerMemory*6/10)) // as the program sets it in a container
	first, second := newNode(t, "a", "--group-key", keyFile(t)), newNode(t, "b")
	first.start("--found")
	first.until("leads", online)
	var puts errgroup.Group
	puts.SetLimit(4)
	for i := range 60 {
		puts.Go(func() error {
			value := make([]byte, 1<<20)
			_, _ = rand.Read(value) // it never fails
			_, err := first.API().Put(t.Context(), fmt.Sprint(i), value)
			return err
		})
	}
	require.NoError(t, puts.Wait())
	second.start("--group-key", first.Flags[1], "--join", first.Ready().Ticket)
	second.until("has joined", online)
	for _, n := range []*node{first, second} {
		peak, ok := n.peak(t)
		if !ok {
			t.Skip("this system does not show what a process uses")
		}
		t.Logf("%s: at most %d MiB", n.Dir, peak>>20)
		require.Less(t, peak, int64(containerMemory))
	}
}

// peak returns the most memory that a running node has had, in bytes, without that of files. False where the system
// does not show it.
func (n *node) peak(t *testing.T) (bytes int64, ok bool) {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process().Pid))
	if err != nil {
		return 0, false
	}
	field := func(name string) (kilobytes int64) {
		_, rest, found := strings.Cut(string(data), "\n"+name+":")
		require.True(t, found, name)
		_, err := fmt.Sscan(rest, &kilobytes)
		require.NoError(t, err)
		return kilobytes
	}
	return (field("VmHWM") - field("RssFile")) << 10, true
}

// Nodes in small containers fetch a log and a state that are larger than their memory.
func TestLargeCatchUpInSmallContainer(t *testing.T) {
	longtest.Skip(t)
	first := newNode(t, "a", "--group-key", keyFile(t), "--keep-log", "all")
	first.start("--found")
	first.until("leads", online)
	file := records(t, containerMemory/512, 512)
	for range 2 { // the log has twice the state's size
		out, exit := run(t, "kv", "import", file, "--data", first.Dir)
		require.Zero(t, exit, out)
	}
	t.Setenv("GOMEMLIMIT", fmt.Sprint(containerMemory*6/10))
	for _, keep := range []string{"all", "0"} {
		n := newNode(t, "keeps-"+keep, "--group-key", first.Flags[1], "--join", first.Ready().Ticket, "--role", "observer", "--keep-log", keep)
		n.start()
		st := n.until("has joined", online)
		agree(t, []*node{first, n})
		peak, ok := n.peak(t)
		if !ok {
			t.Skip("this system does not show what a process uses")
		}
		t.Logf("--keep-log %s: the log begins at %d, at most %d MiB", keep, st.Begin, peak>>20)
		require.Less(t, peak, int64(containerMemory))
		n.stop()
	}
}
