package p2p

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/logmesh/logmesh/codec"
)

// The name of a topic is a prefix and the 64 hexadecimal digits of an id.
const (
	networkTopics = "/logmesh/2/network/"
	groupTopics   = "/logmesh/1/group/"
)

// Limits of gossip.
const (
	maxGossip     = 64 << 10            // bytes of one RPC; the largest message is an Announcement, 32 KiB
	maxTopics     = codec.MaxGroups + 2 // subscriptions of one peer
	maxAuthors    = 4096                // authors with a remembered sequence number
	authorQuiet   = 45 * time.Second    // after which an author may use lower numbers: its clock may have jumped back
	validatorWait = 5 * time.Second     // for one message
	heartbeat     = 2 * checkEvery      // see maintainEvery
	maxOffered    = 100                 // messages of a topic in one offer; their ids must fit into an RPC, or else the peer disconnects
)

// gossip is the node's pubsub. Its settings make small networks, of two to six
// nodes, work at once. The node sends its own messages to every connected peer of
// the topic (flood publish), and each heartbeat repairs the mesh.
type gossip struct {
	pubsub *pubsub.PubSub
	filter *filter
	tracer *gossipTracer
}

func newGossip(n *Net) (*gossip, error) {
	f := &filter{of: map[peer.ID]map[string]bool{}, connected: n.connected}
	tracer := &gossipTracer{mesh: map[meshPeer]bool{}}
	params := pubsub.DefaultGossipSubParams()
	params.HeartbeatInterval, params.HeartbeatInitialDelay = heartbeat, checkEvery
	params.HistoryLength = 9 // heartbeats for which peers can request a message
	params.HistoryGossip = 5 // heartbeats for which a message is offered
	params.MaxIHaveLength = maxOffered
	params.D, params.Dlo, params.Dhi, params.Dscore, params.Dout, params.Dlazy = 4, 3, 6, 3, 1, 3
	params.GossipFactor = 0.1
	var made atomic.Pointer[pubsub.PubSub]
	topics := func() []string {
		if ps := made.Load(); ps != nil {
			return ps.GetTopics()
		}
		return nil
	}
	ps, err := pubsub.NewGossipSub(n.ctx, &gossipHost{n.host, n, topics},
		pubsub.WithGossipSubParams(params),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictSign),
		pubsub.WithFloodPublish(true),
		pubsub.WithPeerExchange(false),
		pubsub.WithMaxMessageSize(maxGossip),
		pubsub.WithMaxControlMessageSize(maxGossip/2),
		pubsub.WithPeerOutboundQueueSize(128),
		pubsub.WithSubscriptionFilter(f),
		pubsub.WithPeerScore(scores()),
		pubsub.WithRawTracer(tracer),
		pubsub.WithLogger(slog.New(demoted{n.baseLog.Handler()}).With("subsystem", "gossip")),
	)
	if err != nil {
		return nil, err
	}
	made.Store(ps)
	return &gossip{pubsub: ps, filter: f, tracer: tracer}, nil
}

// scores lowers the score of a peer only for broken or hostile behaviour:
// messages that a validator rejects, and floods of GRAFT or IHAVE. Ignored
// messages do not change a score, and there are no positive scores.
func scores() (*pubsub.PeerScoreParams, *pubsub.PeerScoreThresholds) {
	params := &pubsub.PeerScoreParams{
		SkipAtomicValidation:      true,
		Topics:                    map[string]*pubsub.TopicScoreParams{},
		BehaviourPenaltyWeight:    -1,
		BehaviourPenaltyThreshold: 6,
		BehaviourPenaltyDecay:     0.9,
		DecayInterval:             maintainEvery,
		DecayToZero:               0.01,
		RetainScore:               time.Minute, // of a disconnected peer
	}
	thresholds := &pubsub.PeerScoreThresholds{
		SkipAtomicValidation: true,
		GossipThreshold:      -20,
		PublishThreshold:     -50,
		GraylistThreshold:    -100,
	}
	return params, thresholds
}

