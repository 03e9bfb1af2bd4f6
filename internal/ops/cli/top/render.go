package top

import (
	"fmt"
	"strings"
	"time"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/names"
)

// canvas draws one scene.
type canvas struct {
	Scene
	Look
	width, height int
}

// Render draws a scene with at most the rows and columns of size.
func Render(s Scene, size Size, look Look) string {
	c := canvas{Scene: s, Look: look, width: size.Columns, height: size.Rows}
	lines := c.page()
	for i, line := range lines {
		if show.Width(line) > c.width {
			lines[i] = ansi.Truncate(line, c.width, "…")
		}
		if s.Away != nil && i > 0 {
			lines[i] = c.paint(faint, ansi.Strip(lines[i]))
		}
	}
	return strings.Join(lines[:min(len(lines), max(c.height, 0))], "\n")
}

func (c canvas) page() []string {
	switch {
	case c.width < minColumns || c.height < minRows:
		return []string{
			fmt.Sprintf("too small: %d×%d", c.width, c.height),
			fmt.Sprintf("top needs %d×%d", minColumns, minRows),
			"q quits",
		}
	case c.Page == Help:
		return c.framed(textPanel(helpLines...))
	case !c.seen():
		return c.framed(textPanel("waiting for the first answer of " + show.Clean(c.Addr)))
	case c.Page == LastSyncs:
		return c.framed(c.sessionPanels()...)
	}
	return c.framed(c.overview()...)
}

// framed puts the title above the panels and the keys below them.
func (c canvas) framed(panels ...panel) []string {
	top := c.title()
	body := arrange(panels, c.height-len(top)-1)
	lines := append(top, body...)
	for len(lines) < c.height-1 {
		lines = append(lines, "")
	}
	return append(lines[:c.height-1], c.keys())
}

// overview returns the panels of the first page.
func (c canvas) overview() []panel {
	panels := []panel{c.alertPanel(), c.progressPanel(), c.replicaPanel()}
	if y := c.live(); y != nil {
		panels = append(panels, c.syncPanels(*y)...)
	}
	panels = append(panels, c.memberPanel())
	if c.live() == nil {
		panels = append(panels, c.lastSyncPanel())
	}
	return append(panels, c.linkPanel(), c.detailPanel())
}

// title returns the lines that are always visible. The first one says whether the node
// answers.
func (c canvas) title() []string {
	st := c.Picture.Status
	first := c.paint(strong, "logmesh top")
	if c.Away != nil {
		first = c.paint(alarm, fmt.Sprintf("! no answer for %v, trying again", c.Away.For.Round(time.Second))) + "  " + show.Clean(c.Away.Why)
	}
	if !c.seen() {
		return []string{first}
	}
	if c.Away == nil {
		phase := string(st.Phase)
		if show.Stale(st) && st.Sync == nil && st.Error == "" {
			phase = "stale"
		}
		right := phase + "  " + c.Now.Format(show.Clock)
		if c.Paused {
			right = c.paint(caution, "PAUSED") + "  " + right
		}
		first = c.spread(first+"  "+show.Clean(st.Group)+" in "+show.Clean(st.Network), right)
	}
	return []string{first, c.nodeLine(), c.logLine()}
}

// spread puts left and right at the two ends of a line. It cuts left if there is too
// little room.
func (c canvas) spread(left, right string) string {
	room := c.width - show.Width(right) - 2
	if show.Width(left) > room {
		left = ansi.Truncate(left, max(room, 0), "…")
	}
	return show.Pad(left, room) + "  " + right
}

// parts joins as many parts as fit in a line.
func (c canvas) parts(parts ...string) string {
	line := ""
	for _, p := range parts {
		next := p
		if line != "" {
			next = line + "   " + p
		}
		if p == "" || line != "" && show.Width(next) > c.width {
			continue
		}
		line = next
	}
	return line
}

func (c canvas) nodeLine() string {
	st := c.Picture.Status
	leader := "no leader"
	if st.Leader != "" {
		leader = "leader " + show.Node(st.Leader, names.In(&st)(st.Leader))
	}
	if st.Leader != "" && st.Leader == st.Peer {
		leader = "leads"
	}
	if st.Replica == nil { // a replica knows no term
		leader += fmt.Sprintf(", term %d", st.Term)
	}
	role := st.Role
	if own := show.Own(st); own.Right != 0 { // the group is restricted
		role += ", may " + own.Right.String()
	}
	if st.Name != "" {
		role = show.Name(st.Name) + ", " + role
	}
	return c.parts("node "+st.Peer.Short()+" ("+role+")", leader,
		c.paint(caution, show.Clean(c.Notice)), "at "+show.Clean(c.Addr), show.Clean(st.Machine))
}

