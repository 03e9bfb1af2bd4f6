package actors

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

const (
	progressEvery    = time.Second // interval of a member's Progress to the others
	joinTimeout      = 10 * time.Second
	joinRetry        = 500 * time.Millisecond
	maxJoinRetry     = 4 * time.Second      // while other changes are under way
	syncRetry        = time.Second          // after a sync session failed without which Raft cannot be opened
	noLeaderTicks    = 50                   // ticks without a leader after which peers are asked; the time doubles
	maxNoLeaderTicks = 400                  // its limit
	slowDisk         = time.Second          // a leader whose sync takes longer hands over
	noticeDelay      = 2 * time.Millisecond // see consensus.Driver.Notify
	stateRetry       = 5 * time.Second
	fewBlocks        = 64 // a member that lacks at most this many blocks leaves them to Raft
)

// Messages to consensus.
type (
	// tick is the passing of count times tickEvery. taken is called before the next is sent.
	tick struct {
		count int
		taken func()
	}
	// raftIn is a message on a peer's Raft stream. done is called after it was handled.
	raftIn struct {
		peer codec.PeerID
		from codec.RaftID
		m    codec.Message
		done func()
	}
	// asked is a call, local or from a peer. reply is called once, and returns at once.
	asked struct {
		peer  codec.PeerID
		m     codec.Message
		reply func(codec.Answer)
	}
	// votersStated is the configuration that a catch-up uses.
	votersStated struct{ config codec.Configuration }
	// saved says that the Ready which is with the saver is durable.
	saved struct{}
	// work runs the driver. It comes after every message that was in the mailbox before it.
	work struct{}
)

// raftActor is the consensus actor. It owns the Raft core and the raft view. It is also the
// core's consensus.Port.
type raftActor struct {
	// set once
	env
	role       codec.Role // the role that it asks for
	addrs      func() []string
	replay     *address
	saver      *address
	coord      *address
	replayView func() *replayView
	wantsState func() bool      // see rowsMend.wanted
	state      *state.State     // for the group's time
	params     consensus.Config // what is the same at each opening of Raft
	onLeader   func(*raftView)  // called when the leader has changed
	ephemeral  bool             // see Config.Ephemeral
	voters     int              // see Config.Voters
	random     func([]byte)
	request    func(command []byte, done func()) (abandon func())
	guests     *guests
	invited    bool          // this node was invited to a restricted group
	review     func()        // called when the rights of members have changed
	hold       func() string // tryFounding, or Config.Hold

	// shared
	view atomic.Pointer[raftView]

	// owned by the actor
	founding       string    // what this node waits for before it founds or joins the group, as hold says. Empty: nothing
	foundAfter     time.Time // see foundingWait; zero: not known yet
	core           *consensus.Core
	settled        bool              // see unsettled
	driver         *consensus.Driver // of core
	working        bool              // a work is in the mailbox
	notifying      bool              // the timer of notifySoon runs
	saveBegan      time.Time
	joining        bool // a Join is under way
	joinAfter      time.Time
	joinPause      time.Duration                 // the last pause while other changes were under way
	answeredAt     time.Time                     // when a leader last answered a request to join; zero: never
	refusal        string                        // why the leader last refused to add this node
	joinIDs        map[codec.PeerID]codec.RaftID // see noteJoin; an entry lasts as long as its bond
	repairing      bool                          // the ledger has holes; core is nil
	syncing        bool
	syncFor        codec.Index // index of the held snapshot that the session is for
	leaderless     int         // ticks without a leader
	leaderlessMax  int         // number of ticks without a leader after which peers are asked next
	progressAt     time.Time
	leader         codec.PeerID // the last argument of onLeader
	reports        map[codec.RaftID]report
	known          codec.Configuration     // the last one that the network got
	leading        codec.Term              // the leadership that replay knows; 0: none
	leadsAfter     codec.Index             // the first entry of this leadership
	noting         bool                    // a note is being written
	abandonNote    func()                  // ends noting; nil: there was no note
	ephemeralAt    time.Time               // when noteEphemeral reads the row again
	returnsAfter   time.Time               // see returnDelay
	versionsAt     time.Time               // when noteVersions looks again
	versions       map[codec.RaftID]uint64 // see lastVersion
	wasMember      bool                    // Raft's configuration has listed this node since it was opened
	removed        bool                    // this node was removed
	removedByLog   bool                    // its log says that it was removed; it votes until another voter knows that
	lost           *status.NoQuorum        // nil: a majority of the voters is reachable
	stated         codec.Configuration     // see members
	rate           commitRate
	yieldedAt      time.Time // see yield; zero: never
	stateAt        time.Time // see lookForState; zero: never
	slowAt         time.Time // when a sync last took slowDisk; zero: never
	disks          disks
	mend           *logMend
	proofAt        time.Time // of the last proof that another process has this identity
	duplicateSince time.Time // since when there is proof without a leader that counts this node; zero: there is none
	refusedAt      time.Time // when a refused message was last logged
}

