package show

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
)

var giverColumns = []Column{
	{Head: "BY"},
	nameColumn,
	{Head: "STATE"},
	{Head: "BLOCKS", Right: true},
	{Head: "SIZE", Right: true, Drop: 4},
	{Head: "SHARE", Right: true},
	{Head: "RATE", Right: true},
	{Head: "RTT", Right: true, Drop: 2},
	{Head: "LEFT", Right: true, Drop: 3},
	{Head: "RESTS", Right: true, Drop: 5},
	{Head: "WHY OUT", Drop: 1, Least: 6},
}

// Givers returns a table of the peers of a sync session and their parts. * marks the
// leader.
func Givers(y logmesh.SyncStatus) *Table {
	t := &Table{Columns: giverColumns}
	total := deliveredBytes(y)
	for i, p := range y.Peers {
		t.Add(Giver(p), Name(p.Name), p.State, Count(p.Blocks), Size(p.Bytes), Share(p.Bytes, total),
			Rate(p.PerSec), RTT(p.RTT), timeLeft(y, i), Count(p.Rests), p.Error)
	}
	return t
}

// GiversByBlocks is like Givers, sorted by the delivered blocks.
func GiversByBlocks(y logmesh.SyncStatus) *Table {
	t := Givers(y)
	order := make([]int, len(y.Peers))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(y.Peers[b].Blocks, y.Peers[a].Blocks) })
	rows := t.Rows
	t.Rows = make([][]string, len(rows))
	for i, from := range order {
		t.Rows[i] = rows[from]
	}
	return t
}

// Giver returns the name of a peer in a session, with a * if it led when the session
// began.
func Giver(p logmesh.SyncPeer) string {
	if p.Leader {
		return p.Peer.Short() + "*"
	}
	return p.Peer.Short()
}

// deliveredBytes returns how many bytes the peers of a session delivered.
func deliveredBytes(y logmesh.SyncStatus) (total uint64) {
	for _, p := range y.Peers {
		total += p.Bytes
	}
	return total
}

// timeLeft returns how long a peer needs for its requested blocks, or None if that is unknown. It uses
// the block map, the mean size of the blocks, and the peer's rate.
func timeLeft(y logmesh.SyncStatus, giver int) string {
	if y.Map == nil || y.Done == 0 || y.Peers[giver].PerSec <= 0 || Ended(y) {
		return None
	}
	leased := uint64(0)
	for i, g := range y.Map.Givers {
		if g == giver && i < len(y.Map.States) && y.Map.States[i] == 'l' {
			leased += y.Map.PerCell
		}
	}
	seconds := float64(leased) * float64(y.Bytes) / float64(y.Done) / y.Peers[giver].PerSec
	d := time.Duration(seconds * float64(time.Second))
	if d < 0 { // it has overflowed
		return None
	}
	return Took(d)
}

// Ended reports whether a session has succeeded or failed.
func Ended(y logmesh.SyncStatus) bool { return y.Finished || y.Error != "" }

// Outcome returns how a session ended.
func Outcome(y logmesh.SyncStatus) string {
	switch {
	case y.Error != "":
		return "failed: " + Clean(y.Error)
	case y.Finished:
		return "done"
	}
	return "under way"
}

// Progress returns the parts of a line about the progress of a session.
func Progress(y logmesh.SyncStatus) []string {
	return []string{
		Share(y.Done, y.Needed), Count(y.Done) + " of " + Count(y.Needed) + unit(y), stored(y), Rate(y.PerSec), Left(y.Left),
	}
}

// unit returns what a session fetches.
func unit(y logmesh.SyncStatus) string {
	if y.State > 0 {
		return " pages of the state"
	}
	return " blocks"
}

// stored returns the size of what a session has stored. If it has reused rows, the size that the link has carried comes first.
func stored(y logmesh.SyncStatus) string {
	if y.Reused > 0 {
		return "fetched " + Size(y.Fetched) + " of " + Size(y.Bytes)
	}
	return Size(y.Bytes)
}

// Summary returns the parts of a line about a session that has ended.
func Summary(y logmesh.SyncStatus) []string {
	parts := []string{Outcome(y), Count(y.Done) + unit(y), stored(y), "in " + Took(y.Elapsed), Rate(y.PerSec)}
	return append(parts, Remarks(y)...)
}

// Limits returns the parts of a line about a running session: what bounds it, and the remarks.
func Limits(y logmesh.SyncStatus) []string {
	return append([]string{"bounded by: " + cmp.Or(Clean(y.Waiting), None)}, Remarks(y)...)
}

