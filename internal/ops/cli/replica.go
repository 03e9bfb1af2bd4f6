package cli

import (
	"errors"
	"slices"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/status"
)

// replicaEvery is the interval of the program's periodic checks on a replica. An idle device should sleep.
const replicaEvery = 5 * time.Second

// checkMaxLag checks a value of --max-lag.
func checkMaxLag(s string) error {
	if d, err := text.Span(s); err != nil || d < 5*time.Second || d > 24*time.Hour {
		return errors.New("it must be from 5s to 24h")
	}
	return nil
}

// setRole sets the role from a value of --role.
func (p *plan) setRole(name string) error {
	if p.node.Replica = name == status.RoleReplica; p.node.Replica {
		return nil
	}
	return p.group.Role.UnmarshalText([]byte(name))
}

// planReplicas completes the plan of a replica, or of a node that feeds replicas. The plan must have its role.
func (a *app) planReplicas(p *plan) (err error) {
	t := a.table()
	if feed := t.Lookup("feed"); feed.Given() && p.group.Feed == 0 {
		p.group.Feed = logmesh.NoFeed
	} else if feed.Given() && p.group.Role == codec.RoleObserver {
		err = hinted(usagef("%v is not for an observer", feed.Origin), "voters, standbys and replicas can feed replicas")
	}
	if !p.node.Replica {
		if s := t.Lookup("max-lag"); s.Given() {
			err = errors.Join(err, usagef("%v is for --role replica", s.Origin))
		}
		return err
	}
	refuse := func(name string, set bool, hint string) {
		if set {
			err = errors.Join(err, hinted(usagef("%v is not for a replica", t.Lookup(name).Origin), "%s", hint))
		}
	}
	const join = "a replica finds its group with --join"
	refuse("found", p.group.Found, join)
	refuse("mdns", p.node.MDNS, join)
	refuse("dht", len(p.flags.dht) > 0, join)
	refuse("backup-dir", p.group.Backups.Dir != "", "let a server write the backups")
	if p.group.Feed > 0 && len(p.node.Listen) == 0 {
		p.node.Listen = []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"}
		p.lastPorts = samePlaces(p.node.Listen, datadir.Listened(p.node.Data))
	}
	a.rememberTicketPeers()
	return err
}

// rememberTicketPeers adds the addresses in tickets to --join, so that the next start has them. A replica needs them when all
// servers that it knows were replaced.
func (a *app) rememberTicketPeers() {
	for _, join := range a.flags.join {
		t, _ := logmesh.ParseTicket(join) // an address has no peers
		for _, peer := range t.Peers {
			if !slices.Contains(a.flags.join, peer) {
				a.flags.join = append(a.flags.join, peer)
			}
		}
	}
}
