package backups_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/backups"
)

// valid returns a small backup.
func valid(t *testing.T) []byte {
	config := codec.Configuration{Index: 1, Target: 1, Log: codec.LogID{1}, Members: []codec.Member{
		{RaftID: 1, Peer: "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN", Role: codec.RoleVoter},
	}}
	o := &state.Origin{At: state.Position{Index: 1, Term: 1, Blocks: 1}}
	o.Base = codec.Base{Blocks: 1, Last: codec.Cursor{Index: 1, Term: 1}, Leaves: []codec.Hash{{1}}, Config: config}
	rows, err := state.NewMemory().Snapshot()
	require.NoError(t, err)
	out := bytes.NewBufferString("logmesh backup 1\n")
	require.NoError(t, state.Export(out, []byte("{}"), rows, o))
	return out.Bytes()
}

// node writes a backup each hour, and keeps three.
type node struct {
	t    *testing.T
	dir  string
	log  codec.LogID
	data atomic.Pointer[[]byte] // that it writes; nil: it fails
}

func newNode(t *testing.T) *node {
	n := &node{t: t, dir: t.TempDir(), log: codec.LogID{0xab}}
	n.data.Store(new(valid(t)))
	return n
}

func (n *node) start() *backups.Schedule {
	s, err := backups.NewSchedule(backups.Config{
		Dir: n.dir, Group: "a/b", Every: time.Hour, Keep: 3, Logger: slog.New(slog.DiscardHandler),
		Log: func() codec.LogID { return n.log },
		Write: func(_ context.Context, w io.Writer) error {
			data := n.data.Load()
			if data == nil {
				return errors.New("no quorum")
			}
			_, err := w.Write(*data)
			return err
		},
	})
	require.NoError(n.t, err)
	s.Start()
	return s
}

// run runs the node for a while.
func (n *node) run(d time.Duration) {
	s := n.start()
	pass(d)
	s.Stop()
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (n *node) files() (names []string) {
	entries, err := os.ReadDir(n.dir)
	require.NoError(n.t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// Restarts neither delay a backup, nor push old ones out with more.
func TestRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		for range 28 {
			n.run(7 * time.Minute)
		}
		require.Equal(t, []string{
			"a_b-000002-20000101T010000Z-ab000000.backup", "a_b-000003-20000101T020000Z-ab000000.backup", "a_b-000004-20000101T030000Z-ab000000.backup",
		}, n.files())
	})
}

// Failed and damaged backups push no good one out. The next attempt comes soon.
func TestFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		s := n.start()
		defer s.Stop()
		pass(150 * time.Minute)
		good, whole := n.files(), valid(t)
		for _, data := range []*[]byte{nil, new([]byte{}), new(whole[:len(whole)-1])} {
			n.data.Store(data)
			pass(5 * time.Hour)
			require.Equal(t, good, n.files())
			require.NotEmpty(t, s.Status().Error)
		}
		require.Equal(t, 15*time.Hour+30*time.Minute, s.Status().Age)
		n.data.Store(&whole)
		pass(5 * time.Minute)
		require.Empty(t, s.Status().Error)
		require.LessOrEqual(t, s.Status().Age, 5*time.Minute)
	})
}

// A backup that a wrong clock has dated in the future stops no schedule, and goes in its turn.
func TestWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		require.NoError(t, os.WriteFile(filepath.Join(n.dir, "a_b-000007-20990101T000000Z-ab000000.backup"), nil, 0o600))
		n.run(time.Minute)
		require.Len(t, n.files(), 2)
		n.run(2 * time.Hour)
		require.Equal(t, "a_b-000008-20000101T000000Z-ab000000.backup", n.files()[0])
	})
}

// A service founds an empty group after its disk was lost. Its backups do not replace those of the lost group.
func TestAnotherLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.run(5 * time.Hour)
		lost := n.files()
		n.log[0]++
		n.run(10 * time.Hour)
		require.Len(t, n.files(), 6)
		require.Equal(t, lost, n.files()[:3])
	})
}

// A file that appears during a backup is not replaced.
func TestNameTakenMeanwhile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "backup")
	_, err := backups.WriteFile(path, func(w io.Writer) error {
		_, err := w.Write(valid(t))
		return errors.Join(err, os.WriteFile(path, []byte("mine"), 0o600))
	}, new(struct{}), nil)
	require.ErrorIs(t, err, fs.ErrExist)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "mine", string(data))
}
