package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/addrs"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/cli/top"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/status"
)

func (a *app) statusCommand() *cobra.Command {
	var format string
	var ready bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a node and its group on one screen",
		Long: `Show a node and its group on one screen of 80 columns.

The exit status is 0 if the group is usable through this node and there are no alerts. It is 1 if not,
or if no node answers, and 2 for wrong use. --json prints all data. --format applies a Go template to
the fields of logmesh.Status. With these two flags the exit status is 0 whenever the node answers.
With --ready it is 0 if a supervisor may stop the next node.

Members report their progress each second. LAG is the number of entries that a member lacks, or ? before
its first report. docs/alerts.md explains each alert and its remedy.

Functions for templates: MB (bytes to megabytes), seconds (of a duration), share (percent of
two numbers) and json.`,
		Example: `  logmesh status
  logmesh status --json
  logmesh status --format '{{.Applied}} {{.Digest}}'
  logmesh status --format '{{range .Members}}{{.Peer}} {{.Trails}}{{"\n"}}{{end}}'`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.json && format != "" {
				return usagef("--json and --format exclude each other")
			}
			if ready && (a.json || format != "") {
				return usagef("--ready excludes --json and --format")
			}
			write, err := templatePrinter(format)
			if err != nil {
				return err
			}
			if ready {
				write = printReady
			}
			if err := a.status(cmd.Context(), write); err != nil {
				return unhealthy{err}
			}
			return nil
		},
	}
	a.withSettings(cmd, forClient)
	a.jsonFlag(cmd, "print JSON")
	cmd.Flags().StringVar(&format, "format", "", "format the status with this Go `template`")
	cmd.Flags().BoolVar(&ready, "ready", false, "print ok, or why a supervisor should not go on to the next node yet, as /readyz does")
	return cmd
}

// printer writes a status.
type printer func(w io.Writer, st logmesh.Status) error

// printReady prints what /readyz answers. It fails if the node is not ready.
func printReady(w io.Writer, st logmesh.Status) error {
	why := api.Unready(st)
	if _, err := fmt.Fprintln(w, cmp.Or(why, "ok")); err != nil || why == "" {
		return err
	}
	return silentError{errors.New("not ready")}
}

// templatePrinter returns the printer for --format, or nil without a format.
func templatePrinter(format string) (printer, error) {
	if format == "" {
		return nil, nil
	}
	t, err := template.New("format").Funcs(template.FuncMap{
		"MB":      templateMB,
		"seconds": func(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()) },
		"share":   show.Share,
		"json": func(v any) (string, error) {
			b, err := json.Marshal(v)
			return string(b), err
		},
	}).Parse(format)
	if err != nil {
		return nil, formatError(err)
	}
	return func(w io.Writer, st logmesh.Status) error {
		var b strings.Builder
		if err := t.Execute(&b, st); err != nil {
			return formatError(err)
		}
		if !strings.HasSuffix(b.String(), "\n") {
			b.WriteByte('\n')
		}
		_, err := io.WriteString(w, b.String())
		return err
	}, nil
}

func formatError(err error) error {
	return hinted(usagef("--format: %w", err), "`logmesh status --help` has examples, and `logmesh status --json` the fields")
}

func templateMB(n any) (string, error) {
	switch n := n.(type) {
	case uint64:
		return megabytes(n), nil
	case int64:
		return megabytes(n), nil
	case float64:
		return megabytes(n), nil
	}
	return "", fmt.Errorf("MB takes a number of bytes, not %T", n)
}

// status prints the status of a node. If the format is for people, an unhealthy node is an error.
func (a *app) status(ctx context.Context, write printer) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := a.limit(ctx)
	defer cancel()
	st, err := c.Status(ctx)
	switch {
	case err != nil:
		return err
	case a.json:
		return a.printJSON(st)
	case write != nil:
		return write(a.out, st)
	}
	if _, err := io.WriteString(a.out, screen(st)); err != nil {
		return err
	}
	if api.NotReady(st) != "" || len(st.Alerts) > 0 {
		return silentError{errors.New("not healthy")}
	}
	return nil
}

// The size of the screen for a status.
const (
	screenColumns = 80
	screenLines   = 24
)

