package coordinator

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/fetch"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/actors/storer"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// syncer is a coordinator in a synctest bubble, with its fetch actors, storer and replay, a
// ledger in memory, and fake peers.
type syncer struct {
	Actor
	t      *testing.T
	ledger *ledger.Ledger
	state  *actortest.State
	replay replay.Actor
	storer actor.Address
	asker  *actortest.Inbox
	coord  *coordinator
	net    *actortest.Network
	peers  map[codec.PeerID]*actortest.Peer
	logs   actortest.Logs

	mu     sync.Mutex
	failed []error
	gone   []error // errors of the fetchers
	news   []any
}

func (x *syncer) record(n any) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.news = append(x.news, n)
}

func newSyncer(t *testing.T, peers ...*actortest.Peer) *syncer {
	t.Helper()
	return newSyncerOn(t, actortest.OpenLedger(t, actortest.Self), peers...)
}

func newSyncerOn(t *testing.T, l *ledger.Ledger, peers ...*actortest.Peer) *syncer {
	t.Helper()
	return newSyncerWith(t, l, actortest.NewState(t), peers...)
}

func newSyncerWith(t *testing.T, l *ledger.Ledger, s *actortest.State, peers ...*actortest.Peer) *syncer {
	t.Helper()
	x := &syncer{t: t, ledger: l, state: s, peers: map[codec.PeerID]*actortest.Peer{}}
	x.net = &actortest.Network{OnOpenSync: x.open, OnBroadcast: x.broadcast}
	for _, p := range peers {
		x.peers[p.ID] = p
		x.net.Bonded = append(x.net.Bonded, p.ID)
	}
	x.net.OnCall = x.call
	env := actortest.NewEnv(t, l, x.net)
	env.Logger, env.Fail, env.Announce = x.logs.Logger(), x.fail, x.record
	x.asker = actortest.NewInbox(env)
	rows := x.state.State
	raft := new(actor.Address)
	env.Spawn(raft, "raft", aligner{x}, env.Fail)
	x.replay.Start(env, replay.Config{State: rows, Executor: state.NewExecutor(rows, nil), Client: actortest.NewClient(), Provider: &provider.Actor{}, Raft: raft})
	storer.Start(&x.storer, env, &x.replay)
	nonce := uint64(0)
	x.coord = newCoordinator(&x.Actor, env, Config{
		Group: actortest.Group, State: rows, Storer: &x.storer, Replay: &x.replay,
		Nonce: func() uint64 { nonce++; return nonce }, FetchFailed: x.fetcherGone, Diverged: func(d Divergence) error { return &divergenceError{d} },
	})
	x.coord.Spawn(&x.Address, "coordinator", x.coord, env.Fail)
	return x
}

// aligner takes the place of the Raft actor.
type aligner struct{ x *syncer }

func (a aligner) Receive(m any) {
	if m, ok := m.(replay.AlignLog); ok {
		if err := groupdir.Align(a.x.ledger, m.Origin); err != nil {
			a.x.t.Error(err)
		}
		a.x.replay.Send(replay.LogAligned(m))
	}
}

type divergenceError struct{ Divergence }

func (*divergenceError) Error() string { return "the log diverges" }

func (x *syncer) fail(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.failed = append(x.failed, err)
}

func (x *syncer) fetcherGone(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.gone = append(x.gone, err)
}

// failure returns why the group would have stopped.
func (x *syncer) failure() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.failed) == 0 {
		return nil
	}
	return x.failed[0]
}

func (x *syncer) open(_ context.Context, to codec.PeerID) (stream.Stream, error) {
	p := x.peers[to]
	if p == nil {
		return nil, actortest.ErrNoNetwork
	}
	return p.Open()
}

// call answers that all peers are voters.
func (x *syncer) call(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
	return actortest.VotersAnswer(slices.Sorted(maps.Keys(x.peers))...), nil
}

