package catchup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// Agreement finds the largest size at which a majority of a fixed set of voters
// states the same root of the block tree. Statements of other peers are ignored.
// A lying minority of the voters can only change the size.
//
// Invariants: each agreed root was stated by a quorum of the voters, agreed sizes
// only grow, and a voter cannot replace its first statement for a size.
type Agreement struct {
	electorate
	statements map[codec.PeerID]*statement
	agreed     codec.SizedRoot
	by         int // voters that stated agreed
	dispute    *DisputeError
}

// statement is one voter's view of the log.
type statement struct {
	head  uint64
	roots map[uint64]codec.Hash // by size
}

// maxStated is how many sizes are kept for each voter: the largest.
const maxStated = 24

// DisputeError reports two voters that state different roots for the same size,
// or one voter that states two. One of them lost its log or lies.
type DisputeError struct {
	Blocks       uint64
	A, B         codec.PeerID
	RootA, RootB codec.Hash
}

func (e *DisputeError) Error() string {
	return fmt.Sprintf("members disagree about the first %d blocks: %s says root %s, %s says %s",
		e.Blocks, e.A, e.RootA.Short(), e.B, e.RootB.Short())
}

// Question asks a voter for its roots at some sizes.
type Question struct {
	Peer  codec.PeerID
	Sizes []uint64
}

// NewAgreement returns an Agreement without any statement. self may be one of the
// voters. It is never asked.
func NewAgreement(voters []codec.PeerID, self codec.PeerID) *Agreement {
	voters = slices.Clone(voters)
	slices.Sort(voters)
	return &Agreement{electorate: electorate{voters: slices.Compact(voters), self: self}, statements: map[codec.PeerID]*statement{}}
}

// electorate is a fixed set of voters, of which a majority decides.
type electorate struct {
	voters    []codec.PeerID
	self      codec.PeerID
	countSelf bool
}

// Voters returns the voters whose majority decides, sorted.
func (e *electorate) Voters() []codec.PeerID { return e.voters }

// Others returns how many voters there are besides this node.
func (e *electorate) Others() int {
	if slices.Contains(e.voters, e.self) {
		return len(e.voters) - 1
	}
	return len(e.voters)
}

// CountSelf lets a voter that is catching up count itself, so that one statement
// less is enough. Call it when a majority of the other voters has been away for
// long. Otherwise a group of three with one voter away and one behind could never
// commit again.
func (e *electorate) CountSelf() {
	e.countSelf = slices.Contains(e.voters, e.self) && len(e.voters) > 1
}

// quorum returns how many voters must state the same: a majority. CountSelf makes it one less, until a majority of
// the other voters has answered. In an even number of voters it stays one less: after the removal of a voter,
// only half of the others may have a committed entry.
func (e *electorate) quorum(answered int) int {
	k := len(e.voters)/2 + 1
	if e.countSelf && (answered < k || len(e.voters)%2 == 0) {
		k--
	}
	return k
}

// silent lists the voters that are not in answers, as long as a quorum is missing.
func silent[T any](e *electorate, answers map[codec.PeerID]T) (list []codec.PeerID) {
	if len(answers) >= e.quorum(len(answers)) {
		return nil
	}
	for _, peer := range e.voters {
		if _, ok := answers[peer]; !ok && peer != e.self {
			list = append(list, peer)
		}
	}
	return list
}

func (a *Agreement) quorum() int { return a.electorate.quorum(len(a.statements)) }

// Trust makes a root that the operator configured the agreed one.
func (a *Agreement) Trust(root codec.SizedRoot) {
	if root.Blocks > a.agreed.Blocks {
		a.agreed, a.by = root, 0
	}
}

// CountSelf is that of the electorate, and counts again.
func (a *Agreement) CountSelf() {
	a.electorate.CountSelf()
	a.tally()
}

// Attested records a peer's reply, which must have come over a connection that
// authenticated the peer. A voter that denies being one has no statement: it lost
// its directory, or cannot vote now. Attested reports whether the agreed size grew.
func (a *Agreement) Attested(peer codec.PeerID, r codec.AvailabilityReply) bool {
	if peer == a.self || !slices.Contains(a.voters, peer) {
		return false
	}
	if !r.Voter {
		a.Forget(peer)
		return false
	}
	s := a.statements[peer]
	if s == nil {
		s = &statement{roots: map[uint64]codec.Hash{}}
		a.statements[peer] = s
	}
	s.head = max(s.head, r.Head.Blocks)
	a.state(peer, s, codec.SizedRoot{Blocks: r.Head.Blocks, Root: r.Head.Root})
	a.state(peer, s, r.Rounded)
	for _, root := range r.Roots {
		a.state(peer, s, root)
	}
	s.trim()
	before := a.agreed.Blocks
	a.tally()
	return a.agreed.Blocks > before
}