// screen returns a status for people as plain text, with at most 80 columns and
// 24 lines.
func screen(st logmesh.Status) string {
	var lines []string
	add := func(name, format string, args ...any) {
		lines = append(lines, cut(fmt.Sprintf("%-10s", name)+fmt.Sprintf(format, args...)))
	}
	who := names.In(&st)
	add("node", "%s  %s", fitName(st.Peer, st.Name, st.Role), st.Role)
	add("group", "%s in %s  %s  log %s", st.Group, st.Network, st.Machine, st.Log.Short())
	if right := show.Right(show.Own(st)); right != "" {
		add("right", "%s", right)
	}
	for i, line := range show.Wrap(phase(st), screenColumns-10, 2) {
		add([]string{"phase", ""}[i], "%s", line)
	}
	if st.Replica != nil {
		add("leader", "%s", cmp.Or(fitName(st.Leader, who(st.Leader), ""), "none known"))
		add("follows", "%s", strings.Join(show.Following(st), "  "))
	} else {
		term := fmt.Sprint("term ", st.Term)
		add("leader", "%s  %s", cmp.Or(fitName(st.Leader, who(st.Leader), term), "none known"), term)
	}
	if st.Feed != nil {
		add("feeds", "%s", strings.Join(show.Feeding(st.Feed), "  "))
	}
	own, relays := addrs.Own(st.Reach)
	if len(own) > 0 {
		add("address", "%s", ownAddress(own, len(relays) > 0))
	}
	if len(relays) > 0 {
		add("relays", "others reach this node through %s", who.List(relays))
	}
	lines = append(lines, lostRelayLines(st)...)
	if st.DHT != nil {
		for i, line := range show.Wrap(dhtText(st.DHT), screenColumns-10, 2) {
			add([]string{"DHT", ""}[i], "%s", line)
		}
	}
	indexes := fmt.Sprintf("%s  applied %s", show.Count(st.Committed), show.Count(st.Applied))
	end := fmt.Sprintf("last %s  commits %s", show.Count(st.Last), show.Speed(st.CommitPerSec))
	if len(indexes)+len(end)+2 <= screenColumns-10 {
		add("committed", "%s  %s", indexes, end)
	} else { // indexes are long after a restore
		add("committed", "%s", indexes)
		add("", "%s", end)
	}
	add("digest", "%s at index %s", shortHash(st.Digest), show.Count(st.Applied))
	if st.BlockEnd > 0 {
		add("", "%s at block end %s", shortHash(st.BlockDigest), show.Count(st.BlockEnd))
	}
	add("stored", "%s", show.Stored(st))
	lines = append(lines, alertLines(st)...)
	lines = append(lines, syncLines(st)...)
	return strings.Join(append(lines, memberLines(st, screenLines-len(lines)-1)...), "\n") + "\n"
}

// fitName returns the id of a node with its name, for a line that goes on with rest. It takes the short id if the whole one leaves no room.
func fitName(peer codec.PeerID, name, rest string) string {
	room := screenColumns - 10 - len("  "+rest)
	if whole := names.Beside(string(peer), name); name == "" || show.Width(whole) <= room {
		return whole
	}
	return names.Beside(peer.Short(), show.Cut(name, room-len(peer.Short()+" ()")))
}

// cut limits a line to the width of the screen, and removes control characters,
// because peers can send any text.
func cut(line string) string { return show.Cut(show.Clean(line), screenColumns) }

func phase(st logmesh.Status) string {
	why := api.NotReady(st)
	if why == "" {
		return string(st.Phase)
	}
	if st.Phase == logmesh.PhaseOnline {
		return string(st.Phase) + ", but " + why
	}
	return why
}

// dhtText says in few words what the node does in its DHT.
func dhtText(d *status.DHT) string {
	text := "this node is published"
	switch {
	case d.Error != "":
		return d.Error
	case len(d.Published) == 0:
		text = "no address of this node is published"
	}
	if d.Searching {
		text += "; looking for members"
	}
	return text
}

// ownAddress returns the best address at which others have reached the node, or
// else the first one. A node with relays need not be reached there.
func ownAddress(all []logmesh.OwnAddress, hasRelays bool) string {
	best, state := all[0], "  nobody has reached it yet"
	if hasRelays {
		state = ""
	}
	for _, a := range all {
		if a.Reached > 0 {
			best, state = a, "  "+show.Plural(a.Reached, "member")+" reached it"
			break
		}
	}
	if len(all) > 1 {
		state += fmt.Sprintf("  +%d", len(all)-1)
	}
	return best.Addr + state
}

// shortHash returns the first half of a hash, which is enough to compare two by
// eye.
func shortHash(h codec.Hash) string { return h.String()[:32] }

// maxAlerts is how many alerts the screen has; --json has all.
const maxAlerts = 3