// broadcast makes every peer answer after a while.
func (x *syncer) broadcast(req codec.AvailabilityRequest) {
	for _, p := range x.peers {
		if !p.IsDown() {
			time.AfterFunc(20*time.Millisecond, func() {
				x.Send(fetch.Offered{Peer: p.ID, Reply: p.Offer(req.Nonce, nil), Done: func() {}})
			})
		}
	}
}

// want starts a session.
func (x *syncer) want(w Want) {
	w.Reply = &x.asker.Address
	x.Send(w)
}

// done waits up to d for the answer, and returns it.
func (x *syncer) done(d time.Duration) (answered bool, err error) {
	x.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) { // in a bubble
		synctest.Wait()
		if answers := actortest.OfType[Done](x.asker.Take()); len(answers) > 0 {
			require.Len(x.t, answers, 1)
			return true, answers[0].Err
		}
	}
	return false, nil
}

// requireHas checks that ledger and state have the log's first n blocks.
func (x *syncer) requireHas(log *actortest.Log, n int) {
	x.t.Helper()
	require.Equal(x.t, log.Head(n), x.ledger.Head())
	synctest.Wait()
	want := actortest.NewState(x.t)
	last := int(log.Ends[n-1].Index)
	require.NoError(x.t, want.Apply(time.Now(), log.Entries[:last], nil))
	v, _ := x.replay.View()
	require.Equal(x.t, codec.Index(last), v.Applied)
	require.Equal(x.t, want.At().Hash, v.Digest)
	for _, p := range x.peers {
		p.RequireNoFaults(x.t)
	}
}

// requireDone waits up to d until a session succeeds and has the log's first n blocks.
func (x *syncer) requireDone(d time.Duration, log *actortest.Log, n int) {
	x.t.Helper()
	answered, err := x.done(d)
	require.True(x.t, answered)
	require.NoError(x.t, err)
	x.requireHas(log, n)
}

// A new node fetches a log from all peers and reaches the same state.
func TestSyncFromAll(t *testing.T) {
	log := actortest.NewLog(t, 200, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 4, 200)
		x := newSyncer(t, peers...)
		x.want(Want{Why: "test"})
		x.requireDone(time.Minute, log, 200)
		for _, p := range peers[1:] {
			require.Greater(t, p.Served, 20, "blocks of %s", p.ID)
		}
		v := x.Session()
		require.True(t, v.Finished)
		require.Equal(t, uint64(log.Ends[199].Index), v.Entries)
		require.Equal(t, uint64(log.Bytes(200)), v.Bytes)
	})
}

// Behind NAT the first leases wait a moment for the last voter, and no longer if it is away.
func TestSyncGathersVotersBehindNAT(t *testing.T) {
	log := actortest.NewLog(t, 20, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 20)
		x := newSyncer(t, peers...)
		x.coord.cfg.Relayed = func() bool { return true }
		peers[2].Set(func(p *actortest.Peer) { p.ShutDown = true })
		x.want(Want{Why: "test"})
		time.Sleep(gatherTime - time.Millisecond) // in a bubble
		synctest.Wait()
		for _, p := range peers {
			p.Set(func(p *actortest.Peer) { require.Zero(t, p.Served) })
		}
		x.requireDone(time.Second, log, 20)
	})
}

