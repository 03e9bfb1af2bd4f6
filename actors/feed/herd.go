package feed

import (
	"time"

	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
)

const (
	// leastBehind is the size of the log behind a checkpoint, in bytes, up to which it is used even if the state is smaller.
	leastBehind = 4 << 20

	markAhead = 400 * time.Millisecond // how far the first mark is ahead of a group that writes
	markMost  = 3 * time.Second        // limit of that time, which doubles after each mark that has failed
	markWait  = 2 * time.Second        // for a mark that this node does not reach, or misses
)

// herd gives all replicas that need the state one checkpoint. Replicas never choose marks, or each would ask for its own.
// Only the leader's herd decides.
type herd struct {
	parent *parent

	signing  bool
	signedBy codec.Index // of the configuration whose voters have signed the parent's checkpoint
	tried    codec.Index // a checkpoint without a mark that too few voters had
	markedAt time.Time
	until    time.Time     // when the present mark is given up
	ahead    time.Duration // of the last mark; 0: it has led to a checkpoint
	urgent   bool          // the voters do not know the mark yet
}

// claim returns the claim of a checkpoint.
func (h *herd) claim(c codec.Checkpoint) codec.Claim {
	return codec.Claim{Log: h.parent.Ledger.LogID(), Index: c.Index, Blocks: c.Pages, Root: c.Root}
}

// copyAt lets replay make a checkpoint at a mark, unless it is doing that.
func (h *herd) copyAt(mark codec.Index) {
	cfg := &h.parent.cfg
	if v, _ := cfg.Replay.View(); mark != 0 && v.Mark != mark {
		cfg.Replay.Send(replay.MarkWanted{At: mark})
	}
}

// usable reports whether this node has a checkpoint and the log behind it, and that log is no larger than the state.
func (h *herd) usable(c codec.Checkpoint) bool {
	p := h.parent
	begin, last := p.Ledger.Begin().Index, p.Ledger.Head().Last
	if !p.cfg.Provider.Holds(c) || c.Index < begin {
		return false
	}
	entry := p.Ledger.Size() / uint64(max(last-min(begin, last), 1))
	return uint64(last-min(c.Index, last))*entry <= uint64(max(p.cfg.State.Size(), leastBehind))
}

// tick gets a checkpoint signed while replicas want one.
func (h *herd) tick(now time.Time, v *raft.View) {
	p := h.parent
	if !v.Lead || h.signing {
		return
	}
	signed := p.checkpoint.Claim.Checkpoint()
	if !h.usable(signed) || h.signedBy != v.Config.Index {
		p.checkpoint = codec.Signed{}
	}
	if !p.shared.WantsState() || !p.checkpoint.IsZero() {
		p.mark = 0
		return
	}
	replayed, _ := p.cfg.Replay.View()
	switch own := p.cfg.Provider.Checkpoint(); {
	case h.usable(signed): // the voters may have changed
		h.sign(v, signed)
	case p.mark != 0 && replayed.Mark == p.mark && replayed.Applied >= p.mark:
		h.until = now.Add(markWait + now.Sub(h.markedAt)) // the others may need longer to hash their rows
	case p.mark != 0 && now.Before(h.until):
		if own.Index == p.mark {
			h.sign(v, own)
		}
	case own.Index != h.tried && h.usable(own):
		h.sign(v, own)
	default:
		h.ahead = min(max(2*h.ahead, markAhead), markMost)
		p.mark, h.markedAt, h.urgent = replayed.Applied+codec.Index(v.PerSec*h.ahead.Seconds()), now, true
		h.until = now.Add(markWait + h.ahead)
		h.copyAt(p.mark)
	}
}

func (h *herd) sign(v *raft.View, c codec.Checkpoint) {
	p := h.parent
	h.signing = true
	p.signer.collect(v, h.claim(c), func(signed codec.Signed, ok bool) {
		if h.signing, h.tried = false, c.Index; ok {
			p.checkpoint, p.mark, h.signedBy, h.tried, h.ahead = signed, 0, v.Config.Index, 0, 0
			p.Logger.Info("the voters have signed a checkpoint for replicas", "index", uint64(c.Index))
			p.answerDue()
		}
	})
}
