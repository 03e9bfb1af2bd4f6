package actors

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// syncer is a coordinator in a synctest bubble, with its fetchers, storer and replay, a
// ledger in memory, and fake peers.
type syncer struct {
	t       *testing.T
	system  *system
	ledger  *ledger.Ledger
	state   *testState
	replay  *replayer
	asker   *inbox
	coord   *coordinator
	pid     *address
	askerID *address
	net     *fakeNetwork
	peers   map[codec.PeerID]*fakePeer
	logs    logLines

	mu     sync.Mutex
	failed []error
	gone   []error // errors of the fetchers
	news   []News
}

func (x *syncer) record(n News) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.news = append(x.news, n)
}

func newSyncer(t *testing.T, peers ...*fakePeer) *syncer {
	t.Helper()
	return newSyncerOn(t, openLedger(t, self), peers...)
}

func newSyncerOn(t *testing.T, l *ledger.Ledger, peers ...*fakePeer) *syncer {
	t.Helper()
	x := &syncer{
		t: t, system: testSystem(t), ledger: l, state: newState(t), asker: &inbox{}, peers: map[codec.PeerID]*fakePeer{},
	}
	x.net = &fakeNetwork{open: x.open, broadcast: x.broadcast}
	for _, p := range peers {
		x.peers[p.id] = p
		x.net.bonds = append(x.net.bonds, p.id)
	}
	x.replay = testReplay(x.ledger, x.state, x.fail)
	nonce := uint64(0)
	x.coord = &coordinator{
		env: env{
			self: self, ledger: x.ledger, network: asyncNetwork{x.net, t.Context()}, sched: goroutines{}, log: x.logs.logger(), fail: x.fail,
			trusted: func(codec.PeerID) bool { return true }, announce: x.record,
		},
		fetcherFailed: x.fetcherGone, group: testGroup,
		nonce: func() uint64 { nonce++; return nonce },
	}
	x.net.call = x.call
	x.askerID = spawn(x.system, &env{}, x.asker)
	spawn(x.system, &x.replay.env, x.replay)
	x.coord.storer = testStorer(x.system, x.replay)
	x.pid = spawn(x.system, &x.coord.env, x.coord)
	t.Cleanup(func() {
		for _, a := range x.system.actors() {
			stopActor(t, a)
		}
		require.NoError(t, x.ledger.Close())
	})
	return x
}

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

func (x *syncer) open(_ context.Context, to codec.PeerID) (Stream, error) {
	p := x.peers[to]
	if p == nil {
		return nil, errNoNetwork
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shutDown {
		return nil, errNoNetwork
	}
	p.streams++
	ours, theirs := streamPair(1 << 20)
	go p.serve(theirs)
	return ours, nil
}

// call answers that all peers are voters.
func (x *syncer) call(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
	return votersAnswer(slices.Sorted(maps.Keys(x.peers))...), nil
}

// broadcast makes every peer answer after a while.
func (x *syncer) broadcast(req codec.AvailabilityRequest) {
	for _, p := range x.peers {
		p.mu.Lock()
		down := p.shutDown
		p.mu.Unlock()
		if !down {
			time.AfterFunc(20*time.Millisecond, func() {
				x.send(offered{peer: p.id, reply: p.offer(req.Nonce, nil), done: func() {}})
			})
		}
	}
}

func (x *syncer) send(m any) { x.pid.send(m) }

// want starts a session.
func (x *syncer) want(w syncWanted) {
	w.reply = x.askerID
	x.send(w)
}

// done waits up to d for the answer, and returns it.
func (x *syncer) done(d time.Duration) (answered bool, err error) {
	x.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) { // in a bubble
		synctest.Wait()
		if answers := ofType[syncDone](x.asker.take()); len(answers) > 0 {
			require.Len(x.t, answers, 1)
			return true, answers[0].err
		}
	}
	return false, nil
}

// requireHas checks that ledger and state have the log's first n blocks.
func (x *syncer) requireHas(log *testLog, n int) {
	x.t.Helper()
	require.Equal(x.t, log.head(n), x.ledger.Head())
	synctest.Wait()
	want := newState(x.t)
	last := int(log.ends[n-1].Index)
	require.NoError(x.t, want.Apply(time.Now(), log.entries[:last], nil))
	require.Equal(x.t, codec.Index(last), x.replay.view.Load().applied)
	require.Equal(x.t, want.At().Hash, x.replay.view.Load().digest)
	for _, p := range x.peers {
		p.requireNoFaults(x.t)
	}
}

