package p2p

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

func TestFirstOf(t *testing.T) {
	after := func(d time.Duration, err error) dial {
		return func(ctx context.Context) error {
			if !sleep(ctx, d) {
				return ctx.Err()
			}
			return err
		}
	}
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		dials []dial
		took  time.Duration
		err   error
	}{
		"the first one wins":             {[]dial{after(time.Second/2, nil), after(0, refused)}, time.Second / 2, nil},
		"one that hangs is passed":       {[]dial{after(time.Hour, nil), after(time.Second, nil)}, 2 * time.Second, nil},
		"a failure starts the next":      {[]dial{after(0, refused), after(0, refused), after(time.Second/2, nil)}, time.Second / 2, nil},
		"a slow one may still win":       {[]dial{after(3*time.Second, nil), after(0, refused)}, 3 * time.Second, nil},
		"all fail, and each error stays": {[]dial{after(0, refused), after(time.Second, ErrBusy)}, time.Second, refused},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				require.ErrorIs(t, firstOf(t.Context(), time.Second, c.dials), c.err)
				require.Equal(t, c.took, time.Since(began))
			})
		})
	}
}

// A stranger can neither pose as a relay, nor make a node send packets to others.
func TestStrangerIsNoRelayAndCannotPunch(t *testing.T) {
	t.Parallel()
	a := start(t, 1, nil)
	stranger := startNet(t, config(2, a.net.Addrs()...))
	require.NoError(t, stranger.reach(t.Context(), a.net.id))
	awaitProtocol(t, stranger, a.net, protoStop) // else the reset may overtake the negotiation
	awaitProtocol(t, stranger, a.net, protoPunch)
	s, err := stranger.host.NewStream(t.Context(), a.net.id, protoStop)
	require.NoError(t, err)
	_, err = s.Read(make([]byte, 1))
	require.Equal(t, codeNoRight, remoteCode(err))

	s, err = stranger.host.NewStream(network.WithNoDial(t.Context(), "test"), a.net.id, protoPunch)
	require.NoError(t, err)
	err = exchangePunch(s, &codec.Punch{Addrs: []string{"/ip4/127.0.0.1/udp/9/quic-v1"}}, &codec.Punch{})
	require.Equal(t, codeProtocol, remoteCode(err))
}

func TestWhyNotPunched(t *testing.T) {
	over4 := func(o codec.Obstacle) codec.Punch {
		return codec.Punch{Addrs: []string{"/ip4/192.0.2.1/udp/1/quic-v1"}, Obstacle: o}
	}
	changes := over4(codec.ObstaclePortsChange)
	require.Equal(t, "UDP does not get from the peer to the relay", whyNotPunched(changes, over4(codec.ObstacleNoUDP)))
	require.Equal(t, "the router changes the ports of both nodes", whyNotPunched(changes, changes))
	require.Contains(t, whyNotPunched(changes, codec.Punch{Addrs: []string{"/ip6/2001:db8::1/udp/1/quic-v1"}}), "only IPv6")
	require.Equal(t, whyNotPunched(over4(0), over4(0)), whyNotPunched(over4(0), over4(200)), "an unknown obstacle means nothing")
}
