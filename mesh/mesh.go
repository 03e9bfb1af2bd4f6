// Package mesh sends typed values between nodes that need not agree on anything. A
// [Stream] carries items from any number of producers to any number of consumers. A
// [Function] is served by some nodes and called by others.
//
//	var (
//		prices = mesh.Stream[Price]{Name: "prices"}
//		quote  = mesh.Function[string, Price]{Name: "quote"}
//	)
//
//	p, err := prices.Produce(node)                // one node sends
//	err = p.Send(Price{"tea", 250})
//
//	for item := range prices.Consume(ctx, node) { // another receives
//		fmt.Println(item.From.ID, item.Value)
//	}
//
//	err = quote.Serve(ctx, node, lookUp)          // one node serves
//	price, err := quote.Call(ctx, node, "tea")    // another calls
//
// A Stream or Function holds no data and no connections. It is usually a package-level
// variable. To change a field for one use, copy it.
//
// The two treat a slow receiver differently. A producer never waits: a slow consumer
// misses items, and learns how many. A function waits until its caller has received the
// results, and loses none.
//
// The package stores nothing. If a value must outlive the process that sent it, put it
// in a table of package machine.
//
// Values travel as CBOR, and a []byte as it is. A value can take up to 1 MiB when
// encoded. To send more, use [Function.CallSeq].
//
// A node may find a better path to a peer, such as a direct one in place of a relay. Streams
// then move there, and lose no item in the move. Running calls end on the path on which they began.
//
// # Access
//
// The [Host] determines which nodes can take part. A *logmesh.Node reaches all nodes of
// its network. A *logmesh.Group reaches the members of the group, which prove that they
// have the group key. [Only] restricts a Host further. The same name on a node and on a
// group means two different streams or functions.
package mesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/logmesh/logmesh/codec"
)

// A Host connects a node to its peers. *logmesh.Node and *logmesh.Group are Hosts;
// package meshtest has one for tests. Programs pass Hosts to the functions of this
// package and do not call their methods.
type Host interface {
	// Listen announces service to the peers, and calls accept on a new goroutine for each
	// connection to it. The connection is closed when accept returns. Closing the listener
	// withdraws the announcement and leaves open connections alone. Listen fails if the
	// node already listens on service.
	Listen(service string, accept func(Peer, io.ReadWriteCloser)) (io.Closer, error)

	// Dial connects to a service of a peer, which may be the node itself. Closing the
	// connection at either end also ends pending reads and writes at the other. Data that
	// the accepting side wrote before it closed still arrives.
	//
	// The connection may have a method Superseded() <-chan struct{}. The Host closes that channel
	// when Dial would take a better path to the peer, and keeps the connection open.
	//
	// In a group, both ends have a method CallerRight() codec.Right. It returns the present right of the dialing node.
	// Without that method, Function.Right has no effect. The dialing end may also have a method Denied(reason string) error,
	// which returns the error for a call that lacks the right. It wraps ErrDenied.
	Dial(ctx context.Context, peer codec.PeerID, service string) (io.ReadWriteCloser, error)

	// Lookup returns the peers that announce service, the nearest first. The node itself
	// is the nearest. Peers with an unknown distance are behind the others, and silent ones
	// are last. If service is empty,
	// Lookup returns all peers, including every connected one. The caller must not change
	// the slice. The channel is closed when a peer has appeared or left, has fallen
	// silent or answers again, or has other tags. It is nil if the node is closed.
	Lookup(service string) (peers []Peer, changed <-chan struct{})

	// Shared returns the same value each time. In it, this package keeps connections that
	// several loops or calls use, and counts.
	Shared() *Shared
}

// A Peer is a node as seen from another node.
type Peer struct {
	// ID is the peer ID. The connection proves it.
	ID codec.PeerID
	// Tags are chosen by the peer itself. Do not use them to control access.
	Tags []string
	// RTT is the smoothed round-trip time to the peer, or zero if it is unknown.
	RTT time.Duration
	// Right is what the peer may do in a group. In a group that is not restricted, each member may do everything. It is
	// 0 outside of groups.
	Right codec.Right
	// Invitation is the name of the invitation by which the peer came into a restricted group, or empty.
	Invitation string
	// Silent reports that the peer has not answered for more than a second. Its process may be
	// suspended, cut off or slow.
	Silent bool
}

