package top

import (
	"fmt"
	"image/color"
	"slices"
	"strings"

	"charm.land/lipgloss/v2"

	"github.com/logmesh/logmesh"
)

// Look describes the abilities of a terminal.
type Look struct {
	Colours bool
	ASCII   bool // only ASCII characters, except in names
}

// The colours are the sixteen that a terminal's user has chosen, so that they fit a
// light and a dark background.
var (
	unstyled = lipgloss.NewStyle()
	strong   = unstyled.Bold(true)
	faint    = unstyled.Foreground(lipgloss.BrightBlack)
	alarm    = unstyled.Foreground(lipgloss.Red).Bold(true)
	caution  = unstyled.Foreground(lipgloss.Yellow)
	chosen   = unstyled.Reverse(true)

	peerColours = []color.Color{
		lipgloss.Cyan, lipgloss.Magenta, lipgloss.Blue, lipgloss.Yellow, lipgloss.Green, lipgloss.Red,
		lipgloss.BrightCyan, lipgloss.BrightMagenta, lipgloss.BrightBlue, lipgloss.BrightYellow, lipgloss.BrightGreen, lipgloss.BrightRed,
	}
)

// paint returns text in a style, if there are colours.
func (l Look) paint(style lipgloss.Style, text string) string {
	if !l.Colours || text == "" {
		return text
	}
	return style.Inline(true).Render(text)
}

// state determines how a state of blocks is drawn.
type state struct {
	name        string
	glyph, bare rune // bare is the ASCII version
	style       lipgloss.Style
}

// states maps the letters of a BlockMap to their look. stateOrder sorts them by
// progress.
var states = map[byte]state{
	'.': {"missing", '·', '.', faint},
	'l': {"leased", '░', '-', unstyled.Foreground(lipgloss.Yellow)},
	'h': {"held", '▒', '=', unstyled.Foreground(lipgloss.Blue)},
	'a': {"applied", '█', '#', unstyled.Foreground(lipgloss.Green)},
}

const stateOrder = ".lha"

func (l Look) glyph(letter byte) rune {
	if l.ASCII {
		return states[letter].bare
	}
	return states[letter].glyph
}

// peerLetters has the letters of the peers in the block map. If there are more peers,
// the others share the last one.
const peerLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz+"

// letter returns the letter of a peer in a BlockMap.
func letter(giver int) byte {
	if giver < 0 {
		return ' '
	}
	return peerLetters[min(giver, len(peerLetters)-1)]
}

func peerStyle(giver int) lipgloss.Style {
	if giver < 0 {
		return unstyled
	}
	return unstyled.Foreground(peerColours[giver%len(peerColours)])
}

// curve draws a small chart of values in at most width columns, the newest last.
func (l Look) curve(values []float64, width int) string {
	if l.ASCII || len(values) < 2 {
		return ""
	}
	values = values[max(0, len(values)-width):]
	top := slices.Max(values)
	if top <= 0 {
		return ""
	}
	steps := []rune("▁▂▃▄▅▆▇█")
	var b strings.Builder
	for _, v := range values {
		b.WriteRune(steps[int(v/top*float64(len(steps)-1)+0.5)])
	}
	return b.String()
}

// cell is one character of the block map: the state of most of its blocks, and the peer
// that delivered or owes most of them.
type cell struct {
	state byte
	giver int
}

// cellsOf reduces a map to at most n cells of equal size. A map with fewer cells stays
// as it is.
func cellsOf(m *logmesh.BlockMap, n int) []cell {
	have := len(m.States)
	n = min(n, have)
	out := make([]cell, n)
	for i := range out {
		from, to := i*have/n, (i+1)*have/n
		out[i] = merge(m, from, to)
	}
	return out
}

// merge returns the most frequent state and peer of the cells from ≤ i < to. Of two
// equally frequent states it returns the less advanced one, so that a cell never shows
// too much progress.
func merge(m *logmesh.BlockMap, from, to int) cell {
	var counts [len(stateOrder)]int
	for i := from; i < to; i++ {
		if at := strings.IndexByte(stateOrder, m.States[i]); at >= 0 {
			counts[at]++
		}
	}
	best := 0
	for at, n := range counts {
		if n > counts[best] {
			best = at
		}
	}
	c := cell{state: stateOrder[best], giver: -1}
	gave := map[int]int{}
	for i := from; i < to && i < len(m.Givers); i++ {
		g := m.Givers[i]
		if m.States[i] != c.state || g < 0 {
			continue
		}
		if gave[g]++; c.giver < 0 || gave[g] > gave[c.giver] {
			c.giver = g
		}
	}
	return c
}

// strip draws a block map in at most rows lines of width columns. Each pair of lines
// has the states, and the letters of the peers below them.
func (l Look) strip(m *logmesh.BlockMap, width, rows int, look int) []string {
	var lines []string
	for row := range slices.Chunk(cellsOf(m, width*max(rows/2, 1)), width) {
		lines = append(lines, l.stateRow(row), l.giverRow(row, look))
	}
	return lines
}

func (l Look) stateRow(row []cell) string {
	return l.runs(row, func(c cell) (rune, lipgloss.Style) { return l.glyph(c.state), states[c.state].style })
}

// giverRow draws the letters of the peers. Those of the chosen peer are highlighted.
func (l Look) giverRow(row []cell, look int) string {
	return l.runs(row, func(c cell) (rune, lipgloss.Style) {
		style := peerStyle(c.giver)
		if look >= 0 && c.giver == look {
			style = style.Reverse(true)
		}
		return rune(letter(c.giver)), style
	})
}

// runs draws cells, and combines neighbours with the same style.
func (l Look) runs(row []cell, draw func(cell) (rune, lipgloss.Style)) string {
	var b, run strings.Builder
	var last cell
	var style lipgloss.Style
	for i, c := range row {
		if i > 0 && c != last {
			b.WriteString(l.paint(style, run.String()))
			run.Reset()
		}
		var r rune
		r, style = draw(c)
		run.WriteRune(r)
		last = c
	}
	b.WriteString(l.paint(style, run.String()))
	return b.String()
}

// stripRows returns the maximum number of lines of a block map.
func stripRows(m *logmesh.BlockMap, width int) int {
	return 2 * ((len(m.States) + width - 1) / width)
}

// legend explains the block map. cells is the number of cells on the screen.
func (l Look) legend(m *logmesh.BlockMap, cells int) string {
	var parts []string
	for i := range len(stateOrder) {
		s := states[stateOrder[i]]
		parts = append(parts, l.paint(s.style, string(l.glyph(stateOrder[i])))+" "+s.name)
	}
	line := strings.Join(parts, "  ") + "  letter: by whom"
	if cells > 0 {
		line += fmt.Sprintf("  cell: %s", blocks(float64(m.Blocks)/float64(cells)))
	}
	return line
}

func blocks(n float64) string {
	if n < 1.05 {
		return "1 block"
	}
	return fmt.Sprintf("%.1f blocks", n)
}
