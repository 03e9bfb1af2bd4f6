package ledger

import (
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// Seal moves the entries of the tail up to commit into blocks, as far as they fill
// whole blocks, and returns the number of blocks. One atomic write for each block
// removes the entries from the tail and adds the block. So it needs no sync: a
// crash leaves either the entries or the block.
//
// If a catch-up has stored the block already, it must be the same. Otherwise Seal
// returns a *DivergenceError, and the ledger stops writing.
func (l *Ledger) Seal(commit codec.Index) (blocks int, err error) {
	if err := l.enter(); err != nil {
		return 0, err
	}
	defer l.leave()
	l.raftMu.Lock()
	defer l.raftMu.Unlock()
	if v := &l.state().raft; !v.exists {
		return 0, ErrNoRaftView
	} else if commit > v.last() {
		return 0, fmt.Errorf("ledger: seal to index %d, %d is the last", commit, v.last())
	}
	for {
		n := wholeBlock(l.state().raft.tail, commit)
		if n == 0 {
			return blocks, nil
		}
		if err := l.sealOne(n); err != nil {
			return blocks, err
		}
		blocks++
	}
}

// wholeBlock returns the number of entries in the first whole block of tail, if it
// ends at or below commit, or else 0.
func wholeBlock(tail []codec.Entry, commit codec.Index) int {
	var fill codec.BlockFill
	for i := range tail {
		if tail[i].Index > commit {
			return 0
		}
		if fill.Add(len(tail[i].Data)) {
			return i + 1
		}
	}
	return 0
}

// sealOne seals the first n entries of the tail; raftMu is held.
func (l *Ledger) sealOne(n int) (err error) {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	next, synced := l.state().raft, l.state().synced
	entries := next.tail[:n:n]
	if l.encoding, err = codec.AppendBlock(l.encoding[:0], entries); err != nil {
		return fmt.Errorf("ledger: seal: %w", err)
	}
	b, leaf := l.store.batch(), codec.Leaf(l.encoding)
	if next.Blocks < synced.Blocks {
		if err := l.compare(next.Blocks, leaf, entries); err != nil {
			return err
		}
		if next.sealedConfig, err = l.store.configAt(next.Blocks + 1); err != nil {
			return err
		}
	} else {
		x := l.extend(b)
		b.put(numbered(prefixBlock, next.Blocks), l.encoding)
		if err := x.place(l.encoding, leaf, entries); err != nil {
			return fmt.Errorf("ledger: seal: %w", err)
		}
		synced = x.finish()
		next.sealedConfig = synced.config
	}
	next.Sealed = entries[n-1].Cursor()
	next.Blocks++
	next.hard.Commit = max(next.hard.Commit, next.Sealed.Index)
	next.dropSealed(n)
	// One range costs a third less than a deletion for each entry (BenchmarkSave).
	b.removeRange(numbered(prefixEntry, entries[0].Index), numbered(prefixEntry, next.Sealed.Index+1))
	b.record(single(prefixView), fixed(next.bounds))
	b.record(single(prefixHard), fixed(next.hard))
	return l.write(b, false, func(s *state) { s.raft, s.synced = next, synced })
}

// compare compares a block that Raft committed with the one that a catch-up
// stored.
func (l *Ledger) compare(number uint64, leaf codec.Hash, entries []codec.Entry) error {
	stored, err := l.store.leaf(number)
	if err != nil || stored == leaf {
		return err
	}
	d := &DivergenceError{
		What: fmt.Sprintf("block %d", number), Index: entries[len(entries)-1].Index,
		Ours: stored.Short(), Theirs: leaf.Short(),
	}
	l.change(func(s *state) { s.diverged = d })
	return d
}

// horizonSteps is the number of times that the horizon moves while HorizonBlocks blocks are sealed. Each move reads
// from the database, which then sorts all deleted ranges in its memory again.
const horizonSteps = 16

// fullHorizon limits HorizonBlocks while the disk is full, because Prune deletes no block that Raft sees.
const fullHorizon = 16

// MoveHorizon hides old blocks from Raft, which then sees its newest HorizonBlocks sealed
// blocks, up to a sixteenth more, and the tail. It hides no index at or above floor
// (0: no such limit), and none above raft-applied. The blocks stay on disk. The
// write is not synced: a crash may bring back a longer view.
func (l *Ledger) MoveHorizon(floor codec.Index) error {
	if err := l.enter(); err != nil {
		return err
	}
	defer l.leave()
	l.raftMu.Lock()
	defer l.raftMu.Unlock()
	next, keep := l.state().raft, uint64(l.opts.HorizonBlocks)
	step := keep / horizonSteps
	if l.space.full.Load() {
		keep, step = min(keep, fullHorizon), 0
	}
	if !next.exists || next.Blocks <= keep || next.Blocks-l.movedAt < step {
		return nil
	}
	hidden, below := next.Blocks-keep, next.applied+1
	if floor != 0 {
		below = min(below, floor)
	}
	if below <= l.state().synced.base.Last.Index {
		return nil
	}
	if below <= next.Sealed.Index {
		number, _, err := l.store.blockOf(below) // the first block that does not end below
		if err != nil {
			return err
		}
		hidden = min(hidden, number)
	}
	if hidden <= l.state().synced.base.Blocks {
		return nil
	}
	end, err := l.store.end(&l.state().synced.base, hidden)
	if err != nil || end.Index <= next.Prev.Index {
		return err
	}
	next.Prev, l.movedAt = end, next.Blocks
	next.terms.raise(next.Prev)
	b := l.store.batch()
	b.record(single(prefixView), fixed(next.bounds))
	return l.write(b, false, func(s *state) { s.raft = next })
}
