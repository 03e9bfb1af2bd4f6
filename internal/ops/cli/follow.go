package cli

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/status"
)

// follower reports the state of a starting node on standard error until its group
// is usable, and again whenever it is not.
type follower struct {
	app        *app
	now        string    // the current state
	since      time.Time // beginning of the current state
	reported   string    // the last reported state
	reportedAt time.Time // time of the last report of progress

	logged bool // the log reports the progress of a catch-up
}

const (
	followEvery   = 250 * time.Millisecond
	followLater   = time.Second // replaces followEvery when the node is online, or after followStart
	followStart   = 3 * time.Second
	steady        = time.Second // a bad state is reported after this time, a good one at once
	progressEvery = 5 * time.Second
)

// follow reports the state to the user and to the service manager until ctx ends.
func (a *app) follow(ctx context.Context, status func() logmesh.Status, log *slog.Logger, manager *notifier) {
	f := follower{app: a, logged: log.With("subsystem", "catchup").Enabled(ctx, slog.LevelInfo)}
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for began := time.Now(); ; {
		st, now := status(), time.Now()
		f.see(st, now)
		manager.see(st, now)
		tick.Reset(followPause(st, now.Sub(began), manager))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// followPause returns the time until the next look at a node that has run for a time. manager may be nil.
func followPause(st logmesh.Status, ran time.Duration, manager *notifier) time.Duration {
	online := st.Phase == logmesh.PhaseOnline
	switch {
	case st.Replica != nil && (online || ran > readyAtLatest):
		if manager != nil && manager.watchdog > 0 {
			return max(min(replicaEvery, manager.watchdog/4), followLater)
		}
		return replicaEvery
	case online || ran > followStart:
		return followLater
	}
	return followEvery
}

// see reports each state once, and its progress at intervals.
func (f *follower) see(st logmesh.Status, now time.Time) {
	state, progress := state(st)
	if f.logged && st.Phase == logmesh.PhaseCatchingUp {
		progress = ""
	}
	if state != f.now {
		f.now, f.since = state, now
	}
	switch {
	case state != f.reported && (api.NotReady(st) == "" || now.Sub(f.since) >= steady):
		f.app.say("%s", state)
		f.reported, f.reportedAt = state, now
		if strings.Contains(state, "key differs") {
			f.app.say("  is it the key file of this group? compare it with the other members'")
		}
		if strings.HasPrefix(state, "no quorum") {
			f.app.say("  local reads go on; if a majority is lost for good, see docs/recovery.md")
		}
	case state == f.reported && progress != "" && now.Sub(f.reportedAt) >= progressEvery:
		f.app.say("  %s", progress)
		f.reportedAt = now
	}
}

// state returns a text for the state of a node, and one for its progress.
func state(st logmesh.Status) (state, progress string) {
	switch {
	case st.Phase == logmesh.PhaseCatchingUp && st.Sync != nil:
		return "catching up", syncLine(*st.Sync)
	case st.Phase == logmesh.PhaseReplaying && st.Replay != nil:
		return "replaying its own log", fmt.Sprintf("%s of %s entries, %s", show.Count(st.Replay.Index), show.Count(st.Replay.Of), show.Left(st.Replay.Left))
	case st.Error == "" && show.Stale(st): // without the lag, which changes
		return "stale: local reads go on, and `logmesh status` says what the replica waits for", ""
	}
	if why := api.NotReady(st); why != "" {
		if i := slices.IndexFunc(st.Alerts, func(a logmesh.Alert) bool { return a.ID == status.AlertLogEnded }); i >= 0 {
			return st.Alerts[i].Text, "" // no quorum is the effect, and must not lead to another recovery
		}
		return why, ""
	}
	if st.Role == "leader" {
		return "online, and leads", ""
	}
	return "online as " + st.Role, ""
}

// notifier reports the state of the node to a service manager, like sd_notify(3): it
// sends datagrams of lines to the socket in NOTIFY_SOCKET.
//
// A sign of life stops the watchdog, and extends the time for the start. There are two
// sources. While the group runs, its loop must have run since the last sign. While the
// group is opened, checked or repaired, which can take hours, the databases must have read
// or written something. So a node that hangs gives no sign.
//
// READY=1 is sent when the group is usable on this node, or a replica is loaded. A node that waits for others
// must not delay the start of other services. So it is ready after readyAtLatest at the
// latest, and STATUS says what it waits for.
type notifier struct {
	send     func(string)  // a service manager that does not listen is ignored
	watchdog time.Duration // within which the manager wants a sign of life; 0: it wants none

	since  time.Time // time of the first status
	ready  bool
	status string
	fed    time.Time // time of the last sign of life
	alive  time.Time // when the group's loop had run, at the last sign
}

const (
	readyAtLatest = 30 * time.Second
	// startExtension is how long a start may go on after a sign of life.
	startExtension = time.Minute
)

// newNotifier returns nil if there is no service manager.
func newNotifier() *notifier {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}
	limit, _ := daemon.SdWatchdogEnabled(false) // 0 after an error: no watchdog
	return &notifier{watchdog: limit, send: func(text string) { _, _ = daemon.SdNotify(false, text) }}
}

// see reports the changes since the last status.
func (n *notifier) see(st logmesh.Status, now time.Time) {
	if n == nil {
		return
	}
	if n.since.IsZero() {
		n.since = now
	}
	var lines []string
	if !n.ready && (api.ServesLocally(st) || now.Sub(n.since) >= readyAtLatest) {
		n.ready = true
		lines = append(lines, "READY=1")
	}
	text, progress := state(st)
	if progress != "" {
		text += ": " + progress
	}
	if text = strings.Join(strings.Fields(text), " "); text != n.status { // one line, for systemctl status
		n.status = text
		lines = append(lines, "STATUS="+text)
	}
	if st.Alive.After(n.alive) {
		if sign := n.sign(now); sign != "" {
			n.alive = st.Alive
			lines = append(lines, sign)
		}
	}
	if len(lines) > 0 {
		n.send(strings.Join(lines, "\n"))
	}
}

// sign returns a sign of life, or "" if the last one is not old yet. A quarter of the limit leaves time for a group
// that closes its files before it is repaired.
func (n *notifier) sign(now time.Time) string {
	limit := startExtension
	if n.watchdog > 0 {
		limit = min(limit, n.watchdog)
	}
	if now.Sub(n.fed) < limit/4 {
		return ""
	}
	var lines []string
	if n.watchdog > 0 {
		lines = append(lines, "WATCHDOG=1")
	}
	if !n.ready {
		lines = append(lines, fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds()))
	}
	if len(lines) > 0 {
		n.fed = now
	}
	return strings.Join(lines, "\n")
}

// opening gives signs of life while a group is opened, until stop is called. progress counts the steps.
func (n *notifier) opening(progress func() uint64) (stop func()) {
	if n == nil {
		return func() {}
	}
	n.status = "opening the group"
	n.send("STATUS=" + n.status)
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(followEvery)
		defer tick.Stop()
		for last := uint64(0); ; {
			if at := progress(); at != last {
				if sign := n.sign(time.Now()); sign != "" {
					last = at
					n.send(sign)
				}
			}
			select {
			case <-done:
				return
			case <-tick.C:
			}
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

// stopping reports that the node is stopping.
func (n *notifier) stopping() {
	if n != nil {
		n.send("STOPPING=1\nSTATUS=stopping")
	}
}