func (c canvas) logLine() string {
	st := c.Picture.Status
	applied := "applied " + show.Count(st.Applied)
	if behind := int64(st.Committed) - int64(st.Applied); behind > 0 {
		applied += " (" + show.Count(behind) + " behind)"
	}
	commits := "commits " + show.Speed(st.CommitPerSec)
	if curve := c.curve(c.Commits, max(c.width-70, 10)); curve != "" {
		commits += " " + c.paint(faint, curve)
	}
	return c.parts("committed "+show.Count(st.Committed), applied, commits,
		show.Count(st.Blocks)+" blocks", show.Size(st.DiskBytes+st.StateBytes))
}

func (c canvas) keys() string {
	line := "q quit  ? help  p pause  tab look at a peer  s last sessions"
	switch c.Page {
	case Help:
		line = "q quit  ? or esc back"
	case LastSyncs:
		line = "q quit  ? help  up down choose  s or esc back"
	case Overview:
		if c.Chosen != "" {
			line = "q quit  ? help  p pause  tab next  esc look away  s sessions"
		}
	}
	return c.paint(faint, line)
}

// line formats a line of a table, with a mark if it is the chosen one.
func (c canvas) line(text string, isChosen bool, style lipgloss.Style) string {
	if isChosen {
		return c.paint(chosen, show.Pad(show.Cut(text, c.width), c.width))
	}
	return c.paint(style, show.Cut(text, c.width))
}

var helpLines = []string{
	"",
	"q  ctrl-c      quit",
	"p  space       hold the picture; again to go on",
	"tab  down      look at the next member or peer",
	"shift-tab  up  look at the one before",
	"esc            look away; back from a page",
	"s              the last catch-ups, and what each peer gave",
	"?              this page",
	"",
	"* leads   ! alert: see docs/alerts.md#ID   ? not known here",
	"The block map is the log from its first block to its last: a glyph for what",
	"each part is, and under it the letter of the peer that gives or gave it.",
}

// panel is a part of the screen that can be drawn with more or fewer lines.
type panel struct {
	least, most int  // minimum and maximum number of lines; if most is below least, both are least
	step        int  // number of lines by which it grows; 0: 1
	start       int  // for a panel with least 0: its minimum if it is shown; 0: step
	late        bool // it gets only the lines that the other panels leave
	gap         bool // it wants a blank line above it
	draw        func(rows int) []string
}

// textPanel returns a panel that wants all of its lines, and a blank line above them.
func textPanel(lines ...string) panel {
	return panel{least: len(lines), gap: true, draw: func(rows int) []string { return lines[:min(rows, len(lines))] }}
}

// arrange gives each panel its minimum, then distributes the other lines in turns, and
// then adds the blank lines. Panels that do not fit are left out.
func arrange(panels []panel, rows int) []string {
	given := make([]int, len(panels))
	left := rows
	for i, p := range panels {
		given[i] = min(p.least, left)
		left -= given[i]
	}
	left = growAll(panels, given, left, false)
	left = growAll(panels, given, left, true)
	var lines []string
	for i, p := range panels {
		if given[i] == 0 {
			continue
		}
		drawn := p.draw(given[i])
		left += given[i] - len(drawn)
		if p.gap && left > 0 && len(drawn) > 0 && len(lines) > 0 {
			lines = append(lines, "")
			left--
		}
		lines = append(lines, drawn...)
	}
	return lines[:min(len(lines), max(rows, 0))]
}

// growAll distributes lines in turns, to the late panels or to the others, and returns
// how many are left.
func growAll(panels []panel, given []int, left int, late bool) int {
	for grown := true; grown; {
		grown = false
		for i, p := range panels {
			if n := p.grow(given[i]); p.late == late && n > 0 && n <= left {
				given[i], left, grown = given[i]+n, left-n, true
			}
		}
	}
	return left
}

// grow returns how many more lines the panel takes after given, or 0.
func (p panel) grow(given int) int {
	n := max(p.step, 1)
	if given == 0 && p.start > 0 {
		n = p.start
	}
	if given+n > p.most {
		return 0
	}
	return n
}

// window returns which of n items are shown in rows lines, so that item at is visible.
func window(n, rows, at int) (from, to int) {
	if n <= rows {
		return 0, n
	}
	from = min(max(0, at-rows/2), n-rows)
	return from, from + rows
}
