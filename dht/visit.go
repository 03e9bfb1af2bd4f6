package dht

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-msgio"
	ma "github.com/multiformats/go-multiaddr"
	"google.golang.org/protobuf/proto"

	"github.com/logmesh/logmesh/p2p"
)

// Limits of a visit.
const (
	requestTime = 5 * time.Second  // for one node, with the dial
	lookupTime  = 20 * time.Second // for all walks
	storeTime   = 10 * time.Second // for all holders
	maxRequests = 16               // at a time. Each answer has up to network.MessageSizeMax bytes
	serverAddrs = 4                // addresses that are dialled of a node that another one names
)

// visit is a host that dials nodes of the DHT for one call. It does not listen. A host that stayed would fill the table
// of a home's router with its connections.
type visit struct {
	records
	client *Client
	host   host.Host
	room   chan struct{} // has a token for each running request

	mu      sync.Mutex
	answers map[serverID]func() answer // walks share them
	found   map[string]bool            // true addresses, with /p2p/ID
}

// server is a node of the DHT, and the protocol of that DHT.
type server struct {
	peer.AddrInfo
	protocol protocol.ID
}

type serverID struct {
	peer     peer.ID
	protocol protocol.ID
}

func (s server) is(other server) bool { return s.ID == other.ID && s.protocol == other.protocol }

// answer is what a walk needs of a node's answer.
type answer struct {
	at     ma.Multiaddr // where the node answered
	closer []server
	err    error
}

// newVisit starts a host with the identity of seed, or with a new one if seed is nil.
func (c *Client) newVisit(seed, secret []byte) (*visit, error) {
	h, err := p2p.NewVisitor(seed, c.networkKey)
	if err != nil {
		return nil, err
	}
	return &visit{
		records: records{secret}, client: c, host: h, room: make(chan struct{}, maxRequests),
		answers: map[serverID]func() answer{}, found: map[string]bool{},
	}, nil
}

func (v *visit) close() { _ = v.host.Close() } // it has no listener that could fail

// results returns the true addresses in all answers so far.
func (v *visit) results() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(maps.Keys(v.found))
}

// connect connects to a node at the given addresses, and at no others that the node has named.
func (v *visit) connect(ctx context.Context, to peer.AddrInfo) error {
	v.host.Peerstore().ClearAddrs(to.ID)
	return v.host.Connect(ctx, to)
}

// ask asks a node for its records and for closer nodes, once in a visit.
func (v *visit) ask(ctx context.Context, s server) answer {
	id := serverID{s.ID, s.protocol}
	v.mu.Lock()
	once := v.answers[id]
	if once == nil {
		once = sync.OnceValue(func() answer {
			m, at, err := v.request(ctx, s, nil)
			if err != nil {
				return answer{err: err}
			}
			v.collect(m.GetProviderPeers(), scopeOf(at))
			return answer{at: at, closer: closerServers(m.GetCloserPeers(), s.protocol, scopeOf(at))}
		})
		v.answers[id] = once
	}
	v.mu.Unlock()
	return once()
}

// collect adds the true addresses of records to the results.
func (v *visit) collect(all []*pb.Message_Peer, within scope) {
	for _, record := range all {
		member := v.open(record)
		v.mu.Lock()
		for _, addr := range within.filter(member.Addrs) {
			if len(v.found) < maxResults {
				v.found[addr.String()+"/p2p/"+member.ID.String()] = true
			}
		}
		v.mu.Unlock()
	}
}

// closerServers returns the nodes in an answer that may be dialled. It drops DNS names, which may stand for any address.
func closerServers(named []*pb.Message_Peer, p protocol.ID, within scope) (out []server) {
	for _, m := range named[:min(len(named), replicas)] {
		node := pb.PBPeerToPeerInfo(m)
		node.Addrs = slices.DeleteFunc(within.filter(node.Addrs), func(addr ma.Multiaddr) bool {
			ip := addr[0].Code() == ma.P_IP4 || addr[0].Code() == ma.P_IP6
			tcp, quic := len(addr) == 2 && has(addr, ma.P_TCP), len(addr) == 3 && has(addr, ma.P_QUIC_V1)
			return !ip || !tcp && !quic
		})
		if _, err := peer.IDFromBytes(m.GetId()); err == nil && len(node.Addrs) > 0 {
			node.Addrs = node.Addrs[:min(len(node.Addrs), serverAddrs)]
			out = append(out, server{node, p})
		}
	}
	return out
}

