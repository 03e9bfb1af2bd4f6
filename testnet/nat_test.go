package testnet

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/testnet/internet"
)

// A node in a home joins a server with nothing but a ticket. The server sees the router's address.
func TestNATJoin(t *testing.T) {
	l := newLab(t)
	server := l.found(l.public("server"), listenBoth...)
	home := l.join(server, l.behind(internet.KeepsPorts, "home"))
	allWrite(server, home)
	require.Contains(t, server.reaches(home, "directly", direct).Addr, "/"+home.Host.Home.Router.V4.String()+"/")
	out, exit := run(t, "kv", "get", "from-server", "--data", home.Dir)
	require.Zero(t, exit, out)
}
