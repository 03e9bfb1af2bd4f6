package top

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/cli/watch"
)

// The model handles keys, and pictures that arrive meanwhile.
func TestModel(t *testing.T) {
	now := began
	p := catchingUp(4).Picture
	m := model{scene: Scene{Addr: "here"}, size: Size{80, 24}, now: func() time.Time { return now }, answered: now}
	update := func(msg any) {
		next, _ := m.Update(msg)
		m = next.(model)
	}
	press := func(keys ...string) {
		for _, key := range keys {
			next, _ := m.press(key)
			m = next.(model)
		}
	}
	update(watch.Picture{Picture: p})
	require.Equal(t, p.Boot, m.scene.Picture.Boot)

	press("tab")
	require.Equal(t, p.Sync.Peers[0].Peer, m.scene.Chosen)
	press("up")
	all := m.scene.selectablePeers()
	require.Len(t, all, 5, "each once")
	require.Equal(t, all[4], m.scene.Chosen, "around the end")
	press("esc")
	require.Empty(t, m.scene.Chosen)

	press("p")
	p.Status.Term = 10
	update(watch.Picture{Picture: p})
	require.EqualValues(t, 3, m.scene.Picture.Status.Term, "held")
	press("p")
	require.EqualValues(t, 10, m.scene.Picture.Status.Term, "the newest, at once")

	press("s")
	require.Equal(t, LastSyncs, m.scene.Page)
	update(sessions().Syncs)
	press("down", "down", "down", "up")
	require.Equal(t, 2, m.scene.Syncs.Chosen)
	press("?")
	require.Equal(t, Help, m.scene.Page)
	press("?")
	require.Equal(t, Overview, m.scene.Page)

	now = now.Add(7 * time.Second)
	update(watch.Away{Why: errors.New("connection refused")})
	require.Equal(t, 7*time.Second, m.scene.Away.For)
	now = now.Add(2 * time.Second)
	update(tickMsg{})
	require.Equal(t, 9*time.Second, m.scene.Away.For)
	update(watch.Picture{Picture: p})
	require.Nil(t, m.scene.Away)
	require.Empty(t, m.scene.Notice)

	p.Boot = "after"
	update(watch.Picture{Picture: p})
	require.Contains(t, m.scene.Notice, "restarted")
	require.Len(t, m.scene.Commits, 1, "of the new process alone")
	now = now.Add(time.Minute)
	update(tickMsg{})
	require.Empty(t, m.scene.Notice)

	_, quit := m.press("ctrl+c")
	require.NotNil(t, quit)
	_, quit = m.press("q")
	require.NotNil(t, quit)
}
