package p2p

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// DHT stores the addresses of nodes under a secret. logmesh.DHT has the rules.
type DHT interface {
	Publish(ctx context.Context, secret, seed []byte, addrs []string) (published []string, err error)
	Find(ctx context.Context, secret []byte) (addrs []string, err error)
}

// NewVisitor returns a host that dials and does not listen, for a visit to a DHT. If seed is nil, it has a new identity.
func NewVisitor(seed, networkKey []byte) (host.Host, error) {
	if seed == nil {
		seed = randomSeed()
	}
	h, err := newHost(&Config{Key: seed, NetworkKey: networkKey})
	if err != nil {
		return nil, err
	}
	return h, nil
}

// dhtLabel derives the secret of a group in a DHT. The group's id follows it.
const dhtLabel = "logmesh/1/dht "

// republishEvery is half the time for which DHT nodes keep addresses.
const republishEvery = 12 * time.Hour

func publishBackoff() backoff { return backoff{first: 2 * time.Second, most: 5 * time.Minute} }

// finder publishes this node in a DHT, and looks there for the members that a group misses. search.go has the search.
type finder struct {
	g     *Group
	dht   DHT
	again chan struct{} // the DHT has lost this node's record

	mu         sync.Mutex
	state      status.DHT
	searched   bool // the first search has ended, with its dials
	searchErr  error
	publishErr error
}

// start starts the finder of a group that has a DHT.
func (f *finder) start() {
	f.g.wg.Go(f.publishLoop)
	f.g.wg.Go(f.searchLoop)
}

// newFinder returns nil if the group has no DHT, or the node is a replica.
func newFinder(g *Group) *finder {
	if g.cfg.DHT == nil || g.net.replica {
		return nil
	}
	return &finder{g: g, dht: g.cfg.DHT, again: make(chan struct{}, 1)}
}

// DHT returns the state of the group's use of its DHT, or nil if it has none.
func (g *Group) DHT() *status.DHT {
	f := g.finder
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	state := f.state
	state.Published = append([]string{}, state.Published...)
	if err := cmp.Or(f.searchErr, f.publishErr); err != nil {
		state.Error = err.Error()
	}
	return &state
}

// Searched reports whether the first search in the group's DHT has ended, or there is no DHT. The Handler has then got the
// bonds that the search made.
func (g *Group) Searched() bool {
	if g.finder == nil {
		return true
	}
	g.finder.mu.Lock()
	defer g.finder.mu.Unlock()
	return g.finder.searched
}

// report records the result of a visit in last, which is a field of f. It logs the first of a series of failures.
func (f *finder) report(last *error, err error) {
	f.mu.Lock()
	first := err != nil && f.searchErr == nil && f.publishErr == nil
	*last = err
	f.mu.Unlock()
	if first && f.g.ctx.Err() == nil {
		f.g.net.log.Warn("a visit to the DHT failed; trying again", "group", f.g.cfg.Name, "err", err)
	}
}

// secrets returns the group's secret in the DHT for each key.
func (f *finder) secrets() (out [][32]byte) {
	for _, k := range *f.g.keys.Load() {
		out = append(out, derive(k.proof[:], dhtLabel+f.g.id.String()))
	}
	return out
}

// addrs returns the addresses at which others may dial this node. The outer address of a NAT counts only if a peer has
// dialled it.
func (f *finder) addrs() (out []string) {
	for _, a := range f.g.net.OwnAddrs() {
		if a.Reached > 0 || a.Source != AddrPeers {
			out = append(out, a.Addr)
		}
	}
	// libp2p reads the interfaces only once a minute. The list is empty if they cannot be read.
	present, _ := manet.ResolveUnspecifiedAddresses(f.g.net.host.Network().ListenAddresses(), nil)
	for _, addr := range directAddrs(present) {
		if ip, _ := addrIP(addr); ip.IsGlobalUnicast() && !slices.Contains(out, addr.String()) && len(out) < codec.MaxAddrs {
			out = append(out, addr.String())
		}
	}
	return out
}

// publication is what a node gives to the DHT, and when.
type publication struct {
	addrs   []string
	secrets [][32]byte
	at      time.Time
}

// covers reports whether next would add nothing. An address cannot be withdrawn, so its loss needs no visit.
func (p publication) covers(next publication) bool {
	return subset(next.addrs, p.addrs) && subset(next.secrets, p.secrets) && next.at.Sub(p.at) < republishEvery
}

// publishLoop publishes at the start, when the node has a new address or key, and every republishEvery. A node that is
// no member yet publishes too: the members may be unable to take a connection, and then dial it.
func (f *finder) publishLoop() {
	var (
		last  publication
		retry time.Time // zero: the last visit has succeeded
		waits = publishBackoff()
	)
	for pause := time.Duration(0); sleep(f.g.ctx, pause); pause = lookInterval {
		next := publication{f.addrs(), f.secrets(), time.Now()}
		select {
		case <-f.again:
		default:
			if last.covers(next) && (retry.IsZero() || next.at.Before(retry)) {
				continue
			}
		}
		err := f.publish(next.secrets, next.addrs)
		f.report(&f.publishErr, err)
		if last, retry = next, (time.Time{}); err != nil {
			retry = time.Now().Add(waits.wait())
		} else {
			waits.reset()
		}
	}
}

// publish publishes addresses under each secret.
func (f *finder) publish(secrets [][32]byte, addrs []string) error {
	if len(addrs) == 0 {
		return nil
	}
	n := f.g.net
	key, err := n.host.Peerstore().PrivKey(n.id).Raw()
	if err != nil {
		return err
	}
	var published []string
	for _, secret := range secrets {
		if published, err = f.dht.Publish(f.g.ctx, secret[:], key[:SeedSize], addrs); err != nil {
			return err
		}
	}
	f.mu.Lock()
	f.state.Published = published
	f.mu.Unlock()
	if len(published) == 0 {
		n.log.Info("this node has no address that others in the DHT can dial, so it publishes none", "group", f.g.cfg.Name)
	} else {
		n.log.Info("this node is published in the DHT", "group", f.g.cfg.Name, "addr", published[0])
	}
	return nil
}

// checkOwn publishes again if a search shows that the DHT has lost this node's record, for example by a restart.
func (f *finder) checkOwn(found []peer.AddrInfo) {
	if !slices.ContainsFunc(found, func(a peer.AddrInfo) bool { return a.ID == f.g.net.id }) {
		kick(f.again)
	}
}

// subset reports whether all has each element of some.
func subset[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(x T) bool { return !slices.Contains(all, x) })
}