// store gives a node the record of this host. The protocol has no acknowledgement, and nodes may drop private or relayed
// addresses. So store reads the record back, and returns the addresses that the node has kept.
func (v *visit) store(ctx context.Context, s server, addrs []ma.Multiaddr) ([]ma.Multiaddr, error) {
	m, at, err := v.request(ctx, s, v.record(v.host.ID(), addrs))
	if err != nil {
		return nil, err
	}
	for _, record := range m.GetProviderPeers() {
		if peer.ID(record.GetId()) != v.host.ID() {
			continue
		}
		if kept := slices.DeleteFunc(v.open(record).Addrs, func(a ma.Multiaddr) bool { return !ma.Contains(addrs, a) }); len(kept) > 0 {
			return kept, nil
		}
	}
	return nil, fmt.Errorf("%s keeps none of this node's addresses: it may accept only public or direct ones", at)
}

// request asks a node for the records under the key, after it has sent add, unless that is nil. at is where the node
// answered.
func (v *visit) request(ctx context.Context, s server, add *pb.Message_Peer) (m *pb.Message, at ma.Multiaddr, err error) {
	select {
	case v.room <- struct{}{}:
		defer func() { <-v.room }()
	case <-ctx.Done():
		return nil, nil, explain(s.Addrs[0], ctx.Err())
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	if err := v.connect(ctx, s.AddrInfo); err != nil {
		return nil, nil, explain(s.Addrs[0], err)
	}
	if add != nil {
		m := pb.NewMessage(pb.Message_ADD_PROVIDER, v.key(), 0)
		m.ProviderPeers = []*pb.Message_Peer{add}
		if _, _, err := v.send(ctx, s, m); err != nil {
			return nil, nil, explain(s.Addrs[0], err)
		}
	}
	reply, at, err := v.send(ctx, s, pb.NewMessage(pb.Message_GET_PROVIDERS, v.key(), 0))
	if m = new(pb.Message); err == nil {
		err = pb.Unmarshal(reply, m)
	}
	if err != nil {
		return nil, nil, explain(s.Addrs[0], err)
	}
	return m, at, nil
}

// send sends a message on a stream of its own, and returns the reply. A node does not reply to a record: it ends the stream
// after it has handled the record.
func (v *visit) send(ctx context.Context, s server, m *pb.Message) (reply []byte, at ma.Multiaddr, err error) {
	data, err := proto.Marshal(m)
	if err != nil {
		return nil, nil, err
	}
	stream, err := v.host.NewStream(network.WithNoDial(ctx, "only connect dials"), s.ID, s.protocol)
	if err != nil {
		return nil, nil, err
	}
	reset := func() { _ = stream.Reset() }
	defer reset()
	defer context.AfterFunc(ctx, reset)()
	if err = msgio.NewVarintWriter(stream).WriteMsg(data); err != nil {
		return nil, nil, err
	}
	isRecord := m.GetType() == pb.Message_ADD_PROVIDER
	if isRecord {
		_ = stream.CloseWrite() // if it fails, the read does too
	}
	reply, err = msgio.NewVarintReaderSize(stream, network.MessageSizeMax).ReadMsg()
	if err != nil && (isRecord || ctx.Err() != nil) {
		err = ctx.Err()
	}
	return reply, stream.Conn().RemoteMultiaddr(), err
}

// explain returns an error of one line for a failure at an address.
func explain(addr ma.Multiaddr, err error) error {
	if dial, ok := errors.AsType[*swarm.DialError](err); ok && len(dial.DialErrors) > 0 {
		err = dial.DialErrors[0].Cause
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		err = call.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s: no answer in time", addr)
	}
	return fmt.Errorf("%s: %w", addr, err)
}
