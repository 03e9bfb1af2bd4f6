package replica

import (
	"errors"
	"math"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// Log is what a Prover needs of a ledger.
type Log interface {
	Head() codec.Head
	Base(blocks uint64) (codec.Base, error)
	Read(from, to codec.Index, maxBytes int) ([]codec.Entry, error)
}

// ErrDiffers says that entries do not lead to a head.
var ErrDiffers = errors.New("the entries do not match the signed head")

// Prover computes the heads of a committed log. One goroutine at a time may use it.
type Prover struct {
	log  Log
	tree *codec.Tree // over the blocks that the last call began with; nil: there was none
	end  codec.Index // of these blocks
}

// NewProver returns the Prover of a log.
func NewProver(log Log) *Prover { return &Prover{log: log} }

// Head returns the index and the hashes of a head for the committed entries up to commit, or up to the last block if that
// ends later.
func (p *Prover) Head(commit codec.Index) (codec.Claim, error) {
	head := p.log.Head()
	return p.hash(head.Blocks, max(commit, head.Last), nil)
}

// Check returns nil if the log up to last, followed by more entries, is the one of a head. Otherwise the error is ErrDiffers,
// or that of the log. All entries up to last must be committed.
func (p *Prover) Check(head codec.Claim, last codec.Index, more []codec.Entry) error {
	if head.Index != last+codec.Index(len(more)) {
		return ErrDiffers
	}
	got, err := p.hash(min(head.Blocks, p.log.Head().Blocks), last, more)
	if err == nil && (got.Blocks != head.Blocks || got.Root != head.Root || got.Open != head.Open) {
		return ErrDiffers
	}
	return err
}

// hash hashes what follows the first blocks: the log up to last, and more entries.
func (p *Prover) hash(blocks uint64, last codec.Index, more []codec.Entry) (head codec.Claim, err error) {
	if err := p.begin(blocks); err != nil {
		return head, err
	}
	var entries []codec.Entry
	if last < p.end {
		return head, ErrDiffers
	} else if last > p.end {
		if entries, err = p.log.Read(p.end+1, last, math.MaxInt32); err != nil {
			return head, err
		}
	}
	entries = append(slices.Clip(entries), more...)
	tree, open := p.tree.Clone(), 0
	var fill codec.BlockFill
	var block []byte
	for i := range entries {
		if !fill.Add(len(entries[i].Data)) {
			continue
		}
		if block, err = codec.AppendBlock(block[:0], entries[open:i+1]); err != nil {
			return head, ErrDiffers
		}
		tree.Append(codec.Leaf(block), nil)
		open = i + 1
	}
	return codec.Claim{Index: p.end + codec.Index(len(entries)), Blocks: tree.Size(), Root: tree.Root(), Open: codec.HashEntries(entries[open:])}, nil
}

// begin loads the tree over the first blocks.
func (p *Prover) begin(blocks uint64) error {
	if p.tree != nil && p.tree.Size() == blocks {
		return nil
	}
	base, err := p.log.Base(blocks)
	if err == nil {
		p.tree, err = base.Tree(nil)
		p.end = base.Last.Index
	}
	return err
}
