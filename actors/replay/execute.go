package replay

import (
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Messages from the Raft actor about the execution of requests on the leader.
type (
	// Leads says that this node leads in a term from now on. Term 0 ends the leadership.
	Leads struct {
		Term   codec.Term
		After  codec.Index // an entry of this term
		Clocks state.Voters
	}
	// Clocks has the voters' wall clocks, which the leader reads each second.
	Clocks struct{ Voters state.Voters }
	// Execute has a peer's requests. Reply is called once, when the leader has taken them, and
	// must return at once. A client repeats a request that gets lost afterwards.
	Execute struct {
		Peer     codec.PeerID
		Commands [][]byte
		Reply    func(codec.Answer)
		Full     string // names the full disks, see triage; empty: the group has room
		Near     bool   // a majority of the voters is so near that a batch may wait for the last one; see state.Rounds

		at   time.Time // when it came
		size int       // of the commands, in bytes
	}
	// ProposalRefused returns a Proposal that the log did not take.
	ProposalRefused Proposal
)

// Messages to the Raft actor.
type (
	// Proposal has the entries of a batch. They are appended to the log if this node still leads in the term.
	Proposal struct {
		Term     codec.Term
		Commands [][]byte
		batch    *state.Batch
	}
	// Yield asks to hand leadership to a peer that runs a machine of which this node's program knows nothing.
	// Until then, the peer's calls are slower, because the peer runs them itself.
	Yield struct{ To codec.PeerID }
)

const (
	// procedureTime limits the time of a procedure, because the others wait for it, such as the renewal of a
	// lock, which is lost after 10 seconds. A read from a slow disk can take a second.
	procedureTime = 2 * time.Second
	// procedureParts is the number of parts in which procedureTime is measured.
	procedureParts = 10
	// batchTime is the time after which the entries of a batch go to the log. Later requests
	// come in the next batch.
	batchTime = 20 * time.Millisecond
	// expireEvery is the shortest time between two looks for expired rows.
	expireEvery = 20 * time.Millisecond
	// roomRetry replaces it while the log has no room.
	roomRetry = time.Second
)

// These limits apply to the proposals that wait for their execution.
const (
	maxQueue      = 4096
	maxQueueBytes = 64 << 20
)

// execution executes requests while this node leads. It works in the replay actor, because a request
// is checked against the client sessions that replay changes. The requests themselves run in batches,
// in the background.
type execution struct {
	env       *actor.Env
	raft      *actor.Address
	executor  *state.Executor
	queue     []Execute
	early     []Execute // of client sessions that this node has not applied yet
	triage    triage
	batch     *state.Batch // runs in the background; nil: none does
	unlimit   func()       // stops the timer of limit
	left      *state.Batch // the last one, if it has left requests
	expiry    time.Time    // when replay looks for expired rows; zero: never
	stopTimer func()       // for expiry; may be nil
	rounds    state.Rounds
	load      state.Load // of queue
	near      bool       // see Execute.Near
	stopWait  func()     // stops the timer of wait; nil: none runs
	ended     bool       // see end
}

// end forgets the requests for good.
func (x *execution) end() {
	x.ended, x.queue, x.early, x.left = true, nil, nil, nil
	x.triage.end()
}

func (x *execution) leads(m Leads) {
	x.executor.Clocks(m.Clocks)
	x.executor.Lead(m.Term, m.After)
	x.rounds, x.load = state.Rounds{}, state.Load{}
	x.queue, x.early, x.left = nil, nil, nil // clients repeat their requests when the leader changes
	x.triage.end()
}

func (x *execution) clocks(v state.Voters) {
	x.executor.Clocks(v)
	x.work()
}

func (x *execution) execute(m Execute) {
	switch {
	case x.executor.Term() == 0:
		m.Reply(codec.Answer{Status: codec.CallNotLeader})
		return
	case m.Full != "":
		x.triage.add(m)
		x.work()
		return
	case len(x.queue) >= maxQueue || x.queued() >= maxQueueBytes:
		m.Reply(actor.BusyAnswer)
		return
	}
	m.Reply(codec.Answer{Status: codec.CallOK, Leader: x.env.Self, Index: codec.Index(len(m.Commands))})
	m.at = x.env.Sched.Now()
	for _, command := range m.Commands {
		m.size += len(command)
	}
	x.queue = append(x.queue, m)
	x.load.Requests, x.load.Bytes, x.near = x.load.Requests+len(m.Commands), x.load.Bytes+m.size, m.Near
	x.work()
}

// queued returns the size of the proposals that wait, in bytes.
func (x *execution) queued() int {
	size := x.load.Bytes
	for i := range x.early {
		size += x.early[i].size
	}
	return size
}

// work begins the next batch, if there is something to execute and no batch runs.
func (x *execution) work() {
	if x.ended || x.batch != nil {
		return
	}
	if !x.executor.Ready() {
		x.triage.refuseWaiting()
		return
	}
	now := x.env.Sched.Now()
	if x.executor.Idle() {
		x.rounds.Ended(now, x.load)
	}
	due, expires := x.executor.Due(now)
	if expires && due == 0 && x.env.Ledger.Left(now) <= 0 { // the log has no room to delete them
		due = roomRetry
		x.triage.refuseWaiting()
	}
	idle := len(x.queue)+len(x.early)+len(x.triage.waiting) == 0 && x.left == nil
	if idle && (!expires || due > 0) {
		x.arm(now, due, expires)
		return
	}
	if x.waits(now) {
		return
	}
	b, err := x.executor.Begin(now)
	if err != nil {
		return // the group is closing
	}
	if x.left != nil {
		b.Continue(x.left)
		x.left = nil
	} else {
		x.fill(b, now)
		x.triage.fill(x, b, now)
	}
	if b.Empty() {
		b.Close()
		x.arm(now, due, expires)
		return
	}
	x.start(b)
}

// waits reports whether the next batch should wait for more requests. If so, it makes sure that work is called again in time.
func (x *execution) waits(now time.Time) bool {
	if x.stopWait != nil {
		x.stopWait()
		x.stopWait = nil
	}
	d := x.rounds.Wait(now, x.load)
	if d == 0 || !x.near || x.left != nil || len(x.queue) == 0 {
		return false
	}
	x.stopWait = x.env.After(d, x.work)
	return true
}

// fill adds the proposals that wait. If the client session of a proposal is not applied
// yet, the proposal waits as long as its client does.
func (x *execution) fill(b *state.Batch, now time.Time) {
	add := func(m Execute) {
		if !x.executor.Add(b, m.Peer, m.Commands) && now.Sub(m.at) < clientsession.RepeatAfter && len(x.early) < maxQueue {
			x.early = append(x.early, m)
		}
	}
	early := x.early
	x.early = nil
	for _, m := range early {
		add(m)
	}
	n := 0
	for ; n < len(x.queue) && !b.Full(); n++ {
		add(x.queue[n])
		x.load.Requests, x.load.Bytes = x.load.Requests-len(x.queue[n].Commands), x.load.Bytes-x.queue[n].size
	}
	clear(x.queue[:n])
	x.queue = x.queue[n:]
}

// start runs a batch in the background.
func (x *execution) start(b *state.Batch) {
	x.batch = b
	began, left := x.env.Sched.Now(), b.Remaining()
	if x.near {
		left = state.Share(left)
	}
	over := func() bool {
		left--
		return left <= 0 || x.env.Sched.Now().Sub(began) >= batchTime
	}
	x.env.Sched.Go(func() {
		if b.Run(over) {
			x.env.Post(func() { x.executed(b) })
		}
	})
	x.limit(b, b.Next(), procedureParts)
}

// limit gives up a batch whose request n runs for too long. parts is the number of parts of procedureTime that
// the request has left. If the whole process pauses, for example with its virtual machine, only one part is used up.
func (x *execution) limit(b *state.Batch, n, parts int) {
	x.unlimit = x.env.After(procedureTime/procedureParts, func() {
		switch {
		case x.batch != b:
		case parts > 1 && b.Next() == n:
			x.limit(b, n, parts-1)
		case !b.Abandon(n, procedureTime):
			x.limit(b, b.Next(), procedureParts)
		default:
			x.env.Logger.Warn("a procedure ran for too long and was given up", "seconds", procedureTime.Seconds())
			x.executed(b)
		}
	})
}

// executed sends the entries of a batch to the Raft actor, and begins the next one.
func (x *execution) executed(b *state.Batch) {
	if x.batch != b {
		return
	}
	x.batch = nil
	x.unlimit()
	if p := b.Lacks(); p != "" {
		x.raft.Send(Yield{To: p})
	}
	commands, valid := x.executor.End(b)
	x.triage.executed(b, valid, x.env.Self)
	if len(commands) > 0 {
		if !x.executor.Idle() { // otherwise the batch has only opened sessions
			x.rounds.Began(x.env.Sched.Now(), len(commands))
		}
		x.raft.Send(Proposal{Term: x.executor.Term(), Commands: commands, batch: b})
	}
	if b.Remaining() > 0 && valid {
		x.left = b
	}
	x.work()
}

// refused forgets a batch whose entries the log did not take.
func (x *execution) refused(b *state.Batch) {
	x.executor.Refused(b)
	x.arm(x.env.Sched.Now(), 0, true) // during a transfer, the log takes no entries for a while
}

// arm makes sure that work looks for expired rows when the next one expires.
func (x *execution) arm(now time.Time, due time.Duration, expires bool) {
	at := now.Add(max(due, expireEvery))
	if !expires || !x.expiry.IsZero() && !at.Before(x.expiry) {
		return
	}
	if x.stopTimer != nil {
		x.stopTimer()
	}
	x.expiry = at
	x.stopTimer = x.env.After(at.Sub(now), func() {
		x.expiry = time.Time{}
		x.work()
	})
}
