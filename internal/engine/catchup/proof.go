package catchup

import (
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// proofs holds the agreed roots of a session and the leaves that were proved
// against one of them, until their blocks arrive. So a block that is requested from
// a second peer needs no second proof.
type proofs struct {
	roots  []codec.SizedRoot       // agreed, ascending; the last is the session's target
	groups map[uint64][]codec.Hash // proved leaves, by proof group
	known  blockSet                // blocks with a leaf in groups
}

// maxRoots is how many agreed roots are kept. A peer proves its blocks against the
// largest one that its own log reaches.
const maxRoots = 8

// ProofError reports leaves that do not lead to the agreed root, or a block that
// does not match its leaf.
type ProofError struct {
	Block uint64 // if the leaves are wrong: the first block of their group
	Tree  uint64
	Why   string
}

func (e *ProofError) Error() string {
	return fmt.Sprintf("block %d does not prove in a tree of %d blocks: %s", e.Block, e.Tree, e.Why)
}

// agree adds an agreed root. It reports whether the size is new.
func (q *proofs) agree(r codec.SizedRoot) bool {
	i, found := slices.BinarySearchFunc(q.roots, r.Blocks, func(x codec.SizedRoot, n uint64) int {
		switch {
		case x.Blocks < n:
			return -1
		case x.Blocks > n:
			return 1
		}
		return 0
	})
	if found {
		return false
	}
	q.roots = slices.Insert(q.roots, i, r)
	if len(q.roots) > maxRoots {
		q.roots = slices.Delete(q.roots, 0, 1)
	}
	return true
}

// rootFor returns the largest agreed root that a log of head blocks can prove.
func (q *proofs) rootFor(head uint64) (best codec.SizedRoot) {
	for _, r := range q.roots {
		if r.Blocks <= head {
			best = r
		}
	}
	return best
}

// leaf returns the proved leaf of block n.
func (q *proofs) leaf(n uint64) (codec.Hash, bool) {
	leaves := q.groups[n/codec.ProofGroup]
	i := n % codec.ProofGroup
	if i >= uint64(len(leaves)) {
		return codec.Hash{}, false
	}
	return leaves[i], true
}

// add stores a group's proved leaves, unless it has more of them already.
func (q *proofs) add(group uint64, leaves []codec.Hash) {
	if len(leaves) <= len(q.groups[group]) {
		return
	}
	if q.groups == nil {
		q.groups = map[uint64][]codec.Hash{}
	}
	q.groups[group] = leaves
	from := group * codec.ProofGroup
	q.known.add(from, from+uint64(len(leaves)))
}

// forget drops the groups that end at or below block n.
func (q *proofs) forget(n uint64) {
	for len(q.known.ranges) > 0 {
		group := q.known.ranges[0].From / codec.ProofGroup
		end := (group + 1) * codec.ProofGroup
		if end > n {
			return
		}
		delete(q.groups, group)
		q.known.remove(group*codec.ProofGroup, end)
	}
}

// verify checks a proof group's leaves against an agreed root.
func verify(m *codec.Leaves, root codec.SizedRoot) error {
	first := m.Group * codec.ProofGroup
	fail := func(why string) error { return &ProofError{Block: first, Tree: root.Blocks, Why: why} }
	if m.Group > root.Blocks/codec.ProofGroup || first >= root.Blocks {
		return fail("the tree has no such group")
	}
	if want := min(codec.ProofGroup, root.Blocks-first); uint64(len(m.Leaves)) != want {
		return fail(fmt.Sprintf("it has %d leaves, want %d", len(m.Leaves), want))
	}
	got, err := codec.ProvedRoot(root.Blocks, first, m.Left, m.Leaves, m.Right)
	switch {
	case err != nil:
		return fail(err.Error())
	case got != root.Root:
		return fail(fmt.Sprintf("its leaves lead to root %s, want %s", got.Short(), root.Root.Short()))
	}
	return nil
}

// rootAgreed moves the target to a root that the voters agree on.
func (p *Plan) rootAgreed(r codec.SizedRoot) {
	if r.Blocks < p.cfg.From || p.cfg.Prove && !p.proofs.agree(r) {
		return
	}
	for _, x := range p.peers {
		p.fit(x)
	}
	p.aim(r.Blocks)
}

// leavesArrived verifies and stores leaves of the peer's open lease.
func (p *Plan) leavesArrived(e LeavesArrived) {
	x := p.find(e.Peer)
	if x == nil || !x.serves() {
		p.drop(DropPeer)
		return
	}
	l := x.lease
	if l == nil || l.number != e.Leaves.Lease {
		p.drop(DropLease)
		return
	}
	if e.Leaves.Tree != l.root.Blocks || !l.proves(e.Leaves.Group) {
		p.drop(DropUnasked)
		return
	}
	p.answered(x, (len(e.Leaves.Leaves)+len(e.Leaves.Left)+len(e.Leaves.Right))*len(codec.Hash{}))
	l.heard = p.now
	if err := verify(&e.Leaves, l.root); err != nil {
		p.distrust(x, err)
		return
	}
	p.proofs.add(e.Leaves.Group, e.Leaves.Leaves)
	for _, y := range p.peers {
		if p.short(y) {
			p.fit(y)
		}
	}
}

// proved checks a block against its leaf. A peer must send the leaves of a group
// before its first block of that group.
func (p *Plan) proved(e BlockArrived) error {
	leaf, ok := p.proofs.leaf(e.Number)
	tree := p.find(e.Peer).lease.root.Blocks
	switch {
	case !ok:
		return &ProofError{Block: e.Number, Tree: tree, Why: "its leaf was not proved before"}
	case leaf != e.Leaf:
		return &ProofError{Block: e.Number, Tree: tree, Why: "its leaf is " + e.Leaf.Short() + ", want " + leaf.Short()}
	}
	return nil
}

// proves reports whether the lease asked for a block of a proof group.
func (l *lease) proves(group uint64) bool {
	from, to := group*codec.ProofGroup, (group+1)*codec.ProofGroup
	in := func(s segment) bool { return s.from < to && from < s.to }
	return slices.ContainsFunc(l.todo, in) || slices.ContainsFunc(l.shed, in) || slices.ContainsFunc(l.leaves, in)
}

// limit returns the root against which a peer proves its blocks: that of its open
// lease, or of its next one.
func (p *Plan) limit(x *peer) codec.SizedRoot {
	if x.lease != nil {
		return x.lease.root
	}
	return p.proofs.rootFor(x.head)
}

// short reports whether a peer holds blocks that it cannot prove, because its log
// ends before the smallest suitable root.
func (p *Plan) short(x *peer) bool {
	if len(p.proofs.roots) == 0 || !x.serves() || len(x.held) == 0 {
		return false
	}
	end := p.proofs.roots[len(p.proofs.roots)-1].Blocks
	return p.limit(x).Blocks < min(end, x.held[len(x.held)-1].To)
}

// fit computes x.fit: the blocks that the peer holds, and either can prove itself
// or has proved leaves for.
func (p *Plan) fit(x *peer) {
	if !p.short(x) {
		x.fit = x.held
		return
	}
	var s blockSet
	limit := p.limit(x).Blocks
	for _, r := range x.held {
		s.add(r.From, min(r.To, limit))
	}
	for from := limit; ; {
		r, ok := p.proofs.known.first(from, x.held)
		if !ok {
			break
		}
		s.add(r.From, r.To)
		from = r.To
	}
	x.fit = s.ranges
}

// servable returns the blocks that a peer can serve now, or once another peer has
// proved their leaves.
func (p *Plan) servable(x *peer) []codec.BlockRange {
	if len(p.proofs.roots) == 0 || !slices.ContainsFunc(p.peers, func(y *peer) bool { return y.serves() && !p.short(y) }) {
		return x.fit
	}
	return x.held
}

// marked splits ranges into proved and unproved ones, as Fetch and Extend need
// them. It stops at the limit of a message.
func (p *Plan) marked(ranges []codec.BlockRange) (list []codec.WantRange) {
	if !p.cfg.Prove {
		for _, r := range ranges {
			list = append(list, codec.WantRange{From: r.From, To: r.To})
		}
		return list
	}
	for _, r := range ranges {
		for from := r.From; from < r.To && len(list) < codec.MaxRanges; {
			w := codec.WantRange{From: from, To: r.To}
			known, ok := p.proofs.known.first(from, []codec.BlockRange{r})
			switch {
			case ok && known.From == from:
				w.To, w.Proved = known.To, true
			case ok:
				w.To = known.From
			}
			list = append(list, w)
			from = w.To
		}
	}
	return list
}

// leafLease asks a peer for leaves without blocks. They allow other peers, whose
// logs are too short to prove their blocks, to serve them.
func (p *Plan) leafLease(x *peer) bool {
	if !p.cfg.Prove || x.lease != nil || p.now < p.leafAgain {
		return false
	}
	root := p.proofs.rootFor(x.head)
	ranges := p.unproved(x, root.Blocks)
	if len(ranges) == 0 {
		return false
	}
	p.leafAgain = p.now + leafEvery
	p.open(x, root)
	wants := make([]codec.WantRange, 0, len(ranges))
	for _, r := range ranges {
		x.lease.leaves = append(x.lease.leaves, segment{from: r.From, to: r.To})
		wants = append(wants, codec.WantRange{From: r.From, To: r.To})
	}
	p.do(Send{x.id, codec.Fetch{Lease: x.lease.number, Tree: root.Blocks, Leaves: true, Ranges: wants, Checkpoint: p.cfg.Checkpoint.Index}})
	return true
}

// unproved returns holes without leaves that x can prove, and that an idle peer holds
// but cannot prove: at most leafGroups proof groups.
func (p *Plan) unproved(x *peer, limit uint64) (list []codec.BlockRange) {
	left := uint64(leafGroups * codec.ProofGroup)
	for _, y := range p.peers {
		if y == x || !p.short(y) || y.lease != nil || p.now < y.backoffEnd {
			continue
		}
		for from := p.limit(y).Blocks; left > 0 && len(list) < codec.MaxRanges/2; {
			r, ok := p.free.first(from, y.held)
			if !ok || r.From >= limit {
				break
			}
			r.To = min(r.To, limit, r.From+left)
			from = r.To
			if !p.knows(r) {
				list = append(list, r)
				left -= r.Len()
			}
		}
		if len(list) > 0 {
			return list
		}
	}
	return nil
}

// knows reports whether all leaves of a range are proved.
func (p *Plan) knows(r codec.BlockRange) bool {
	k, ok := p.proofs.known.first(r.From, []codec.BlockRange{r})
	return ok && k == r
}

const (
	leafGroups = 256                    // proof groups in a lease for leaves, at most
	leafEvery  = 200 * time.Millisecond // between two such leases, at least
)