// The ledger's old blocks belong to another log than the voters'. The session finds the
// first block that differs before Raft adopts anything. The ledger can be opened again
// with its old blocks.
func TestSyncOfAnotherHistory(t *testing.T) {
	log, other := actortest.NewLog(t, 60, 1000, "a"), actortest.NewLog(t, 60, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		opts := ledger.Options{FS: vfs.NewMem(), Dir: "/d", Group: actortest.Group, Peer: actortest.Self, Fold: consensus.Fold, Logger: actortest.Discard()}
		l, err := ledger.Open(opts)
		require.NoError(t, err)
		x := newSyncerOn(t, l, actortest.Peers(log, 3, 60)...)
		require.NoError(t, x.ledger.Release(0, append(slices.Clone(log.Blocks[:3]), other.Blocks[3:5]...)))
		before := x.ledger.Head()
		x.want(Want{Why: "test"})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		var root *divergenceError
		require.ErrorAs(t, err, &root)
		require.Equal(t, uint64(60), root.Blocks)
		require.Equal(t, log.Tree[60], root.Theirs)
		require.True(t, root.Found)
		require.Equal(t, uint64(3), root.First)
		require.ErrorIs(t, x.failure(), error(root))
		require.Equal(t, before, x.ledger.Head())
		x.want(Want{Why: "again"})
		answered, _ = x.done(time.Minute)
		require.False(t, answered, "no session begins while the group stops")
		require.Equal(t, before, x.ledger.Head())
		require.NoError(t, l.Close())
		l, err = ledger.Open(opts)
		require.NoError(t, err)
		require.Equal(t, before, l.Head())
		require.NoError(t, l.Close())
	})
}

// A minority of the voters states false roots. The session succeeds anyway, and reports
// the dispute.
func TestSyncLyingMinority(t *testing.T) {
	log, other := actortest.NewLog(t, 60, 1000, "a"), actortest.NewLog(t, 60, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 5, 60)
		peers[3].Rebel, peers[4].Rebel = other, other
		x := newSyncer(t, peers...)
		x.want(Want{Why: "test"})
		x.requireDone(time.Minute, log, 60)
		require.Contains(t, x.logs.String(), "members hold different logs")
	})
}

// No block is fetched before a majority of the voters states one root.
func TestSyncWaitsForAMajority(t *testing.T) {
	log := actortest.NewLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 60)
		x := newSyncer(t, peers...)
		for _, p := range peers[1:] {
			p.Set(func(p *actortest.Peer) { p.ShutDown = true })
		}
		x.want(Want{Why: "test"})
		answered, err := x.done(2 * time.Minute)
		require.True(t, answered)
		var silent *AgreementError
		require.ErrorAs(t, err, &silent)
		require.ElementsMatch(t, []codec.PeerID{peers[1].ID, peers[2].ID}, silent.Silent)
		require.Zero(t, x.ledger.Head().Blocks)
		require.NoError(t, x.failure(), "a session that fails does not stop the group")

		peers[2].Set(func(p *actortest.Peer) { p.ShutDown = false })
		x.want(Want{Why: "test"})
		answered, err = x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		x.requireHas(log, 60)
	})
}

// An observer claims to lead, and names itself as the only voter, while a majority of
// the voters is away. Its claim does not count.
func TestSyncNotFromAnybodyThatSaysItLeads(t *testing.T) {
	log, other := actortest.NewLog(t, 60, 1000, "a"), actortest.NewLog(t, 60, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 60)
		liar := &actortest.Peer{ID: "liar", Log: other, Head: 60, Leader: true}
		x := newSyncer(t, append(peers, liar)...)
		peers[0].Set(func(p *actortest.Peer) { p.Leader = false })
		for _, p := range peers[1:] {
			p.Set(func(p *actortest.Peer) { p.ShutDown = true })
		}
		x.coord.Trusted = func(p codec.PeerID) bool { return p != liar.ID }
		x.net.OnCall = func(_ context.Context, to codec.PeerID, _ codec.Message) (codec.Answer, error) {
			if to == liar.ID {
				return actortest.VotersAnswer(liar.ID), nil
			}
			return actortest.VotersAnswer(peers[0].ID, peers[1].ID, peers[2].ID), nil
		}
		x.want(Want{Why: "test"})
		answered, err := x.done(2 * time.Minute)
		require.True(t, answered)
		var silent *AgreementError
		require.ErrorAs(t, err, &silent)
		require.Zero(t, x.ledger.Head().Blocks)
	})
}

