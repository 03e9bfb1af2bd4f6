package names

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

const (
	askPause     = 5 * time.Second // between two questions
	refreshEvery = time.Hour       // between two questions for the same names
	savePause    = 5 * time.Second // between two writes of a book. It grows by saveShare for each name
	saveShare    = 2 * time.Millisecond
	gatherWait   = 1500 * time.Millisecond // for one answer to Gather
)

// Network asks peers for names. It is implemented by *p2p.Group.
type Network interface {
	AskNames(ctx context.Context, to codec.PeerID, others []codec.PeerID) (own string, names []string, err error)
}

// Keeper looks after a book. A node learns most names with its bonds. For the other members, the keeper asks the leader,
// or on a replica the parent. It also saves the book, and keeps it small.
type Keeper struct {
	book   *Book
	net    Network
	others func() ([]codec.PeerID, error)
	log    *slog.Logger

	news    chan *status.Status // the newest one
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Only the goroutine uses these.
	source      codec.PeerID          // that has answered last
	asked       map[codec.PeerID]bool // the members for which it was asked
	askedAt     time.Time
	refreshedAt time.Time // when it was first asked
	savedAt     time.Time
	failed      bool // the last write
	limit       int  // the size at which the book is trimmed
}

// Start starts a keeper. others returns the nodes besides the members whose names are needed. Call Stop when it is no longer needed.
func Start(book *Book, net Network, others func() ([]codec.PeerID, error), log *slog.Logger) *Keeper {
	ctx, cancel := context.WithCancel(context.Background())
	k := &Keeper{book: book, net: net, others: others, log: log, news: make(chan *status.Status, 1), cancel: cancel, limit: spareNames}
	k.running.Go(func() {
		for {
			select {
			case s := <-k.news:
				k.step(ctx, s, time.Now())
			case <-ctx.Done():
				return
			}
		}
	})
	return k
}

// See gives the keeper the newest status, and returns at once. One goroutine calls it every few seconds.
func (k *Keeper) See(s *status.Status) {
	select {
	case <-k.news:
	default:
	}
	k.news <- s
}

// Stop ends the keeper, and saves the book.
func (k *Keeper) Stop() {
	k.cancel()
	k.running.Wait()
	k.save()
}

func (k *Keeper) step(ctx context.Context, s *status.Status, now time.Time) {
	for _, m := range s.Members {
		k.book.Keep(m.Peer, "")
	}
	if now.Sub(k.askedAt) >= askPause {
		k.ask(ctx, s, now)
	}
	if k.book.size() > k.limit && s.Phase == status.PhaseOnline {
		k.trim(s)
	}
	if now.Sub(k.savedAt) >= savePause+time.Duration(k.book.size())*saveShare && k.save() {
		k.savedAt = now
	}
}

// ask asks for the names of the members that cannot tell them to this node.
func (k *Keeper) ask(ctx context.Context, s *status.Status, now time.Time) {
	source := s.Leader
	if s.Replica != nil {
		source = s.Replica.Parent
	}
	if source == "" || source == s.Peer || s.Phase != status.PhaseOnline {
		return
	}
	if source != k.source || now.Sub(k.refreshedAt) >= refreshEvery {
		k.source, k.refreshedAt, k.asked = source, now, map[codec.PeerID]bool{}
	}
	var wanted []codec.PeerID
	for _, m := range s.Members {
		// This node may know a newer name of an absent member than the source.
		if !m.Self && !m.Connected && !k.asked[m.Peer] && (m.Distant || k.book.Has(m.Peer, "")) {
			wanted = append(wanted, m.Peer)
		}
	}
	if len(wanted) == 0 && (s.Replica == nil || k.asked[source]) {
		return
	}
	k.askedAt = now
	own, names, err := k.net.AskNames(ctx, source, wanted)
	if err != nil {
		k.log.Debug("no names", "peer", source, "err", err)
		return
	}
	k.asked[source] = true
	k.book.Keep(source, own)
	for i, peer := range wanted {
		k.asked[peer] = true
		k.book.Keep(peer, names[i])
	}
}

func (k *Keeper) trim(s *status.Status) {
	others, err := k.others()
	if err != nil {
		return // the next status comes soon
	}
	needed := map[codec.PeerID]bool{k.source: true}
	for _, peer := range others {
		needed[peer] = true
	}
	for _, m := range s.Members {
		needed[m.Peer] = true
	}
	k.book.trim(needed)
	k.limit = 2*k.book.size() + spareNames
}

// save saves the book, and reports whether that was due.
func (k *Keeper) save() bool {
	due, err := k.book.save()
	if err != nil && !k.failed {
		k.log.Warn("the names of absent nodes will be missing after a restart", "err", err)
	}
	k.failed = err != nil
	return due
}

// Gather asks servers for those names of nodes that a book lacks, and keeps them. It passes over a server that does not answer.
func Gather(ctx context.Context, book *Book, net Network, servers, nodes []codec.PeerID) {
	for _, server := range servers {
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(p codec.PeerID) bool { return !book.Has(p, "") })
		for part := range slices.Chunk(nodes, codec.MaxNames) {
			ask, cancel := context.WithTimeout(ctx, gatherWait)
			_, names, err := net.AskNames(ask, server, part)
			cancel()
			if err != nil {
				break
			}
			for i, peer := range part {
				book.Keep(peer, names[i])
			}
		}
	}
}
