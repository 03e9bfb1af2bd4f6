package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/addrs"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

// lostRelays returns the peers that are or may be keyless relays, and that refuse this node or do not answer. A relay
// that has never answered looks like any other peer of --join. Such a peer counts only while the node is the only member.
func lostRelays(st logmesh.Status) (lost []logmesh.UnreachablePeer) {
	if st.Phase == logmesh.PhaseJoining && len(st.Bonds) == 0 {
		return nil // the phase has the reason
	}
	_, relays := addrs.Own(st.Reach)
	for _, m := range st.Members {
		_, named := addrs.Split(m.Addrs)
		relays = append(relays, named...)
	}
	for _, u := range st.Unreachable {
		member := slices.ContainsFunc(st.Members, func(m logmesh.MemberStatus) bool { return m.Peer == u.Peer })
		if !member && (len(st.Members) == 1 || slices.Contains(relays, u.Peer) || strings.Contains(u.Reason, " relay ")) {
			lost = append(lost, u)
		}
	}
	return lost
}

// lostRelayLines returns the lines of the status screen about the first of lostRelays.
func lostRelayLines(st logmesh.Status) (lines []string) {
	lost := lostRelays(st)
	if len(lost) == 0 {
		return nil
	}
	for i, line := range show.Wrap(lost[0].Peer.Short()+": "+lost[0].Reason, screenColumns-10, 2) {
		lines = append(lines, cut(fmt.Sprintf("%-10s%s", []string{"unreached", ""}[i], line)))
	}
	if len(lost) > 1 {
		lines = append(lines, fmt.Sprintf("%-10sand %d more: `logmesh peers` lists all", "", len(lost)-1))
	}
	return lines
}

// widestScope returns the greatest scope among addresses, and among the addresses in tickets.
func widestScope(peers []string) (widest addrs.Scope) {
	for _, peer := range peers {
		if t, err := logmesh.ParseTicket(peer); err == nil {
			widest = max(widest, widestScope(t.Peers))
		} else {
			widest = max(widest, addrs.ScopeOf(peer))
		}
	}
	return widest
}

// joinsFromAfar reports whether a member or a peer is in a wider network than all the addresses own.
func joinsFromAfar(st logmesh.Status, own, peers []string) bool {
	return widestScope(own) < max(widestScope(peers), addrs.Widest(st.Members))
}

// printTicket prints a ticket, and a warning if it has only loopback addresses.
func (a *app) printTicket(ticket string) error {
	if widestScope([]string{ticket}) == addrs.Machine {
		a.say("warning: this ticket works only on this machine; for other machines, start the node with --listen /ip4/0.0.0.0/tcp/PORT, or with a relay in --join")
	}
	_, err := fmt.Fprintln(a.out, ticket)
	return err
}