func (r *raftActor) Receive(m any) {
	switch m := m.(type) {
	case started:
		r.begin()
	case tick:
		m.taken()
		r.tick(m.count)
	case raftIn:
		if r.core != nil {
			r.raftIn(m)
		}
		m.done()
	case bondUp:
		r.bond(m.peer, true)
	case bondDown:
		r.bond(m.peer, false)
	case asked:
		r.asked(m)
	case syncDone:
		r.syncDone(m.err)
	case votersStated:
		r.stated = m.config
		addressed := func(m codec.Member) bool { return len(m.Addrs) > 0 } // which a peer tells only those that may join
		if r.core == nil && r.stated.Restricted && !slices.ContainsFunc(r.stated.Members, addressed) && r.refusal == "" {
			r.refusal = notInvited(r.self)
		}
	case run:
		m()
	case saved:
		if err := r.driver.Saved(); err != nil {
			r.fail(err)
			return
		}
	case work:
		r.working = false
		again, err := r.driver.Work()
		if err != nil {
			r.fail(err)
			return
		}
		r.notifySoon()
		if !again {
			return
		}
	case stopping:
		if r.driver != nil {
			r.driver.Close(closedAnswer)
		}
		return
	}
	// The driver runs after all messages that are in the mailbox now, so that many
	// proposals share one sync.
	if !r.working && r.core != nil {
		r.working = true
		r.address.send(work{})
	}
}

// notifySoon lets the driver send its notices after noticeDelay at the latest.
func (r *raftActor) notifySoon() {
	if r.notifying || !r.driver.HasNotices() {
		return
	}
	r.notifying = true
	r.after(noticeDelay, func() {
		r.notifying = false
		if r.driver != nil {
			r.driver.Notify()
		}
	})
}

// open opens Raft. A synced view that is ahead of what Raft had is adopted first.
func (r *raftActor) open() error {
	if _, err := r.ledger.AdoptHead(); err != nil {
		return fmt.Errorf("adopt the synced log: %w", err)
	}
	config := r.params
	config.ID, config.Log, config.Logger, config.Admit = r.ledger.RaftID(), r.ledger, r.log, r.admit
	core, err := consensus.Open(config)
	if err != nil {
		return fmt.Errorf("open Raft: %w", err)
	}
	r.core, r.rate, r.disks = core, commitRate{}, disks{room: map[codec.PeerID]bool{}}
	r.driver, r.versions = consensus.NewDriver(core, r.ledger, r), map[codec.RaftID]uint64{}
	m, _ := core.Configuration().Member(r.ledger.RaftID())
	r.settled = m.Role == codec.RoleVoter
	r.Readable(max(r.ledger.HardState().Commit, r.ledger.HeadCursor().Index))
	for _, p := range r.network.Bonds() {
		r.bond(p, true)
	}
	r.askMembers()
	r.Publish()
	return nil
}

