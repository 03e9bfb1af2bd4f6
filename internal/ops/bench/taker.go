package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/p2p"
)

// taker is the receiver of the bare pipeline: a catch-up without actors, plan, several
// peers, Raft and client sessions.
type taker struct {
	pipelineEnd
	head codec.Head // the agreed head
}

func newTaker(*slog.Logger) stage.Part {
	t := &taker{}
	return stage.Part{Verbs: map[string]stage.Verb{"take": stage.On(t.take)}, Close: t.close}
}

// takeArgs says which log to fetch.
type takeArgs struct {
	Place   place
	Addr    string
	Head    codec.Head
	Profile string
}

// take fetches the log and measures like the joiner. The time includes the connection
// and the creation of the ledger.
func (t *taker) take(ctx context.Context, args takeArgs) (run, error) {
	t.head = args.Head
	if _, err := t.raw.listen(nil); err != nil {
		return run{}, err
	}
	return measure(args.Profile, func() (err error) {
		if t.member, err = args.Place.open("taker"); err != nil {
			return err
		}
		var rows state.Store
		if args.Place == "" {
			rows = state.NewMemory()
		}
		if err := t.member.OpenRows(rows); err != nil {
			return err
		}
		s, err := t.raw.host.Open(ctx, args.Addr)
		if err != nil {
			return err
		}
		defer s.Close() //nolint:errcheck // everything was read, or the stream was reset
		return t.run(ctx, s)
	})
}

// readAhead is how many groups of blocks may wait between two steps.
const readAhead = 4

// startStep starts a step of the pipeline. do calls pass with each result for the next step.
func startStep[T any](ctx context.Context, all *errgroup.Group, do func(pass func(T) error) error) <-chan T {
	out := make(chan T, readAhead)
	all.Go(func() error {
		defer close(out)
		return do(func(v T) error {
			select {
			case out <- v:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	})
	return out
}

// run reads, verifies and decodes, stores, and applies the blocks. Each step has its own
// goroutine.
func (t *taker) run(ctx context.Context, s p2p.Stream) error {
	all, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	read := startStep(ctx, all, func(pass func([]ledger.Block) error) error { return t.read(s, pass) })
	decoded := startStep(ctx, all, func(pass func([]ledger.Block) error) error {
		for blocks := range read {
			for i, b := range blocks {
				if codec.Leaf(b.Data) != b.Leaf {
					return errors.New("a block is not its leaf")
				}
				var err error
				if blocks[i], err = ledger.DecodeBlock(b.Data, b.Leaf); err != nil {
					return err
				}
			}
			if err := pass(blocks); err != nil {
				return err
			}
		}
		return nil
	})
	stored := startStep(ctx, all, func(pass func([]ledger.Block) error) error { return t.store(decoded, pass) })
	all.Go(func() error {
		for blocks := range stored {
			for _, b := range blocks {
				if err := t.member.State.Apply(time.Now(), b.Entries, nil); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return all.Wait()
}

// read passes on the blocks of each proof group with their proved leaves.
func (t *taker) read(s p2p.Stream, pass func([]ledger.Block) error) error {
	r := bufio.NewReaderSize(s, 64<<10)
	for first := uint64(0); first < t.head.Blocks; first += codec.ProofGroup {
		_, frame, err := codec.ReadFrame(r, nil, codec.TypeLeaves)
		if err != nil {
			return fmt.Errorf("read the leaves of block %d: %w", first, err)
		}
		var m codec.Leaves
		if err := codec.Decode(frame, &m); err != nil {
			return err
		}
		root, err := codec.ProvedRoot(t.head.Blocks, first, m.Left, m.Leaves, m.Right)
		if err != nil || root != t.head.Root {
			return fmt.Errorf("the leaves of block %d do not prove the agreed root", first)
		}
		blocks := make([]ledger.Block, len(m.Leaves))
		for i, leaf := range m.Leaves {
			_, frame, err := codec.ReadFrame(r, nil, codec.TypeBlocks)
			if err != nil {
				return fmt.Errorf("read block %d: %w", first+uint64(i), err)
			}
			b, err := codec.DecodeBlocks(frame)
			if err != nil {
				return err
			}
			blocks[i] = ledger.Block{Data: b.Data, Leaf: leaf}
		}
		if err := pass(blocks); err != nil {
			return err
		}
	}
	return nil
}

// store makes blocks durable, several groups in one write.
func (t *taker) store(from <-chan []ledger.Block, pass func([]ledger.Block) error) error {
	var held []ledger.Block
	bytes, next := 0, uint64(0)
	for next < t.head.Blocks {
		blocks, ok := <-from
		if !ok {
			return nil // the step before has failed
		}
		held = append(held, blocks...)
		for _, b := range blocks {
			bytes += len(b.Data)
		}
		end := next + uint64(len(held))
		if bytes < ledgerStep && end < t.head.Blocks {
			continue
		}
		if err := t.member.Ledger.ReleaseBlocks(next, held); err != nil {
			return err
		}
		if err := pass(held); err != nil {
			return err
		}
		held, bytes, next = nil, 0, end
	}
	return nil
}
