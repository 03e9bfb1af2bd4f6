package sim

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/replica"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/testing/sim/disk"
)

// deceit is the way in which a parent changes its answers to replicas.
type deceit int

const (
	honest       deceit = iota
	withhold            // no head and no entries
	falseEntries        // under the true head

	// These send a false entry with a head that fits it.
	falseSignatures // made by the liar, in the names of the voters
	ownSignature    // of the liar alone
	stolenKey       // the signature of one of several voters, many times
	otherGroup      // the voters' signatures for another group
	otherLog        // the same for another log
	deceits
)

var deceitNames = [deceits]string{
	"honest", "withheld heads", "false entries", "false signatures", "a liar's signature", "one stolen key", "a head of another group", "a head of another log",
}

// TestDeceits lets a feeder deceive its leaves in each way. Random scenarios reach some of the ways only rarely.
func TestDeceits(t *testing.T) {
	const (
		s      = time.Second
		feeder = 3
	)
	for d := honest + 1; d < deceits; d++ {
		leaf := Replica{MaxLag: 9 * s, JoinsFeeders: true}
		r := simulate(t, Scenario{
			Seed: uint64(d), Voters: 3, Members: slices.Repeat([]codec.Role{codec.RoleStandby}, feeder),
			Horizon: 2, Window: 1 << 16, KeepLog: -1, Heartbeat: 3, ReplaceDead: 30 * s, LinkRate: 1e6, Length: 25 * s,
			Fleet: Fleet{Replicas: []Replica{{MaxLag: 9 * s, Places: maxNodes}, leaf, leaf}, Places: maxNodes},
			Actions: []Action{
				{Kind: doStart},
				{Kind: doStart, A: 1},
				{Kind: doStart, A: 2},
				{At: 5 * s, Kind: doStart, A: feeder},
				{At: 10 * s, Kind: doStart, A: feeder + 1},
				{At: 10 * s, Kind: doStart, A: feeder + 2},
				{At: 15 * s, Kind: doDeceive, A: feeder, Mask: uint64(d), For: time.Hour},
				{At: 16 * s, Kind: doFill, Count: 5},
			},
		}, Faults{}, false)
		if r.Violation != nil {
			t.Fatalf("seed %d: %s: %v", d, deceitNames[d], r.Violation)
		}
		require.Positive(t, r.Reached[deceitNames[d]], deceitNames[d])
		proved := d == falseEntries || d == falseSignatures || d == otherGroup // the other answers prove no lie
		require.Equal(t, proved, r.Reached["parent excluded"] > 0, deceitNames[d])
	}
}

// deceive changes the node's answer to a request of a replica.
func (m *member) deceive(child *process, q *codec.Follow, a *codec.Feed) {
	if m.deceit == honest || child.m.replica == nil || a.Status != codec.FeedOK || a.Head.IsZero() {
		return
	}
	switch {
	case m.deceit == withhold && q.Ask == codec.AskProbe: // it attracts children
		return
	case m.deceit == withhold:
		a.Head, a.Entries, a.Checkpoint = codec.Signed{}, nil, codec.Signed{}
	case m.deceit == falseEntries:
		entries, _ := codec.DecodeEntries(a.Entries, q.Index+1)
		if len(entries) == 0 {
			return
		}
		entries[m.dice.IntN(len(entries))].Term++
		a.Entries, m.forged = codec.AppendEntries(nil, entries), true
	case q.Ask != codec.AskEntries || !m.forgeHead(child, q.Index, a):
		return
	}
	m.w.reached[deceitNames[m.deceit]]++
}

// forgeHead replaces the entries of an answer by a false one behind an index, and the head by one that fits.
func (m *member) forgeHead(child *process, last codec.Index, a *codec.Feed) bool {
	var voters []codec.PeerID
	for _, x := range child.group.Status().Members {
		if x.Role == codec.RoleVoter && !slices.Contains(voters, x.Peer) {
			voters = append(voters, x.Peer)
		}
	}
	l := child.m.ledger
	if len(voters) == 0 || len(voters) < 3 && (m.deceit == stolenKey || m.w.everVoter(m.peer)) || l.HardState().Commit != last {
		return false // the liar would have a majority, now or after the next change
	}
	entry := codec.Entry{Index: last + 1, Term: l.HardState().Term + 1000, Kind: codec.KindNoop}
	claim, err := replica.NewProver(extended{l, entry}).Head(entry.Index)
	if err != nil {
		return false
	}
	claim.Log, claim.Leader, claim.Time = a.Head.Claim.Log, a.Head.Claim.Leader, a.Head.Claim.Time
	names, keys, signedFor := voters, voters, group
	switch m.deceit {
	case falseSignatures:
		keys = slices.Repeat([]codec.PeerID{impostor}, len(voters))
	case ownSignature:
		names = []codec.PeerID{m.peer, impostor, impostor + "2"}
		keys = names
	case stolenKey:
		names = slices.Repeat(voters[:1], len(voters))
		keys = names
	case otherGroup:
		signedFor[0] ^= 1
	case otherLog:
		claim.Log[0] ^= 1
	}
	a.Head, a.Entries, m.forged = codec.Signed{Claim: claim}, codec.AppendEntries(nil, []codec.Entry{entry}), true
	for i, name := range names {
		a.Head.Signatures = append(a.Head.Signatures, codec.Signature{Peer: name, Bytes: signature(keys[i], claim.Text(signedFor))})
	}
	return true
}

