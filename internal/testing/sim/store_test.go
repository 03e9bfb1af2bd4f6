package sim

import (
	"errors"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/testing/sim/disk"
)

// stage is a place in the work of a member at which it can crash.
type stage int

const (
	nowhere stage = iota
	beforeSend
	beforeSync
	beforeAdopt
	beforeSave
	afterSave
	beforeApply
	beforeSeal
	beforeApplied
	beforeHorizon
	afterHorizon
	beforeState
	afterState
	beforeRebase
	afterRebase
	stages

	inCatchUp = stages // only for replicas
)

var stageNames = [...]string{
	"nowhere", "before it sends", "before it syncs", "before it adopts", "before it saves", "after it saved", "before it applies",
	"before it seals a block", "before it notes what it applied", "before the horizon moves", "after the horizon moved",
	"before it takes a state", "after it took a state", "before its log begins anew", "after its log began anew", "in a catch-up",
}

func (s stage) String() string { return stageNames[s] }

var errCrashed = errors.New("crashed")

// crashes reports whether the process has ended. It ends the process if a crash is
// planned at stage s.
func (p *process) crashes(s stage) bool {
	if !p.over && p.m.crashAt == s {
		if p.m.replica != nil {
			p.m.w.reached["replica crashes "+s.String()]++
		}
		p.m.crash()
		p.m.restartIn(p.m.crashFor)
	}
	return p.over
}

// store is the ledger as the actors see it. The member can crash at each write, and the
// World checks each write.
type store struct {
	*disk.Ledger
	p *process
}

func (s store) Found(e codec.Entry) error {
	m := s.p.m
	if err := (founder{m}).Found(e); err != nil {
		return err
	}
	m.w.reached["founding by a list"]++
	m.w.net.welcome(m) // the others learn of the log
	return nil
}

func (s store) Adopt(at codec.Cursor, ids []codec.RaftID) error {
	if s.p.crashes(beforeAdopt) {
		return errCrashed
	}
	if err := s.Ledger.Adopt(at, ids); err != nil {
		return err
	}
	s.p.m.w.adopted(s.p.m, at)
	return nil
}

func (s store) AdoptHead() (adopted bool, err error) {
	if adopted, err = s.Ledger.AdoptHead(); adopted && err == nil {
		s.p.m.w.reached["adoption at open"]++
		s.p.m.w.adopted(s.p.m, s.HeadCursor())
	}
	return adopted, err
}

func (s store) Save(entries []codec.Entry, hard *codec.HardState, sync bool) error {
	if s.p.crashes(beforeSave) {
		return errCrashed
	}
	if s.p.m.replica != nil {
		s.p.m.takes(entries)
	}
	if err := s.Ledger.Save(entries, hard, sync); err != nil {
		return err
	}
	if hard != nil && s.p.m.replica == nil {
		s.p.m.w.saved(s.p.m, *hard)
	}
	if s.p.crashes(afterSave) {
		return errCrashed
	}
	return nil
}

func (s store) Seal(commit codec.Index) (int, error) {
	if s.p.crashes(beforeSeal) {
		return 0, errCrashed
	}
	return s.Ledger.Seal(commit)
}

func (s store) SetRaftApplied(i codec.Index, c codec.Configuration) error {
	if s.p.crashes(beforeApplied) {
		return errCrashed
	}
	return s.Ledger.SetRaftApplied(i, c)
}

func (s store) MoveHorizon(floor codec.Index) error {
	if s.p.crashes(beforeHorizon) {
		return errCrashed
	}
	first := s.FirstIndex()
	if err := s.Ledger.MoveHorizon(floor); err != nil {
		return err
	}
	s.p.m.w.hidden(s.p.m, first, floor)
	if s.p.crashes(afterHorizon) {
		return errCrashed
	}
	return nil
}

func (s store) Prune(keep uint64, floor codec.Index) (blocks uint64, err error) {
	if blocks, err = s.Ledger.Prune(keep, floor); blocks > 0 {
		s.p.m.w.reached["prune"]++
	}
	return blocks, err
}

func (s store) Rebase(base codec.Base, entries []codec.Entry) error {
	if s.p.crashes(beforeRebase) {
		return errCrashed
	}
	if err := s.Ledger.Rebase(base, entries); err != nil {
		return err
	}
	s.p.m.w.reached["rebase"]++
	s.p.m.w.adopted(s.p.m, codec.Cursor{Index: s.HardState().Commit, Term: s.lastTerm()})
	if s.p.crashes(afterRebase) {
		return errCrashed
	}
	return nil
}

// lastTerm returns the term of the entry at the commit index.
func (s store) lastTerm() codec.Term {
	term, _ := s.Term(s.HardState().Commit)
	return term
}

func (s store) ReleaseBlocks(first uint64, blocks []ledger.Block) error {
	data := make([][]byte, len(blocks))
	for i := range blocks {
		data[i] = blocks[i].Data
	}
	if err := s.Release(first, data); err != nil {
		return err
	}
	s.p.m.w.reached["release"]++
	s.p.m.w.stored(s.p.m, first, data)
	if s.p.crashes(inCatchUp) {
		return errCrashed
	}
	return nil
}

func (s store) Encoded(number uint64, _ *[]byte) ([]byte, error) { return s.Block(number) }

func (s store) Exhausted(now time.Time) bool { return s.Full(now) }
func (s store) Left(time.Time) int64         { return ledger.DefaultReserve }

func (s store) DiskBytes() int64 { return 0 } // not simulated

// The model is never damaged, and so lacks no block.

func (s store) Whole() codec.Index                          { return s.HeadCursor().Index }
func (s store) Holes() []codec.BlockRange                   { return nil }
func (s store) LeafOf(uint64) (leaf codec.Hash, known bool) { return leaf, false }
func (s store) Fill(uint64, [][]byte) error                 { return errors.New("no block is missing") }

func (s store) Skip(codec.Index) (bool, error)   { return false, errors.New("no block is missing") }
func (s store) Reclaim(bool)                     {}
func (s store) BeginMend() (*ledger.Mend, error) { return nil, errors.ErrUnsupported }
func (s store) Damaged() error                   { return nil }
func (s store) GiveUp(error)                     {} // the run ends with a violation anyway