func (r *raftActor) tick(count int) {
	if err := r.ledger.Damaged(); err != nil && r.repairing { // the next opening repairs it again
		r.fail(err)
		return
	}
	if r.founding != "" {
		r.founding = r.hold()
		r.begin()
		return
	}
	r.lookForQuorum()
	r.lookForState()
	if r.core == nil {
		v := *r.view.Load()
		v.at, v.members, v.rights, v.noQuorum, v.refusal = r.sched.Now(), r.members(), r.rights(), r.noQuorum(&v), r.refusal
		r.view.Store(&v)
		return
	}
	if v := r.replayView(); v != nil {
		commit := r.core.Status().Commit
		r.core.Replaying(commit - min(v.applied, commit))
	}
	r.suspend()
	r.core.Replaced(r.network.Replaced())
	for range count {
		r.core.Tick()
	}
	r.removeAbsent()
	r.endRights()
	r.noteEphemeral()
	r.noteVersions()
	if now := r.sched.Now(); r.driver.Saving() && now.Sub(r.saveBegan) >= slowDisk {
		r.slowAt = now
		_ = r.core.HandOver(r.driver.SavedBy) // if there is no successor, this node still answers reads
	}
	r.checkDisks()
	r.mend.tick()
	if err := cmp.Or(r.core.Failed(), r.ledger.Failed()); err != nil {
		r.fail(err)
		return
	}
	if r.removedByLog {
		r.core.Doubt()
	}
	r.askMembers()
	r.checkRemoved()
	r.stepHeld()
	r.sendProgress()
	r.keepJoining()
	r.lookForLeader(count)
	r.rate.add(r.sched.Now(), r.core.Status().Commit)
	r.Publish()
}

// bond tells the core that a member's connection came or went.
func (r *raftActor) bond(peer codec.PeerID, up bool) {
	delete(r.joinIDs, peer)
	if r.core == nil {
		return
	}
	for _, m := range r.core.Configuration().Members {
		if m.Peer == peer { // under more than one id for a moment, when it came back without its directory
			r.core.Bond(m.RaftID, up)
			r.versions[m.RaftID] = r.lastVersion(m)
			// A node that has just started needs the group's time before it may lead, or else the voters' clocks.
			if up && (r.leading != 0 || r.leader == "" && m.Role == codec.RoleVoter) {
				r.progressAt = time.Time{}
			}
		}
	}
	r.sendProgress()
}

// handOver moves leadership away, if another voter can lead.
func (r *raftActor) handOver() {
	if r.core == nil {
		return
	}
	if err := r.core.HandOver(nil); err != nil {
		r.log.Debug("leadership was not handed over", "err", err)
	}
}

// raftIn handles a message on a peer's Raft stream. If a Raft message is refused, it changes
// nothing here and the rest of the batch is dropped.
func (r *raftActor) raftIn(m raftIn) {
	switch q := m.m.(type) {
	case *codec.Progress:
		r.progressed(m.peer, m.from, *q)
	case *codec.RaftBatch:
		if owner, known := r.core.Peer(m.from); known && owner != m.peer {
			r.refuse(m.peer, fmt.Errorf("raft id %v belongs to peer %s", m.from, owner))
			return
		}
		for _, data := range q.Messages {
			err := r.core.Step(m.from, data)
			switch {
			case err == nil:
				continue
			case errors.As(err, new(*consensus.StrangerError)):
				r.counters.add(func(c *Counts) { c.RaftRefused++ })
				r.askMembers()
			case errors.As(err, new(*consensus.AdmitError)):
				r.refuse(m.peer, err)
			default:
				r.fail(err)
			}
			return
		}
	}
}

// refuse counts a message that breaks the protocol, and logs one line a minute.
func (r *raftActor) refuse(peer codec.PeerID, err error) {
	r.counters.add(func(c *Counts) { c.RaftRefused++ })
	if now := r.sched.Now(); now.Sub(r.refusedAt) >= time.Minute {
		r.refusedAt = now
		r.log.Warn("a Raft message was refused", "peer", peer, "err", err)
	}
}

// Send puts a message on the Raft stream to a member.
func (r *raftActor) Send(peer codec.PeerID, m *consensus.Message) bool {
	return r.network.SendRaft(peer, r.ledger.RaftID(), m.To, &codec.RaftBatch{Messages: [][]byte{m.Data}}, m.Heartbeat)
}

// Save sends a Ready to the saver.
func (r *raftActor) Save(rd *consensus.Ready) {
	r.saveBegan = r.sched.Now()
	r.saver.send(save{ready: rd, reply: r.address})
}

// Apply sends committed entries to replay. If too many are on the way, replay reads
// them from the ledger instead, after Readable.
func (r *raftActor) Apply(entries []codec.Entry) {
	if size := sizeOf(entries); r.credit.take(size) {
		r.replay.send(committed{entries: entries, bytes: size})
	}
}

// Readable allows replay to read the ledger up to an index.
func (r *raftActor) Readable(to codec.Index) { r.replay.send(advance{to: to}) }
