package follower

import (
	"fmt"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

// foldChunk is how many bytes of entries are read at once for their configurations.
const foldChunk = 8 << 20

// store writes a replica's log. It uses the raft view of the ledger as a member does, but each entry there is committed.
type store struct {
	env    *actor.Env
	replay *replay.Actor
	prover *replica.Prover
}

// last returns the index of the last entry.
func (s *store) last() codec.Index { return s.env.Ledger.HardState().Commit }

// present reports whether replay can apply the log: the rows are not older than its beginning.
func (s *store) present() bool {
	v, _ := s.replay.View()
	return v.Applied >= s.env.Ledger.Begin().Index
}

// config returns the configuration at the last entry.
func (s *store) config() codec.Configuration {
	_, c := s.env.Ledger.RaftApplied()
	return c
}

// open continues the log behind the blocks that a catch-up has stored, and lets replay apply all of it.
func (s *store) open() (err error) {
	if l := s.env.Ledger; l.Head().Blocks == 0 {
		err = l.OpenEmpty()
	} else {
		_, err = l.AdoptHead()
	}
	if err == nil {
		err = s.settle()
	}
	if err != nil {
		return fmt.Errorf("open the replica's log: %w", err)
	}
	s.replay.Send(replay.Advance{To: s.last()})
	return nil
}

// append stores verified entries. They are durable together with their commit, so a replica that is killed has all that it has shown.
func (s *store) append(entries []codec.Entry) error {
	end := entries[len(entries)-1]
	err := s.env.Ledger.Save(entries, &codec.HardState{Term: max(end.Term, s.env.Ledger.HardState().Term), Commit: end.Index}, true)
	if err == nil {
		err = s.settle()
	}
	if err != nil {
		return fmt.Errorf("store the entries up to %d: %w", end.Index, err)
	}
	return nil
}

// settle derives the configuration and the blocks from the entries.
func (s *store) settle() error {
	l := s.env.Ledger
	applied, config := l.RaftApplied()
	for applied < s.last() {
		entries, err := l.Read(applied+1, s.last(), foldChunk)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if applied = e.Index; e.Kind != codec.KindConfig {
				continue
			}
			if config, err = consensus.Fold(config, e); err != nil {
				return err
			}
		}
		if err := l.SetRaftApplied(applied, config); err != nil {
			return err
		}
	}
	if blocks, err := l.Seal(s.last()); blocks == 0 || err != nil {
		return err
	}
	return l.MoveHorizon(0)
}
