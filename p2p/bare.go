package p2p

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
)

const protoBare protocol.ID = "/logmesh/1/bare"

// Bare is a libp2p host that is configured as a node's, on a TCP port of loopback.
// It has plain streams, but no gossip and no bonds. Benchmarks use it to measure
// the greatest rate that a network of nodes could reach.
type Bare struct{ host host.Host }

// NewBare starts a host with the identity of seed. It calls serve, which may be
// nil, in a goroutine for each incoming stream. It closes the stream when serve
// returns.
func NewBare(seed []byte, serve func(Stream)) (*Bare, error) {
	h, err := newHost(&Config{Key: seed, Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
	if err != nil {
		return nil, err
	}
	if serve != nil {
		h.SetStreamHandler(protoBare, func(s network.Stream) {
			serve(s)
			_ = s.Close() // the other side sees it, or is gone
		})
	}
	return &Bare{h}, nil
}

// Addr returns a multiaddr with /p2p, for Open.
func (b *Bare) Addr() (string, error) {
	for _, a := range b.host.Addrs() {
		return a.String() + "/p2p/" + b.host.ID().String(), nil
	}
	return "", errors.New("the host listens nowhere")
}

// Open connects to another Bare and opens a stream.
func (b *Bare) Open(ctx context.Context, addr string) (Stream, error) {
	info, err := parsePeer(addr)
	if err != nil {
		return nil, err
	}
	if err := b.host.Connect(ctx, info); err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	s, err := b.host.NewStream(ctx, info.ID, protoBare)
	if err != nil {
		return nil, fmt.Errorf("open a stream to %s: %w", addr, err)
	}
	return s, nil
}

// Close ends the host and its streams.
func (b *Bare) Close() error { return b.host.Close() }
