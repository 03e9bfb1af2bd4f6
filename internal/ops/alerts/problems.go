package alerts

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/addrs"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// These times determine when a problem becomes an alert, and when the alert ends.
const (
	noLeaderHold   = 10 * time.Second // elections end sooner
	memberDownHold = 3 * time.Second  // starts and short interruptions are no problem
	stalledHold    = 2 * time.Second  // a process that was suspended looks stalled for a moment
	stalledAfter   = 30 * time.Second // without a stored block
	noBackupHold   = time.Minute      // a new node catches up first
	clockHold      = 10 * time.Second // the leader follows the clocks of the voters sooner
	slowDiskShown  = time.Minute      // after a slow sync
	lieShown       = 10 * time.Minute // after the catch-up in which a peer lied
	refusalShown   = 10 * time.Minute // a peer that is still there is asked again sooner
	duplicateShown = time.Minute      // a refused process tries again every few seconds
)

// ownProblems returns the problems of this node and of the group as a whole.
func ownProblems(s *status.Status, now time.Time) (out []problem) {
	raise := func(id, format string, args ...any) {
		out = append(out, problem{id: id, text: fmt.Sprintf(format, args...)})
	}
	if s.Error != "" {
		raise(status.AlertStopped, "%s", s.Error)
	}
	if s.Missing > 0 {
		raise(status.AlertBlocksMissing, "%d damaged blocks are missing, from index %d on: fetching them from peers; "+
			"until then this node does not vote, and reads here are as of an earlier index", s.Missing, s.Whole+1)
	}
	if s.Damage != "" {
		raise(status.AlertDiskDamaged, "%s", s.Damage)
	}
	if s.Full {
		raise(status.AlertDiskFull, "disk full: only deletes are taken here until there is room; delete rows, free space, or keep less of the log")
	}
	if s.Stalled {
		out = append(out, problem{
			id: status.AlertDiskSlow, hold: stalledHold,
			text: "the database takes no writes, so this node is not ready: see whether its disk is full or hangs",
		})
	} else if !s.SlowAt.IsZero() && now.Sub(s.SlowAt) < slowDiskShown {
		raise(status.AlertDiskSlow, "the disk took a second or more for a sync: writes wait for it, and leadership is handed over; see what else writes to it, or replace it")
	}
	switch {
	case s.NoQuorum != nil:
		out = append(out, problem{id: status.AlertNoQuorum, text: noQuorum(s) + "; " + regainQuorum(s), since: s.NoQuorum.Since})
	case s.Open && s.Role != "none" && s.Leader == "":
		out = append(out, problem{
			id: status.AlertNoLeader, hold: noLeaderHold,
			text: "no leader: writes and strong reads wait; see whether the voters reach each other, and their disks and clocks are not held up",
		})
	}
	return out
}

// noQuorum returns the text of s.NoQuorum with the names of the missing voters.
func noQuorum(s *status.Status) string {
	missing := s.NoQuorum.Missing
	return strings.Replace(s.NoQuorum.String(), "missing: "+codec.ShortPeers(missing), "missing: "+names.In(s).List(missing), 1)
}

// MayBeAway reports whether the absence of a member is no problem. A member that may only read is a device or a laptop, which
// people switch off. The group does not depend on it.
func MayBeAway(m status.MemberStatus) bool { return m.Right == codec.RightRead }

// memberProblems returns the problems of other members.
func memberProblems(s *status.Status, refusals []p2p.Refusal, now time.Time) (out []problem) {
	var own codec.BlockDigest
	if i := slices.IndexFunc(s.Members, func(m status.MemberStatus) bool { return m.Self }); i >= 0 {
		own = s.Members[i].Digest
	}
	for _, m := range s.Members {
		if !m.Connected && !m.Distant && (!MayBeAway(m) || refusalOf(m.Peer, refusals, now) != nil) {
			out = append(out, problem{id: status.AlertMemberDown, about: string(m.Peer), hold: memberDownHold, text: memberDown(s, m, refusals, now)})
		}
		if d := m.Digest; !d.Digest.IsZero() && !own.Digest.IsZero() && d.Block == own.Block && d.Digest != own.Digest {
			out = append(out, problem{
				id: status.AlertStateDiffers, about: string(m.Peer),
				text: fmt.Sprintf("%s has another state at the end of block %d: the machine is not deterministic, or a disk lies; "+
					"compare both with a third member's status before you replace the one that stands alone", names.Beside(string(m.Peer), m.Name), d.Block),
			})
		}
	}
	return out
}

