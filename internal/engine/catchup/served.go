package catchup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// maxServedRanges bounds a lease's list, which a peer can extend.
const maxServedRanges = 4096

// Served is a provider's side of a lease: the blocks that it has yet to send, in
// order.
type Served struct {
	Number     uint64
	Open       bool
	Tree       uint64 // size of the tree to prove against; 0: nothing is proved
	LeavesOnly bool
	Zstd       bool        // compress the blocks
	Checkpoint codec.Index // serve pages of the checkpoint at this index instead of blocks; 0: blocks
	Outlines   bool        // a page may be outlined
	Seq        uint64      // of the last Extend or Trim
	Sent       uint64      // how many blocks were sent
	Last       uint64      // the last block that was sent

	first   []codec.WantRange // sent before the list; a Trim does not count or cut them
	ranges  []codec.WantRange // the rest of the list
	place   uint64            // blocks of the list that were sent
	trimmed bool
	done    bool // it has ended with EndDone
}

// Serve opens the lease that a Fetch requests.
func Serve(m codec.Fetch) Served {
	return Served{
		Number: m.Lease, Open: true, Tree: m.Tree, LeavesOnly: m.Leaves, Zstd: m.Zstd, Checkpoint: m.Checkpoint,
		Outlines: m.Outlines && m.Checkpoint != 0, ranges: slices.Clone(m.Ranges),
	}
}

// Is reports whether the lease is open and has this number.
func (l *Served) Is(number uint64) bool { return l.Open && l.Number == number }

// End closes the lease.
func (l *Served) End(reason codec.EndReason) { l.Open, l.done = false, reason == codec.EndDone }

// Reopens reports whether an Extend continues the lease, whose End it has crossed.
func (l *Served) Reopens(m codec.Extend) bool { return m.Reopen && l.done && l.Number == m.Lease }

// ErrSeq reports an Extend or Trim that does not follow the last one.
var ErrSeq = errors.New("sequence numbers of Extend and Trim have a gap")

func (l *Served) step(seq uint64) error {
	if seq != l.Seq+1 {
		return fmt.Errorf("%w: %d follows %d", ErrSeq, seq, l.Seq)
	}
	l.Seq = seq
	return nil
}

// Extend appends ranges to the list, or with First to the blocks before it.
func (l *Served) Extend(m codec.Extend) error {
	if err := l.step(m.Seq); err != nil {
		return err
	}
	if len(l.first)+len(l.ranges)+len(m.Ranges) > maxServedRanges {
		return fmt.Errorf("the lease has more than %d ranges", maxServedRanges)
	}
	if m.First {
		l.first = append(l.first, m.Ranges...)
	} else {
		l.ranges = append(l.ranges, m.Ranges...)
	}
	l.Open, l.done, l.Zstd = true, false, m.Zstd
	return nil
}

// Trim removes the list from a place on. Blocks that were sent already are not
// affected.
func (l *Served) Trim(m codec.Trim) error {
	if err := l.step(m.Seq); err != nil {
		return err
	}
	l.trimmed = true
	left := m.Place - min(m.Place, l.place)
	for i, r := range l.ranges {
		if (r.To - r.From) >= left {
			l.ranges[i].To = r.From + left
			l.ranges = l.ranges[:i+1]
			if left == 0 {
				l.ranges = l.ranges[:i]
			}
			return nil
		}
		left -= (r.To - r.From)
	}
	return nil
}

// Next returns the block to send, and whether the peer has its proved leaf already.
func (l *Served) Next() (number uint64, proved, ok bool) {
	list := *l.current()
	if len(list) == 0 {
		return 0, false, false
	}
	return list[0].From, list[0].Proved, true
}

// current returns the ranges from which blocks are sent now.
func (l *Served) current() *[]codec.WantRange {
	if len(l.first) > 0 {
		return &l.first
	}
	return &l.ranges
}

// Advance records that block number was sent.
func (l *Served) Advance(number uint64) {
	l.Sent++
	l.Last = number
	l.move(1)
}

// Pass skips the rest of the current proof group, whose leaves were sent. If the
// peer has the proved leaves already, it skips the current range.
func (l *Served) Pass(proved bool) {
	r := (*l.current())[0]
	from, to := r.From, r.To
	if !proved {
		to = min(to, from-from%codec.ProofGroup+codec.ProofGroup)
	}
	l.move(to - from)
}

// move skips n blocks of the current range.
func (l *Served) move(n uint64) {
	list := l.current()
	if list == &l.ranges {
		l.place += n
	}
	r := &(*list)[0]
	if r.From += n; r.From == r.To {
		*list = (*list)[1:]
	}
}

// Done returns the reason for which a lease ends when all its blocks were sent.
func (l *Served) Done() codec.EndReason {
	if l.trimmed {
		return codec.EndTrimmed
	}
	return codec.EndDone
}
