package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/testing/sim/disk"
)

// member is a node: a disk, and while it runs, a process.
type member struct {
	w      *World
	number int
	peer   codec.PeerID
	wish   codec.Role // the role that it asks for
	dice   *rand.Rand
	placed
	replica *replicaNode // nil: the node is a member, or wants to become one

	disk    *disk.Disk
	ledger  *disk.Ledger // the last ledger that was opened
	rows    *state.Memory
	oldRows *state.Memory // see setRowsAside; nil: there are none
	salts   uint64        // number of directories so far
	removed bool          // the group has removed it
	leaving bool          // it asked to leave, or an operator removes it
	wiped   bool          // it lost its directory and has not started since
	broken  bool          // its disk was made to fail

	ticket   ticket     // the invitation that it presents
	expelled *expulsion // nil: no operator has removed it

	life   *process // nil: it is down
	frozen int      // number of pauses now; messages wait
	queue  []func()

	crashAt   stage         // where it crashes next
	crashFor  time.Duration // how long it is then down
	slowSync  time.Duration // additional time of a sync
	serveRate int64         // limit of the bytes per second that it serves; 0: none
	wallAhead time.Duration // of its wall clock, also after a restart
	lies      bool          // it offers blocks that it does not have

	forgery forgery // the data that it forges; 0: none
	forged  bool    // it has sent a forged block, leaf or head
	deceit  deceit  // of its answers to replicas
}

// start starts a process on the disk.
func (m *member) start() {
	if m.life != nil || m.removed || m.replica != nil && m.replica.asleep {
		return
	}
	err := m.open()
	if err == nil && m.configured() && m.empty() && m.ledger.HasRaftView() { // it had just begun to join
		m.renew()
		err = m.open()
	}
	if err != nil {
		m.w.violate("a ledger does not open", "member %d: %v", m.number, err)
		return
	}
	m.w.note('+', uint64(m.number), uint64(m.ledger.LastIndex()), 0)
	m.queue, m.crashAt = nil, nowhere
	m.life = newProcess(m)
	if m.replica != nil {
		m.life.replicaOpened()
	} else {
		m.w.opened(m)
	}
	m.life.group.StartOn(m.life.port())
	m.w.net.welcome(m)
}

// configured reports whether the member has the list.
func (m *member) configured() bool { return m.number < m.w.scenario.List }

func (m *member) empty() bool { return m.ledger.LastIndex() == 0 && m.ledger.Head().Blocks == 0 }

// crash ends the process, and loses unsynced writes.
func (m *member) crash() {
	if m.life == nil {
		return
	}
	m.w.note('-', uint64(m.number), uint64(m.ledger.LastIndex()), 0)
	m.end()
	m.forget()
}

// forget loses some or all unsynced writes, and repairs the disk.
func (m *member) forget() {
	m.disk.Crash(func(unsynced int) int { return m.dice.IntN(unsynced + 1) })
	m.disk.Fault = nil
	m.broken = false
	m.rows.Crash()
}

// breakDisk makes a write fail soon, and restarts the node some time after that.
func (m *member) breakDisk(restart time.Duration) {
	if m.life == nil || m.broken {
		return
	}
	m.broken, m.crashFor = true, restart
	left, how := m.dice.IntN(8), disk.Outcome(1+m.dice.IntN(3))
	ops := [...]disk.Op{disk.OnAll, disk.OnAll, disk.OnSave, disk.OnSeal, disk.OnAdopt, disk.OnRelease}
	op := ops[m.dice.IntN(len(ops))]
	if op != disk.OnAll {
		left = 0
	}
	m.disk.Fault = func(x disk.Write) disk.Outcome {
		if x.Op&op == 0 && m.ledger.Failed() == nil {
			return disk.OK
		}
		if left--; left >= 0 {
			return disk.OK
		}
		return how
	}
}

func (m *member) end() {
	p := m.life
	if m.replica != nil {
		m.replica.shown = max(m.replica.shown, p.state.Seen().Index)
	}
	p.over, m.life, m.queue = true, nil, nil
	for _, f := range p.atEnd {
		f()
	}
	m.w.net.sever(m)
}

// restartIn starts the member again after a while.
func (m *member) restartIn(d time.Duration) {
	m.w.time.after(d, func() { m.start() })
}

// pause stops the process for a while.
func (m *member) pause(d time.Duration) {
	if m.life == nil {
		return
	}
	m.frozen++
	m.w.time.after(d, func() { m.thaw() })
}

func (m *member) thaw() {
	if m.frozen == 0 {
		return
	}
	if m.frozen--; m.frozen > 0 {
		return
	}
	queue := m.queue
	m.queue = nil
	for _, f := range queue {
		f()
	}
}

