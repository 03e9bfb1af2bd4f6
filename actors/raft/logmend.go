package raft

import (
	"errors"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

const (
	// The rows have flushTries times flushRetry to become durable beyond damaged blocks that nobody has.
	flushRetry = 100 * time.Millisecond
	flushTries = 100
)

var (
	errNoPeer  = errors.New("no other member is connected that could send the damaged blocks: start one")
	errArchive = errors.New("no other member has the damaged blocks, and this node keeps the whole log: " +
		"start it once without `--keep-log all`, and its log begins behind them")
	errNeeded = errors.New("no other member has the damaged blocks, and the stored rows lack their entries: back up the group")
)

// logMend repairs the damaged ledger of a running member, which goes on voting and serving; see ledger.Mend. Damaged
// blocks come from other members. If nobody has them, the log begins behind them.
type logMend struct {
	env     *actor.Env
	repair  actor.Repair
	sync    *syncTrigger
	members func() codec.Configuration
	flush   func(done func(durable codec.Index, err error)) // raftActor.flush
	archive bool                                            // the log must keep its beginning

	mend     *ledger.Mend
	fetching bool // the active sync session is for mend
}

// tick begins a repair if the ledger is damaged. Raft is open.
func (m *logMend) tick() {
	if !m.repair.Begin(m.env.Ledger.Damaged()) {
		return
	}
	m.env.Sched.Go(func() {
		mend, err := m.env.Ledger.BeginMend()
		m.env.Post(func() {
			m.mend = mend
			m.copy(err)
		})
	})
}

// copy copies the blocks up to the next damaged one, unless the last step has ended with an error.
func (m *logMend) copy(err error) {
	if err != nil {
		m.end(err)
		return
	}
	mend := m.mend
	m.env.Sched.Go(func() {
		err := mend.Copy()
		m.env.Post(func() {
			switch {
			case err != nil:
				m.end(err)
			case len(mend.Holes()) == 0:
				m.end(mend.Finish())
			case isAlone(m.members(), m.env.Self):
				m.skip(flushTries)
			default:
				m.fetch()
			}
		})
	})
}

// fetch asks the other members for the damaged blocks, when no other session runs.
func (m *logMend) fetch() {
	if m.sync.active {
		m.env.After(syncRetry, m.fetch)
		return
	}
	m.fetching = true
	m.sync.start(coordinator.Want{Why: "blocks are damaged here", Repair: m.mend, InBackground: true})
}

// syncDone goes on after a session, if that was for this repair.
func (m *logMend) syncDone(err error) {
	if !m.fetching {
		return
	}
	m.fetching = false
	members := m.members()
	switch {
	case err == nil:
		m.copy(nil)
	case !slices.ContainsFunc(m.env.Network.Bonds(), func(p codec.PeerID) bool { _, ok := members.ByPeer(p); return ok }):
		m.end(errNoPeer)
	default:
		m.skip(flushTries)
	}
}

// skip lets the new log begin behind the damaged blocks, once the rows have them durably.
func (m *logMend) skip(tries int) {
	if m.archive {
		m.end(errArchive)
		return
	}
	m.flush(func(durable codec.Index, err error) {
		done := false
		if err == nil {
			done, err = m.mend.Skip(durable)
		}
		switch {
		case done && err == nil:
			m.repair.Logger.Info("nobody has the damaged blocks any more; the log will begin behind them")
			m.copy(nil)
		case err != nil:
			m.end(err)
		case tries == 0:
			m.end(errNeeded)
		default:
			m.env.After(flushRetry, func() { m.skip(tries - 1) })
		}
	})
}

// end ends the attempt.
func (m *logMend) end(err error) {
	if m.mend != nil {
		m.env.Sched.Go(m.mend.Close)
	}
	if m.mend = nil; err != nil {
		m.repair.Failed(err)
	} else {
		m.repair.Repaired()
	}
}
