package feed

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

const (
	tickEvery  = 250 * time.Millisecond
	activeTime = 2 * time.Minute // after the last request, until the actor rests
	stateTime  = 3 * time.Second // for which a request for a checkpoint counts

	leaderWait     = time.Second // of a server's request to the leader
	leaderPatience = 5 * time.Second
)

// waiter is a request without an answer.
type waiter struct {
	Request
	until time.Time
}

// parent is the feed actor.
type parent struct {
	actor.Env
	cfg    Config
	shared *Actor

	waiters []waiter // in the order of their arrival
	askedAt time.Time
	stateAt time.Time // when a child last wanted a checkpoint
	ticking bool

	heads      heads
	mark       codec.Index
	checkpoint codec.Signed
	servers    []codec.Contact
	serversSum uint64
	older      []codec.PeerID // servers that know no replicas
	orphan     bool

	leader       codec.PeerID // that this server is asking for heads; empty: none
	cancelLeader func()
	sharedAt     time.Time // when this server last named its feeders to it

	signer signer
	herd   herd
}

func newParent(a *Actor, env actor.Env, cfg Config) *parent {
	p := &parent{Env: env, cfg: cfg, shared: a}
	p.heads = heads{env: &p.Env, replay: cfg.Replay, changed: p.answerDue, counts: p.counts}
	p.signer = signer{parent: p, prover: replica.NewProver(env.Ledger)}
	p.herd = herd{parent: p}
	return p
}

func (p *parent) Receive(m any) {
	switch m := m.(type) {
	case Request:
		p.request(m)
	case Gone:
		if i := slices.IndexFunc(p.waiters, func(w waiter) bool { return w.Follow == m.Follow }); i >= 0 {
			p.waiters = slices.Delete(p.waiters, i, i+1)
			p.release(m.Peer, m.Follow)
		}
	case Sign:
		p.signer.asked(m)
	case Upstream:
		p.upstream(m)
	case Orphan:
		p.orphan = bool(m)
	case actor.Callback:
		m.Run()
	}
}

// view returns the view of the group, which is empty at first.
func (p *parent) view() *raft.View {
	if v := p.cfg.View(); v != nil {
		return v
	}
	return &raft.View{}
}

// counts reports whether a majority of the present voters is among the signers of a head that this node has verified.
func (p *parent) counts(s codec.Signed) bool {
	return replica.Judge(p.view().Config, p.cfg.Group, s, func(codec.PeerID, []byte, []byte) bool { return true }) == replica.Counts
}

// request answers a request, or keeps it until there is something to say.
func (p *parent) request(r Request) {
	m, v, now := r.Follow, p.view(), p.Sched.Now()
	member, isMember := v.Config.ByPeer(r.Peer)
	isMember = isMember && !p.cfg.Network.IsReplica(r.Peer)
	switch {
	case !v.Open || !p.cfg.Replica && !replica.Serves(v.Role):
		r.Reply(unavailable("it is no server, and no feeder that has the group's rows"))
		return
	case m.Ask == codec.AskConfig:
		r.Reply(p.configFor(r.Peer, v))
		return
	case m.Log != p.Ledger.LogID():
		r.Reply(&codec.Feed{Status: codec.FeedOtherLog})
		return
	case m.Ask == codec.AskReplicas && isMember:
		r.Reply(&codec.Feed{Status: codec.FeedOK, Replicas: p.shared.List(m.After)})
		return
	case m.Ask == codec.AskReplicas, isMember && (m.Ask != codec.AskHeads || !replica.Serves(member.Role)):
		r.Reply(unavailable("it does not answer this question of this node"))
		return
	}
	if !isMember {
		if refusal := p.admit(r, now); refusal != nil {
			r.Reply(refusal)
			return
		}
	} else if !v.Lead { // two servers must not keep each other active
		r.Reply(unavailable("it does not lead"))
		return
	} else if m.Move {
		p.shared.with(func(places *replica.Places) { places.Learn(now, r.Peer, m.Feeders) })
	}
	if m.State {
		p.stateAt = now
		p.shared.wantsState.Store(true)
	}
	p.wake(now)
	if w := (waiter{r, now.Add(replica.Duration(m.Wait))}); p.due(w, now) {
		p.answer(w, now)
	} else {
		p.waiters = append(p.waiters, w)
	}
}