// stateProblems returns the members whose rows differed at the last comparison.
func stateProblems(c *status.Comparison, who names.Labels) (out []problem) {
	if c == nil {
		return nil
	}
	const tied = "%s and other members had different rows at index %d, first in table %s at key %s, and no majority shows which is right: " +
		"back up each member's state with `logmesh backup` before you replace one; then run `logmesh verify`"
	const wrong = "%s had other rows than the other members at index %d, first in table %s at key %s: stop it, " +
		"rename the directory state in its group's directory to state.old, and start it again, so that it fetches what differs; then run `logmesh verify`"
	text := wrong
	if c.Tied {
		text = tied
	}
	for _, d := range c.Differences {
		out = append(out, problem{id: status.AlertStateDiffers, about: string(d.Peer), since: c.Time, text: fmt.Sprintf(text, who.Full(d.Peer), c.Index, d.Table, d.Key)})
	}
	return out
}

// backupProblems returns the problem of a node that has missed a scheduled backup. b may be nil.
func backupProblems(b *status.Backups) []problem {
	if b == nil {
		return nil
	}
	why := cmp.Or(b.Error, "this node is about to write one")
	switch {
	case b.Last != "" && b.Age >= 2*b.Every:
		text := fmt.Sprintf("the last good backup in %s is %v old, and one is due every %v: %s", b.Dir, b.Age.Round(time.Second), b.Every, why)
		return []problem{{id: status.AlertBackupOld, text: text}}
	case b.Last == "" && b.Error != "":
		return []problem{{id: status.AlertBackupOld, hold: min(b.Every, noBackupHold), text: fmt.Sprintf("%s has no backup of this group: %s", b.Dir, why)}}
	}
	return nil
}

// clockProblems returns the doubts about wall clocks.
func clockProblems(s *status.Status) (out []problem) {
	days := func(d time.Duration) string { return fmt.Sprintf("%.1f days", d.Abs().Hours()/24) }
	if s.ClockGap != 0 {
		out = append(out, problem{id: status.AlertClockGap, text: "the clock has jumped ahead by " + days(s.ClockGap) +
			", and keys, tokens or jobs whose time would have come are kept. If the time has passed, run `logmesh clock confirm`; " +
			"if the clock is wrong, set it; if it was wrong before, add --corrected"})
	}
	if s.ClockAhead != 0 && s.Phase == status.PhaseOnline && s.Leader != "" {
		out = append(out, problem{id: status.AlertClockDiffers, hold: clockHold, text: fmt.Sprintf(
			"the clock of this node is %s %s that of the group: set it; if it is right, run `logmesh clock confirm --corrected`",
			days(s.ClockAhead), map[bool]string{true: "ahead of", false: "behind"}[s.ClockAhead > 0])})
	}
	return out
}

// memberDown returns the reason why a member is not connected, and a remedy that works now.
func memberDown(s *status.Status, m status.MemberStatus, refusals []p2p.Refusal, now time.Time) string {
	name := fmt.Sprintf("%s %s", m.Role, names.Beside(m.Peer.Short(), m.Name))
	if err := refusalOf(m.Peer, refusals, now); err != nil {
		return fmt.Sprintf("%s runs, but does not take part in the group with this node: %v", name, err)
	}
	text := name + " is not connected"
	if i := slices.IndexFunc(s.Unreachable, func(u status.UnreachablePeer) bool { return u.Peer == m.Peer }); i >= 0 {
		text += " (" + s.Unreachable[i].Reason + ")"
	}
	return text + ": " + Reconnect(s, m)
}

// refusalOf returns why a peer has lately made no bond with this node although it runs, or nil.
func refusalOf(peer codec.PeerID, refusals []p2p.Refusal, now time.Time) error {
	for _, r := range refusals {
		if r.Peer == peer && now.Sub(r.At) <= refusalShown {
			return r.Err
		}
	}
	return nil
}

// Reconnect returns the remedy for a member that is not connected.
func Reconnect(s *status.Status, m status.MemberStatus) string {
	text := "if it does not run, start it; if it runs, open its port, or let it name an address that others reach with --announce"
	_, relays := addrs.Split(m.Addrs)
	switch {
	case s.Peer != "" && slices.Contains(relays, s.Peer):
		text = "it is behind a router, and reaches the group through this node: see whether it is online, and whether this node's port is open"
	case len(relays) > 0:
		text = "it is behind a router, and may well run: see whether it is online, and whether both nodes reach its relay " + names.In(s).List(relays)
	case addrs.Hidden(m, s.Members):
		text = "it may run behind a router: see whether it is online, and whether both nodes reach a relay (docs/nat.md)"
	}
	if s.NoQuorum == nil {
		text += "; only if it will not come back, remove it with `logmesh members remove`"
	}
	return text
}

