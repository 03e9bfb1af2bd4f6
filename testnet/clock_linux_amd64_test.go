package testnet

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/testing/built"
	"github.com/logmesh/logmesh/status"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// wallClocks moves the wall clocks of nodes, and leaves their monotonic clocks. time.Now adds one constant to the seconds
// of the system. wallClocks changes it in a copy of the program, or in the memory of a process.
type wallClocks struct {
	t               *testing.T
	code            []byte
	offset, address int64
	programs        map[time.Duration]string
}

const secondsBefore1970 = 2682288000

func constantFor(ahead time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(secondsBefore1970+ahead/time.Second))
}

// newWallClocks makes the copies before any process starts: a program cannot run while a child inherits its open file.
func newWallClocks(t *testing.T, ahead ...time.Duration) *wallClocks {
	code, err := os.ReadFile(built.Program(t))
	require.NoError(t, err)
	require.Equal(t, 1, bytes.Count(code, constantFor(0)), "the constant of time.Now")
	w := &wallClocks{t: t, code: code, offset: int64(bytes.Index(code, constantFor(0))), programs: map[time.Duration]string{0: built.Program(t)}}
	program, err := elf.NewFile(bytes.NewReader(code))
	require.NoError(t, err)
	text := program.Section(".text")
	w.address = int64(text.Addr-text.Offset) + w.offset
	for _, d := range ahead {
		copy(code[w.offset:], constantFor(d))
		w.programs[d] = filepath.Join(t.TempDir(), "logmesh")
		require.NoError(t, os.WriteFile(w.programs[d], code, 0o700))
	}
	return w
}

// step sets the wall clock of a running node.
func (w *wallClocks) step(n *node, ahead time.Duration) {
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", n.process().Pid), os.O_WRONLY, 0)
	require.NoError(w.t, err)
	defer memory.Close()
	_, err = memory.WriteAt(constantFor(ahead), w.address)
	require.NoError(w.t, err)
}

// restart stops all nodes, and then starts each with its clock.
func (w *wallClocks) restart(nodes []*node, ahead ...time.Duration) {
	for _, n := range nodes {
		n.stop()
	}
	for i, n := range nodes {
		n.Program = w.programs[ahead[i]]
		n.start()
	}
	for _, n := range nodes {
		n.until("is online", online)
	}
}

// lifetimes has what a group keeps for a while.
type lifetimes struct {
	t     *testing.T
	token string
}

func (l *lifetimes) client(n *node) *client.Client {
	c, err := client.New(client.Config{Addrs: []string{n.Ready().API}, Token: l.token})
	require.NoError(l.t, err)
	return c
}

func newLifetimes(t *testing.T, n *node) *lifetimes {
	secret, err := n.API().NewSecret(t.Context(), "token", api.AccessRequest{Name: "shop", Right: logmesh.RightWrite, For: api.Span(30 * day)})
	require.NoError(t, err)
	l := &lifetimes{t, secret.Token}
	l.put(n, "session", day)
	return l
}

func (l *lifetimes) put(n *node, key string, d time.Duration) {
	require.NoError(l.t, l.client(n).Commit(l.t.Context(), client.SetFor(key, []byte("x"), d)))
}

func has(t *testing.T, n *node, key string) bool {
	v, err := n.API().Get(t.Context(), key, api.Strong)
	require.NoError(t, err)
	return v.Found
}

// kept waits until a new short row has expired, and checks that the long ones have not.
func (l *lifetimes) kept(n *node) {
	l.t.Helper()
	l.put(n, "short", time.Millisecond)
	eventually(l.t, func() bool { return !has(l.t, n, "short") }, "a short row expires")
	require.True(l.t, has(l.t, n, "session"))
	log, err := n.API().AccessLog(l.t.Context(), 10)
	require.NoError(l.t, err)
	require.NotEmpty(l.t, log.Changes)
}

func alerted(id string) func(logmesh.Status) bool {
	return func(s logmesh.Status) bool {
		return slices.ContainsFunc(s.Alerts, func(a logmesh.Alert) bool { return a.ID == id })
	}
}

func calm(s logmesh.Status) bool { return online(s) && len(s.Alerts) == 0 }

// P6: wall clocks jump in both directions, while nodes run and across their restarts.
func TestWallClocks(t *testing.T) {
	w := newWallClocks(t, 2*year, -2*year, 3*day)
	t.Run("one voter", func(t *testing.T) {
		t.Parallel()
		nodes := newGroup(t, 1)
		n := nodes[0]
		l := newLifetimes(t, n)
		w.restart(nodes, 2*year)
		n.until("asks", alerted(status.AlertClockGap))
		l.kept(n)
		w.step(n, 0)
		n.until("is calm when the clock is set", calm)
		w.step(n, -time.Hour)
		l.kept(n)
		w.restart(nodes, -2*year)
		l.kept(n)

		w.restart(nodes, 3*day)
		n.until("asks", alerted(status.AlertClockGap))
		l.put(n, "new", day)
		out, exit := run(t, "clock", "confirm", "--data", n.Dir)
		require.Zero(t, exit, out)
		require.Contains(t, out, "its gaps now count")
		require.False(t, has(t, n, "session"))
		require.True(t, has(t, n, "new"))
		n.until("is calm", calm)
		now, err := n.API().Access(t.Context())
		require.NoError(t, err)
		require.WithinDuration(t, time.Now().Add(30*day), now.Tokens[0].Until, time.Hour)
	})
	t.Run("three voters", func(t *testing.T) {
		t.Parallel()
		nodes := newGroup(t, 3)
		l := newLifetimes(t, nodes[0])
		w.restart(nodes, 2*year, 0, -2*year)
		for _, n := range nodes {
			l.kept(n)
		}
		nodes[0].until("knows that it is ahead", alerted(status.AlertClockDiffers))
		nodes[2].until("knows that it is behind", alerted(status.AlertClockDiffers))

		w.restart(nodes, 3*day, 3*day, 3*day)
		eventually(t, func() bool { return !has(t, nodes[0], "session") }, "the majority confirms the outage")
		l.put(nodes[1], "the token is valid", day)
	})
}
