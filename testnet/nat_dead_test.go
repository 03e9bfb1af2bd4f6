package testnet

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/testnet/internet"
)

// writesWithin is the bar for the time without writes after a path has died.
const writesWithin = 10 * time.Second

// N11, N12: the router of a voter's home forgets its table, or gets another address. The voter is a follower, or the leader.
// Writes go on through all members, and the path becomes what it was.
func TestNATRouterFails(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		other func(*lab) *internet.Host
		path  func(logmesh.PeerStatus) bool
	}{
		"direct":  {func(l *lab) *internet.Host { return l.public("b") }, direct},
		"punched": {func(l *lab) *internet.Host { return l.behind(internet.KeepsPorts, "b") }, punched},
		"relayed": {func(l *lab) *internet.Host { return l.behind(internet.RandomPorts, "b") }, relayed},
	} {
		for fault, harm := range map[string]func(*internet.Home) error{"forgets": (*internet.Home).Forget, "renumbers": (*internet.Home).Renumber} {
			t.Run(name+"/"+fault, func(t *testing.T) {
				l := newLab(t)
				server, a, b := l.trio(l.behind(internet.KeepsPorts, "a"), c.other(l), listenBoth...)
				for _, leads := range []*node{b, a} {
					a.reaches(b, name, c.path)
					leads.lead()
					allWrite(server, a, b)
					require.NoError(t, harm(a.Host.Home))
					began := time.Now()
					allWrite(server, a, b)
					l.took(began, writesWithin, fmt.Sprintf("%s led, the router of a %s: writes go on", leads.Name(), fault))
					allWell(server, a, b)
				}
				a.reaches(b, name, c.path)
			})
		}
	}
}

// spare reports whether a path is relayed, and another relay could take over.
func spare(p logmesh.PeerStatus) bool { return relayed(p) && p.SpareRelays > 0 }

// N13: two voters depend on a relay, which is killed or hangs. The other relay takes over.
func TestNATRelayFails(t *testing.T) {
	t.Parallel()
	for fault, harm := range map[string]func(process) error{"killed": func(p process) error { return p.Kill() }, "hangs": process.suspend} {
		t.Run(fault, func(t *testing.T) {
			l := newLab(t)
			first := l.found(l.public("first"), listenBoth...)
			second := l.join(first, l.public("second"), append([]string{"--role", "observer"}, listenBoth...)...)
			a, b := l.join(first, l.behind(internet.RandomPorts, "a")), l.join(first, l.behind(internet.RandomPorts, "b"))
			allVote(first, a, b)
			a.lead()
			b.reaches(a, "with a spare relay", spare)
			if a.reaches(b, "with a spare relay", spare).Relay == second.id() {
				first, second = second, first
			}
			require.NoError(t, harm(first.process()))
			began := time.Now()
			allWrite(b, a, second)
			l.took(began, writesWithin, "writes go on")
			a.reaches(b, "through the other relay", func(p logmesh.PeerStatus) bool { return p.Relay == second.id() })
		})
	}
}

// N13: a second server comes late, and meets the homes through the first. They take it as a relay, and so keep their
// quorum when the first server dies.
func TestNATLateServer(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"TCP and QUIC": listenBoth, "QUIC": listenQUIC} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			first, a, b := l.trio(l.behind(internet.RandomPorts, "a"), l.behind(internet.KeepsPorts, "b"))
			second := l.join(first, l.public("second"), flags...)
			a.reaches(b, "with a spare relay", spare)
			b.reaches(a, "with a spare relay", spare)
			first.kill()
			began := time.Now()
			allWrite(a, b, second)
			l.took(began, writesWithin, "writes go on")
		})
	}
}