// A root that the operator configured needs no majority.
func TestSyncToATrustedRoot(t *testing.T) {
	log := actortest.NewLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 60)
		x := newSyncer(t, peers...)
		x.coord.cfg.Trust = codec.SizedRoot{Blocks: 50, Root: log.Tree[50]}
		for _, p := range peers[1:] {
			p.Set(func(p *actortest.Peer) { p.ShutDown = true })
		}
		x.want(Want{Why: "test", Until: log.Ends[49].Index})
		x.requireDone(time.Minute, log, 50)
	})
}

// One of two voters catches up from the other. One statement is never a majority, so
// after a while the voter counts itself.
func TestSyncOfTwoVoters(t *testing.T) {
	log := actortest.NewLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 1, 60)
		x := newSyncer(t, peers...)
		x.net.OnCall = func(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
			return actortest.VotersAnswer(actortest.Self, peers[0].ID), nil
		}
		x.want(Want{Why: "test"})
		x.requireDone(2*voterTimeout, log, 60)
	})
}

// Of five voters one has lost its directory and two are behind. So no majority has the newest entries, although the
// leader has committed them. After a while its word is enough.
func TestSyncOfAVoterThatTheQuorumNeeds(t *testing.T) {
	log := actortest.NewLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 60)
		x := newSyncer(t, peers...)
		peers[2].Set(func(p *actortest.Peer) { p.Head = 20 })
		x.net.OnCall = func(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
			return actortest.VotersAnswer(actortest.Self, peers[0].ID, peers[1].ID, peers[2].ID, "lost"), nil
		}
		x.Send(LeaderSeen{peers[0].ID})
		x.want(Want{Why: "test", Until: log.Ends[59].Index})
		time.Sleep(2 * voterTimeout)
		require.LessOrEqual(t, x.ledger.Head().Blocks, uint64(20))
		x.requireDone(time.Minute, log, 60)
	})
}

// The leader stops while blocks are missing. The other voters deliver them.
func TestSyncLeaderDies(t *testing.T) {
	log := actortest.NewLog(t, 120, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 120)
		x := newSyncer(t, peers...)
		x.want(Want{Why: "test"})
		for x.ledger.Head().Blocks < 40 {
			time.Sleep(5 * time.Millisecond)
		}
		peers[0].Set(func(p *actortest.Peer) { p.ShutDown, p.Leader = true, false })
		x.net.SetBonds(peers[1].ID, peers[2].ID)
		x.Send(actor.BondDown{Peer: peers[0].ID})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		delete(x.peers, peers[0].ID)
		x.requireHas(log, 120)
	})
}

// A peer whose leaves do not prove is excluded. The others take over.
func TestSyncForgedLeaves(t *testing.T) {
	log := actortest.NewLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 4, 100)
		peers[2].Forge = true
		x := newSyncer(t, peers...)
		x.want(Want{Why: "test"})
		x.requireDone(time.Minute, log, 100)
		for _, p := range x.Session().Peers {
			require.Equal(t, p.Peer == peers[2].ID, p.State == "out", "%s is %s", p.Peer, p.State)
		}
	})
}

// A peer that sends a damaged block is excluded. The others take over.
func TestSyncDamagedBlocks(t *testing.T) {
	log := actortest.NewLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 4, 100)
		peers[2].Flip = true
		x := newSyncer(t, peers...)
		x.want(Want{Why: "test"})
		x.requireDone(time.Minute, log, 100)
		for _, p := range x.Session().Peers {
			require.Equal(t, p.Peer == peers[2].ID, p.State == "out", "%s is %s", p.Peer, p.State)
		}
		require.Contains(t, x.logs.String(), "out for this catch-up")
		x.requireNews(peers[2].ID)
		for _, p := range x.Session().Peers {
			if p.Peer == peers[2].ID {
				require.Equal(t, uint64(1), p.FailedProofs)
				require.Contains(t, p.Error, "does not prove")
			}
		}
	})
}

