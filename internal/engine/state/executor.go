package state

import (
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Procedure runs a user's procedure, and returns how it ended and the answer. It never
// panics.
type Procedure func(tx *Tx, argument []byte) (Result, []byte)

var (
	// ErrNotYet is returned by functions that wait for a change.
	ErrNotYet = errors.New("not yet")
	// ErrOlder says that this program does not know a procedure, or a field of a row or of
	// an argument.
	ErrOlder = errors.New("the group has another version of the program")
)

// Executor executes requests on the leader, in order, and turns them into entries. Each
// entry names the running hash of the state on which it was computed. Members skip an
// entry whose hash is not theirs. So an entry takes effect only on the state that its
// request has seen, whatever becomes of earlier entries.
//
// The goroutine that applies entries owns the executor. Only Batch.Run runs elsewhere.
type Executor struct {
	// Operator reports whether a peer may write the rows of package access, and facts about members, and whether the group
	// is restricted. Nil: everybody may write all rows. Any goroutine may call it.
	Operator func(codec.PeerID) (operates, restricted bool)

	state      *State
	procedures map[string]Procedure

	term  codec.Term  // of the present leadership; 0: none
	after codec.Index // an entry of this term. It must be applied before the first request

	pending  []pending // entries that are not applied yet, in the log's order
	ahead    layer     // their writes
	open     map[request]bool
	hints    hints    // about the state after them
	calendar Calendar // after them
	size     int      // of the pending entries, in bytes
	hash     Hash
	version  uint64 // of the state after them

	reserved *reservations
	clock    leaderClock
	expiry   expiry
	sweep    sweep
	lines    *lines // of the present leadership
}

// pending is an entry that is not applied yet.
type pending struct {
	request
	change
	command []byte // for the log
	hash    Hash   // after it; zero: it opens a session
	writes  []Write
	batch   *Batch
}

type request struct {
	session codec.SessionID
	seq     uint64
}

const (
	maxPending = 16 << 20 // bytes of pending entries
	maxBatch   = 1 << 20  // bytes of requests that are executed together
)

// NewExecutor returns an executor that does not lead.
func NewExecutor(s *State, procedures map[string]Procedure) *Executor {
	return &Executor{state: s, procedures: procedures, reserved: new(reservations)}
}

// Lead begins a leadership. The executor takes requests once the entry at index after is
// applied, which is of this term. Term 0 ends the leadership.
func (x *Executor) Lead(term codec.Term, after codec.Index) {
	x.term, x.after = term, after
	x.clock, x.lines = x.clock.next(), &lines{of: map[string]*line{}}
	x.reset()
}

// reset forgets the pending entries, some of which may have deleted expired rows, and the requests that wait.
func (x *Executor) reset() {
	x.reserved = new(reservations)
	x.expiry, x.sweep = expiry{due: 1, from: firstIndexRow}, newSweep()
	x.pending, x.size, x.ahead, x.open, x.hints = nil, 0, newLayer(), map[request]bool{}, hints{}
	x.hash, x.version, x.calendar = x.state.at.Hash, x.state.at.Version, x.state.calendar
}

// Term returns the term of the leadership, or 0.
func (x *Executor) Term() codec.Term { return x.term }

// Ready reports whether the executor takes requests now.
func (x *Executor) Ready() bool {
	return x.term != 0 && x.state.at.Index >= x.after && x.size < maxPending
}

// Applied takes notice of the entries that State.Apply has applied.
func (x *Executor) Applied() {
	if x.term == 0 {
		return
	}
	at := &x.state.at
	n := 0
	for n < len(x.pending) && x.pending[n].version <= at.Version {
		n++
	}
	if n == 0 && (len(x.pending) > 0 || at.Version == x.version) {
		return
	}
	if n == 0 || x.pending[n-1].hash != at.Hash {
		x.reset() // entries of another leader came first, so ours will be skipped
		return
	}
	for i := range x.pending[:n] {
		p := &x.pending[i]
		delete(x.open, p.request)
		x.size -= len(p.command)
		x.ahead.forget(p.writes, at.Version)
	}
	clear(x.pending[:n])
	x.pending = x.pending[n:]
}

// Add adds the requests of a proposal to a batch. It leaves out those that have ended. It
// returns false if the client has to send the proposal again: the client may know a session
// that this node has not applied yet.
func (x *Executor) Add(b *Batch, from codec.PeerID, commands [][]byte) bool {
	var owned *session // the last one that from was found to own
	jobs, size := slices.Grow(b.jobs, len(commands)), 0
	for _, data := range commands {
		c, err := codec.DecodeCommand(data)
		if err != nil || c.Session == GroupSession {
			continue // clients check their commands
		}
		s := x.state.sessions[c.Session]
		switch {
		case c.Opens() || s == nil && codec.Index(c.Session) <= x.state.at.Index:
		case s == nil:
			return false
		case s.ended(c.Seq) || c.Seq-c.Low >= Window || s != owned && !Owns(from, s.nonce):
			continue
		default:
			owned = s
		}
		if x.open[request{c.Session, c.Seq}] {
			continue
		}
		if c.Seq-c.Low >= Window/2 { // the session may not have Window requests above one that waits
			x.reserved.hurry(c.Session, c.Seq-Window/2)
		}
		size += len(data)
		jobs = append(jobs, job{command: c, from: from, expired: s == nil})
	}
	for _, j := range jobs[len(b.jobs):] {
		if !j.command.Opens() {
			x.open[request{j.command.Session, j.command.Seq}] = true
		}
	}
	b.jobs = jobs
	b.size += size
	return true
}

// groupCommand is the envelope of the entries that the leader itself writes.
var groupCommand = codec.Command{Session: GroupSession, Seq: 1, Low: 1}

// Clocks takes notice of the voters' wall clocks. Call it before Lead, and each second while this node leads: an executor
// that is told them follows their steps, and writes the time to the log of an idle group.
func (x *Executor) Clocks(v Voters) { x.clock.voters, x.clock.watched = v, true }

// Begin returns a new batch, which has to run before the next one begins. If rows have
// expired, the batch deletes them. local is this node's clock.
func (x *Executor) Begin(local time.Time) (*Batch, error) {
	view, err := x.state.View()
	if err != nil {
		return nil, err
	}
	now := x.clock.now(x.state, &x.calendar, local)
	b := &Batch{
		state: x.state, procedures: x.procedures, operator: x.Operator, view: view, ahead: x.ahead.copy(), hints: maps.Clone(x.hints), now: now, lines: x.lines, open: x.open,
		reserved: x.reserved, jobs: x.reserved.unblock(now),
		base: x.hash, hash: x.hash, version: x.version, expiry: x.expiry, sweep: x.sweep, schemas: view.schemas, calendar: x.calendar,
	}
	b.changes = make([]change, 0, 2*len(x.pending))
	for i := range x.pending {
		b.changes = append(b.changes, x.pending[i].change)
		b.schemas.ahead(&x.pending[i].change)
	}
	if next, due := x.clock.dueWrite(&x.calendar, x.state.at.Time, local); due {
		x.clock.owed, x.clock.wroteAt = false, now
		b.jobs = slices.Insert(b.jobs, 0, job{calendar: new(next), command: groupCommand})
	}
	if x.expiry.due != 0 && x.expiry.due <= now && !x.clock.holds(local) {
		b.jobs = append(b.jobs, job{expiry: true, command: groupCommand})
	}
	if len(x.sweep.present) > 0 && x.sweep.due <= now {
		b.jobs = append(b.jobs, job{sweep: true, command: groupCommand})
	}
	return b, nil
}

// Due returns how long no row expires, the sweep pauses and no request ends its wait, or 0 if a batch should run now.
// It returns false if nothing of this will happen.
func (x *Executor) Due(local time.Time) (time.Duration, bool) {
	unblock, waits := x.reserved.due()
	sweeps := len(x.sweep.present) > 0
	if x.term == 0 {
		return 0, false
	}
	now, d := x.clock.now(x.state, &x.calendar, local), time.Duration(math.MaxInt64)
	if _, due := x.clock.dueWrite(&x.calendar, x.state.at.Time, local); due || x.expiry.due == 0 && !waits && !sweeps {
		return 0, due
	}
	if x.expiry.due != 0 {
		d = time.Duration(x.expiry.due - now)
		if x.clock.holds(local) {
			d = max(d, x.clock.hold.Sub(local))
		}
	}
	if waits {
		d = min(d, time.Duration(unblock-now))
	}
	if sweeps {
		d = min(d, time.Duration(x.sweep.due-now))
	}
	return max(0, d), true
}

// End takes the result of a batch that has run or was abandoned. It returns the commands to
// append to the log, in order and in this term. It returns false if the state on which the
// batch began will never be: then clients have to send their requests again.
func (x *Executor) End(b *Batch) (commands [][]byte, valid bool) {
	if x.term == 0 || b.base != x.hash {
		return nil, false
	}
	commands, x.pending = make([][]byte, 0, len(b.done)), slices.Grow(x.pending, len(b.done))
	for i := range b.done {
		commands = append(commands, b.done[i].command)
		if b.done[i].hash != (Hash{}) {
			x.add(b.done[i])
		}
	}
	for i := range b.jobs[:b.next] {
		if j := &b.jobs[i]; j.noRoom {
			delete(x.open, request{j.command.Session, j.command.Seq})
		}
	}
	if x.hints = b.hints; b.hints == nil {
		x.hints = hints{}
	}
	x.expiry, x.sweep = b.expiry, b.sweep
	return commands, true
}

func (x *Executor) add(p pending) {
	x.pending = append(x.pending, p)
	x.size += len(p.command)
	x.hash, x.version = p.hash, p.version
	x.ahead.apply(p.writes, p.version)
	x.calendar.apply(p.writes)
	x.open[p.request] = true
}

// Refused tells that the log has refused the commands of a batch. Later entries are based on
// them, so members will skip those.
func (x *Executor) Refused(b *Batch) {
	n := slices.IndexFunc(x.pending, func(p pending) bool { return p.batch == b })
	if n < 0 {
		return // an earlier batch was refused too, or all were applied
	}
	left := x.pending[:n]
	x.reset()
	for _, p := range left {
		x.add(p)
	}
}

// Idle reports whether all entries of the executor were applied or given up.
func (x *Executor) Idle() bool { return len(x.pending) == 0 }
