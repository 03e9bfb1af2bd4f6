package top

import (
	"fmt"
	"slices"
	"strings"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/addrs"
	"github.com/logmesh/logmesh/internal/ops/alerts"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/names"
)

// alertPanel shows the alerts, one in a line. If the node is not online, its present
// activity comes first.
func (c canvas) alertPanel() panel {
	var lines []string
	st := c.Picture.Status
	if why := api.NotReady(st); why != "" && st.NoQuorum == nil && why != string(st.Phase) {
		lines = append(lines, c.paint(caution, show.Cut("  "+show.Clean(why), c.width)))
	}
	for _, a := range st.Alerts {
		lines = append(lines, c.paint(alarm, show.Cut("! "+show.Clean(a.ID+": "+a.Text), c.width)))
	}
	return panel{least: min(len(lines), 2), most: len(lines), draw: func(rows int) []string {
		if rows < len(lines) {
			more := fmt.Sprintf("! and %d more: see `logmesh status --json`", len(lines)-rows+1)
			return append(lines[:rows-1:rows-1], c.paint(alarm, more))
		}
		return lines
	}}
}

// progressPanel shows how far a starting node has replayed its ledger.
func (c canvas) progressPanel() panel {
	r := c.Picture.Status.Replay
	if r == nil {
		return panel{}
	}
	return textPanel(c.parts(
		c.paint(strong, "REPLAY"), show.Bar(uint64(r.Index), uint64(r.Of), 20, c.ASCII)+" "+show.Share(uint64(r.Index), uint64(r.Of)),
		show.Count(r.Index)+" of "+show.Count(r.Of)+" entries", show.Speed(r.PerSec), show.Left(r.Left),
	))
}

// replicaPanel shows the parent of a replica, and the replicas below a server or a feeder.
func (c canvas) replicaPanel() panel {
	var lines []string
	add := func(name string, parts []string) {
		parts[0] = c.paint(strong, name) + " " + show.Clean(parts[0])
		lines = append(lines, c.parts(parts...))
	}
	st := c.Picture.Status
	if st.Replica != nil {
		add("FOLLOWS", show.Following(st))
	}
	if st.Feed != nil {
		add("FEEDS", show.Feeding(st.Feed))
	}
	if lines == nil {
		return panel{}
	}
	return textPanel(lines...)
}

// syncPanels shows a catch-up: its progress and its limit, the block map, and the
// peers.
func (c canvas) syncPanels(y logmesh.SyncStatus) []panel {
	progress := show.Progress(y)
	progress[0] = c.paint(strong, "CATCH-UP") + " " + progress[0]
	head := textPanel(c.parts(progress...), c.parts(show.Limits(y)...))
	return slices.Concat([]panel{head}, c.mapPanels(y), []panel{c.giverPanel(y)})
}

// mapPanels shows the block map and its legend.
func (c canvas) mapPanels(y logmesh.SyncStatus) []panel {
	m := y.Map
	if m == nil || len(m.States) == 0 {
		return nil
	}
	most := stripRows(m, c.width)
	look := c.giverOf(y)
	cells := 0
	return []panel{
		{least: 2, most: most, step: 2, draw: func(rows int) []string {
			cells = min(len(m.States), c.width*max(rows/2, 1))
			return c.strip(m, c.width, rows, look)
		}},
		{most: 1, draw: func(int) []string { return []string{c.legend(m, cells)} }},
	}
}

// giverOf returns the index of the chosen peer among the session's peers, or -1.
func (c canvas) giverOf(y logmesh.SyncStatus) int {
	return slices.IndexFunc(y.Peers, func(p logmesh.SyncPeer) bool { return p.Peer == c.Chosen && c.Chosen != "" })
}

// giverPanel shows the part of each peer of a session.
func (c canvas) giverPanel(y logmesh.SyncStatus) panel {
	if len(y.Peers) == 0 {
		return panel{}
	}
	at := c.giverOf(y)
	return panel{least: 1 + min(2, len(y.Peers)), most: 1 + len(y.Peers), gap: true, draw: func(rows int) []string {
		return c.rows(addMarks(show.Givers(y), letter), rows, at, peerStyle)
	}}
}

