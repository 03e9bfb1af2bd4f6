package p2ptest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p"
)

func (*site) Refused(codec.PeerID, error) {}

// duplicate returns what a node has recorded about a duplicate, with or by another node. It is zero if there is nothing.
func (s *site) duplicate(other *site) p2p.DuplicateError {
	for _, r := range s.group.Refusals() {
		if e, ok := errors.AsType[*p2p.DuplicateError](r.Err); ok && r.Peer == other.net.ID() {
			return *e
		}
	}
	return p2p.DuplicateError{}
}

// A home reaches another one only through a relay, and a copy of that one through the relay or directly. The copy gets
// its proof, and does not disturb the bond with the original.
func TestCopyBehindRouter(t *testing.T) {
	for name, direct := range map[string]bool{"relayed": false, "direct": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				p := w.server(func(cfg *p2p.Config) { cfg.Relay = p2p.RelayAll })
				require.NoError(t, p.group.Close()) // it only relays, and refuses nobody
				a := w.start(!direct, nil, []*site{p})
				b := w.home(nil, p)
				b.firewall.Block(a.place)
				w.configure(false, a, b)
				w.within(meetTime, "a bond through the server", through(p, a, b))
				ctx, cancel := context.WithCancel(t.Context())
				var calls sync.WaitGroup
				defer calls.Wait()
				defer cancel()
				calls.Go(func() {
					for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) { // in a bubble
						if s, err := a.group.OpenSync(ctx, b.net.ID()); err == nil {
							calls.Go(func() { _, _ = s.Read(make([]byte, 1)) })
							time.AfterFunc(100*time.Millisecond, func() { _ = s.Reset() })
						}
					}
				})

				c := w.home(func(cfg *p2p.Config) { cfg.Key = bytes.Repeat([]byte{byte(b.place + 1)}, p2p.SeedSize) }, p)
				if !direct {
					c.firewall.Block(a.place)
				}
				w.configure(false, a, b)
				w.within(time.Minute, "the proof", func() bool {
					require.Equal(t, p.net.ID(), a.path(b).Relay, "the path to the original")
					return c.duplicate(a).Proved
				})
				require.Contains(t, c.duplicate(a).At, Listen(b.place))
				require.Contains(t, a.duplicate(b).At, Listen(b.place))
				require.Contains(t, a.duplicate(b).Other, Listen(c.place))
				time.Sleep(10 * time.Second) // in a bubble
				require.Empty(t, c.group.Bonds())
				require.Zero(t, a.unbonds.Load()+b.unbonds.Load())
			})
		})
	}
}

// The addresses of a member get the relay that it announces, in place of an earlier one.
func TestWithRelays(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		p := w.server(nil)
		a, b := w.homes(p)
		w.configure(false, p, a, b)
		configured, want := []string{Listen(a.place), "/p2p/gone/p2p-circuit"}, []string{Listen(a.place), p.net.Addrs()[0] + "/p2p-circuit"}
		for _, s := range w.nodes {
			w.within(10*time.Second, "the relay", func() bool { return slices.Equal(s.net.WithRelays(a.net.ID(), configured), want) })
		}
		require.Equal(t, configured, a.net.WithRelays(p.net.ID(), configured))
	})
}
