package follower

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/feed"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

// follower is the actor itself.
type follower struct {
	actor.Env
	cfg    Config
	shared *Actor
	dice   *rand.Rand

	child    *replica.Child
	store    store
	sync     catchUp
	anchor   anchor
	enroller enroller
	report   report

	request  uint64 // number of the last request to a parent
	cancel   func() // of that request; may be nil
	wakeAt   time.Time
	stopWake func() // may be nil

	head       codec.Claim // the newest one that counts
	applied    codec.Claim // the newest one that replay has applied
	appliedAt  time.Time   // when the leader proposed it
	heads      uint64
	applying   bool // the next request waits for replay, so that it reports the newest head
	replayed   bool // replay has applied the log of the start
	serversSum uint64
	problem    string // why the last request has brought no head
}

func (f *follower) Receive(m any) {
	switch m := m.(type) {
	case actor.Started:
		f.sync.begin()
	case coordinator.Done:
		f.sync.done(m)
	case replay.AlignLog:
		f.sync.align(m)
	case replay.Flushed:
		f.sync.flushed(m)
	case actor.Callback:
		m.Run()
	case actor.Stopping:
		return
	}
	f.step()
	f.publish()
}

// opened is called when the log has no holes.
func (f *follower) opened() {
	f.whenApplied(f.store.last(), func() { f.replayed = true })
}

// whenApplied lets the actor call do when replay has applied an entry.
func (f *follower) whenApplied(at codec.Index, do func()) {
	f.cfg.Replay.Send(replay.Wait{Ctx: context.Background(), At: at, Done: func() { f.Post(do) }})
}

// step sends the requests that are due.
func (f *follower) step() {
	known, now := f.anchor.known(), f.Sched.Now()
	if f.anchor.ended || f.applying {
		return
	}
	if known.Voters() == 0 {
		f.anchor.need()
		return
	}
	f.child.SetPeers(replica.Servers(known), f.anchor.joined())
	due, wake := f.child.Next(now)
	for _, r := range due {
		f.send(r)
	}
	if f.child.Exhausted() {
		f.anchor.need()
	}
	if f.cfg.Places > 0 && f.child.Orphan(now) != f.report.orphan {
		f.report.orphan = !f.report.orphan
		f.cfg.Feed.Send(feed.Orphan(f.report.orphan))
	}
	if !wake.IsZero() && (f.wakeAt.IsZero() || wake.Before(f.wakeAt)) {
		if f.stopWake != nil {
			f.stopWake()
		}
		f.wakeAt, f.stopWake = wake, f.After(wake.Sub(now), func() { f.wakeAt = time.Time{} })
	}
}

// send sends a request to a parent, or a probe.
func (f *follower) send(r replica.Request) {
	m := &codec.Follow{Ask: codec.AskProbe, Log: f.Ledger.LogID(), Index: f.store.last(), Wait: replica.Millis(r.Wait), Self: f.self()}
	if !r.Probe {
		if f.request++; f.cancel != nil {
			f.cancel()
		}
		m.Ask, m.Move, m.Servers = codec.AskEntries, r.Move, f.serversSum
		if r.Eager {
			m.Time = max(f.head.Time, 1)
		}
		f.sync.describe(m)
		f.report.describe(f, m)
	}
	number := f.request
	cancel := f.cfg.Network.Follow(r.To, m, r.Patience, func(a *codec.Feed, err error) {
		f.Post(func() {
			if (r.Probe || number == f.request) && !f.anchor.ended {
				f.answered(r, m, a, err)
			}
		})
	})
	if !r.Probe {
		f.cancel = cancel
	}
}

// renew replaces the request to the parent, because the replica wants something else now.
func (f *follower) renew() {
	f.request++
	f.child.Renew()
}

// self returns this replica's report.
func (f *follower) self() codec.Replica {
	r := codec.Replica{Applied: f.applied.Index, Stale: true, Program: f.cfg.Program, Name: f.cfg.Name, Places: uint32(f.cfg.Places)} //nolint:gosec // it is at most codec.MaxPlaces
	if v, ok := f.cfg.Replay.View(); ok {
		r.Applied = v.Applied
	}
	if !f.appliedAt.IsZero() {
		lag := replica.Age(f.Sched.Now(), f.appliedAt)
		r.Lag, r.Stale = replica.Millis(lag), lag > f.cfg.MaxLag
	}
	for _, id := range f.cfg.Network.Keys() {
		r.Keys = append(r.Keys, id[:codec.KeyNameBytes]...)
	}
	return r
}

// answered takes the answer to a request.
func (f *follower) answered(r replica.Request, m *codec.Follow, a *codec.Feed, err error) {
	result, problem := f.judge(r, m, a, err)
	if result.Outcome == replica.Lied {
		f.Logger.Warn("a parent has sent wrong entries or signatures, and is not followed for an hour", "peer", r.To, "err", problem)
	}
	if !r.Probe {
		if f.problem = ""; problem != nil {
			f.problem = r.To.Short() + ": " + problem.Error()
		}
	}
	if err == nil && len(a.Feeders) > 0 && slices.Contains(replica.Servers(f.anchor.known()), r.To) {
		f.cfg.Network.Introduce(a.Feeders)
		for _, c := range a.Feeders {
			result.Feeders = append(result.Feeders, c.Peer)
		}
	}
	f.child.Answered(f.Sched.Now(), r, result)
}