// ErrRefused is wrapped by the error of a Read on a connection that the peer has not
// accepted.
var ErrRefused = errors.New("the peer refuses the connection")

// ErrDenied is wrapped by an error of Produce, Serve or Call if this node lacks the right for it in a restricted group.
var ErrDenied = errors.New("this node may not do that")

// callerRight returns the present right of the node that has dialled a connection. ok is false if the Host has no rights.
func callerRight(c io.ReadWriteCloser) (right codec.Right, ok bool) {
	if c, ok := c.(interface{ CallerRight() codec.Right }); ok {
		return c.CallerRight(), true
	}
	return 0, false
}

// maxName is the greatest length of a name in bytes.
const maxName = 100

// CheckName reports why a stream or function cannot have a name. Names have 1 to 100 bytes of
// printable text.
func CheckName(name string) error {
	switch {
	case name == "":
		return errors.New("the name is empty")
	case len(name) > maxName:
		return fmt.Errorf("the name has %d bytes, and at most %d are allowed", len(name), maxName)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("the name %q has characters that cannot be printed", name)
	}
	return nil
}

func service(kind, name string) string {
	if err := CheckName(name); err != nil {
		panic("mesh: " + err.Error())
	}
	return kind + name
}

// errClosed is the error of a Host whose node is closed.
var errClosed = errors.New("mesh: the node is closed")

// Only returns a Host that reaches only the peers for which admit returns true. With it,
// Produce and Serve refuse other peers, and Consume and Call do not connect to them.
//
// When peers appear or change their tags, admit runs again for each peer. Produce, Serve and
// Consume then close connections to a peer that is no longer admitted. admit must be fast and
// safe for concurrent use.
func Only(h Host, admit func(Peer) bool) Host { return &only{h, admit} }

type only struct {
	Host
	admit func(Peer) bool
}

func (o *only) Lookup(service string) ([]Peer, <-chan struct{}) {
	peers, changed := o.Host.Lookup(service)
	return slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return !o.admit(p) }), changed
}

func (o *only) Listen(service string, accept func(Peer, io.ReadWriteCloser)) (io.Closer, error) {
	var mu sync.Mutex
	open := map[io.Closer]codec.PeerID{}
	l, err := o.Host.Listen(service, func(p Peer, c io.ReadWriteCloser) {
		mu.Lock()
		open[c] = p.ID
		mu.Unlock()
		if o.admit(p) {
			accept(p, c)
		} else {
			refuse(c, "this peer is not admitted")
		}
		mu.Lock()
		delete(open, c)
		mu.Unlock()
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = watch(ctx, o.Host, "", func(peers []Peer) bool { // until the listener or the node is closed
			mu.Lock()
			defer mu.Unlock()
			for c, id := range open {
				if i := slices.IndexFunc(peers, func(p Peer) bool { return p.ID == id }); i >= 0 && !o.admit(peers[i]) {
					closeSoon(c)
				}
			}
			return false
		})
	}()
	return closer(sync.OnceValue(func() error { cancel(); return l.Close() })), nil
}

// root returns the Host that h restricts, or h.
func root(h Host) Host {
	for {
		o, ok := h.(*only)
		if !ok {
			return h
		}
		h = o.Host
	}
}

// closeSoon closes a connection without waiting. Closing it takes seconds if the line to the peer is full.
func closeSoon(c io.Closer) { go func() { _ = c.Close() }() }

type closer func() error

func (f closer) Close() error { return f() }

// await returns the peers that announce service once there are at least n.
func await(ctx context.Context, h Host, service string, n int) ([]Peer, error) {
	peers, err := watch(ctx, h, service, func(peers []Peer) bool { return len(peers) >= n })
	return slices.Clone(peers), err // they go to the user
}

// watch passes the peers that announce service to done, now and after each change, until done
// returns true. It returns the last peers, with an error if ctx has ended or the node is closed.
func watch(ctx context.Context, h Host, service string, done func([]Peer) bool) ([]Peer, error) {
	for {
		peers, changed := h.Lookup(service)
		if done(peers) {
			return peers, nil
		}
		if changed == nil {
			return peers, errClosed
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return peers, ctx.Err()
		}
	}
}
