package p2p

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	msmux "github.com/multiformats/go-multistream"
	"golang.org/x/time/rate"

	"github.com/logmesh/logmesh/codec"
)

// A node without the group key shows a credential to a member, before any bond. So anybody can send such a request.

const protoAdmission protocol.ID = "/logmesh/1/admission"

// Limits of the requests for admission that a node answers, in all its groups together.
const (
	admissionStreams = 256 // at a time, including those whose request has not arrived
	admissionChecks  = 16  // requests at a time with which a group works
	admissionsOfPeer = 2   // of both

	admissionsPerSec, admissionsAtOnce         = 100, 200 // the rate and the burst of all peers; addressRates has those of an address
	peerAdmissionsPerSec, peerAdmissionsAtOnce = 4, 16

	credentialTime = 5 * time.Second  // for the request to arrive
	checkTime      = 10 * time.Second // for GroupConfig.Admit
	admissionTime  = 20 * time.Second // for the whole exchange
)

// ErrNoAdmission says that a peer does not know the protocol of AskAdmission.
var ErrNoAdmission = errors.New("it takes no credentials: it is a replica, or runs an older version of the program")

// admissionLimits bounds the work that strangers cause by their requests for admission.
type admissionLimits struct {
	streams, checks *gate
	all             *rate.Limiter
	peers           *buckets
	addresses       addressRates
}

func newAdmissionLimits() *admissionLimits {
	return &admissionLimits{
		streams: newGate(admissionStreams, admissionsOfPeer), checks: newGate(admissionChecks, admissionsOfPeer),
		all: rate.NewLimiter(admissionsPerSec, admissionsAtOnce), peers: newBuckets(peerAdmissionsPerSec, peerAdmissionsAtOnce),
	}
}

// take reports whether the rates allow another request. One peer or address cannot use up the rate of all.
func (l *admissionLimits) take(c network.Conn) bool {
	ip, _ := addrIP(c.RemoteMultiaddr())
	l.peers.forget(time.Now())
	return l.peers.take(c.RemotePeer()) && l.addresses.add(ip, -1) && l.all.Allow()
}

// admissionServer returns the server of protoAdmission.
func (n *Net) admissionServer() server {
	limits := newAdmissionLimits()
	return func(s network.Stream) network.StreamErrorCode {
		p := s.Conn().RemotePeer()
		if !limits.take(s.Conn()) || !limits.streams.enter(p) {
			return codeBusy // before any frame is read
		}
		defer limits.streams.leave(p)
		_ = s.SetReadDeadline(time.Now().Add(credentialTime))
		_ = s.SetWriteDeadline(time.Now().Add(admissionTime))
		var request codec.Credential
		if receive(s, &request) != nil {
			return codeProtocol
		}
		g := n.group(request.Group)
		if g == nil || g.cfg.Admit == nil || !g.enter() {
			return codeNoGroup
		}
		defer g.wg.Done()
		if !limits.checks.enter(p) {
			return codeBusy
		}
		ctx, cancel := context.WithTimeout(g.ctx, checkTime)
		defer cancel()
		answer := g.cfg.Admit(ctx, encodePeer(p), &request)
		limits.checks.leave(p)
		if sendTo(s, &answer) != nil {
			return codeClosed
		}
		return 0
	}
}

// Named returns the peers that multiaddrs name by /p2p/ID, in their order, and without this node.
func (n *Net) Named(addrs []string) (out []codec.PeerID) {
	for _, s := range addrs {
		if _, p, _ := splitPeer(s); p != "" && p != n.id && !slices.Contains(out, encodePeer(p)) {
			out = append(out, encodePeer(p))
		}
	}
	return out
}

// AskAdmission sends a request to a peer with which there may be no bond. It dials those of addrs that name the peer. The
// connection proves the peer's id before the request is sent.
func (n *Net) AskAdmission(ctx context.Context, to codec.PeerID, addrs []string, request *codec.Credential) (answer codec.Admission, err error) {
	p, err := decodePeer(to)
	if err != nil {
		return answer, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout+admissionTime)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	if n.replica {
		defer n.idle.hold(p, parentIdle)()
	}
	if err = n.connectNamed(ctx, p, addrs); err == nil {
		err = n.exchangeAdmission(ctx, p, request, &answer)
	}
	switch code := remoteCode(err); {
	case err == nil:
		return answer, nil
	case n.ctx.Err() != nil:
		err = ErrClosed
	case errors.Is(err, msmux.ErrNotSupported[protocol.ID]{}), code == network.StreamProtocolNegotiationFailed:
		err = ErrNoAdmission
	case codeErrors[code] != nil:
		err = codeErrors[code]
	}
	return codec.Admission{}, err
}

// connectNamed connects to a peer at those of addrs that name it. The error says why nobody answers.
func (n *Net) connectNamed(ctx context.Context, p peer.ID, addrs []string) (err error) {
	var at []ma.Multiaddr
	for _, s := range addrs {
		if addr, id, _ := splitPeer(s); id == p {
			at = append(at, addr)
		}
	}
	if n.replica {
		err = n.dialDirect(ctx, p, directAddrs(at), n.dialPeer)
	} else {
		err = n.connect(ctx, p, at)
	}
	if err == nil || n.connected(p) {
		return nil
	}
	if _, reason := n.explainFailure(ctx, p, at, err); reason != "" {
		return errors.New(reason)
	}
	return err
}

func (n *Net) exchangeAdmission(ctx context.Context, p peer.ID, request *codec.Credential, answer *codec.Admission) error {
	s, err := n.host.NewStream(network.WithNoDial(ctx, "admission"), p, protoAdmission)
	if err != nil {
		return err
	}
	defer func() { _ = s.Reset() }() // both sides have read all that they need
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	unsent := sendTo(s, request)
	if err := receive(s, answer); err != nil { // it has the reason of a failed write
		return fmt.Errorf("no answer: %w", err)
	}
	return unsent
}
