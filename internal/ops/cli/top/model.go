package top

import (
	"context"
	"slices"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/cli/watch"
)

// model is a Scene on a terminal. Only the program's loop uses it.
type model struct {
	scene    Scene
	size     Size
	look     Look
	ask      func() tea.Msg // requests the sync sessions
	now      func() time.Time
	answered time.Time   // time of the node's last answer
	next     api.Picture // the newest picture while the scene is paused
	noticeAt time.Time   // when the scene's notice appeared
}

const (
	tickEvery  = time.Second
	noticeFor  = 30 * time.Second
	maxCommits = 60
)

// tickMsg arrives each second, to update values that depend only on the time.
type tickMsg struct{}

func tick() tea.Cmd { return tea.Tick(tickEvery, func(time.Time) tea.Msg { return tickMsg{} }) }

// Init starts the timer.
func (m model) Init() tea.Cmd { return tick() }

// View draws the scene.
func (m model) View() tea.View {
	v := tea.NewView(Render(m.scene, m.size, m.look))
	v.AltScreen = true
	v.WindowTitle = "logmesh top"
	return v
}

// Update handles a message.
func (m model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.size = Size{msg.Width, msg.Height}
	case tea.KeyPressMsg:
		return m.press(msg.String())
	case watch.Picture:
		m.here()
		m.see(msg.Picture)
	case watch.Here:
		m.here()
	case watch.Away:
		m.scene.Away = &Away{For: m.now().Sub(m.answered), Why: msg.Why.Error()}
	case Sessions:
		msg.Chosen = min(m.scene.Syncs.Chosen, max(len(msg.All)-1, 0))
		m.scene.Syncs = msg
	case tickMsg:
		return m, m.onTick()
	}
	return m, nil
}

func (m *model) here() {
	m.answered, m.scene.Away = m.now(), nil
}

// see stores a new picture. A paused scene keeps its old one.
func (m *model) see(p api.Picture) {
	if m.scene.Paused {
		m.next = p
		return
	}
	if was := m.scene.Picture.Boot; was != "" && was != p.Boot {
		m.scene.Notice, m.noticeAt = "restarted, seen at "+m.now().Format(show.Clock), m.now()
		m.scene.Commits, m.scene.Syncs = nil, Sessions{}
	}
	m.scene.Picture, m.scene.Now = p, m.now()
	m.scene.Commits = append(slices.Clone(m.scene.Commits), p.Status.CommitPerSec)
	m.scene.Commits = m.scene.Commits[max(0, len(m.scene.Commits)-maxCommits):]
}

func (m *model) onTick() tea.Cmd {
	if away := m.scene.Away; away != nil {
		m.scene.Away = &Away{For: m.now().Sub(m.answered), Why: away.Why}
	}
	if !m.scene.Paused {
		m.scene.Now = m.now()
	}
	if m.scene.Notice != "" && m.now().Sub(m.noticeAt) > noticeFor {
		m.scene.Notice = ""
	}
	if m.scene.Page == LastSyncs && m.scene.Away == nil && !m.scene.Paused {
		return tea.Batch(tick(), m.ask)
	}
	return tick()
}

// press handles a key.
func (m model) press(key string) (tea.Model, tea.Cmd) {
	switch key {
	case "q", "ctrl+c":
		return m, tea.Quit
	case "?", "h":
		m.turnTo(Help)
	case "s":
		m.turnTo(LastSyncs)
		if m.scene.Page == LastSyncs {
			return m, m.ask
		}
	case "esc":
		m.scene.Page, m.scene.Chosen = Overview, ""
	case "p", "space":
		m.pause()
	case "tab", "down", "right", "j":
		m.choose(1)
	case "shift+tab", "up", "left", "k":
		m.choose(-1)
	}
	return m, nil
}

// turnTo shows a page, or the overview if that page is shown already.
func (m *model) turnTo(p Page) {
	if m.scene.Page == p {
		p = Overview
	}
	m.scene.Page = p
}

func (m *model) pause() {
	m.scene.Paused = !m.scene.Paused
	if !m.scene.Paused && m.next.Boot != "" {
		m.see(m.next)
	}
	m.next = api.Picture{}
}

// choose moves the selection by step, and wraps at both ends.
func (m *model) choose(step int) {
	if m.scene.Page == LastSyncs {
		if n := len(m.scene.Syncs.All); n > 0 {
			m.scene.Syncs.Chosen = (m.scene.Syncs.Chosen + step + n) % n
		}
		return
	}
	all := m.scene.selectablePeers()
	if len(all) == 0 || m.scene.Page != Overview {
		return
	}
	at := slices.Index(all, m.scene.Chosen)
	if at < 0 && step < 0 {
		at = 0
	}
	m.scene.Chosen = all[(at+step+len(all))%len(all)]
}

// askSessions requests the sync sessions. The model takes the result as a message.
func askSessions(ctx context.Context, c *api.Client) Sessions {
	ctx, cancel := context.WithTimeout(ctx, watch.Usual.Timeout)
	defer cancel()
	s, err := c.Sync(ctx, watch.Cells)
	if err != nil {
		return Sessions{Err: err.Error()}
	}
	var all []logmesh.SyncStatus
	if s.Live != nil {
		all = append(all, *s.Live)
	}
	return Sessions{All: append(all, s.Last...), Loaded: true}
}