var (
	errUnknown  = errors.New("too few of the voters that this replica knows have signed its head")
	errForged   = errors.New("a signature is wrong")
	errOtherLog = errors.New("it has another log")
)

// judge verifies an answer, and takes what is true of it. It returns why it brings the replica no further, if so.
func (f *follower) judge(r replica.Request, m *codec.Follow, a *codec.Feed, err error) (replica.Result, error) {
	refused := replica.Result{Outcome: replica.Refused}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return replica.Result{Outcome: replica.Silent}, err
	case err != nil:
		return refused, err
	case a.Status == codec.FeedOtherLog:
		f.anchor.need()
		return refused, errOtherLog
	case a.Status == codec.FeedDenied:
		f.enroller.need(r.To)
	case a.Status == codec.FeedOK, a.Status == codec.FeedFull:
		f.enroller.problem = "" // an operator has admitted this replica meanwhile
	}
	result := replica.Result{Outcome: replica.Fed, Age: replica.Duration(a.Age), Orphan: a.Orphan}
	if a.Status != codec.FeedOK {
		result.Outcome, err = replica.Refused, errors.New(cmp.Or(a.Reason, "it refuses"))
	}
	if !a.Head.IsZero() {
		switch verdict := f.verdict(a.Head); {
		case verdict == replica.Forged, verdict == replica.Counts && !a.Head.Claim.IsHead():
			return replica.Result{Outcome: replica.Lied}, errForged
		case verdict == replica.Unknown:
			result.Outcome, err = max(result.Outcome, replica.Useless), cmp.Or(err, errUnknown)
		default:
			result.Head = a.Head.Claim
		}
	}
	if r.Probe || result.Outcome != replica.Fed {
		return result, err
	}
	if result.Outcome, err = f.take(m, a); result.Outcome == replica.Lied {
		result.Head = codec.Claim{}
	}
	return result, err
}

// verdict judges the signatures of a claim. If too few count, the voters may have changed.
func (f *follower) verdict(s codec.Signed) replica.Verdict {
	verdict := replica.Judge(f.anchor.known(), f.cfg.Group, s, f.cfg.Network.Verify)
	if verdict == replica.Unknown {
		f.anchor.need()
	}
	return verdict
}

// take takes a parent's answer whose head counts, or which has none.
func (f *follower) take(m *codec.Follow, a *codec.Feed) (outcome replica.Outcome, err error) {
	now, head := f.Sched.Now(), a.Head.Claim
	up := feed.Upstream{Feed: &codec.Feed{Mark: a.Mark}, At: now.Add(-replica.Duration(a.Age))}
	if a.ServersSum != 0 {
		servers := replica.Servers(f.anchor.known())
		f.cfg.Network.SetServers(slices.DeleteFunc(slices.Clone(a.Servers), func(c codec.Contact) bool { return !slices.Contains(servers, c.Peer) }))
		f.serversSum, up.Feed.Servers, up.Feed.ServersSum = a.ServersSum, a.Servers, a.ServersSum
	}
	if !a.Checkpoint.IsZero() && !a.Checkpoint.Claim.IsHead() && f.verdict(a.Checkpoint) == replica.Counts {
		up.Feed.Checkpoint = a.Checkpoint
		f.sync.offered(a.Checkpoint.Claim.Checkpoint())
	}
	if a.Mark != 0 && f.cfg.Feed.WantsState() {
		f.cfg.Replay.Send(replay.MarkWanted{At: a.Mark}) // before the entries, so that replay stops there
	}
	if head.After(f.head) {
		f.head = head
	}
	if head.IsHead() && m.Ask == codec.AskEntries && m.Index == f.store.last() && !f.sync.busy() {
		if outcome, err = f.extend(head, a.Entries); outcome == replica.Fed && head.Index <= f.store.last() {
			up.Feed.Head, f.applying = a.Head, f.store.present()
			f.whenApplied(head.Index, func() { f.headApplied(head, up.At) })
			f.sync.lookForState()
		}
	}
	if f.cfg.Places > 0 {
		f.cfg.Feed.Send(up)
	}
	if err == nil && head.Index == 0 {
		err = errors.New("it has no head: the group may lack a quorum")
	}
	return outcome, err
}

