package testnet

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/testnet/internet"
)

// homes gives the nodes of a chaos run their hosts: a server for the first, and a home for each other one.
type homes struct {
	lab    *lab // nil: the nodes run on loopback
	server *node
	next   uint64 // chooses the next router
}

// chaosRouters has two usual routers in a row, so that most runs have a punched path.
var chaosRouters = []internet.Kind{internet.KeepsPorts, internet.KeepsPorts, internet.RandomPorts, internet.KeepsPorts, internet.NoUDP, internet.NoFirewall}

func (h *homes) place(n *node) {
	switch {
	case h.lab == nil:
	case h.server == nil:
		h.server, n.Host, n.Flags = n, h.lab.public(n.Name()), append(n.Flags, listenBoth...)
	default:
		kind := chaosRouters[h.next%uint64(len(chaosRouters))]
		h.next++
		n.t.Logf("the router of %s: %s", n.Name(), kind)
		n.Host = h.lab.behind(kind, n.Name())
	}
}

// routerCards returns the nemesis' cards for routers, one of each kind, if there are routers.
func (n *nemesis) routerCards() []func() {
	if n.server == nil {
		return nil
	}
	forget := func() { n.harmRouter(forgets, (*internet.Home).Forget) }
	renumber := func() { n.harmRouter(renumbers, (*internet.Home).Renumber) }
	return []func(){forget, renumber, n.blockUDP}
}

// harmRouter does something to the router of a home, often to that of the leader.
func (n *nemesis) harmRouter(kind string, harm func(*internet.Home) error) {
	others := n.mesh.others(n.server)
	if len(others) == 0 {
		return
	}
	victim := others[n.rng.IntN(len(others))]
	if leads := n.leader(); leads != nil && leads != n.server && n.rng.IntN(2) == 0 {
		victim = leads
	}
	n.count[kind]++
	n.mesh.did(kind+":", victim)
	require.NoError(n.mesh.t, harm(victim.Host.Home))
	n.wait(500*time.Millisecond, 2*time.Second)
}

// blockUDP takes the punched paths from a home for some seconds.
func (n *nemesis) blockUDP() {
	n.harmRouter(udpBlocks, func(home *internet.Home) error {
		if home.Kind == internet.NoUDP {
			return nil
		}
		if err := home.BlockUDP(true); err != nil {
			return err
		}
		n.wait(2*time.Second, 5*time.Second)
		return home.BlockUDP(false)
	})
}
