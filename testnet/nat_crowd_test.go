package testnet

import (
	"bytes"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/testnet/internet"
)

var (
	crowd        = flag.Int("callers", 100, "relayed peers in TestNATCrowdOfCallers")
	crowdMembers = flag.Int("members", 0, "relayed members in TestNATCrowdOfMembers; 0: it is skipped")
)

// perHome is below the number of connections that a node takes from one address.
const perHome = 25

// A program in a home serves 100 callers in other homes, all through one relay. That is more than a node takes from one address.
func TestNATCrowdOfCallers(t *testing.T) {
	l := newLab(t)
	relay := l.library(l.public("relay"), libraryJob{Listen: serverAddrs, Relay: "all"})
	peers := []string{relay.first.Addr}
	hub := l.library(l.behind(internet.RandomPorts, "hub"), libraryJob{Peers: peers, GroupKey: l.groupKey(), Found: true})
	hub.do("join") // a group shows the peers
	hub.do("serve")
	began := time.Now()
	var homes []*library
	for n := 0; n < *crowd; n += perHome {
		home := l.library(l.behind(internet.NoUDP, fmt.Sprint("crowd", n)), libraryJob{Nodes: min(perHome, *crowd-n), Peers: peers})
		homes = append(homes, home)
	}
	hub.until("has all callers at once", func(r libraryReport) bool {
		for _, home := range homes {
			home.do("call")
		}
		return len(slices.DeleteFunc(r.Peers, direct)) == *crowd
	})
	t.Logf("%d callers have their results after %v", *crowd, time.Since(began).Round(time.Second))
}

// The leader is in a home, and many members in other homes reach it through one relay.
func TestNATCrowdOfMembers(t *testing.T) {
	longtest.Skip(t)
	if *crowdMembers == 0 {
		t.Skip("it needs the processors for itself: run it alone, with -members 100")
	}
	l := openLab(t)
	server, leads, _ := l.trio(l.behind(internet.RandomPorts, "a"), l.behind(internet.RandomPorts, "b"))
	leads.lead()
	began := time.Now()
	for n := 0; n < *crowdMembers; n += perHome {
		job := libraryJob{Nodes: min(perHome, *crowdMembers-n), Peers: server.until("is online", online).Addrs[:1], GroupKey: l.groupKey()}
		l.library(l.behind(internet.NoUDP, fmt.Sprint("crowd", n)), job).do("join")
	}
	count := 0
	eventually(t, func() bool {
		peers, err := leads.API().Peers(t.Context())
		require.NoError(t, err)
		count = len(slices.DeleteFunc(peers, func(p logmesh.PeerStatus) bool { return !p.Bonded || p.Relay != server.id() }))
		return count == *crowdMembers+1
	}, "all are bonded through the server; last %v", lazy(func() any { return count }))
	allWrite(server, leads)
	u, _ := server.usage(t)
	t.Logf("%d members have joined and written after %v; the relay has %v", *crowdMembers, time.Since(began).Round(time.Second), u)
}

// groupKey returns the bytes of the group key.
func (l *lab) groupKey() []byte {
	l.t.Helper()
	text, err := os.ReadFile(l.key)
	require.NoError(l.t, err)
	key, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(text)))
	require.NoError(l.t, err)
	return key
}