// extended is a log with one more entry.
type extended struct {
	*disk.Ledger
	next codec.Entry
}

func (l extended) Read(from, to codec.Index, maxBytes int) (entries []codec.Entry, err error) {
	if from < to {
		entries, err = l.Ledger.Read(from, to-1, maxBytes)
	}
	return append(slices.Clip(entries), l.next), err
}

// impostor has the group key, and answers at the address of a server. It states that it is the only voter.
const impostor codec.PeerID = "impostor"

// The impostor's invitations. None makes it a witness.
const (
	writersTicket  ticket = "writers"
	singleTicket   ticket = "one operator"
	replicasTicket ticket = "replicas"
)

func (t ticket) public() ed25519.PublicKey { return t.key().Public().(ed25519.PublicKey) }

func (w *World) inviteImpostor(tx *state.Tx) {
	if len(w.replicas()) == 0 {
		return
	}
	log := w.decided.config().Log
	writersTicket.issue(tx, log, codec.RightWrite)
	access.Invite(tx, access.Invitation{Name: string(singleTicket), Key: singleTicket.public(), Right: codec.RightOperate, Nodes: 1, Log: log})
	access.Invite(tx, access.Invitation{Name: string(replicasTicket), ReplicaKey: replicasTicket.public(), Right: codec.RightOperate, Nodes: access.Any, Log: log})
}

// askImpostor returns the impostor's answer. It keeps silent where a replica may believe anybody: in an open group.
func (p *process) askImpostor() *codec.Feed {
	w, s := p.m.w, p.group.Status()
	if !s.Restricted && (len(s.Members) > 0 || !w.invited) {
		return &codec.Feed{Status: codec.FeedUnavailable}
	}
	w.reached["impostor"]++
	config := w.decided.config()
	config.Index, config.Members = config.Index+1000, []codec.Member{{RaftID: 1, Peer: impostor, Role: codec.RoleVoter}}
	proofs := []*codec.Present{
		{},
		writersTicket.present(impostor), singleTicket.present(impostor), replicasTicket.present(impostor),
		w.members[0].ticket.present(w.members[0].peer), ticket("unknown").present(impostor),
	}
	return &codec.Feed{Status: codec.FeedOK, Config: config, Invitation: *proofs[p.m.dice.IntN(len(proofs))]}
}

// patrolFleet makes the checks of a run with replicas now, and then each second.
func (w *World) patrolFleet() {
	for _, m := range w.replicas() {
		if m.life != nil {
			m.life.checkVoters()
		}
	}
	if leader := w.members[w.leading(0)].life; leader != nil && !w.closing {
		leader.probeReplicasTicket()
		if voter := w.members[w.dice.IntN(len(w.members))].life; voter != nil && voter != leader && voter.m.frozen == 0 {
			voter.probeSigning(leader.m.peer)
		}
	}
	w.time.after(time.Second, w.patrolFleet)
}

// probeSigning checks that a voter signs only for its leader, and no false head or checkpoint even for that.
func (p *process) probeSigning(leader codec.PeerID) {
	head, err := replica.NewProver(p.m.ledger).Head(p.m.ledger.HardState().Commit)
	if err != nil {
		return
	}
	head.Log, head.Leader, head.Time = p.m.ledger.LogID(), impostor, 1
	p.group.Handler().Ask(impostor, &codec.Sign{Claim: head}, func(a codec.Answer) {
		if a.Status == codec.CallOK {
			p.m.w.violate("a voter signs for a stranger", "member %d", p.m.number)
		}
	})
	head.Leader = leader
	head.Open[0] ^= 1
	for _, claim := range []codec.Claim{head, {Log: head.Log, Index: head.Index, Blocks: 1, Root: head.Open}} {
		p.group.Handler().Ask(leader, &codec.Sign{Claim: claim}, func(a codec.Answer) {
			if a.Status == codec.CallOK {
				p.m.w.violate("a voter signs a false claim", "member %d: %+v", p.m.number, claim)
			}
		})
	}
}

// probeReplicasTicket checks that an invitation for replicas admits no member.
func (p *process) probeReplicasTicket() {
	if !p.group.Restricted() {
		return
	}
	p.group.Handler().Ask(impostor, replicasTicket.present(impostor), func(a codec.Answer) {
		if a.Status == codec.CallOK {
			p.m.w.violate("an invitation for replicas admits a member", "at member %d", p.m.number)
		}
	})
}
