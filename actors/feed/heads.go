package feed

import (
	"context"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
)

const (
	// keptHeads is the number of heads that a parent keeps. A child that is behind gets the newest one whose entries fit into an answer.
	keptHeads = 256
	// saveRetry is the wait for entries that replay has applied, and whose commit the ledger does not know yet.
	saveRetry = 2 * time.Millisecond
)

// head is a signed head, with the time at which the leader proposed it.
type head struct {
	codec.Signed
	at time.Time
}

// portion is what a child at some index gets.
type portion struct {
	head
	entries []byte
}

// heads has the newest heads that this node has applied. A parent serves nothing else, so it knows each revocation in what it serves.
type heads struct {
	env     *actor.Env
	replay  *replay.Actor
	changed func()
	counts  func(codec.Signed) bool // by the present voters, which are all that a new replica knows

	list     []head                  // with rising indexes
	portions map[codec.Index]portion // by the child's index, for the present list
	newest   head                    // that has arrived
	awaited  bool                    // this node has not applied an earlier one yet
}

// last returns the newest head that can be served. It is zero if there is none.
func (h *heads) last() head {
	if len(h.list) == 0 {
		return head{}
	}
	return h.list[len(h.list)-1]
}

// arrived takes a head, which is served when this node has applied it.
func (h *heads) arrived(next head) {
	if !next.Claim.After(h.newest.Claim) {
		return
	}
	if h.newest = next; !h.awaited {
		h.await(next)
	}
}

func (h *heads) await(next head) {
	h.awaited = true
	h.whenApplied(context.Background(), next.Claim.Index, func() {
		if next.Claim.Index == h.last().Claim.Index {
			h.list = h.list[:len(h.list)-1]
		}
		h.list = append(h.list[max(0, len(h.list)-keptHeads+1):], next)
		h.portions, h.awaited = nil, false
		if h.changed(); h.newest.Claim != next.Claim {
			h.await(h.newest)
		}
	})
}

// whenApplied lets the actor call f when the rows and the committed log have an entry, unless ctx ends first.
func (h *heads) whenApplied(ctx context.Context, at codec.Index, f func()) {
	var check func()
	check = func() {
		switch l := h.env.Ledger; {
		case ctx.Err() != nil:
		case max(l.HardState().Commit, l.Whole()) < at:
			h.env.After(saveRetry, check)
		default:
			f()
		}
	}
	if v, _ := h.replay.View(); v.Applied >= at {
		check()
		return
	}
	h.replay.Send(replay.Wait{Ctx: ctx, At: at, Done: func() { h.env.Post(check) }})
}

// after returns the newest head whose entries behind an index fit into an answer. If there is none, it returns the last head
// without entries. Children at one index share the result.
func (h *heads) after(index codec.Index) portion {
	x, known := h.portions[index]
	if known {
		return x
	}
	x = portion{head: h.last()}
	to := h.upTo(index + codec.MaxFeedEntries).Claim.Index
	if to <= index {
		return x
	}
	if entries, err := h.env.Ledger.Read(index+1, to, codec.MaxFeedBytes); err == nil { // otherwise they were pruned
		if fits := h.upTo(index + codec.Index(len(entries))); fits.Claim.Index > index && (fits.Claim == x.Claim || h.counts(fits.Signed)) {
			x = portion{fits, codec.AppendEntries(nil, entries[:fits.Claim.Index-index])}
		}
	}
	if h.portions == nil || len(h.portions) >= 16 {
		h.portions = map[codec.Index]portion{}
	}
	h.portions[index] = x
	return x
}

// upTo returns the newest head that is not behind an index. It is zero if there is none.
func (h *heads) upTo(index codec.Index) head {
	for _, x := range slices.Backward(h.list) {
		if x.Claim.Index <= index {
			return x
		}
	}
	return head{}
}
