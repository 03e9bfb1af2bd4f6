// Package dht lets nodes find their group by its key, through a Kademlia DHT of libp2p. Members publish their addresses
// there. A node that misses members looks them up, also after all of them have moved.
//
// Set logmesh.Config.DHT to the result of New. The package has no list of DHT nodes, and programs that do not import
// it link no code for a DHT. docs/dht.md says what the nodes of the DHT learn.
package dht

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/logmesh/logmesh/p2p"
)

// Limits of a Client.
const (
	maxEntries = 16   // of Config.Entries, and of the nodes for which they stand
	maxResults = 1024 // addresses that Find returns
)

// Config says through which nodes a Client enters the DHT.
type Config struct {
	// Entries are 1 to 16 multiaddrs of nodes that serve the DHT, such as /dns4/dht.example.org/tcp/4001/p2p/ID or
	// /dnsaddr/dht.example.org. Without /p2p/ID, the entry is the node that answers there. The client speaks the
	// Kademlia protocols that an entry offers, whatever their prefix is.
	Entries []string
	// NetworkKey, 32 bytes, is the key of the DHT's own private network. It may differ from logmesh.Config.NetworkKey.
	// Default: the DHT is open.
	NetworkKey []byte
}

// Client is a logmesh.DHT. It serves nothing, and has connections only during a call, so it needs no Close. Its
// methods are safe for concurrent use, and several nodes can share it.
type Client struct {
	entries    []ma.Multiaddr
	networkKey []byte
	dns        *madns.Resolver // for /dnsaddr
}

// New checks the configuration, and returns a client. It does not use the network.
func New(cfg Config) (*Client, error) {
	if n := len(cfg.Entries); n == 0 || n > maxEntries {
		return nil, fmt.Errorf("%d addresses of DHT nodes: 1 to %d are allowed", n, maxEntries)
	}
	if n := len(cfg.NetworkKey); n != 0 && n != p2p.NetworkKeySize {
		return nil, fmt.Errorf("the network key of the DHT has %d bytes, not %d", n, p2p.NetworkKeySize)
	}
	c := &Client{networkKey: slices.Clone(cfg.NetworkKey), dns: madns.DefaultResolver}
	for _, s := range cfg.Entries {
		addr, err := parseEntry(s)
		if err != nil {
			return nil, err
		}
		c.entries = append(c.entries, addr)
	}
	return c, nil
}

// Find implements logmesh.DHT. It returns at most 1024 addresses, in random order, and only those that a holder of the
// secret has published. It fails if no node of the DHT answers. It takes at most 20 s.
func (c *Client) Find(ctx context.Context, secret []byte) ([]string, error) {
	v, err := c.newVisit(nil, secret)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if _, err := v.lookUp(ctx); err != nil {
		return nil, err
	}
	found := v.results()
	rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	return found, nil
}

// Publish implements logmesh.DHT. Nodes of the DHT at public addresses get only public addresses. Publish fails if no
// node has stored what it got. It takes at most 30 s.
func (c *Client) Publish(ctx context.Context, secret, seed []byte, addrs []string) ([]string, error) {
	var own []ma.Multiaddr
	for _, s := range addrs {
		addr, err := ma.NewMultiaddr(s)
		if err != nil {
			return nil, err
		}
		own = append(own, addr)
	}
	// A DHT node accepts a record only from the peer that it names. But the lookup must not have this identity. It
	// may be led to a member, which would take the connection for one of the node.
	search, err := c.newVisit(nil, secret)
	if err != nil {
		return nil, err
	}
	holders, err := search.lookUp(ctx)
	search.close()
	if err != nil {
		return nil, err
	}
	v, err := c.newVisit(seed, secret)
	if err != nil {
		return nil, err
	}
	defer v.close()
	return v.storeAll(ctx, holders, own)
}

// storeAll stores addresses at all holders. It returns those that at least one of them has kept.
func (v *visit) storeAll(ctx context.Context, holders []server, own []ma.Multiaddr) (stored []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	kept, errs := make([][]ma.Multiaddr, len(holders)), make([]error, len(holders))
	var wg sync.WaitGroup
	for i, s := range holders {
		if addrs := scopeOf(s.Addrs[0]).filter(own); len(addrs) > 0 {
			wg.Go(func() { kept[i], errs[i] = v.store(ctx, s, addrs) })
		}
	}
	wg.Wait()
	all := slices.Concat(kept...)
	for _, addr := range own {
		if ma.Contains(all, addr) {
			stored = append(stored, addr.String())
		}
	}
	if len(stored) > 0 {
		return stored, nil
	}
	return nil, firstError(errs)
}

// firstError returns the first error that is not nil. Dozens of nodes fail for the same reason.
func firstError(errs []error) error {
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// parseEntry parses an address of Config.Entries.
func parseEntry(s string) (ma.Multiaddr, error) {
	addr, err := ma.NewMultiaddr(s)
	if err != nil || !has(addr, ma.P_DNSADDR) {
		err = p2p.CheckPeer(s)
	}
	if err != nil {
		return nil, err
	}
	if where, _ := peer.SplitAddr(addr); has(where, ma.P_CIRCUIT) {
		return nil, errors.New("a node of the DHT must be dialled directly, not through a relay")
	}
	return addr, nil
}

// has reports whether an address has a part of a protocol.
func has(addr ma.Multiaddr, code int) bool {
	_, err := addr.ValueForProtocol(code)
	return err == nil
}