// requireDone waits up to d until a session succeeds and has the log's first n blocks.
func (x *syncer) requireDone(d time.Duration, log *testLog, n int) {
	x.t.Helper()
	answered, err := x.done(d)
	require.True(x.t, answered)
	require.NoError(x.t, err)
	x.requireHas(log, n)
}

// members returns peers that have n blocks of a log. The first one leads.
func members(log *testLog, count, n int) []*fakePeer {
	out := make([]*fakePeer, count)
	for i := range out {
		out[i] = &fakePeer{id: codec.PeerID(fmt.Sprint("peer-", i)), log: log, head: n, leader: i == 0, rate: 4 << 20}
	}
	return out
}

// A new node fetches a log from all peers and reaches the same state.
func TestSyncFromAll(t *testing.T) {
	log := newLog(t, 200, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 4, 200)
		x := newSyncer(t, peers...)
		x.want(syncWanted{why: "test"})
		x.requireDone(time.Minute, log, 200)
		for _, p := range peers[1:] {
			require.Greater(t, p.served, 20, "blocks of %s", p.id)
		}
		v := x.coord.view.Load()
		require.True(t, v.Finished)
		require.Equal(t, uint64(log.ends[199].Index), v.Entries)
		require.Equal(t, uint64(log.bytes(200)), v.Bytes)
	})
}

// Behind NAT the first leases wait a moment for the last voter, and no longer if it is away.
func TestSyncGathersVotersBehindNAT(t *testing.T) {
	log := newLog(t, 20, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 20)
		x := newSyncer(t, peers...)
		x.coord.relayed = func() bool { return true }
		peers[2].set(func(p *fakePeer) { p.shutDown = true })
		x.want(syncWanted{why: "test"})
		time.Sleep(gatherTime - time.Millisecond) // in a bubble
		synctest.Wait()
		for _, p := range peers {
			p.set(func(p *fakePeer) { require.Zero(t, p.served) })
		}
		x.requireDone(time.Second, log, 20)
	})
}

// The ledger's old blocks belong to another log than the voters'. The session finds the
// first block that differs before Raft adopts anything. The ledger can be opened again
// with its old blocks.
func TestSyncOfAnotherHistory(t *testing.T) {
	log, other := newLog(t, 60, 1000, "a"), newLog(t, 60, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		opts := ledger.Options{FS: vfs.NewMem(), Dir: "/d", Group: testGroup, Peer: self, Fold: consensus.Fold, Logger: discard()}
		l, err := ledger.Open(opts)
		require.NoError(t, err)
		x := newSyncerOn(t, l, members(log, 3, 60)...)
		require.NoError(t, x.ledger.Release(0, append(slices.Clone(log.blocks[:3]), other.blocks[3:5]...)))
		before := x.ledger.Head()
		x.want(syncWanted{why: "test"})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		var root *RootError
		require.ErrorAs(t, err, &root)
		require.Equal(t, uint64(60), root.Blocks)
		require.Equal(t, log.tree[60], root.Theirs)
		require.True(t, root.Found)
		require.Equal(t, uint64(3), root.First)
		require.ErrorIs(t, x.failure(), error(root))
		require.Equal(t, before, x.ledger.Head())
		x.want(syncWanted{why: "again"})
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
	log, other := newLog(t, 60, 1000, "a"), newLog(t, 60, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 5, 60)
		peers[3].rebel, peers[4].rebel = other, other
		x := newSyncer(t, peers...)
		x.want(syncWanted{why: "test"})
		x.requireDone(time.Minute, log, 60)
		require.Contains(t, x.logs.String(), "members hold different logs")
	})
}

// No block is fetched before a majority of the voters states one root.
func TestSyncWaitsForAMajority(t *testing.T) {
	log := newLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 60)
		x := newSyncer(t, peers...)
		for _, p := range peers[1:] {
			p.set(func(p *fakePeer) { p.shutDown = true })
		}
		x.want(syncWanted{why: "test"})
		answered, err := x.done(2 * time.Minute)
		require.True(t, answered)
		var silent *AgreementError
		require.ErrorAs(t, err, &silent)
		require.ElementsMatch(t, []codec.PeerID{peers[1].id, peers[2].id}, silent.Silent)
		require.Zero(t, x.ledger.Head().Blocks)
		require.NoError(t, x.failure(), "a session that fails does not stop the group")

		peers[2].set(func(p *fakePeer) { p.shutDown = false })
		x.want(syncWanted{why: "test"})
		answered, err = x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		x.requireHas(log, 60)
	})
}