// requireNews checks the news of a session in which a peer was excluded: complete and
// in order.
func (x *syncer) requireNews(dropped codec.PeerID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var order []string
	var session uint64
	for _, n := range x.news {
		switch n := n.(type) {
		case SyncBegan:
			session = n.Session
			order = append(order, "began")
		case PeerDropped:
			require.Equal(x.t, dropped, n.Peer)
			require.Equal(x.t, session, n.Session)
			require.Error(x.t, n.Err)
			order = append(order, "dropped")
		case SyncEnded:
			require.NoError(x.t, n.Err)
			require.Equal(x.t, session, n.Status.Session)
			order = append(order, "ended")
		}
	}
	require.Equal(x.t, []string{"began", "dropped", "ended"}, order)
}

// A session at the start ends by itself if no peer answers. The session of a new node
// continues until a peer answers.
func TestSyncNobodyAnswers(t *testing.T) {
	log := actortest.NewLog(t, 10, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newSyncer(t)
		begun := time.Now()
		x.want(Want{Why: "start", Behind: 64})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		require.InDelta(t, probeTimeout.Seconds(), time.Since(begun).Seconds(), 1.5)
		require.Zero(t, x.ledger.Head().Blocks)

		x.want(Want{Why: "new"})
		answered, _ = x.done(20 * time.Second)
		require.False(t, answered)
		late := actortest.Peers(log, 1, 10)[0]
		x.peers[late.ID] = late
		x.net.SetBonds(late.ID)
		x.Send(actor.BondUp{Peer: late.ID})
		answered, err = x.done(5 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		x.requireHas(log, 10)
	})
}

// A member that is only a little behind at the start leaves the rest to Raft.
func TestSyncNotFarBehind(t *testing.T) {
	log := actortest.NewLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 70)
		x := newSyncer(t, peers...)
		require.NoError(t, x.ledger.Release(0, log.Blocks[:10]))
		x.want(Want{Why: "start", Behind: 64})
		answered, err := x.done(10 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		require.Equal(t, uint64(10), x.ledger.Head().Blocks)
		for _, p := range peers {
			p.Set(func(p *actortest.Peer) { p.Head = 100 })
		}
		x.want(Want{Why: "start", Behind: 64})
		answered, err = x.done(10 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		require.Equal(t, log.Head(100), x.ledger.Head())
	})
}

// While a node catches up, the log grows. The session follows it to its end, except for
// a few blocks that Raft sends.
func TestSyncMovingTarget(t *testing.T) {
	log := actortest.NewLog(t, 300, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 100)
		x := newSyncer(t, peers...)
		x.want(Want{Why: "test"})
		for n := 100; n <= 300; n += 20 {
			time.Sleep(200 * time.Millisecond)
			for _, p := range peers {
				p.Set(func(p *actortest.Peer) { p.Head = n })
			}
		}
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		have := int(x.ledger.Head().Blocks)
		require.GreaterOrEqual(t, have, 300-slack)
		x.requireHas(log, have)
	})
}

// A joiner without gossip knows one peer, which names the others.
func TestSyncWithoutGossip(t *testing.T) {
	log := actortest.NewLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 60)
		x := newSyncer(t, peers...)
		x.net.OnBroadcast = nil
		x.net.Bonded = []codec.PeerID{peers[0].ID}
		x.net.OnOpenSync = func(ctx context.Context, to codec.PeerID) (stream.Stream, error) {
			if !slices.Contains(x.net.Bonds(), to) {
				return nil, actortest.ErrNoNetwork
			}
			return x.open(ctx, to)
		}
		x.net.OnKnow = func(named []codec.Member) {
			for _, m := range named {
				x.net.SetBonds(append(x.net.Bonds(), m.Peer)...)
				x.Send(actor.BondUp{Peer: m.Peer})
			}
		}
		x.want(Want{Why: "new"})
		answered, err := x.done(30 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		x.requireHas(log, 60)
	})
}