func unavailable(why string) *codec.Feed {
	return &codec.Feed{Status: codec.FeedUnavailable, Reason: why}
}

func (p *parent) configFor(peer codec.PeerID, v *raft.View) *codec.Feed {
	a := &codec.Feed{Status: codec.FeedOK, Config: p.cfg.Visible(peer, v.Config)}
	if p.cfg.Invitation != nil {
		a.Invitation = *p.cfg.Invitation
	}
	return a
}

// admit gives a replica a place, or returns the answer that refuses it.
func (p *parent) admit(r Request, now time.Time) (refusal *codec.Feed) {
	if why := p.cfg.Denied(r.Peer); why != "" {
		p.release(r.Peer, r.Follow)
		return &codec.Feed{Status: codec.FeedDenied, Reason: why}
	}
	if p.wake(now); len(p.older) > 0 {
		return unavailable("these servers run a program that knows no replicas: " + codec.ShortPeers(p.older))
	}
	if p.cfg.Replica && r.Follow.Self.Places > 0 {
		return unavailable("feeders follow only servers")
	}
	if r.Follow.Ask == codec.AskProbe {
		return nil
	}
	var displaced codec.PeerID
	p.shared.with(func(places *replica.Places) {
		var ok bool
		if ok, displaced = places.Take(now, r.Peer, r.Follow); !ok {
			refusal = full(places)
		}
	})
	p.waiters = slices.DeleteFunc(p.waiters, func(w waiter) bool {
		ends := w.Follow.Ask != codec.AskProbe && (w.Peer == displaced || w.Peer == r.Peer)
		if ends {
			p.shared.with(func(places *replica.Places) { w.Reply(full(places)) })
		}
		return ends
	})
	return refusal
}

func full(places *replica.Places) *codec.Feed {
	return &codec.Feed{Status: codec.FeedFull, Reason: "it feeds as many replicas as it may", Feeders: places.Name(true)}
}

// release frees the place that a request has taken.
func (p *parent) release(peer codec.PeerID, m *codec.Follow) {
	if m.Ask != codec.AskProbe {
		p.shared.with(func(places *replica.Places) { places.Release(peer) })
	}
}

// due reports whether a request gets its answer now.
func (p *parent) due(w waiter, now time.Time) bool {
	m, last := w.Follow, p.heads.last()
	switch {
	case !now.Before(w.until), m.State && !p.checkpoint.IsZero() && p.checkpoint.Claim.Index != m.Checkpoint:
		return true
	case m.Ask == codec.AskProbe:
		return !last.IsZero() && now.Sub(last.at) < 2*replica.HeadEvery
	case m.Ask == codec.AskEntries && !last.IsZero() && (last.Claim.Index > m.Index || m.Servers != p.serversSum):
		return true
	}
	return m.Time != 0 && last.Claim.After(codec.Claim{Index: m.Index, Time: m.Time})
}

// answerDue answers the requests that are due.
func (p *parent) answerDue() {
	now := p.Sched.Now()
	p.waiters = slices.DeleteFunc(p.waiters, func(w waiter) bool {
		due := p.due(w, now)
		if due {
			p.answer(w, now)
		}
		return due
	})
}

// answer answers a request. It checks the right again, so that no entry behind a revocation leaves this node.
func (p *parent) answer(w waiter, now time.Time) {
	m, x := w.Follow, portion{head: p.heads.last()}
	if why := p.cfg.Denied(w.Peer); why != "" {
		p.release(w.Peer, m)
		w.Reply(&codec.Feed{Status: codec.FeedDenied, Reason: why})
		return
	}
	if m.Ask == codec.AskEntries {
		x = p.heads.after(m.Index)
	}
	a := &codec.Feed{Status: codec.FeedOK, Head: x.Signed, Entries: x.entries, Mark: p.mark, Orphan: p.orphan}
	if !x.IsZero() {
		a.Age = replica.Millis(replica.Age(now, x.at))
	}
	if m.State {
		a.Checkpoint = p.checkpoint
	}
	if m.Servers != p.serversSum && p.cfg.Network.IsReplica(w.Peer) && m.Ask != codec.AskProbe {
		a.Servers, a.ServersSum = p.servers, p.serversSum
	}
	p.shared.with(func(places *replica.Places) {
		switch {
		case m.Ask != codec.AskProbe:
			if places.Answered(now, w.Peer); m.Move {
				a.Feeders = places.Name(true)
			}
		case !places.Room(w.Peer, m.Self.Places > 0):
			a.Status = codec.FeedFull
		}
	})
	w.Reply(a)
}