// addMarks puts a column with a mark for each row before a table, for example the letters of the block map.
func addMarks(t *show.Table, mark func(row int) byte) *show.Table {
	t.Columns = append([]show.Column{{Head: " "}}, t.Columns...)
	for i, row := range t.Rows {
		t.Rows[i] = append([]string{string(mark(i))}, row...)
	}
	return t
}

// lastSyncPanel shows the last catch-up in one line.
func (c canvas) lastSyncPanel() panel {
	y := c.Picture.Sync
	if y == nil || !show.Ended(*y) || y.Needed == 0 && y.Error == "" {
		return panel{}
	}
	parts := show.Summary(*y)
	parts[0] = c.paint(strong, "LAST CATCH-UP") + " " + parts[0]
	return panel{most: 1, gap: true, draw: func(int) []string { return []string{c.parts(parts...)} }}
}

// rows draws a table in the given number of lines. If it has more, it shows the rows
// around at.
func (c canvas) rows(t *show.Table, rows, at int, style func(int) lipgloss.Style) []string {
	lines := t.Lines(c.width)
	head, body := lines[0], lines[1:]
	from, to := window(len(body), rows-1, at)
	if hidden := len(body) - (to - from); hidden > 0 {
		head = c.beside(head, fmt.Sprintf("and %d more", hidden))
	}
	out := []string{c.paint(strong, head)}
	for i := from; i < to; i++ {
		out = append(out, c.line(body[i], i == at, style(i)))
	}
	return out
}

// beside puts a remark over the end of a line.
func (c canvas) beside(line, remark string) string {
	room := c.width - show.Width(remark) - 2
	return show.Pad(ansi.Truncate(line, room, ""), room) + "  " + remark
}

// ordinary is the default style of rows.
func ordinary(int) lipgloss.Style { return unstyled }

// memberPanel shows the members of the group.
func (c canvas) memberPanel() panel {
	members := c.Picture.Status.Members
	if len(members) == 0 {
		return textPanel("no members known yet")
	}
	at := slices.IndexFunc(members, func(m logmesh.MemberStatus) bool { return m.Peer == c.Chosen })
	t := show.Members(members)
	style := func(i int) lipgloss.Style {
		if !members[i].Connected && !members[i].Self && !members[i].Distant && !alerts.MayBeAway(members[i]) {
			return alarm
		}
		return unstyled
	}
	return panel{least: 1 + min(2, len(members)), most: 1 + len(members), gap: true, draw: func(rows int) []string {
		return c.rows(t, rows, at, style)
	}}
}

// linkPanel shows the connected peers, including peers that are not members.
func (c canvas) linkPanel() panel {
	peers := show.MarkRelays(c.Picture.Peers, c.Picture.Status.Reach)
	if len(peers) == 0 {
		return panel{}
	}
	at := slices.IndexFunc(peers, func(p logmesh.PeerStatus) bool { return p.Peer == c.Chosen })
	t := addMarks(show.Peers(peers), func(int) byte { return ' ' })
	return panel{start: min(3, 1+len(peers)), late: true, most: 1 + len(peers), gap: true, draw: func(rows int) []string {
		return c.rows(t, rows, at, ordinary)
	}}
}

// detailPanel shows all data about the chosen peer.
func (c canvas) detailPanel() panel {
	if c.Chosen == "" {
		return panel{}
	}
	head := c.paint(strong, "LOOKING AT ") + show.Clean(names.In(&c.Picture.Status).Full(c.Chosen))
	lines := slices.Concat([]string{head}, c.asMember(), c.asGiver(), c.asLink())
	if len(lines) == 1 {
		lines = append(lines, "  it is gone")
	}
	for i, line := range lines {
		lines[i] = show.Cut(line, c.width)
	}
	return textPanel(lines...)
}

