package testnet

import (
	"bytes"
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/testnet/internet"
)

var changes = flag.Int("changes", 10, "how often the path changes in TestNATManyChanges")

var serverAddrs = []string{listenTCP[1], listenQUIC[1]}

// libraryTrio starts a server that founds a group, and an observer on each of two hosts.
func (l *lab) libraryTrio(one, other *internet.Host, networkKey []byte) (server, a, b *library) {
	l.t.Helper()
	job := libraryJob{GroupKey: bytes.Repeat([]byte{1}, 32), NetworkKey: networkKey, Listen: serverAddrs, Found: true}
	if networkKey != nil {
		job.Listen = serverAddrs[:1]
	}
	server = l.library(l.public("server"), job)
	server.do("join")
	job.Listen, job.Found, job.Peers = nil, false, []string{server.first.Addr}
	a, b = l.library(one, job), l.library(other, job)
	a.do("join")
	b.do("join")
	return server, a, b
}

// progress waits until a process that uses the stream and the functions has got more of each.
func (p *library) progress(sequences int64) {
	p.lab.t.Helper()
	before := p.do("report")
	p.until("gets items and results", func(r libraryReport) bool {
		return r.Items > before.Items && r.Calls > before.Calls && r.Sequences >= before.Sequences+sequences
	})
}

// A stream, calls and sequences of results run between two homes while their path changes from relayed to direct.
// No item is missed, and no call fails or runs twice. Then the relay carries nothing.
func TestNATStreamsChangePath(t *testing.T) {
	l := newLab(t)
	blocked := l.behind(internet.NoUDP, "b")
	server, a, b := l.libraryTrio(l.behind(internet.KeepsPorts, "a"), blocked, nil)
	a.do("serve")
	b.do("use")
	b.progress(1)
	b.reaches(a, "through the server", relayed)
	require.NoError(t, blocked.Home.BlockUDP(false))
	b.reaches(a, "by a punch", punched)
	b.progress(3)
	server.until("relays nothing", func(r libraryReport) bool {
		return !slices.ContainsFunc(r.Peers, func(p logmesh.PeerStatus) bool { return p.Circuits > 0 })
	})
	b.progress(1)
}

// A private network has no QUIC, so its homes stay on the relay. Its server relays for programs without a group, too.
func TestNATPrivateNetwork(t *testing.T) {
	l := newLab(t)
	key := bytes.Repeat([]byte{2}, 32)
	server, a, b := l.libraryTrio(l.behind(internet.KeepsPorts, "a"), l.behind(internet.KeepsPorts, "b"), key)
	b.reaches(a, "through the server", explained)
	a.do("serve")
	user := l.library(l.behind(internet.KeepsPorts, "user"), libraryJob{NetworkKey: key, Peers: []string{server.first.Addr}})
	user.do("use")
	user.progress(1)
}

// N11: the path between two homes changes many times. Then the server ends, so that gossip has only that path, and it still arrives.
func TestNATManyChanges(t *testing.T) {
	l := newLab(t)
	host := l.behind(internet.KeepsPorts, "b")
	server, a, b := l.libraryTrio(l.behind(internet.KeepsPorts, "a"), host, nil)
	both := func(how string, is func(logmesh.PeerStatus) bool) {
		a.reaches(b, how, is)
		b.reaches(a, how, is)
	}
	both("by a punch", punched)
	began := time.Now()
	for range *changes / 2 {
		require.NoError(t, host.Home.BlockUDP(true))
		both("through the server", relayed)
		require.NoError(t, host.Home.BlockUDP(false))
		both("by a punch", punched)
	}
	t.Logf("%d changes in %v", *changes, time.Since(began).Round(time.Second))
	server.kill()
	for from, to := range map[*library]*library{a: b, b: a} {
		from.do("tag " + from.name)
		to.until("hears the new tag", func(r libraryReport) bool { return slices.Contains(r.Tags, from.name) })
	}
}
