package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/p2p"
)

// pipelineEnd has what both ends of the bare pipeline have: a host and a ledger.
type pipelineEnd struct {
	raw    raw
	member *groupdir.Member
}

func (e *pipelineEnd) close() error {
	err := e.raw.close()
	if e.member != nil {
		err = errors.Join(err, e.member.Close())
	}
	return err
}

// giver is the provider of the bare pipeline. It sends all blocks over one stream. The
// leaves of each proof group, with their proof, precede its blocks.
type giver struct {
	pipelineEnd
	log *slog.Logger
}

func newGiver(log *slog.Logger) stage.Part {
	g := &giver{log: log}
	return stage.Part{Verbs: map[string]stage.Verb{"serve": stage.On(g.serve), "cpu": stage.On(cpuSeconds)}, Close: g.close}
}

// giverArgs says which log to send.
type giverArgs struct {
	Place place
	Spec  logSpec
}

// serve generates the log in a separate ledger, and sends it on each stream that is opened.
func (g *giver) serve(_ context.Context, args giverArgs) (addr string, err error) {
	if g.member, err = args.Place.open("giver"); err != nil {
		return "", err
	}
	if _, err := writeLog(args.Spec, g.member.Ledger.Release); err != nil {
		return "", err
	}
	return g.raw.listen(func(s p2p.Stream) {
		if err := g.give(s); err != nil {
			g.log.Error("bare pipeline: giving stopped", "err", err)
			_ = s.Reset()
		}
	})
}

func (g *giver) give(s p2p.Stream) error {
	var out []byte
	n := g.member.Ledger.Head().Blocks
	for first := uint64(0); first < n; first += codec.ProofGroup {
		var err error
		if out, err = g.appendGroup(out[:0], first, n); err != nil {
			return err
		}
		if _, err := s.Write(out); err != nil {
			return err
		}
	}
	return nil
}

// appendGroup appends the group that begins with block first. The log has n blocks.
func (g *giver) appendGroup(dst []byte, first, n uint64) ([]byte, error) {
	end := min(first+codec.ProofGroup, n)
	leaves, err1 := g.member.Ledger.Leaves(first, end)
	left, err2 := g.member.Ledger.Range(0, first)
	right, err3 := g.member.Ledger.Range(end, n)
	if err := errors.Join(err1, err2, err3); err != nil {
		return dst, err
	}
	dst, err := codec.AppendFrame(dst, &codec.Leaves{
		Lease: 1, Group: first / codec.ProofGroup, Tree: n, Leaves: leaves, Left: left, Right: right,
	})
	if err != nil {
		return dst, err
	}
	var buf []byte
	for b := first; b < end; b++ {
		data, err := g.member.Ledger.Encoded(b, &buf)
		if err != nil {
			return dst, fmt.Errorf("block %d: %w", b, err)
		}
		head := codec.AppendBlocksHead(nil, 1, b, false, len(data))
		dst = codec.AppendFrameHead(dst, codec.TypeBlocks, len(head)+len(data))
		dst = append(append(dst, head...), data...)
	}
	return dst, nil
}
