package p2p

import (
	"encoding/hex"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
)

// lan finds nodes on the local network by multicast DNS (RFC 6762).
type lan struct {
	net   *Net
	dials chan struct{} // has a token for each running dial
}

// startLAN announces the node on the local network, and begins to look for others.
func (n *Net) startLAN() error {
	// A service name has at most 15 characters (RFC 6335, section 5.1).
	name := "_logmesh-" + hex.EncodeToString(n.network[:3]) + "._udp"
	service := mdns.NewMdnsService(n.host, name, lan{n, make(chan struct{}, strangerDials)})
	if err := service.Start(); err != nil {
		return fmt.Errorf("multicast DNS: %w", err)
	}
	n.wg.Go(func() {
		<-n.ctx.Done()
		_ = service.Close()
	})
	return nil
}

// HandlePeerFound connects to a node that was found. The node's announcements tell the rest.
// Anybody can send these answers. The connection proves the peer.
func (l lan) HandlePeerFound(found peer.AddrInfo) {
	n := l.net
	if found.ID == n.id || n.connected(found.ID) || n.ctx.Err() != nil {
		return
	}
	select {
	case l.dials <- struct{}{}:
	default:
		return // nodes are found again
	}
	go func() {
		defer func() { <-l.dials }()
		addrs := someAddrs(found.Addrs, 0)
		connect := n.dialStranger
		if n.isKnown(found.ID) {
			connect = n.connect // beside its known addresses, which may be old
		}
		if err := connect(n.ctx, found.ID, addrs); err != nil {
			n.log.Debug("a node on the local network is not reachable", "peer", found.ID, "err", err)
		}
	}()
}
