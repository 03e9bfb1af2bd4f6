package testnet

import (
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
	megabytes = flag.Int("megabytes", 0, "size of the catch-up that TestNATRates measures; 0: it is skipped")
	rounds    = flag.Int("rounds", 5, "how often TestNATRates measures each path")
)

// route is a way from the node that has the log to a late node.
type route struct {
	name     string
	from, to *internet.Host
	listen   []string // of the node that has the log
	is       func(logmesh.PeerStatus) bool
	rates    []float64 // MB a second
}

func (r *route) median() float64 { return slices.Sorted(slices.Values(r.rates))[len(r.rates)/2] }

// One node serves the same catch-up over four paths in turn. The relay is no member, so it serves no block itself.
func TestNATRates(t *testing.T) {
	longtest.Skip(t)
	if *megabytes == 0 {
		t.Skip("it measures: run it alone, with -megabytes 300")
	}
	require.True(t, *megabytes >= 20 && *rounds > 0, "it needs at least -megabytes 20 and -rounds 1")
	l := openLab(t)
	relay := l.library(l.public("relay"), libraryJob{Listen: serverAddrs, Relay: "all"})
	over := func(transport string) func(logmesh.PeerStatus) bool {
		return func(p logmesh.PeerStatus) bool { return p.Transport == transport && !p.Punched }
	}
	server, client, home := l.public("server"), l.public("client"), l.behind(internet.KeepsPorts, "home")
	tcp := &route{name: "direct TCP", from: server, to: client, listen: listenTCP, is: over("tcp")}
	quic := &route{name: "direct QUIC", from: server, to: client, listen: listenQUIC, is: over("quic-v1")}
	through := &route{name: "relay", from: home, to: l.behind(internet.NoUDP, "office"), listen: listenBoth, is: relayed}
	punch := &route{name: "punched", from: home, to: l.behind(internet.KeepsPorts, "laptop"), listen: listenBoth, is: punched}
	routes := []*route{tcp, through, quic, punch}

	source := newNode(t, "source", "--group-key", l.key)
	source.Host = server
	source.start("--found", "--voters", "1", "--keep-log", "all")
	source.until("leads", online)
	source.fill(*megabytes)
	source.stop()
	for round := range *rounds {
		for i, r := range routes {
			late := newNode(t, fmt.Sprint("late", round, "-", i), "--group-key", l.key, "--role", "observer", "--keep-log", "all")
			r.rates = append(r.rates, r.measure(source, late, relay.first.Addr))
		}
	}
	for _, r := range routes {
		t.Logf("%-12s median %5.1f MB/s of %.0f", r.name, r.median(), r.rates)
	}
	for _, c := range []struct {
		r, of *route
		bar   float64
	}{{through, tcp, 0.4}, {punch, quic, 0.7}} {
		ratio := c.r.median() / c.of.median()
		t.Logf("%s / %s = %.2f (bar: %.1f)", c.r.name, c.of.name, ratio, c.bar)
		if *bars && ratio < c.bar {
			t.Errorf("%s: the bar is missed", c.r.name)
		}
	}
}

// measure returns the rate of one catch-up. The source serves slowly until the path is the one to measure.
func (r *route) measure(source, late *node, relay string) float64 {
	t := source.t
	source.Host, late.Host = r.from, r.to
	source.start(append([]string{"--serve-rate", "1MiB", "--keep-log", "all", "--join", relay}, r.listen...)...)
	addrs := source.until("can be reached", func(st logmesh.Status) bool {
		return online(st) && (r.from.Home == nil || slices.ContainsFunc(st.Reach, func(a logmesh.OwnAddress) bool { return a.Source == "relay" }))
	}).Addrs
	flags := []string{"--join", relay}
	for _, addr := range addrs {
		flags = append(flags, "--join", addr)
	}
	late.start(flags...)
	late.reaches(source, r.name, r.is)
	before := late.until("catches up", func(st logmesh.Status) bool { return st.Sync != nil && st.Sync.Bytes > 0 }).Sync
	require.NoError(t, source.API().SetServeRate(t.Context(), 0))
	after := late.until("has caught up", func(st logmesh.Status) bool { return st.Sync == nil && st.LastSync != nil }).LastSync
	require.Equal(t, before.Session, after.Session)
	require.Empty(t, after.Error)
	require.True(t, r.is(late.peer(source)), "the path has changed to %+v", late.peer(source))
	late.kill()
	source.stop()
	require.NoError(t, os.RemoveAll(late.Dir))
	return float64(after.Bytes-before.Bytes) / 1e6 / (after.Elapsed - before.Elapsed).Round(time.Millisecond).Seconds()
}