func (c canvas) asMember() []string {
	members := c.Picture.Status.Members
	i := slices.IndexFunc(members, func(m logmesh.MemberStatus) bool { return m.Peer == c.Chosen })
	if i < 0 {
		return nil
	}
	m := members[i]
	what := m.Role.String()
	if right := show.Right(m); right != "" {
		what += ", may " + right
	}
	what += fmt.Sprintf(", raft id %s, applied %s", m.RaftID, show.Applied(m))
	if m.State != "" {
		what += ", log " + m.State
	}
	direct, relays := addrs.Split(m.Addrs)
	lines := []string{"  member   " + what, "  listens  " + show.Clean(strings.Join(direct, "  "))}
	if len(relays) > 0 {
		lines = append(lines, "  relays   "+show.Clean(codec.ShortPeers(relays)))
	}
	return lines
}

func (c canvas) asGiver() []string {
	y := c.live()
	if y == nil {
		return nil
	}
	i := c.giverOf(*y)
	if i < 0 {
		return nil
	}
	p := y.Peers[i]
	what := fmt.Sprintf("%c, %s, gave %s blocks, %s, twice %s, rested %d times, %d proofs failed",
		letter(i), p.State, show.Count(p.Blocks), show.Size(p.Bytes), show.Size(p.Doubled), p.Rests, p.FailedProofs)
	lines := []string{"  catch-up " + what}
	if p.Error != "" {
		lines = append(lines, "  out      "+show.Clean(p.Error))
	}
	return lines
}

func (c canvas) asLink() []string {
	i := slices.IndexFunc(c.Picture.Peers, func(p logmesh.PeerStatus) bool { return p.Peer == c.Chosen })
	if i < 0 {
		return nil
	}
	p := c.Picture.Peers[i]
	proved := "has not proved the group key"
	if p.Bonded {
		proved = "proved the group key"
	}
	lines := []string{
		show.Clean(fmt.Sprintf("  link     %s, %s, %d streams, %s, %s", show.Address(p.Addr), p.Direction, p.Streams, proved, p.Version)),
		fmt.Sprintf("  traffic  in %s (%s), out %s (%s), since %s", show.Size(p.BytesIn), show.Rate(p.InPerSec),
			show.Size(p.BytesOut), show.Rate(p.OutPerSec), p.Since.In(c.Now.Location()).Format(show.Stamp)),
	}
	if remark := show.PathRemark(p); remark != "" || p.Punched {
		const indent = 11
		for i, line := range show.Wrap(strings.TrimSuffix(show.Clean(show.Path(p))+"; "+remark, "; "), c.width-indent, 2) {
			lines = append(lines, show.Pad([]string{"  path", ""}[i], indent)+line)
		}
	}
	return lines
}

// sessionPanels shows the sync sessions, and the map and peers of the chosen one.
func (c canvas) sessionPanels() []panel {
	s := c.Syncs
	switch {
	case s.Err != "":
		return []panel{textPanel("the sessions are not known: " + show.Clean(s.Err))}
	case !s.Loaded:
		return []panel{textPanel("asking for the sessions")}
	case len(s.All) == 0:
		return []panel{textPanel("no catch-up since the node started")}
	}
	at := min(s.Chosen, len(s.All)-1)
	table := panel{least: 1 + min(3, len(s.All)), most: 1 + len(s.All), gap: true, draw: func(rows int) []string {
		return c.rows(show.Sessions(s.All, c.Now.Location()), rows, at, ordinary)
	}}
	y := s.All[at]
	head := panel{least: 1, most: 2, gap: true, draw: func(rows int) []string {
		parts := append([]string{c.paint(strong, "SESSION "+show.SessionID(y))}, show.Remarks(y)...)
		lines := []string{c.parts(append(parts, fmt.Sprintf("hedges %d", y.Counts.Hedges),
			fmt.Sprintf("failed proofs %d", y.Counts.FailedProofs))...)}
		if y.Error != "" && rows > 1 {
			lines = append(lines, show.Cut("  "+show.Clean(y.Error), c.width))
		}
		return lines
	}}
	return append([]panel{table, head}, append(c.mapPanels(y), c.giverPanel(y))...)
}
