package actors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

const (
	compareEvery = 100 * time.Millisecond // interval of the questions until all have a checkpoint
	compareTries = 5
	compareRetry = time.Second
	compareAhead = time.Second           // how far the common index is ahead of a group that writes
	leafChunk    = 64 * codec.ProofGroup // leaves that are compared at once
)

// ErrAlone says that there is no other member to compare with.
var ErrAlone = errors.New("no other member is connected")

// pageSource has a checkpoint: this node or a peer.
type pageSource interface {
	offer(ctx context.Context, mark codec.Index) (codec.AvailabilityReply, error)
	leaves(ctx context.Context, of codec.Checkpoint, from, to uint64) ([]codec.Hash, error)
	page(ctx context.Context, of codec.Checkpoint, number uint64) ([]byte, error)
}

// compare is one attempt of Group.Compare.
func compare(ctx context.Context, g *Group) (out status.Comparison, err error) {
	if !g.running() {
		return out, ErrClosed
	}
	if g.replicas.is() {
		return out, &RefusedError{Reason: "a replica compares no states: ask a server"}
	}
	all := map[codec.PeerID]pageSource{g.cfg.Self: ownPages{g}}
	var conns []Conn
	defer func() {
		for _, c := range conns {
			c.Close()
		}
	}()
	for _, m := range g.view().Config.Members {
		if m.Peer == g.cfg.Self {
			continue
		}
		if r, err := openPeerPages(ctx, g, m.Peer); err == nil {
			conns = append(conns, r.conn)
			all[m.Peer] = r
		} else {
			out.Missing = append(out.Missing, m.Peer)
		}
	}
	if len(all) < 2 {
		return out, ErrAlone
	}
	found, err := commonCheckpoints(ctx, all)
	if err != nil {
		return out, err
	}
	out.Time, out.Members = g.cfg.Scheduler.Now(), slices.Sorted(maps.Keys(found))
	right, by := mostCommon(found)
	out.Tied = 2*by <= len(found)
	out.Index = found[right].Index
	for _, p := range out.Members {
		if found[p] == found[right] {
			continue
		}
		row, err := firstDifference(ctx, all[right], all[p], found[right], found[p])
		if err != nil {
			return out, fmt.Errorf("find the row in which %s differs: %w", p, err)
		}
		out.Differences = append(out.Differences, status.Difference{Peer: p, Row: row})
	}
	return out, nil
}

// mostCommon returns a member whose state most members have, and how many have it.
func mostCommon(found map[codec.PeerID]codec.Checkpoint) (best codec.PeerID, most int) {
	for _, p := range slices.Sorted(maps.Keys(found)) {
		n := 0
		for _, c := range found {
			if c == found[p] {
				n++
			}
		}
		if n > most {
			best, most = p, n
		}
	}
	return best, most
}

// commonCheckpoints waits until all have a checkpoint at one index, which is not older than the call.
func commonCheckpoints(ctx context.Context, all map[codec.PeerID]pageSource) (map[codec.PeerID]codec.Checkpoint, error) {
	var mark, seen codec.Index
	var seenAt time.Time
	for {
		found, newest, possible := map[codec.PeerID]codec.Checkpoint{}, codec.Index(0), mark != 0
		for _, p := range slices.Sorted(maps.Keys(all)) {
			r, err := all[p].offer(ctx, mark)
			if err != nil {
				return nil, fmt.Errorf("ask %s for its state: %w", p, err)
			}
			newest = max(newest, r.Applied)
			if r.Checkpoint.Index == mark && mark != 0 {
				found[p] = r.Checkpoint
			} else if r.Applied > mark && r.Mark != mark {
				possible = false
			}
		}
		if len(found) == len(all) {
			return found, nil
		}
		now := time.Now()
		if !possible || newest < mark && now.Sub(seenAt) > 2*compareAhead { // the group writes less than before
			ahead := codec.Index(0)
			if !seenAt.IsZero() {
				ahead = coordinator.Growth(seen, newest, now.Sub(seenAt), compareAhead)
			}
			mark, seen, seenAt = newest+ahead, newest, now
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("the members did not get to one index: %w", ctx.Err())
		case <-time.After(compareEvery):
		}
	}
}

// firstDifference returns the first key whose rows differ.
func firstDifference(ctx context.Context, a, b pageSource, ofA, ofB codec.Checkpoint) (key string, err error) {
	pages := min(ofA.Pages, ofB.Pages)
	number := pages
	for from := uint64(0); from < pages && number == pages; from += leafChunk {
		to := min(from+leafChunk, pages)
		left, err := a.leaves(ctx, ofA, from, to)
		if err != nil {
			return "", err
		}
		right, err := b.leaves(ctx, ofB, from, to)
		if err != nil {
			return "", err
		}
		for i := range min(len(left), len(right)) {
			if left[i] != right[i] {
				number = from + uint64(i)
				break
			}
		}
	}
	var rows [2][]pageRow
	for i, side := range []struct {
		pageSource
		of codec.Checkpoint
	}{{a, ofA}, {b, ofB}} {
		if number >= side.of.Pages {
			continue
		}
		page, err := side.page(ctx, side.of, number)
		if err != nil {
			return "", err
		}
		if err := state.EachRow(page, func(key, value []byte) error {
			rows[i] = append(rows[i], pageRow{string(key), string(value)})
			return nil
		}); err != nil {
			return "", err
		}
	}
	for i := range max(len(rows[0]), len(rows[1])) {
		switch {
		case i >= len(rows[0]):
			return rows[1][i].key, nil
		case i >= len(rows[1]):
			return rows[0][i].key, nil
		case rows[0][i] != rows[1][i]:
			return min(rows[0][i].key, rows[1][i].key), nil
		}
	}
	return "", errors.New("the pages are equal after all")
}

