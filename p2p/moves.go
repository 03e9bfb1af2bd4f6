package p2p

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	msmux "github.com/multiformats/go-multistream"
)

// If a node's own address changes, its connections die without a word. Silence shows that only after seconds: see deadpaths.go.
// But the node can see that it has moved. It then dials at once, closes its old connections, and asks the peer to do the same.

// sourceTo returns the address from which this machine sends to the other end of a direct connection now. It is invalid if that
// is not known. It sends nothing.
func sourceTo(c network.Conn) netip.Addr {
	ip, numeric := addrIP(c.RemoteMultiaddr())
	if !numeric || !directConn(c) {
		return netip.Addr{}
	}
	socket, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 1)))
	if err != nil {
		return netip.Addr{}
	}
	defer socket.Close() //nolint:errcheck // nothing was written
	return socket.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
}

// look updates x.moved after a check of the signs of life. source is sourceTo.
func (x *path) look(source func() netip.Addr) {
	switch {
	case !x.source.IsValid() || x.heard && x.moved: // the old address still works, or QUIC has followed
		x.source, x.moved = source(), false
	case !x.heard && !x.moved:
		now := source()
		x.moved = now.IsValid() && now != x.source
	}
}

// movedFrom reports whether this node has moved away from all these connections.
func (ps *paths) movedFrom(conns []network.Conn) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return !slices.ContainsFunc(conns, func(c network.Conn) bool { return !ps.of(c).moved })
}

// leaveMoved closes the connections from which this node has moved, and tells the peer on a newer direct one.
func (ps *paths) leaveMoved(p peer.ID, old []network.Conn) {
	n := ps.net
	conns := n.host.Network().ConnsToPeer(p)
	i := slices.IndexFunc(conns, func(c network.Conn) bool { return directConn(c) && !slices.Contains(old, c) })
	if i < 0 {
		return
	}
	n.log.Info("this node has another address, and a new connection takes the place of the old one", "peer", p.String())
	for _, c := range old {
		_ = c.Close()
	}
	ctx, cancel := context.WithTimeout(n.ctx, helloTime)
	defer cancel()
	if s, err := conns[i].NewStream(ctx); err == nil {
		deadline, _ := ctx.Deadline()
		_ = s.SetDeadline(deadline)
		_ = msmux.NewMSSelect(s, protoMoved).Close() // an older peer refuses the protocol, and waits for the silence
	}
}

// serveMoved closes the older direct connections of a peer that says that it has moved. They stay if something arrives on them
// meanwhile, or if the word comes from another process than the bonded one.
func (ps *paths) serveMoved(s network.Stream) network.StreamErrorCode {
	n, here := ps.net, s.Conn()
	p := here.RemotePeer()
	if !n.linked(p, (*link).bonded) {
		return codeNotBonded
	}
	if !n.known.enter(p) {
		return codeBusy
	}
	defer n.known.leave(p)
	signs := map[network.Conn]uint64{}
	for _, c := range n.host.Network().ConnsToPeer(p) {
		if directConn(c) && c.Stat().Opened.Before(here.Stat().Opened) {
			signs[c] = signsOf(c)
			n.pingOnce(c)
		}
	}
	if slices.ContainsFunc(n.openGroups(), func(g *Group) bool { return !g.leadsToBond(here) }) {
		return 0
	}
	for c, before := range signs {
		if signsOf(c) == before {
			_ = c.Close()
		}
	}
	return 0
}
