package status

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// PeerStatus describes one connected peer. It need not be a member of the group.
type PeerStatus struct {
	Peer      codec.PeerID  `json:"peer"`
	Name      string        `json:"name,omitempty"` // as in MemberStatus
	Addr      string        `json:"addr"`           // multiaddr of its end, without /p2p
	Transport string        `json:"transport"`      // tcp, quic-v1, websocket, or relay
	Direction string        `json:"direction"`      // inbound (the peer connected to this node) or outbound
	Bonded    bool          `json:"bonded"`         // it proved the group key
	RTT       time.Duration `json:"rtt_ns"`         // round trip; 0: unknown
	Streams   int           `json:"streams"`
	Role      string        `json:"role"`     // in the group: voter, standby, observer, replica, or none
	Version   string        `json:"version"`  // the program that it claims to run, as in logmesh/1.2.3; empty: unknown
	BytesIn   uint64        `json:"bytes_in"` // over its streams, since it connected
	BytesOut  uint64        `json:"bytes_out"`
	InPerSec  float64       `json:"in_per_s"` // bytes, over the last seconds
	OutPerSec float64       `json:"out_per_s"`
	Since     time.Time     `json:"since"` // when it connected
	// ClockSkew is how far its clock is ahead of this node's, to within the time that gossip
	// needs. nil: unknown, because no announcement of the peer has come yet.
	ClockSkew *time.Duration `json:"clock_skew_ns,omitempty"`

	// Relay is the node that carries the connection. Empty: the connection is direct.
	Relay codec.PeerID `json:"relay,omitempty"`
	// SpareRelays counts the other relays that both nodes reach. They take over if Relay stops.
	SpareRelays int `json:"spare_relays,omitempty"`
	// PunchError is one line that says why the last attempt at a direct connection failed. It is empty if the
	// connection is direct, or no attempt has ended yet.
	PunchError string `json:"punch_error,omitempty"`
	// Punched says that the connection is direct, and was made by hole punching.
	Punched bool `json:"punched,omitempty"`
	// Circuits counts the connections between the peer and others that this node relays.
	Circuits int `json:"circuits,omitempty"`
}

// OwnAddress is an address at which others may reach this node.
type OwnAddress struct {
	Addr string `json:"addr"` // multiaddr without /p2p
	// Source says how the node knows the address: announced (it is configured),
	// interface, bridge (to containers on this machine), loopback, peers (they see
	// the node there), or relay (the address leads through a relay).
	Source string `json:"source"`
	// Reached counts the known peers that connected to this node at the address. 0
	// means that no peer has tried, or that all failed.
	Reached int `json:"reached"`
}

// UnreachablePeer is a member or configured peer that this node cannot reach, or that
// refuses it.
type UnreachablePeer struct {
	Peer   codec.PeerID `json:"peer"`
	Reason string       `json:"reason"` // one line of text
}
