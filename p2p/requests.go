package p2p

import (
	"context"
	"errors"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/logmesh/logmesh/codec"
)

// groupTopic is the topic for a group's availability requests.
type groupTopic struct {
	*topic
	group     *Group
	sequences *sequences
	requests  *rate.Limiter // in a crowd
}

func newGroupTopic(g *Group) (*groupTopic, error) {
	t := &groupTopic{group: g, sequences: newSequences(g.net.connectedAt), requests: newCrowdLimit()}
	var err error
	if t.topic, err = g.net.gossip.join(groupTopics+g.id.String(), t.validate); err != nil {
		return nil, err
	}
	// A connected peer that joins the topic is one of the group. Its announcement may
	// come later.
	t.serve(g.ctx, &g.wg, t.heard, func(p peer.ID) { g.heardOf(p, nil) })
	return t, nil
}

// Broadcast asks all members by gossip for their blocks. It sets the group, log
// id and requester of req. Gossip may lose the message, so repeat it. In a crowd, a node that has found the group
// sends nothing: its bonds are enough. A replica never sends anything.
func (g *Group) Broadcast(req codec.AvailabilityRequest) error {
	if g.net.replica || g.net.nodes.count() > crowd && g.attached() {
		return nil
	}
	req.Group, req.Log, req.Requester = g.id, g.cfg.Log(), g.net.self
	plaintext, err := codec.Encode(&req)
	if err != nil {
		return err
	}
	for _, k := range *g.keys.Load() {
		err = errors.Join(err, g.topic.topic.topic.Publish(g.ctx, k.gossip.close(plaintext, boundTo(gossipLabel, g.id, g.net.self))))
	}
	if errors.Is(err, pubsub.ErrTopicClosed) || g.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

// validate accepts a message that is sealed with the group key and names its
// author as requester. It ignores a message with another seal, because another
// group with the same name and another key shares the topic. It rejects a message
// that is sealed with our key but invalid, because its author is a broken member.
func (t *groupTopic) validate(_ context.Context, relay peer.ID, msg *pubsub.Message) pubsub.ValidationResult {
	author := msg.GetFrom()
	name := encodePeer(author)
	plaintext, err := t.group.openSealed(msg.Data, boundTo(gossipLabel, t.group.id, name))
	if err != nil {
		return pubsub.ValidationIgnore
	}
	var m codec.AvailabilityRequest
	if err := codec.Decode(plaintext, &m); err != nil {
		return pubsub.ValidationReject
	}
	if m.Group != t.group.id || m.Requester != name {
		return pubsub.ValidationReject
	}
	if author == t.group.net.id {
		return pubsub.ValidationAccept
	}
	if !t.sequences.advance(author, relay, gossipNumber(msg)) {
		return pubsub.ValidationIgnore
	}
	if t.group.net.nodes.count() > crowd && (!t.group.net.relaysInCrowd() || !t.requests.Allow()) {
		return pubsub.ValidationIgnore // the requester also asks its bonded peers
	}
	msg.ValidatorData = &m
	return pubsub.ValidationAccept
}

// gossipNumber returns the sequence number that the author signed with the
// message.
func gossipNumber(msg *pubsub.Message) uint64 {
	var n uint64
	for _, b := range msg.GetSeqno() {
		n = n<<8 | uint64(b)
	}
	return n
}

func (t *groupTopic) heard(msg *pubsub.Message) {
	m, ok := msg.ValidatorData.(*codec.AvailabilityRequest)
	if !ok || logsDiffer(m.Log, t.group.cfg.Log()) {
		return
	}
	t.group.heardOf(msg.GetFrom(), nil) // the author knows the key
	t.group.cfg.Handler.AvailabilityAsked(*m)
}