// An observer claims to lead, and names itself as the only voter, while a majority of
// the voters is away. Its claim does not count.
func TestSyncNotFromAnybodyThatSaysItLeads(t *testing.T) {
	log, other := newLog(t, 60, 1000, "a"), newLog(t, 60, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 60)
		liar := &fakePeer{id: "liar", log: other, head: 60, leader: true}
		x := newSyncer(t, append(peers, liar)...)
		peers[0].set(func(p *fakePeer) { p.leader = false })
		for _, p := range peers[1:] {
			p.set(func(p *fakePeer) { p.shutDown = true })
		}
		x.coord.trusted = func(p codec.PeerID) bool { return p != liar.id }
		x.net.call = func(_ context.Context, to codec.PeerID, _ codec.Message) (codec.Answer, error) {
			if to == liar.id {
				return votersAnswer(liar.id), nil
			}
			return votersAnswer(peers[0].id, peers[1].id, peers[2].id), nil
		}
		x.want(syncWanted{why: "test"})
		answered, err := x.done(2 * time.Minute)
		require.True(t, answered)
		var silent *AgreementError
		require.ErrorAs(t, err, &silent)
		require.Zero(t, x.ledger.Head().Blocks)
	})
}

// A root that the operator configured needs no majority.
func TestSyncToATrustedRoot(t *testing.T) {
	log := newLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 60)
		x := newSyncer(t, peers...)
		x.coord.trust = codec.SizedRoot{Blocks: 50, Root: log.tree[50]}
		for _, p := range peers[1:] {
			p.set(func(p *fakePeer) { p.shutDown = true })
		}
		x.want(syncWanted{why: "test", until: log.ends[49].Index})
		x.requireDone(time.Minute, log, 50)
	})
}

// One of two voters catches up from the other. One statement is never a majority, so
// after a while the voter counts itself.
func TestSyncOfTwoVoters(t *testing.T) {
	log := newLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 1, 60)
		x := newSyncer(t, peers...)
		x.net.call = func(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
			return votersAnswer(self, peers[0].id), nil
		}
		x.want(syncWanted{why: "test"})
		x.requireDone(2*voterPatience, log, 60)
	})
}

// Of five voters one has lost its directory and two are behind. So no majority has the newest entries, although the
// leader has committed them. After a while its word is enough.
func TestSyncOfAVoterThatTheQuorumNeeds(t *testing.T) {
	log := newLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 60)
		x := newSyncer(t, peers...)
		peers[2].set(func(p *fakePeer) { p.head = 20 })
		x.net.call = func(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
			return votersAnswer(self, peers[0].id, peers[1].id, peers[2].id, "lost"), nil
		}
		x.send(leaderSeen{peers[0].id})
		x.want(syncWanted{why: "test", until: log.ends[59].Index})
		time.Sleep(2 * voterPatience)
		require.LessOrEqual(t, x.ledger.Head().Blocks, uint64(20))
		x.requireDone(time.Minute, log, 60)
	})
}

// The leader stops while blocks are missing. The other voters deliver them.
func TestSyncLeaderDies(t *testing.T) {
	log := newLog(t, 120, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 120)
		x := newSyncer(t, peers...)
		x.want(syncWanted{why: "test"})
		for x.ledger.Head().Blocks < 40 {
			time.Sleep(5 * time.Millisecond)
		}
		peers[0].set(func(p *fakePeer) { p.shutDown, p.leader = true, false })
		x.net.bond(peers[1].id, peers[2].id)
		x.send(bondDown{peers[0].id})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		delete(x.peers, peers[0].id)
		x.requireHas(log, 120)
	})
}

// A peer whose leaves do not prove is excluded. The others take over.
func TestSyncForgedLeaves(t *testing.T) {
	log := newLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 4, 100)
		peers[2].forge = true
		x := newSyncer(t, peers...)
		x.want(syncWanted{why: "test"})
		x.requireDone(time.Minute, log, 100)
		for _, p := range x.coord.view.Load().Peers {
			require.Equal(t, p.Peer == peers[2].id, p.State == "out", "%s is %s", p.Peer, p.State)
		}
	})
}

