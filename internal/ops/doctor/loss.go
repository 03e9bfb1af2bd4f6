package doctor

import (
	"errors"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

// lossyTrip is the round trip from which one lost packet in a hundred leaves cubic less than 10 Mbit/s (Mathis and others, 1997).
const lossyTrip = 15 * time.Millisecond

// packetLoss checks whether lost packets would slow down what this node sends. It warns only if a member is far.
func (s *Subject) packetLoss(f *findings, peers []logmesh.PeerStatus) {
	const check = "packet loss"
	var overTCP, overQUIC []codec.PeerID
	for _, p := range peers {
		switch {
		case !p.Bonded || p.RTT < lossyTrip:
		case p.Transport != "quic-v1":
			overTCP = append(overTCP, p.Peer)
		case !p.Punched: // a punch has no other way
			overQUIC = append(overQUIC, p.Peer)
		}
	}
	if len(overQUIC) > 0 {
		f.warn(check, "if the links lose packets, let one node of each pair listen on TCP too, and open its port: nodes prefer TCP",
			"far members are connected over QUIC, which has no BBR and slows down with each lost packet: %s", codec.ShortPeers(overQUIC))
	}
	if s.Data == "" || s.Probes.BBR == nil { // the node may be on another machine
		return
	}
	switch name, err := s.Probes.BBR(); {
	case errors.Is(err, errors.ErrUnsupported):
	case err == nil:
		f.ok(check, "far TCP connections of this user get %s", name)
	case len(overTCP) == 0:
		f.ok(check, "TCP uses %s: %v; that matters only with far members", name, err)
	default:
		f.warn(check, "as root, run `modprobe tcp_bbr`, add bbr to the sysctl net.ipv4.tcp_allowed_congestion_control, and restart the node",
			"TCP uses %s: %v; each lost packet slows down transfers to the far members %s", name, err, codec.ShortPeers(overTCP))
	}
}