// state records one root, and each dispute that it causes.
func (a *Agreement) state(peer codec.PeerID, s *statement, r codec.SizedRoot) {
	if r.Blocks == 0 {
		return
	}
	if first, ok := s.roots[r.Blocks]; !ok {
		s.roots[r.Blocks] = r.Root
	} else if first != r.Root {
		a.disputed(&DisputeError{Blocks: r.Blocks, A: peer, B: peer, RootA: first, RootB: r.Root})
	}
	for _, other := range a.voters {
		if o := a.statements[other]; o != nil && other != peer {
			if root, ok := o.roots[r.Blocks]; ok && root != r.Root {
				a.disputed(&DisputeError{Blocks: r.Blocks, A: other, B: peer, RootA: root, RootB: r.Root})
			}
		}
	}
}

// disputed keeps the dispute with the fewest blocks.
func (a *Agreement) disputed(e *DisputeError) {
	if a.dispute == nil || e.Blocks < a.dispute.Blocks {
		a.dispute = e
	}
}

// trim drops all but the maxStated largest sizes.
func (s *statement) trim() {
	if len(s.roots) <= maxStated {
		return
	}
	sizes := slices.Sorted(maps.Keys(s.roots))
	for _, n := range sizes[:len(sizes)-maxStated] {
		delete(s.roots, n)
	}
}

// tally moves agreed to the largest size at which exactly one root has a quorum.
// Two roots can have one only with CountSelf.
func (a *Agreement) tally() {
	votes := map[uint64]map[codec.Hash]int{}
	for _, s := range a.statements {
		for n, root := range s.roots {
			if votes[n] == nil {
				votes[n] = map[codec.Hash]int{}
			}
			votes[n][root]++
		}
	}
	for n, roots := range votes {
		if root, by, ok := a.winner(roots); ok && n >= a.agreed.Blocks {
			a.agreed, a.by = codec.SizedRoot{Blocks: n, Root: root}, by
		}
	}
}

// winner returns the only root that a quorum stated.
func (a *Agreement) winner(roots map[codec.Hash]int) (best codec.Hash, by int, ok bool) {
	for root, n := range roots {
		if n < a.quorum() {
			continue
		}
		if ok {
			return codec.Hash{}, 0, false
		}
		best, by, ok = root, n, true
	}
	return best, by, ok
}

// Agreed returns the largest agreed root and how many voters stated it.
func (a *Agreement) Agreed() (root codec.SizedRoot, by int, ok bool) {
	return a.agreed, a.by, a.agreed.Blocks > 0
}

// Stated reports whether a quorum of the voters has stated a root, which may be smaller than the agreed one.
func (a *Agreement) Stated(root codec.SizedRoot) bool {
	votes := map[codec.Hash]int{}
	for _, s := range a.statements {
		if stated, ok := s.roots[root.Blocks]; ok {
			votes[stated]++
		}
	}
	best, _, ok := a.winner(votes)
	return ok && best == root.Root
}

// Empty reports whether a quorum of the voters has no sealed block yet.
func (a *Agreement) Empty() bool {
	n := 0
	for _, s := range a.statements {
		if s.head == 0 {
			n++
		}
	}
	return n >= a.quorum()
}

// Size returns the largest size that a quorum of the voters has reached. It
// returns false while fewer have answered.
func (a *Agreement) Size() (uint64, bool) {
	if len(a.statements) < a.quorum() {
		return 0, false
	}
	heads := make([]uint64, 0, len(a.statements))
	for _, s := range a.statements {
		heads = append(heads, s.head)
	}
	slices.SortFunc(heads, func(x, y uint64) int { return cmp.Compare(y, x) })
	return heads[a.quorum()-1], true
}

// Questions returns which voters to ask for the root at Size.
func (a *Agreement) Questions() (list []Question) {
	n, ok := a.Size()
	if !ok || n <= a.agreed.Blocks {
		return nil
	}
	for _, peer := range a.voters {
		s := a.statements[peer]
		if s == nil || s.head < n {
			continue
		}
		if _, stated := s.roots[n]; !stated {
			list = append(list, Question{Peer: peer, Sizes: []uint64{n}})
		}
	}
	return list
}

// Silent lists the voters without a statement, as long as a quorum is missing.
func (a *Agreement) Silent() []codec.PeerID { return silent(&a.electorate, a.statements) }

// Forget drops a voter's statement. Call it when the voter disconnects: it may
// come back with another log.
func (a *Agreement) Forget(peer codec.PeerID) { delete(a.statements, peer) }

// Dispute returns the dispute with the fewest blocks so far, or nil.
func (a *Agreement) Dispute() *DisputeError { return a.dispute }