// regainQuorum returns the remedy for a lost majority.
func regainQuorum(s *status.Status) string {
	for _, m := range s.Members {
		if (m.Self || slices.Contains(s.NoQuorum.Missing, m.Peer)) && addrs.Hidden(m, s.Members) {
			return "voters may run behind routers: see whether they are online, and whether their relays run"
		}
	}
	return "start the missing voters, or repair the network between them"
}

// syncProblems returns the problems of the running or last sync session, which may be nil.
func syncProblems(s *status.SyncStatus, now time.Time) (out []problem) {
	if s == nil {
		return nil
	}
	if s.Dispute != "" {
		out = append(out, problem{id: status.AlertLogDispute, text: s.Dispute})
	}
	if !s.Finished && s.Done < s.Needed && now.Sub(s.Moved) >= stalledAfter {
		out = append(out, problem{
			id: status.AlertSyncStalled, since: s.Moved,
			text: fmt.Sprintf("the catch-up has stored nothing for %v; it waits for: %s", now.Sub(s.Moved).Round(time.Second), s.Waiting),
		})
	}
	return out
}

// wrongBlockProblems returns the peers that sent a wrong block in a session that runs or ended lately.
func wrongBlockProblems(syncs []status.SyncStatus, who names.Labels, now time.Time) (out []problem) {
	seen := map[codec.PeerID]bool{}
	for _, s := range syncs {
		if s.Finished && now.Sub(s.Started.Add(s.Elapsed)) > lieShown {
			continue
		}
		for _, p := range s.Peers {
			if p.Error != "" && !seen[p.Peer] {
				seen[p.Peer] = true
				out = append(out, problem{
					id: status.AlertPeerLied, about: string(p.Peer),
					text: fmt.Sprintf("%s gave what the voters do not agree on (%v), and is out of the catch-up: look at its disk with `logmesh log verify`", who.Full(p.Peer), p.Error),
				})
			}
		}
	}
	return out
}

// refusalProblems returns the peers with which no bond is possible.
func refusalProblems(all []p2p.Refusal, who names.Labels, now time.Time) (out []problem) {
	ended := map[string][]string{} // the peers that say that our log ended, by where
	for _, r := range all {
		var refused *p2p.RefusedError
		var duplicate *p2p.DuplicateError
		text := strings.Replace(r.Err.Error(), string(r.Peer), who.Full(r.Peer), 1)
		switch late := now.Sub(r.At) > refusalShown; {
		case errors.As(r.Err, &duplicate):
			a := problem{id: status.AlertDuplicate, about: string(duplicate.Peer)}
			a.text = strings.Replace(duplicate.Error(), string(duplicate.Peer), who.Full(duplicate.Peer), 1)
			if now.Sub(r.At) <= duplicateShown && !slices.ContainsFunc(out, func(o problem) bool { return o.id == a.id && o.about == a.about }) {
				out = append(out, a) // once, however many members refuse this process
			}
		case errors.As(r.Err, &refused) && refused.OursEnded != 0:
			where := fmt.Sprintf("at index %d, without this node", refused.OursEnded)
			ended[where] = append(ended[where], who.Short(r.Peer))
		case late, refused != nil && refused.TheirsEnded != 0: // the peer has this problem, and shows it in its own status
		case refused != nil:
			out = append(out, mismatchProblem(r.Peer, text, refused))
		case r.Known && errors.Is(r.Err, p2p.ErrWrongKey):
			out = append(out, problem{
				id: status.AlertKeyDiffers, about: string(r.Peer),
				text: text + ": compare the key files of both nodes",
			})
		}
	}
	for _, where := range slices.Sorted(maps.Keys(ended)) {
		out = append(out, problem{
			id: status.AlertLogEnded, about: where,
			text: fmt.Sprintf("the group was recovered %s, according to %s: keep this node's directory, which may hold entries that no other node has, "+
				"and compare the log ids of all members before you change anything", where, strings.Join(ended[where], ", ")),
		})
	}
	return out
}

func mismatchProblem(peer codec.PeerID, text string, e *p2p.RefusedError) problem {
	a := problem{about: string(peer)}
	switch e.Field {
	case "machine":
		a.id, a.text = status.AlertMachineDiffers, "run the same program on both"
	case "version":
		a.id, a.text = status.AlertVersionDiffers, "upgrade the older one"
	default:
		a.id, a.text = status.AlertLogDiffers, "two groups were founded or restored under one name; "+
			"keep both directories, and compare the log ids of all members before you change anything"
	}
	a.text = text + ": " + a.text
	return a
}