// mayLose reports whether the group can continue without the member's directory. Enough
// voters must remain in every configuration that may count, and no change may be
// pending: a standby may be about to become a voter.
func (m *member) mayLose() bool {
	for _, other := range m.w.members {
		if other.leaving && !other.removed || other.undecidedConfig() {
			return false
		}
	}
	configs := m.w.decided.configs
	for _, c := range configs[max(0, len(configs)-3):] {
		if x, ok := c.Member(m.ledger.RaftID()); ok && x.Role != codec.RoleObserver && c.Voters() < 3 {
			return false
		}
	}
	return true
}

// undecidedConfig reports whether the member's log has a configuration that is not
// committed.
func (m *member) undecidedConfig() bool {
	from := codec.Index(len(m.w.decided.entries)) + 1
	if m.ledger == nil || m.ledger.LastIndex() < from || m.ledger.FirstIndex() > from {
		return false
	}
	entries, err := m.ledger.Entries(from, m.ledger.LastIndex()+1, 1<<30)
	return err != nil || slices.ContainsFunc(entries, func(e codec.Entry) bool { return e.Kind == codec.KindConfig })
}

// mayLeave reports whether the group can continue without the member: no voter may have
// lost its directory while its old raft id still counts.
func (m *member) mayLeave() bool {
	configs := m.w.decided.configs
	if len(configs) == 0 {
		return false
	}
	for _, x := range configs[len(configs)-1].Members {
		if other := m.w.byPeer[x.Peer]; other.wiped || other.ledger != nil && other.ledger.RaftID() != x.RaftID {
			return false
		}
	}
	return true
}

// wipe deletes the directory. The node returns as a new member.
func (m *member) wipe() {
	m.crash()
	m.renew()
	m.wiped = true
}

// renew gives the member an empty directory.
func (m *member) renew() {
	if !m.w.faults.ReuseRaftID {
		m.salts++
	}
	m.disk = disk.New()
	m.setRowsAside()
	m.disk.Hooks = m.w.faults.Disk
}

// askToReturn asks the leader until it knows whether the member was removed because it was away. Then the member
// returns as a new one.
func (m *member) askToReturn() {
	leader := m.w.members[m.w.leading(m.number)].life
	if m.leaving || m.life != nil || m.w.closing {
		return
	}
	again := func() { m.w.time.after(time.Second, m.askToReturn) }
	if leader == nil {
		again()
		return
	}
	leader.group.Handler().Ask(m.peer, &codec.Return{RaftID: m.ledger.RaftID()}, func(a codec.Answer) {
		switch a.Status {
		case codec.CallOK:
			m.w.reached["return after a removal"]++
			m.removed = false
			m.renew()
			m.restartIn(0)
		case codec.CallRemoved:
		default:
			again()
		}
	})
}

// open opens the ledger.
func (m *member) open() (err error) {
	opts := ledger.Options{Group: group, Peer: m.peer, Fold: consensus.Fold, HorizonBlocks: m.w.scenario.Horizon}
	opts.Salt[0], opts.Salt[1] = byte(m.number), byte(m.salts)
	if m.ledger, err = disk.Open(m.disk, opts); err == nil {
		m.w.disks[m.ledger.RaftID()] = m.disk
		m.w.voted(m, m.ledger.HardState())
		m.wiped = false
	}
	return err
}

// serve limits the bytes per second that the member serves; 0: no limit.
func (m *member) serve(rate int64) {
	if m.serveRate = rate; m.life != nil {
		m.life.group.SetServeRate(rate)
	}
}

// syncTime returns a random duration for a sync.
func (m *member) syncTime() time.Duration {
	d := m.w.hurried(time.Duration(m.dice.Int64N(int64(2 * time.Millisecond))))
	if m.slowSync > 0 {
		d += time.Duration(m.dice.Int64N(int64(m.slowSync)))
	}
	return d
}

// leave asks the leader to remove this node, and repeats that until it is done.
func (m *member) leave() {
	p := m.life
	if p == nil || !m.leaving {
		return
	}
	answered := func(a codec.Answer, err error) {
		switch {
		case err == nil && a.Status == codec.CallRefused:
			m.leaving = false
		case err != nil || a.Status != codec.CallOK:
			p.after(100*time.Millisecond, m.leave)
		}
	}
	q := &codec.Leave{RaftID: m.ledger.RaftID()}
	if leader := m.w.members[m.w.leading(m.number)]; leader != m {
		p.Call(leader.peer, q, 5*time.Second, answered)
		return
	}
	p.group.Handler().Ask(m.peer, q, func(a codec.Answer) { p.after(0, func() { answered(a, nil) }) })
}