// extend brings the log up to a head: with its entries, or else by a catch-up.
func (f *follower) extend(head codec.Claim, data []byte) (replica.Outcome, error) {
	last := f.store.last()
	entries, err := codec.DecodeEntries(data, last+1)
	switch {
	case err != nil:
		return replica.Lied, err
	case head.Index < last && len(entries) == 0:
		return replica.Fed, nil
	case head.Index > last && len(entries) == 0 && head.Blocks > f.Ledger.Head().Blocks:
		f.sync.fetchLog()
		return replica.Fed, nil
	case head.Index > last && len(entries) == 0:
		return replica.Refused, errors.New("it has sent no entries")
	case len(entries) > 0 && f.Ledger.Exhausted(f.Sched.Now()):
		return replica.Useless, errors.New("this node's disk has no room for its entries")
	}
	err = f.store.prover.Check(head, last, entries)
	if errors.Is(err, replica.ErrDiffers) && len(entries) > 0 {
		return replica.Lied, err
	}
	if err == nil && len(entries) > 0 {
		err = f.store.append(entries)
	}
	if err = cmp.Or(err, f.Ledger.Damaged()); err != nil {
		f.Fail(fmt.Errorf("follow the head at index %d: %w", head.Index, err))
		return replica.Useless, err
	}
	if len(entries) > 0 {
		f.publish() // the rights of the new configuration hold before its entries are served
		f.cfg.Replay.Apply(entries)
		f.cfg.Replay.Send(replay.Advance{To: head.Index})
	}
	return replica.Fed, nil
}

// maxHeardAge limits what the age of a head adds to the group's time, because nobody signs it.
const maxHeardAge = 2 * replica.HeadEvery

// headApplied is called when the rows have all entries of a head. Only a newer head makes the replica less stale.
func (f *follower) headApplied(head codec.Claim, at time.Time) {
	if f.applying = false; !head.After(f.applied) {
		return
	}
	now := f.Sched.Now()
	f.applied, f.appliedAt = head, at
	f.heads++
	f.cfg.State.Heard(head.Time+int64(min(replica.Age(now, at), maxHeardAge)), head.Index, now)
	if !f.cfg.Loaded && replica.Age(now, at) <= f.cfg.MaxLag {
		if err := f.cfg.SetLoaded(); err != nil {
			f.Fail(fmt.Errorf("record that the replica is loaded: %w", err))
			return
		}
		f.cfg.Loaded = true
	}
}

// publish replaces the view, and tells the others what has changed.
func (f *follower) publish() {
	now, before := f.Sched.Now(), cmp.Or(f.shared.View(), &View{})
	v := &View{HeadAt: f.appliedAt, Parent: f.child.Parent(), Excluded: f.child.Excluded(now), Heads: f.heads, Switches: f.child.Switches(), sources: f.sync.sources}
	v.Open, v.Members, v.Wait = f.cfg.Loaded && f.replayed, f.anchor.known(), cmp.Or(f.anchor.problem, f.enroller.problem, f.sync.problem(), f.problem)
	v.Config, v.Rights, v.Fetching = f.store.config(), f.store.config(), f.sync.stage == fetching
	v.Leader, v.Term, v.Last, v.Commit = f.head.Leader, f.Ledger.HardState().Term, f.store.last(), max(f.store.last(), f.head.Index)
	if !f.cfg.Loaded {
		v.Rights = codec.Configuration{Restricted: true} // its rows may be old, so it serves nobody
	}
	if f.anchor.ended {
		v.Leader, v.Parent = "", ""
	}
	f.shared.view.Store(v)
	if v.Members.Index != before.Members.Index {
		f.Network.Know(v.Members.Members)
		f.serversSum = 0 // take has dropped the servers that it did not know
	}
	if v.Config.Index != before.Config.Index && before.Open {
		f.Announce(raft.MembersAre{Before: before.Config, Now: v.Config})
		f.cfg.Provider.Send(provider.RightsChanged{})
	}
	if v.Parent != before.Parent {
		f.Logger.Debug("the parent has changed", "peer", v.Parent)
		f.Announce(ParentIs{Peer: v.Parent})
	}
	if v.Leader != before.Leader {
		news := raft.LeaderIs{Peer: v.Leader, Term: v.Term}
		f.Announce(news)
		f.cfg.LeaderChanged(news)
	}
}

// report has what a feeder tells its server besides its own state.
type report struct {
	orphan  bool
	after   codec.PeerID // the last leaf that was reported; empty: the list begins again
	beganAt time.Time
}

// describe adds the next part of a feeder's leaves to its request.
func (r *report) describe(f *follower, m *codec.Follow) {
	if f.cfg.Places == 0 {
		return
	}
	m.Addrs, m.Free = f.cfg.Addrs(), uint32(f.cfg.Feed.Free()) //nolint:gosec // it is at most Places
	if f.cfg.Feed.WantsState() && !m.State {
		m.State, m.Checkpoint = true, f.sync.signed.Index
	}
	if now := f.Sched.Now(); r.after == "" {
		if now.Sub(r.beganAt) < replica.ReportEvery {
			return
		}
		r.beganAt = now
	}
	if m.Leaves, r.after = f.cfg.Feed.List(r.after), ""; len(m.Leaves) == codec.MaxReplicas {
		r.after = m.Leaves[len(m.Leaves)-1].Peer
	}
}