// A session for a held snapshot ends when the ledger has reached its index, even if it
// was widened while it ran.
func TestSyncUntil(t *testing.T) {
	log := actortest.NewLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 50)
		x := newSyncer(t, peers...)
		shut := func(down bool) {
			for _, p := range peers {
				p.Set(func(p *actortest.Peer) { p.ShutDown = down })
			}
		}
		shut(true) // otherwise an offer may end the session before it is widened
		x.want(Want{Why: "start", Behind: 64})
		x.want(Want{Why: "held snapshot", Until: log.Ends[54].Index})
		synctest.Wait()
		shut(false)
		answered, _ := x.done(20 * time.Second)
		require.False(t, answered, "no peer has that index yet")
		require.Equal(t, log.Head(50), x.ledger.Head())
		streams := peers[0].Get(func(p *actortest.Peer) int { return p.Streams })
		require.Less(t, streams, 5, "it does not begin again and again")
		for _, p := range peers {
			p.Set(func(p *actortest.Peer) { p.Head = 57 })
		}
		x.requireDone(10*time.Second, log, 57)
	})
}

// prunedLedger has lost the roots of all smaller trees.
type prunedLedger struct{ *ledger.Ledger }

func (l prunedLedger) RootAt(blocks uint64) (codec.Hash, error) {
	if blocks < l.Head().Blocks {
		return codec.Hash{}, codec.ErrUnavailable
	}
	return l.Ledger.RootAt(blocks)
}

// While a session waits, Raft goes on, and the blocks of the session's root are pruned.
func TestSyncOvertakenByPruning(t *testing.T) {
	log := actortest.NewLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 50)
		x := newSyncer(t, peers...)
		x.coord.Post(func() { x.coord.Ledger = prunedLedger{x.ledger} })
		x.want(Want{Why: "held snapshot", Until: log.Ends[54].Index})
		answered, _ := x.done(20 * time.Second)
		require.False(t, answered, "no peer has that index yet")
		require.NoError(t, x.ledger.Release(50, log.Blocks[50:57]))
		for _, p := range peers {
			p.Set(func(p *actortest.Peer) { p.Head = 57 })
		}
		answered, err := x.done(10 * time.Second)
		require.NoError(t, x.failure())
		require.NoError(t, err)
		require.True(t, answered)
	})
}

// The panic of a fetcher disconnects its peer. The session continues, and the peer is
// asked again.
func TestFetcherPanicDropsPeer(t *testing.T) {
	log := actortest.NewLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 100)
		x := newSyncer(t, peers...)
		x.want(Want{Why: "test"})
		time.Sleep(200 * time.Millisecond)
		synctest.Wait()
		victim := x.coord.fetchers[peers[1].ID]
		require.NotNil(t, victim)
		victim.Send(actor.Callback{}) // without a function
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		require.NoError(t, x.failure())
		require.Len(t, x.gone, 1)
		require.Contains(t, x.gone[0].Error(), "fetcher")
		require.Greater(t, peers[1].Streams, 1, "the peer is asked again")
		x.requireHas(log, 100)
	})
}

// A catch-up waits while the disk has no room, and then continues by itself.
func TestCatchUpOnFullDisk(t *testing.T) {
	log := actortest.NewLog(t, 200, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		l, err := ledger.Open(ledger.Options{FS: fs, Dir: "/d", Group: actortest.Group, Peer: actortest.Self, Fold: consensus.Fold, Logger: actortest.Discard()})
		require.NoError(t, err)
		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1})
		x := newSyncerOn(t, l, actortest.Peers(log, 3, 200)...)
		x.want(Want{Why: "test"})
		answered, _ := x.done(2 * time.Minute)
		require.False(t, answered)
		require.Zero(t, l.Head().Blocks)
		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 30})
		x.requireDone(time.Minute, log, 200)
	})
}
