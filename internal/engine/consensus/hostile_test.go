package consensus

import (
	"flag"
	"math/rand/v2"
	"testing"
	"testing/cryptotest"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/logmesh/logmesh/codec"
)

var hostile = flag.Int("hostile", 20_000, "messages of TestHostileNonVoters")

// An observer, a removed member and a peer that never joined send random Raft messages,
// most of them well-formed with plausible or wild claims. No member stops or changes its
// term, leader or log because of them, and writes go on.
func TestHostileNonVoters(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 11)
	n := trio(t)
	const observer, removed, stranger = 21, 22, 23
	n.join(observer, codec.RoleObserver)
	n.join(removed, codec.RoleStandby)
	n.until("removed", func() bool {
		a := n.leader().core.Remove(removed)
		n.pump(n.leader())
		return a.Status == codec.CallOK
	})
	n.elect()
	n.ticks(20)
	leader, term := n.leader().id, n.leader().core.term
	dice := rand.New(rand.NewPCG(11, 0))
	for i := range *hostile {
		to := n.nodes[codec.RaftID(dice.IntN(3)+1)]
		from := []codec.RaftID{observer, removed, stranger}[dice.IntN(3)]
		n.check(to, to.core.Step(from, lie(t, dice, from, to.core)))
		require.NoError(t, to.err, "message %d", i)
		n.pump(to)
		if i%1000 == 999 {
			before := n.leader().core.commit
			n.propose(3, 8)
			n.ticks(2)
			require.GreaterOrEqual(t, n.leader().core.commit, before+3, "writes go on after %d messages", i)
			require.Equal(t, leader, n.leader().id)
			require.Equal(t, term, n.leader().core.term)
		}
	}
	for id := codec.RaftID(1); id <= 3; id++ {
		require.True(t, n.follows(id), "%d follows", id)
		require.Equal(t, term, n.nodes[id].core.term)
	}
}

// lie is a random message to a member, whose state its author knows.
func lie(t *testing.T, dice *rand.Rand, from codec.RaftID, to *Core) []byte {
	near := func(n uint64) *uint64 {
		wild := []uint64{0, 1, 1 << 20, 1 << 40, 1 << 61, 1 << 62, 1<<64 - 1}
		if dice.IntN(4) == 0 {
			return new(wild[dice.IntN(len(wild))])
		}
		return new(max(n+uint64(dice.IntN(5)), 2) - 2)
	}
	typ := admitted[dice.IntN(len(admitted))]
	m := &raftpb.Message{
		Type: typ.Enum(), From: new(uint64(from)), To: new(uint64(to.cfg.ID)), Term: near(uint64(to.term) + 1),
		LogTerm: near(uint64(to.term)), Index: near(uint64(to.last())), Commit: near(uint64(to.commit) + 1),
		Reject: new(dice.IntN(2) == 0), RejectHint: near(uint64(to.last())),
	}
	switch typ {
	case raftpb.MsgApp:
		for i := range dice.IntN(3) {
			m.Entries = append(m.Entries, pbEntry(m.GetIndex()+uint64(i)+1, m.GetTerm(), "forged"))
		}
	case raftpb.MsgSnap:
		snapshotAt(*near(uint64(to.commit)), *near(uint64(to.term)), []uint64{1, 2, 3, uint64(from)}, nil)(m)
	case raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp:
		m.Context = make([]byte, []int{0, 8, 9}[dice.IntN(3)])
	}
	data, err := proto.Marshal(m)
	require.NoError(t, err)
	if dice.IntN(10) == 0 {
		data[dice.IntN(len(data))] ^= 1 << dice.IntN(8)
	}
	return data
}

// A voter may send every message, an observer only answers in terms that we know, and a
// stranger none.
func TestEntitled(t *testing.T) {
	answers := map[raftpb.MessageType]bool{raftpb.MsgAppResp: true, raftpb.MsgHeartbeatResp: true}
	votes := map[raftpb.MessageType]bool{raftpb.MsgVoteResp: true, raftpb.MsgPreVoteResp: true}
	for _, typ := range admitted {
		m := message(typ, nil)
		if typ == raftpb.MsgSnap {
			snapshotAt(20, 5, []uint64{1, 2}, []uint64{7})(m)
		}
		v := view7()
		require.NoError(t, Admit(v, 1, m), "%v of a voter", typ)
		for _, role := range []codec.Role{0, codec.RoleStandby, codec.RoleObserver} {
			v.Sender = role
			err := Admit(v, 1, m)
			var stranger *StrangerError
			switch {
			case answers[typ] && role != 0:
				require.NoError(t, err, "%v of a %v", typ, role)
				m.Term = new(uint64(6))
				require.ErrorIs(t, Admit(v, 1, m), errIgnored, "%v of a %v in a later term", typ, role)
				m.Term = new(uint64(5))
			case answers[typ] || votes[typ]:
				require.ErrorIs(t, err, errIgnored, "%v of %d", typ, role)
			default:
				require.ErrorAs(t, err, &stranger, "%v of %d", typ, role)
			}
		}
	}
}

// A peer that joins again and again under new raft ids gets one pin, and takes the
// memory of one joiner.
func TestJoinsOfOnePeer(t *testing.T) {
	n := trio(t)
	l := n.elect()
	for id := codec.RaftID(100); id < 1100; id++ {
		l.core.Join("joiner", codec.Join{RaftID: id, Role: codec.RoleObserver})
	}
	require.Len(t, l.core.joining, 1)
}