// wake lets the actor work for activeTime.
func (p *parent) wake(now time.Time) {
	if p.askedAt = now; !p.ticking {
		p.ticking = true
		p.tick()
	}
}

// tick does the chores of a node that replicas ask.
func (p *parent) tick() {
	now, v := p.Sched.Now(), p.view()
	p.ticking = now.Sub(p.askedAt) < activeTime
	p.shared.wantsState.Store(now.Sub(p.stateAt) < stateTime || slices.ContainsFunc(p.waiters, func(w waiter) bool { return w.Follow.State }))
	if !p.cfg.Replica {
		p.lookAtServers(v)
		p.askLeader(v)
		p.herd.tick(now, v)
		p.signer.propose()
	}
	p.answerDue()
	p.shared.with(func(places *replica.Places) {
		places.Expire(now)
		p.shared.active, p.shared.older, p.shared.anchored = p.ticking, p.older, p.cfg.Invitation != nil && p.cfg.Invitation.Invitation != codec.PermitName
	})
	if p.ticking {
		p.After(tickEvery, p.tick)
	}
}

// lookAtServers updates what this server knows of all servers.
func (p *parent) lookAtServers(v *raft.View) {
	servers := replica.Servers(v.Config)
	p.older = slices.DeleteFunc(slices.Clone(servers), func(peer codec.PeerID) bool {
		version := p.Network.Version(peer)
		return version == 0 || version >= codec.ReplicaVersion
	})
	p.servers = p.cfg.Network.Offers(servers[:min(len(servers), codec.MaxServers)])
	sum := codec.Leaf(fmt.Appendf(nil, "%q", p.servers))
	p.serversSum = binary.BigEndian.Uint64(sum[:])
}

// askLeader keeps one request for heads at the leader, while this server is asked for them.
func (p *parent) askLeader(v *raft.View) {
	if p.leader != "" && p.leader != v.Leader {
		p.cancelLeader()
	}
	if p.leader != "" || !p.ticking || v.Lead || v.Leader == "" || len(p.older) > 0 {
		return
	}
	newest := p.heads.newest.Claim
	m := &codec.Follow{
		Ask: codec.AskHeads, Log: p.Ledger.LogID(), Index: newest.Index, Time: max(newest.Time, 1), Wait: replica.Millis(leaderWait),
		State: p.shared.WantsState(), Checkpoint: p.checkpoint.Claim.Index,
	}
	if now := p.Sched.Now(); now.Sub(p.sharedAt) >= replica.ShareEvery-tickEvery {
		p.sharedAt, m.Move = now, true
		p.shared.with(func(places *replica.Places) { m.Feeders = places.Name(false) })
	}
	p.leader = v.Leader
	p.cancelLeader = p.cfg.Network.Follow(v.Leader, m, leaderPatience, func(a *codec.Feed, err error) {
		p.Post(func() {
			if p.leader = ""; err == nil && a.Status == codec.FeedOK { // otherwise the next tick asks again
				if m.Move {
					p.shared.with(func(places *replica.Places) { places.Learn(p.Sched.Now(), v.Leader, a.Feeders) })
				}
				p.upstream(Upstream{Feed: a, At: p.Sched.Now().Add(-replica.Duration(a.Age))})
				p.askLeader(p.view())
			}
		})
	})
}

// upstream takes the answer of the leader, or that of a feeder's server.
func (p *parent) upstream(m Upstream) {
	p.mark, p.checkpoint = m.Feed.Mark, m.Feed.Checkpoint
	if p.cfg.Replica && m.Feed.ServersSum != 0 {
		p.servers, p.serversSum = m.Feed.Servers, m.Feed.ServersSum
	}
	if m.Feed.Head.Claim.IsHead() {
		p.heads.arrived(head{m.Feed.Head, m.At})
	}
	if !p.checkpoint.IsZero() {
		p.answerDue()
	}
}