// join joins a topic.
func (g *gossip) join(name string, validate pubsub.ValidatorEx) (*topic, error) {
	err := g.pubsub.RegisterTopicValidator(name, validate,
		pubsub.WithValidatorInline(true), pubsub.WithValidatorTimeout(validatorWait))
	if err != nil {
		return nil, err
	}
	t := &topic{gossip: g, name: name}
	if t.topic, err = g.pubsub.Join(name); err != nil {
		return nil, errors.Join(err, t.close())
	}
	// Ten rejected messages within a minute silence a peer.
	if err := t.topic.SetScoreParams(&pubsub.TopicScoreParams{
		SkipAtomicValidation:           true,
		TopicWeight:                    1,
		TimeInMeshQuantum:              time.Second,
		InvalidMessageDeliveriesWeight: -1,
		InvalidMessageDeliveriesDecay:  0.97,
	}); err != nil {
		return nil, errors.Join(err, t.close())
	}
	if t.events, err = t.topic.EventHandler(); err != nil {
		return nil, errors.Join(err, t.close())
	}
	if t.messages, err = t.topic.Subscribe(pubsub.WithBufferSize(256)); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

// topic is a topic that the node has joined.
type topic struct {
	gossip   *gossip
	name     string
	topic    *pubsub.Topic
	events   *pubsub.TopicEventHandler
	messages *pubsub.Subscription
}

func (t *topic) close() error {
	if t.messages != nil {
		t.messages.Cancel()
	}
	if t.events != nil {
		t.events.Cancel()
	}
	err := t.gossip.pubsub.UnregisterTopicValidator(t.name)
	if t.topic != nil {
		err = errors.Join(err, t.topic.Close())
	}
	return err
}

// serve passes each accepted message to heard, and each peer that joins the topic to joined,
// until ctx ends. The node's own messages have no ValidatorData.
func (t *topic) serve(ctx context.Context, wg *sync.WaitGroup, heard func(*pubsub.Message), joined func(peer.ID)) {
	wg.Go(func() {
		for {
			msg, err := t.messages.Next(ctx)
			if err != nil {
				return
			}
			heard(msg)
		}
	})
	wg.Go(func() {
		for {
			e, err := t.events.NextPeerEvent(ctx)
			if err != nil {
				return
			}
			if e.Type == pubsub.PeerJoin {
				joined(e.Peer)
			}
		}
	})
}

// filter refuses subscriptions of peers to unknown topics, and to too many
// topics. It allows topics of groups that are not open here. A peer announces a
// subscription only once, and this node may open the group later.
type filter struct {
	connected func(peer.ID) bool

	mu sync.Mutex
	of map[peer.ID]map[string]bool
}

var (
	errTopics = errors.New("too many subscriptions")
	errGone   = errors.New("the peer is gone")
)

// CanSubscribe implements pubsub.SubscriptionFilter.
func (f *filter) CanSubscribe(name string) bool {
	id, ok := strings.CutPrefix(name, networkTopics)
	if !ok {
		id, ok = strings.CutPrefix(name, groupTopics)
	}
	if !ok {
		return false
	}
	_, err := codec.ParseHash(id)
	return err == nil
}

// FilterIncomingSubscriptions implements pubsub.SubscriptionFilter.
func (f *filter) FilterIncomingSubscriptions(p peer.ID, subs []*pb.RPC_SubOpts) ([]*pb.RPC_SubOpts, error) {
	if len(subs) > 2*maxTopics {
		return nil, errTopics
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	// A message may be read after forget was called for its peer. If the peer is
	// connected now, forget will be called again.
	if !f.connected(p) {
		return nil, errGone
	}
	has := f.of[p]
	if has == nil {
		has = map[string]bool{}
		f.of[p] = has
	}
	return pubsub.FilterSubscriptions(subs, func(name string) bool {
		if !f.CanSubscribe(name) || !has[name] && len(has) >= maxTopics {
			return false
		}
		has[name] = true // until the peer disconnects, so it gains nothing by unsubscribing
		return true
	}), nil
}

// forget drops the topics of a disconnected peer.
func (f *filter) forget(p peer.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.of, p)
}

// sequences remembers the last sequence number of each author. It prevents a
// replay of messages that pubsub has forgotten.
type sequences struct {
	connectedAt func(peer.ID) time.Time

	mu   sync.Mutex
	last map[peer.ID]sequence
}

type sequence struct {
	number uint64
	heard  time.Time
}

func newSequences(connectedAt func(peer.ID) time.Time) *sequences {
	return &sequences{connectedAt: connectedAt, last: map[peer.ID]sequence{}}
}

// has reports whether there was a recent message of an author.
func (s *sequences) has(author peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.last[author]
	return ok
}

// advance records number. It reports whether number is above the author's last one, or the author has been quiet
// for authorQuiet.
//
// Numbers begin at the author's wall clock, so they can be lower after a restart. Any number counts if the author
// itself delivers it on a new connection. From another relay it may be a replay.
func (s *sequences) advance(author, relay peer.ID, number uint64) bool {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	last, ok := s.last[author]
	if ok && number <= last.number && now.Sub(last.heard) < authorQuiet && (relay != author || !s.connectedAt(author).After(last.heard)) {
		return false
	}
	if !ok && len(s.last) >= maxAuthors {
		for any := range s.last {
			delete(s.last, any)
			break
		}
	}
	s.last[author] = sequence{number, now}
	return true
}

// forget drops quiet authors.
func (s *sequences) forget(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.last, func(_ peer.ID, q sequence) bool { return now.Sub(q.heard) >= authorQuiet })
}
