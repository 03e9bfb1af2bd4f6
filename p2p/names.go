package p2p

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/logmesh/logmesh/codec"
)

const protoNames protocol.ID = "/logmesh/1/names"

const (
	namesOfPeer  = 4 // streams at a time, from one peer in one group
	nameAttempts = 8 // to exchange names on a new bond
)

// NameBook has the names of a group's nodes. The rules of Handler apply.
type NameBook interface {
	// Own returns the name of this node.
	Own() string
	// Name returns the name of another node, or an empty string.
	Name(codec.PeerID) string
	// Meet records the name that a bonded peer has told. The peer is no replica.
	Meet(peer codec.PeerID, name string)
}

// exchangeNames tells our name to the peer of a new bond, and learns its name. The side with the smaller id begins.
func (g *Group) exchangeNames(b *bond) {
	if g.cfg.Names == nil || b.version < codec.NameVersion || b.name < g.net.self || !b.ready() {
		return
	}
	waits := dialBackoff()
	for range nameAttempts {
		if _, err := g.askNames(b.ctx, b, nil); err == nil || !sleep(b.ctx, waits.wait()) {
			return
		}
	}
}

// AskNames returns the name of a bonded peer, and the names that it knows for up to codec.MaxNames others. Unknown names
// are empty, and so are all names of a peer with an older program.
func (g *Group) AskNames(ctx context.Context, to codec.PeerID, others []codec.PeerID) (own string, names []string, err error) {
	p, err := decodePeer(to)
	if err != nil {
		return "", nil, err
	}
	b := g.anyBond(p)
	if b == nil {
		return "", nil, ErrNotBonded
	}
	if g.cfg.Names == nil || b.version < codec.NameVersion {
		return "", make([]string, len(others)), nil
	}
	a, err := g.askNames(ctx, b, others)
	if err == nil && len(a.Others) != len(others) {
		err = errors.New("it does not tell the names of others to this node")
	}
	if err != nil {
		return "", nil, fmt.Errorf("ask %s for names: %w", to.Short(), err)
	}
	return a.Own, a.Others, nil
}

func (g *Group) askNames(ctx context.Context, b *bond, others []codec.PeerID) (a codec.Names, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s, err := g.openStream(ctx, b, protoNames, g.newOpen(), &codec.AskNames{Own: g.cfg.Names.Own(), Peers: others})
	if err != nil {
		return a, err
	}
	defer func() { _ = s.Reset() }() // both sides have read all that they need
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err := receive(s, &a); err != nil {
		return a, explain(err)
	}
	g.meet(b, a.Own)
	return a, nil
}

// meet records the name of a member's bond. A replica reports its name with each Follow.
func (g *Group) meet(b *bond, name string) {
	if !b.replica && b.ctx.Err() == nil {
		g.cfg.Names.Meet(b.name, name)
	}
}

// serveNames answers an AskNames. Only a peer with a right gets the names of others.
func serveNames(s *stream, _ codec.RaftOpen) network.StreamErrorCode {
	g, b := s.group, s.bond
	if !g.namers.enter(b.peer) {
		return codeBusy
	}
	defer g.namers.leave(b.peer)
	_ = s.SetReadDeadline(time.Now().Add(g.net.wait.frame))
	var q codec.AskNames
	if err := receive(s, &q); err != nil {
		return codeProtocol
	}
	var a codec.Names
	if book := g.cfg.Names; book != nil {
		g.meet(b, q.Own)
		a.Own = book.Own()
		if right, _ := g.rightOf(b.name); right != 0 {
			for _, p := range q.Peers {
				a.Others = append(a.Others, book.Name(p))
			}
		}
	}
	if err := s.send(&a); err != nil {
		return codeProtocol
	}
	return 0
}

// followFor returns m as a bond carries it: older ones know no names.
func followFor(b *bond, m *codec.Follow) *codec.Follow {
	if b.version >= codec.NameVersion {
		return m
	}
	older := *m
	older.Self.Name, older.Leaves = "", withoutNames(m.Leaves)
	return &older
}

// feedFor is followFor for the answer.
func feedFor(b *bond, m *codec.Feed) *codec.Feed {
	if b.version >= codec.NameVersion {
		return m
	}
	older := *m
	older.Replicas = withoutNames(m.Replicas)
	return &older
}

func withoutNames(list []codec.Replica) []codec.Replica {
	list = slices.Clone(list)
	for i := range list {
		list[i].Name = ""
	}
	return list
}