// Remarks returns remarks about a session: reused rows, the leader's part, and duplicate blocks.
func Remarks(y logmesh.SyncStatus) (parts []string) {
	if y.Reused > 0 {
		parts = append(parts, "reused "+Size(y.Reused))
	}
	if sum := y.Counts.LeaderBytes + y.Counts.OtherBytes; sum > 0 {
		parts = append(parts, "leader gave "+Share(y.Counts.LeaderBytes, sum))
	}
	if y.Doubled > 0 {
		parts = append(parts, "twice "+Size(y.Doubled))
	}
	return parts
}

var barColumns = []Column{
	{Head: "BY"},
	{Head: ""},
	{Head: "SHARE", Right: true},
	{Head: "SIZE", Right: true},
	{Head: "RATE", Right: true},
	{Head: "STATE"},
}

// Bars draws the progress of a session and the shares of the first peers, at most the
// given number. With ascii it uses only ASCII characters.
func Bars(y logmesh.SyncStatus, most int, ascii bool) []string {
	const width = 24
	lines := []string{"catch-up  " + Bar(y.Done, y.Needed, width, ascii) + "  " + strings.Join(Progress(y), "  ")}
	if y.Waiting != "" {
		lines = append(lines, "  bounded by: "+Clean(y.Waiting))
	}
	t, total := &Table{Columns: barColumns}, deliveredBytes(y)
	for _, p := range y.Peers[:min(len(y.Peers), most)] {
		t.Add(Giver(p), Bar(p.Bytes, total, width, ascii), Share(p.Bytes, total), Size(p.Bytes), Rate(p.PerSec), p.State)
	}
	for _, line := range t.Lines(0)[1:] {
		lines = append(lines, "  "+line)
	}
	if more := len(y.Peers) - most; more > 0 {
		lines = append(lines, "  and "+Count(more)+" more")
	}
	return lines
}

var sessionColumns = []Column{
	{Head: "SESSION"},
	{Head: "STARTED"},
	{Head: "BLOCKS", Right: true},
	{Head: "SIZE", Right: true},
	{Head: "TOOK", Right: true},
	{Head: "RATE", Right: true},
	{Head: "PEERS", Right: true, Drop: 1},
	{Head: "RESULT", Drop: 2, Least: 9},
}

// Sessions returns the table of sync sessions, with times in a zone.
func Sessions(all []logmesh.SyncStatus, zone *time.Location) *Table {
	t := &Table{Columns: slices.Clone(sessionColumns)}
	if len(all) > 0 { // the heading has one zone for all rows, so a change to summer time does not show
		zone = time.FixedZone(all[0].Started.In(zone).Zone())
		t.Columns[1].Head += " (" + zone.String() + ")"
	}
	for _, y := range all {
		t.Add(SessionID(y), y.Started.In(zone).Format(day+time.TimeOnly), Count(y.Done), Size(y.Bytes),
			Took(y.Elapsed), Rate(y.PerSec), strconv.Itoa(len(y.Peers)), Outcome(y))
	}
	return t
}

// SessionID returns the last digits of a session's number. They distinguish the
// sessions of a node, and can be found in its log.
func SessionID(y logmesh.SyncStatus) string {
	id := strconv.FormatUint(y.Session, 10)
	return id[max(0, len(id)-6):]
}

// These are layouts for times of the last days, and of today.
const (
	Stamp = day + "15:04 MST"
	Clock = time.TimeOnly + " MST"

	day = "Jan _2 "
)

// Bar draws part of whole as a bar with the given width in columns.
func Bar(part, whole uint64, width int, ascii bool) string {
	full, empty := "█", "░"
	if ascii {
		full, empty = "#", "."
	}
	n := 0
	if whole > 0 {
		n = int(float64(width) * float64(min(part, whole)) / float64(whole))
	}
	return strings.Repeat(full, n) + strings.Repeat(empty, width-n)
}

// ASCII reports whether only ASCII characters can be printed, because the locale is not
// UTF-8. Without a locale it returns false.
func ASCII() bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if value := strings.ToLower(os.Getenv(name)); value != "" {
			return !strings.Contains(value, "utf-8") && !strings.Contains(value, "utf8")
		}
	}
	return false
}

// Stored returns what a node stores of a group.
func Stored(st logmesh.Status) string {
	log := Count(st.Blocks) + " blocks"
	if st.Begin > 0 {
		log = "log from index " + Count(st.Begin+1) + " on"
	}
	log += ", " + Size(st.DiskBytes) + " on disk"
	if st.StateBytes > 0 {
		log += "; state " + Size(st.StateBytes)
	}
	return log
}
