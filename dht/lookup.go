package dht

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
)

// The lookup follows libp2p's specification of Kademlia. The library's own client is made for a host that stays. It takes
// the addresses of a peer from the first node that answers, and does not report whether a record was stored.

// Limits of a lookup.
const (
	replicas     = 20  // nodes that hold a record: Kademlia's k
	parallel     = 6   // requests of one walk at a time: Kademlia's alpha
	maxWalk      = 100 // requests of one walk
	maxProtocols = 2   // of one entry. A node of IPFS serves one DHT for the internet and one for its local network
	dnsaddrDepth = 3   // TXT records of /dnsaddr that lead to further ones
)

// lookUp asks the nodes that are closest to the key for their records, and returns these nodes. Each entry has its own
// walk, because entries may belong to different DHTs, and one may lie.
func (v *visit) lookUp(ctx context.Context) (holders []server, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex
		errs []error
	)
	note := func(closest []server, err error) {
		mu.Lock()
		defer mu.Unlock()
		errs = append(errs, err)
		for _, s := range closest {
			if !slices.ContainsFunc(holders, s.is) {
				holders = append(holders, s)
			}
		}
	}
	for _, addr := range v.client.entries {
		wg.Go(func() {
			entries, err := v.resolve(ctx, addr)
			note(nil, err)
			for _, entry := range entries {
				wg.Go(func() {
					servers, err := v.enter(ctx, entry)
					note(nil, err)
					for _, s := range servers {
						wg.Go(func() { note(v.walk(ctx, s)) })
					}
				})
			}
		})
	}
	wg.Wait()
	if len(holders) == 0 {
		return nil, fmt.Errorf("no node of the DHT answers: %w", firstError(errs))
	}
	return holders, nil
}

// resolve returns the nodes for which an entry stands. Their ids may be empty.
func (v *visit) resolve(ctx context.Context, entry ma.Multiaddr) (nodes []peer.AddrInfo, err error) {
	addrs := []ma.Multiaddr{entry}
	if has(entry, ma.P_DNSADDR) {
		_, id := peer.SplitAddr(entry)
		addrs, err = swarm.ResolverFromMaDNS{Resolver: v.client.dns}.ResolveDNSAddr(ctx, id, entry, dnsaddrDepth, maxEntries*serverAddrs)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", entry, err)
		}
	}
	for _, addr := range addrs {
		where, id := peer.SplitAddr(addr)
		if i := slices.IndexFunc(nodes, func(n peer.AddrInfo) bool { return n.ID == id }); i >= 0 && id != "" {
			nodes[i].Addrs = append(nodes[i].Addrs, where)
		} else if len(where) > 0 {
			nodes = append(nodes, peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{where}})
		}
	}
	if len(nodes) == 0 {
		return nil, fmt.Errorf("%s: the name has no TXT record with an address", entry)
	}
	return nodes[:min(len(nodes), max(1, maxEntries/len(v.client.entries)))], nil
}

// enter connects to an entry, and returns it once for each DHT that it serves.
func (v *visit) enter(ctx context.Context, entry peer.AddrInfo) (servers []server, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	if entry.ID == "" {
		entry.ID, err = v.whoAnswers(ctx, entry.Addrs)
	}
	if err == nil {
		err = v.connect(ctx, entry)
	}
	if err != nil {
		return nil, explain(entry.Addrs[0], err)
	}
	protocols, _ := v.host.Peerstore().GetProtocols(entry.ID) // a store in memory does not fail
	slices.Sort(protocols)
	for _, p := range protocols {
		if strings.Contains(string(p)+"/", "/kad/") && len(servers) < maxProtocols {
			servers = append(servers, server{entry, p})
		}
	}
	if len(servers) == 0 {
		return nil, fmt.Errorf("%s: the node there serves no Kademlia DHT", entry.Addrs[0])
	}
	return servers, nil
}

// whoAnswers returns the id of the node at addrs. It dials an id that nobody has, and the error names the true one.
func (v *visit) whoAnswers(ctx context.Context, addrs []ma.Multiaddr) (peer.ID, error) {
	hash := sha256.Sum256(addrs[0].Bytes())
	nobody := peer.ID(append([]byte{0x12, sha256.Size}, hash[:]...))
	err := v.connect(ctx, peer.AddrInfo{ID: nobody, Addrs: addrs})
	if other, ok := errors.AsType[sec.ErrPeerIDMismatch](err); ok {
		return other.Actual, nil
	}
	return "", err
}

// walk asks ever closer nodes, from an entry on, until the closest ones that it knows have answered. It returns them, each
// with the address at which it answered.
func (v *visit) walk(ctx context.Context, entry server) (closest []server, err error) {
	type result struct {
		id peer.ID
		answer
	}
	target := sha256.Sum256(v.key())
	near, asked := []server{entry}, map[peer.ID]bool{} // near is sorted, and lacks the nodes that failed
	answered, results := map[peer.ID]ma.Multiaddr{}, make(chan result)
	for running := 0; ; running-- {
		for _, s := range near[:min(len(near), replicas)] {
			if !asked[s.ID] && running < parallel && len(asked) < maxWalk && ctx.Err() == nil {
				asked[s.ID] = true
				running++
				go func() { results <- result{s.ID, v.ask(ctx, s)} }()
			}
		}
		if running == 0 {
			break
		}
		r := <-results
		if r.err != nil {
			near, err = slices.DeleteFunc(near, func(s server) bool { return s.ID == r.id }), r.err
			continue
		}
		answered[r.id] = r.at
		for _, s := range r.closer {
			if !asked[s.ID] && !slices.ContainsFunc(near, s.is) {
				near = append(near, s)
			}
		}
		slices.SortFunc(near, func(a, b server) int { return bytes.Compare(distance(target, a.ID), distance(target, b.ID)) })
	}
	for _, s := range near {
		if at := answered[s.ID]; at != nil && len(closest) < replicas {
			s.Addrs = []ma.Multiaddr{at}
			closest = append(closest, s)
		}
	}
	return closest, err
}

// distance returns Kademlia's distance between a node and the hash of a key.
func distance(target [sha256.Size]byte, id peer.ID) []byte {
	d := sha256.Sum256([]byte(id))
	subtle.XORBytes(d[:], d[:], target[:])
	return d[:]
}