type pageRow struct{ key, value string }

// ownPages is this node's provider.
type ownPages struct{ g *Group }

func (o ownPages) offer(_ context.Context, mark codec.Index) (codec.AvailabilityReply, error) {
	return o.g.handler.offer(codec.AvailabilityRequest{Mark: mark}), nil
}

func (o ownPages) leaves(ctx context.Context, of codec.Checkpoint, from, to uint64) ([]codec.Hash, error) {
	return awaitResult(ctx, o.g, func(done func([]codec.Hash, error)) {
		o.g.send(&o.g.provider.Address, provider.ReadLeaves{Of: of, From: from, To: to, Done: done})
	})
}

func (o ownPages) page(ctx context.Context, of codec.Checkpoint, number uint64) ([]byte, error) {
	return awaitResult(ctx, o.g, func(done func([]byte, error)) {
		o.g.send(&o.g.provider.Address, provider.ReadPage{Of: of, Number: number, Done: done})
	})
}

// peerPages is the provider of a peer.
type peerPages struct {
	g      *Group
	conn   Conn
	frames chan Frame
	ended  chan error
	number uint64 // of the last question or lease
}

// openPeerPages opens a sync stream to a peer.
func openPeerPages(ctx context.Context, g *Group, peer codec.PeerID) (*peerPages, error) {
	conn, err := awaitResult(ctx, g, func(done func(Conn, error)) { g.network.OpenSync(peer, actor.RequestTimeout, done) })
	if err != nil {
		return nil, err
	}
	p := &peerPages{g: g, conn: conn, frames: make(chan Frame, stream.MaxUnhandled), ended: make(chan error, 1)}
	p.conn.Start(0, stream.FetchFrames, func(f Frame) { p.frames <- f }, func(err error) { p.ended <- err })
	return p, nil
}

// next passes the next frames to take, until it returns true.
func (p *peerPages) next(ctx context.Context, take func(Frame) (bool, error)) error {
	for {
		select {
		case f := <-p.frames:
			done, err := take(f)
			f.Done()
			if done || err != nil {
				return err
			}
		case err := <-p.ended:
			return fmt.Errorf("the stream ended: %w", err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (p *peerPages) offer(ctx context.Context, mark codec.Index) (r codec.AvailabilityReply, err error) {
	p.number++
	q := &codec.AvailabilityRequest{Group: p.g.cfg.Group, Log: p.g.cfg.Ledger.LogID(), Nonce: p.number, Requester: p.g.cfg.Self, Mark: mark}
	if err := p.conn.Send(q, nil); err != nil {
		return r, err
	}
	err = p.next(ctx, func(f Frame) (bool, error) {
		if f.Kind != codec.TypeAvailabilityReply {
			return false, nil
		}
		r = codec.AvailabilityReply{}
		err := codec.Decode(f.Body, &r)
		return r.Nonce == p.number, err
	})
	return r, err
}

// fetch opens a lease, and passes its frames to take until the lease ends.
func (p *peerPages) fetch(ctx context.Context, m codec.Fetch, take func(Frame) error) error {
	p.number++
	m.Lease = p.number
	if err := p.conn.Send(&m, nil); err != nil {
		return err
	}
	return p.next(ctx, func(f Frame) (bool, error) {
		if f.Kind != codec.TypeEnd {
			return false, take(f)
		}
		var end codec.End
		if err := codec.Decode(f.Body, &end); err != nil {
			return false, err
		}
		if end.Lease == m.Lease && end.Reason != codec.EndDone {
			return true, fmt.Errorf("the peer does not send its pages: %v", end.Reason)
		}
		return end.Lease == m.Lease, nil
	})
}

func (p *peerPages) leaves(ctx context.Context, of codec.Checkpoint, from, to uint64) (out []codec.Hash, err error) {
	m := codec.Fetch{Tree: of.Pages, Leaves: true, Ranges: []codec.WantRange{{From: from, To: to}}, Checkpoint: of.Index}
	err = p.fetch(ctx, m, func(f Frame) error {
		var m codec.Leaves
		if f.Kind != codec.TypeLeaves {
			return nil
		}
		err := codec.Decode(f.Body, &m)
		if out = append(out, m.Leaves...); uint64(len(out)) > to-from+codec.ProofGroup {
			return errors.New("the peer sent more leaves than were asked for")
		}
		return err
	})
	return out, err
}

func (p *peerPages) page(ctx context.Context, of codec.Checkpoint, number uint64) (page []byte, err error) {
	m := codec.Fetch{Ranges: []codec.WantRange{{From: number, To: number + 1}}, Checkpoint: of.Index}
	err = p.fetch(ctx, m, func(f Frame) error {
		if f.Kind != codec.TypeBlocks {
			return nil
		}
		b, err := codec.DecodeBlocks(f.Body)
		page = slices.Clone(b.Data)
		return err
	})
	return page, err
}