// alertLines returns the alerts, with two lines for each while there is room, and
// a link to their remedies.
func alertLines(st logmesh.Status) (lines []string) {
	const indent = 10
	each := 2
	if st.Sync != nil {
		each = 1
	}
	shown := st.Alerts[:min(len(st.Alerts), maxAlerts)]
	var anchors []string
	for _, a := range shown {
		for i, line := range show.Wrap(a.ID+": "+a.Text, screenColumns-indent, each) {
			lines = append(lines, fmt.Sprintf("%-*s%s", indent, []string{"ALERT", ""}[min(i, 1)], line))
		}
		anchors = append(anchors, "#"+a.ID)
	}
	if len(shown) == 0 {
		return nil
	}
	read := "see docs/alerts.md" + strings.Join(slices.Compact(anchors), " ")
	if more := len(st.Alerts) - len(shown); more > 0 {
		read = fmt.Sprintf("%d more: --json; ", more) + read
	}
	return append(lines, cut(strings.Repeat(" ", indent)+read))
}

// syncLines returns the progress of a start or a catch-up.
func syncLines(st logmesh.Status) (lines []string) {
	if r := st.Replay; r != nil {
		lines = append(lines, cut(fmt.Sprintf("replay    %s of %s entries (%s)  %s  %s", show.Count(r.Index), show.Count(r.Of),
			show.Share(uint64(r.Index), uint64(r.Of)), show.Speed(r.PerSec), show.Left(r.Left))))
	}
	if s := st.Sync; s != nil && s.Needed > 0 {
		lines = append(lines, cut("catch-up  "+syncLine(*s)))
		if s.Waiting != "" {
			lines = append(lines, cut("          bounded by: "+s.Waiting))
		}
		return append(lines, giverLines(*s)...)
	}
	if s := st.LastSync; s != nil && (s.Needed > 0 || s.Error != "") {
		lines = append(lines, cut("catch-up  "+strings.Join(show.Summary(*s), "  ")))
	}
	return lines
}

// syncLine is a catch-up in one line.
func syncLine(s logmesh.SyncStatus) string { return strings.Join(show.Progress(s), "  ") }

// maxGivers is how many givers the screen has.
const maxGivers = 5

// giverLines returns the table of the bytes from each peer, the greatest first.
func giverLines(s logmesh.SyncStatus) []string {
	t := show.GiversByBlocks(s)
	more := len(t.Rows) - maxGivers
	t.Rows = t.Rows[:min(len(t.Rows), maxGivers)]
	lines := t.Lines(screenColumns - 2)
	for i, line := range lines {
		lines[i] = "  " + line
	}
	if more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more: `logmesh sync` lists all", more))
	}
	return lines
}

// memberLines is the table of members in at most limit lines.
func memberLines(st logmesh.Status, limit int) []string {
	if len(st.Members) == 0 {
		return []string{"no members known yet"}
	}
	members := st.Members
	if len(members)+1 > limit {
		members = members[:max(0, limit-2)]
	}
	lines := show.Members(members).Lines(screenColumns)
	if more := len(st.Members) - len(members); more > 0 {
		lines = append(lines, fmt.Sprintf("   and %d more: `logmesh members` lists all", more))
	}
	return lines
}

func (a *app) topCommand() *cobra.Command {
	var once bool
	cmd := a.stream(&cobra.Command{
		Use:   "top",
		Short: "Watch a node and its group on the terminal",
		Long: `Watch a node and its group on the terminal: the members, links and alerts, and a catch-up as a map of
the log, with the part of each peer and the present limit. It needs at least 60 columns and 15 lines.
Press q to quit, and ? for the other keys.

If the node does not answer, the last picture stays, and the command tries again.

NO_COLOR=1 removes the colours but no information. If the locale is not UTF-8, the
map is drawn in ASCII. With TERM=dumb the command prints a new picture every 5 s.`,
		Example: `  logmesh top
  logmesh top --data node2
  logmesh top --node 192.0.2.7:6171
  logmesh top --once > picture.txt`,
		Args: exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		out, ok := a.out.(safeTerminal)
		if !once && (!ok || !terminal(a.in)) {
			return hinted(usagef("top needs a terminal"), "`logmesh top --once` prints one picture, `logmesh sync --watch` follows a catch-up")
		}
		if once {
			ctx, cancel := a.limit(ctx)
			defer cancel()
			return top.Once(ctx, c, a.out, top.SizeOf(a.out))
		}
		if err := a.ping(ctx, c); err != nil {
			return err
		}
		return top.Run(ctx, c, a.in, out.file)
	})
	cmd.Flags().BoolVar(&once, "once", false, "print one picture without colours, and exit")
	return cmd
}

// ping makes one request to the node, so that a wrong address fails at once.
func (a *app) ping(ctx context.Context, c *api.Client) error {
	ctx, cancel := a.limit(ctx)
	defer cancel()
	_, err := c.Status(ctx)
	return err
}
