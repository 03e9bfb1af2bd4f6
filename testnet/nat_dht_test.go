package testnet

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/dhttest"
	"github.com/logmesh/logmesh/testnet/internet"
)

// dht starts a DHT of one node on a public host, and returns the flag that names it. The node dials nobody: only its
// listener is in the lab.
func (l *lab) dht() []string {
	l.t.Helper()
	h := l.public("dht")
	var server dhttest.Server
	addr := "/ip4/" + h.V4.String() + "/tcp/4001"
	require.NoError(l.t, h.Do(func() (err error) {
		server, err = dhttest.Listen(addr, nil)
		return err
	}))
	l.t.Cleanup(server.Stop)
	return []string{"--dht", addr}
}

// byKey starts a node without a ticket, and waits until it is online.
func (l *lab) byKey(h *internet.Host, flags ...string) *node {
	l.t.Helper()
	n := l.node(h, flags...)
	n.start()
	n.until("is online", online)
	return n
}

func publishesRelay(st logmesh.Status) bool {
	return slices.ContainsFunc(st.DHT.Published, func(addr string) bool { return strings.HasSuffix(addr, "/p2p-circuit") })
}

// Homes join with the key and the address of a DHT. Then the only server moves, and an old and a new member find it.
func TestNATDHTServerMoves(t *testing.T) {
	l := newLab(t)
	dht := l.dht()
	inHome := slices.Concat(dht, listenBoth, []string{"--role", "observer"})
	server := l.found(l.public("server"), slices.Concat(dht, listenBoth)...)
	old := l.byKey(l.behind(internet.RandomPorts, "old"), inHome...)
	st := old.until("publishes its relay", publishesRelay)
	for _, addr := range st.DHT.Published {
		require.NotContains(t, addr, old.Host.V4.String(), "a public DHT learns no private address")
	}

	server.kill()
	server.Host = l.public("moved")
	server.start()
	late := l.byKey(l.behind(internet.KeepsPorts, "late"), inHome...)
	allWrite(server, old, late)
}

// The server gets another address while it runs. Its connections fall silent, and nobody is told.
func TestNATDHTServerIsRenumbered(t *testing.T) {
	l := newLab(t)
	flags := slices.Concat(l.dht(), listenBoth)
	place, err := l.Home("server", internet.NoFirewall, l.stack) // its router is a public host that can be renumbered
	require.NoError(t, err)
	server := l.found(place.Router, flags...)
	home := l.byKey(l.behind(internet.RandomPorts, "home"), append(flags, "--role", "observer")...)
	require.NoError(t, place.Renumber())
	began := time.Now()
	allWrite(server, home)
	require.Contains(t, home.reaches(server, "directly", direct).Addr, "/"+place.Router.V4.String()+"/")
	l.took(began, 15*time.Second, "the home writes")
}

// The founder is in a home, and finds the server that waits for it. A later home finds both.
func TestNATDHTFounderAtHome(t *testing.T) {
	l := newLab(t)
	flags := slices.Concat(l.dht(), listenBoth)
	founder := l.found(l.behind(internet.RandomPorts, "founder"), flags...)
	server := l.byKey(l.public("server"), flags...)
	late := l.byKey(l.behind(internet.RandomPorts, "late"), flags...)
	allVote(founder, server, late)
}

// The server does not use the DHT. The relayed address of a home leads a new node to both.
func TestNATDHTOnlyHomesPublish(t *testing.T) {
	l := newLab(t)
	dht := l.dht()
	server := l.found(l.public("server"), listenBoth...)
	first := l.join(server, l.behind(internet.RandomPorts, "first"), dht...)
	first.until("publishes its relay", publishesRelay)
	second := l.byKey(l.behind(internet.RandomPorts, "second"), dht...)
	allVote(server, first, second)
}

// No member can be dialled. A new node learns from the DHT which relay leads to the founder.
func TestNATDHTRelayWithoutKey(t *testing.T) {
	l := newLab(t)
	dht := l.dht()
	r := l.relay(l.public("relay"))
	founder := l.found(l.behind(internet.RandomPorts, "founder"), append(dht, "--join", r.addr)...)
	founder.until("publishes its relay", publishesRelay)
	allWrite(founder, l.byKey(l.behind(internet.RandomPorts, "late"), dht...))
}