// A peer that sends a damaged block is excluded. The others take over.
func TestSyncDamagedBlocks(t *testing.T) {
	log := newLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 4, 100)
		peers[2].flip = true
		x := newSyncer(t, peers...)
		x.want(syncWanted{why: "test"})
		x.requireDone(time.Minute, log, 100)
		for _, p := range x.coord.view.Load().Peers {
			require.Equal(t, p.Peer == peers[2].id, p.State == "out", "%s is %s", p.Peer, p.State)
		}
		require.Contains(t, x.logs.String(), "out for this catch-up")
		x.requireNews(peers[2].id)
		for _, p := range x.coord.view.Load().Peers {
			if p.Peer == peers[2].id {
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
	log := newLog(t, 10, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newSyncer(t)
		begun := time.Now()
		x.want(syncWanted{why: "start", behind: 64})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		require.InDelta(t, probePatience.Seconds(), time.Since(begun).Seconds(), 1.5)
		require.Zero(t, x.ledger.Head().Blocks)

		x.want(syncWanted{why: "new"})
		answered, _ = x.done(20 * time.Second)
		require.False(t, answered)
		late := members(log, 1, 10)[0]
		x.peers[late.id] = late
		x.net.bond(late.id)
		x.send(bondUp{late.id})
		answered, err = x.done(5 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		x.requireHas(log, 10)
	})
}

// A member that is only a little behind at the start leaves the rest to Raft.
func TestSyncNotFarBehind(t *testing.T) {
	log := newLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 70)
		x := newSyncer(t, peers...)
		require.NoError(t, x.ledger.Release(0, log.blocks[:10]))
		x.want(syncWanted{why: "start", behind: 64})
		answered, err := x.done(10 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		require.Equal(t, uint64(10), x.ledger.Head().Blocks)
		for _, p := range peers {
			p.set(func(p *fakePeer) { p.head = 100 })
		}
		x.want(syncWanted{why: "start", behind: 64})
		answered, err = x.done(10 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		require.Equal(t, log.head(100), x.ledger.Head())
	})
}

// While a node catches up, the log grows. The session follows it to its end, except for
// a few blocks that Raft sends.
func TestSyncMovingTarget(t *testing.T) {
	log := newLog(t, 300, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 100)
		x := newSyncer(t, peers...)
		x.want(syncWanted{why: "test"})
		for n := 100; n <= 300; n += 20 {
			time.Sleep(200 * time.Millisecond)
			for _, p := range peers {
				p.set(func(p *fakePeer) { p.head = n })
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
	log := newLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 60)
		x := newSyncer(t, peers...)
		x.net.broadcast = nil
		x.net.bonds = []codec.PeerID{peers[0].id}
		x.net.open = func(ctx context.Context, to codec.PeerID) (Stream, error) {
			if !slices.Contains(x.net.Bonds(), to) {
				return nil, errNoNetwork
			}
			return x.open(ctx, to)
		}
		x.net.know = func(named []codec.Member) {
			for _, m := range named {
				x.net.bond(append(x.net.Bonds(), m.Peer)...)
				x.send(bondUp{m.Peer})
			}
		}
		x.want(syncWanted{why: "new"})
		answered, err := x.done(30 * time.Second)
		require.True(t, answered)
		require.NoError(t, err)
		x.requireHas(log, 60)
	})
}

// A session for a held snapshot ends when the ledger has reached its index, even if it
// was widened while it ran.
func TestSyncUntil(t *testing.T) {
	log := newLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 50)
		x := newSyncer(t, peers...)
		shut := func(down bool) {
			for _, p := range peers {
				p.set(func(p *fakePeer) { p.shutDown = down })
			}
		}
		shut(true) // otherwise an offer may end the session before it is widened
		x.want(syncWanted{why: "start", behind: 64})
		x.want(syncWanted{why: "held snapshot", until: log.ends[54].Index})
		synctest.Wait()
		shut(false)
		answered, _ := x.done(20 * time.Second)
		require.False(t, answered, "no peer has that index yet")
		require.Equal(t, log.head(50), x.ledger.Head())
		streams := peers[0].get(func(p *fakePeer) int { return p.streams })
		require.Less(t, streams, 5, "it does not begin again and again")
		for _, p := range peers {
			p.set(func(p *fakePeer) { p.head = 57 })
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
	log := newLog(t, 60, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 50)
		x := newSyncer(t, peers...)
		x.send(run(func() { x.coord.ledger = prunedLedger{x.ledger} }))
		x.want(syncWanted{why: "held snapshot", until: log.ends[54].Index})
		answered, _ := x.done(20 * time.Second)
		require.False(t, answered, "no peer has that index yet")
		require.NoError(t, x.ledger.Release(50, log.blocks[50:57]))
		for _, p := range peers {
			p.set(func(p *fakePeer) { p.head = 57 })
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
	log := newLog(t, 100, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := members(log, 3, 100)
		x := newSyncer(t, peers...)
		x.want(syncWanted{why: "test"})
		time.Sleep(200 * time.Millisecond)
		synctest.Wait()
		victim := x.coord.fetchers[peers[1].id]
		require.NotNil(t, victim)
		victim.send(streamFrame{gen: 99}) // without a done
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		require.NoError(t, x.failure())
		require.Len(t, x.gone, 1)
		require.Contains(t, x.gone[0].Error(), "fetcher")
		require.Greater(t, peers[1].streams, 1, "the peer is asked again")
		x.requireHas(log, 100)
	})
}
