package p2p

import (
	"errors"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// resources is the resource manager of a host. Each connection begins within the limits of the embedded manager. When it
// carries a replica's bond, it moves to a second one. So replicas do not take the room of members, and any number of them may
// share an address.
type resources struct {
	network.ResourceManager
	ofReplicas network.ResourceManager
	rates      addressRates

	mu       sync.Mutex
	replicas map[peer.ID]int // the number of connections that have moved
}

var errRate = errors.New("too many new connections of one address")

// OpenConnection implements network.ResourceManager, as OpenStream and Close do.
func (r *resources) OpenConnection(dir network.Direction, file bool, addr ma.Multiaddr) (network.ConnManagementScope, error) {
	ip, _ := addrIP(addr)
	if !r.rates.add(ip, -1) {
		return nil, errRate
	}
	scope, err := r.ResourceManager.OpenConnection(dir, file, addr)
	if err != nil {
		return nil, err
	}
	return &connScope{resources: r, dir: dir, file: file, ip: ip, scope: scope}, nil
}

func (r *resources) OpenStream(p peer.ID, dir network.Direction) (network.StreamManagementScope, error) {
	if r.isReplica(p) {
		return r.ofReplicas.OpenStream(p, dir)
	}
	return r.ResourceManager.OpenStream(p, dir)
}

func (r *resources) Close() error {
	return errors.Join(r.ResourceManager.Close(), r.ofReplicas.Close())
}

// isReplica reports whether a peer has a connection that has moved.
func (r *resources) isReplica(p peer.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.replicas[p] > 0
}

func (r *resources) countReplica(p peer.ID, change int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replicas[p] += change; r.replicas[p] == 0 {
		delete(r.replicas, p)
	}
}

// connScope is the scope of a connection, in one of the two managers.
type connScope struct {
	resources *resources
	dir       network.Direction
	file      bool
	ip        netip.Addr // zero: none
	refunded  sync.Once

	mu      sync.Mutex
	scope   network.ConnManagementScope
	replica peer.ID // empty: it has not moved
	done    bool
}

// scopeOf returns the scope of a connection. All transports open theirs with resources.
func scopeOf(c network.Conn) *connScope { return c.Scope().(*connScope) }

// move moves the connection to the limits of replicas. It fails if these have no room.
func (s *connScope) move(p peer.ID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done || s.replica != "" {
		return nil
	}
	next, err := s.resources.ofReplicas.OpenConnection(s.dir, s.file, circuitAddr) // any address without an IP
	if err != nil {
		return err
	}
	if err := next.SetPeer(p); err != nil {
		next.Done()
		return err
	}
	s.scope.Done()
	s.scope, s.replica = next, p
	s.resources.countReplica(p, 1)
	return nil
}

func (s *connScope) moved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replica != ""
}

// refund takes the connection out of the rate of its address.
func (s *connScope) refund() { s.refunded.Do(func() { s.resources.rates.add(s.ip, 1) }) }

func (s *connScope) current() network.ConnManagementScope {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.scope
}

// Done implements network.ConnManagementScope, as the methods below do.
func (s *connScope) Done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.done && s.replica != "" {
		s.resources.countReplica(s.replica, -1)
	}
	s.done = true
	s.scope.Done()
}

func (s *connScope) ReserveMemory(size int, priority uint8) error {
	return s.current().ReserveMemory(size, priority)
}

func (s *connScope) ReleaseMemory(size int)                        { s.current().ReleaseMemory(size) }
func (s *connScope) Stat() network.ScopeStat                       { return s.current().Stat() }
func (s *connScope) BeginSpan() (network.ResourceScopeSpan, error) { return s.current().BeginSpan() }
func (s *connScope) SetPeer(p peer.ID) error                       { return s.current().SetPeer(p) }

func (s *connScope) PeerScope() network.PeerScope {
	scope := s.current().PeerScope()
	if scope == nil {
		return nil
	}
	return peerScope{scope, s}
}

// peerScope follows its connection to the other manager. yamux keeps it, and begins a span in it for each stream.
type peerScope struct {
	network.PeerScope
	conn *connScope
}

func (s peerScope) BeginSpan() (network.ResourceScopeSpan, error) {
	return s.conn.current().PeerScope().BeginSpan()
}

// addressRates limits the rate of new connections of one IPv4 address or IPv6 /56, loopback excepted. It allows a member that
// restarts, and several members behind one address. Unlike libp2p's limiter, it takes tokens back.
type addressRates struct {
	mu     sync.Mutex
	full   map[netip.Prefix]time.Time // when the bucket has all its tokens again
	pruned time.Time
}

// add changes the tokens of an address. It reports false if there are too few.
func (r *addressRates) add(ip netip.Addr, tokens int) bool {
	if !ip.IsValid() || ip.IsLoopback() {
		return true
	}
	const tokenTime = time.Second / connsIPPer
	prefix, _ := ip.Prefix(min(ip.BitLen(), 56)) // the length is valid
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.full == nil {
		r.full = map[netip.Prefix]time.Time{}
	}
	if now.Sub(r.pruned) > connsIP*tokenTime {
		maps.DeleteFunc(r.full, func(_ netip.Prefix, at time.Time) bool { return at.Before(now) })
		r.pruned = now
	}
	missing := max(r.full[prefix].Sub(now), 0) - time.Duration(tokens)*tokenTime
	if missing > connsIP*tokenTime {
		return false
	}
	r.full[prefix] = now.Add(missing)
	return true
}
