package membership

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// TestScripts runs the transcripts in testdata/scripts. Node A has the rules and raft id 1, and leads at first. After a
// change, run the test with -rewrite and read the diff.
//
// These directives set the facts:
//
//	node ephemeral
//	member PEER ID voter|observer [right=R] [invitation=NAME] [ephemeral] · drop ID · restrict
//	lead · lag · follow      lag: A leads, but its rows lack entries of earlier leaders
//	bond PEER VERSION        0 ends the bond
//	silent ID [long]         Raft takes the member for absent if it is ephemeral, or if it was silent for long
//	invite NAME RIGHT NODES [replica] [for=D] [expires=D] · close NAME · permit PEER ID      writes of others
//	remove PEER · exclude PEER NAME · readmit      more of them: of a replica, of a member, and of former replicas
//	bring PEER NAME [ephemeral] · forget PEER      a replica's bond begins with an invitation, or ends
//	recover                  another log begins
//	wait D
//
// These ask the rules, and print the decision:
//
//	ask PEER MESSAGE [ID|NAME] · present PEER NAME · admit PEER · holder ID · tick · expired ID
//	replica PEER · anchors PEER NAME
//
// commit applies the Write that is under way, and prints the rows.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		s := newScript(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.t = t
			s.out.Reset()
			for line := range strings.Lines(d.Input) { // a directive is a title and its lines
				s.run(strings.Fields(line))
			}
			return s.out.String()
		})
	})
}

var (
	testGroup = codec.GroupID{1}
	testLog   = codec.LogID{2}
	testKey   = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
)

// script has the rules of a node, real rows, and a model of Raft.
type script struct {
	t     *testing.T
	out   strings.Builder
	rules *Rules
	facts Facts
	write Write // under way
	log   codec.LogID
	keys  map[string]ed25519.PrivateKey // of the newest invitation with each name

	versions map[codec.PeerID]uint64
	silent   codec.RaftID
	long     bool

	state    *state.State
	executor *state.Executor
	session  codec.SessionID
	seq      uint64
}

func newScript(t *testing.T) *script {
	rows, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	s := &script{t: t, state: rows, executor: state.NewExecutor(rows, nil), versions: map[codec.PeerID]uint64{}}
	s.log, s.keys = testLog, map[string]ed25519.PrivateKey{}
	s.rules = NewRules("A", false, NewInvitees(testGroup, func() codec.LogID { return s.log }, rows))
	s.facts = Facts{
		Now: time.Unix(1e9, 0), RaftID: 1, Member: true, Leads: true, Current: true,
		Config: codec.Configuration{}.With(codec.Member{RaftID: 1, Peer: "A", Role: codec.RoleVoter}),
		Raft:   s, Version: func(p codec.PeerID) uint64 { return s.versions[p] },
	}
	require.NoError(t, rows.Apply(s.facts.Now, []codec.Entry{{Index: 1, Term: 1}}, nil))
	s.executor.Lead(1, 1)
	nonce := state.Nonce("A", [codec.OpenNonce / 2]byte{1})
	s.session = s.execute(codec.Command{Payload: nonce[:]}).Session
	return s
}

func (s *script) LeaderPeer() codec.PeerID             { return "L" }
func (s *script) Leaving(codec.RaftID) bool            { return false }
func (s *script) FormerPeer(codec.RaftID) codec.PeerID { return "" }

func (s *script) Absent(ephemeral func(codec.RaftID) bool) (codec.Member, string, bool) {
	m, ok := s.facts.Config.Member(s.silent)
	return m, "silent", ok && (s.long || ephemeral(m.RaftID))
}

// execute runs a command as a leader does, and applies its entries.
func (s *script) execute(c codec.Command) (outcome state.Outcome) {
	b, err := s.executor.Begin(s.facts.Now)
	require.NoError(s.t, err)
	require.True(s.t, s.executor.Add(b, "A", [][]byte{codec.AppendCommand(nil, c)}))
	b.Run(nil)
	commands, _ := s.executor.End(b)
	for _, data := range commands {
		entry := codec.Entry{Index: s.state.At().Index + 1, Term: 1, Kind: codec.KindCommand, Data: data}
		require.NoError(s.t, s.state.Apply(s.facts.Now, []codec.Entry{entry}, func(o state.Outcome) { outcome = o }))
	}
	s.executor.Applied()
	return outcome
}

func (s *script) commit(request []byte) state.Result {
	s.seq++
	return s.execute(codec.Command{Session: s.session, Seq: s.seq, Low: s.seq, Payload: request}).Result
}

// update makes a write that does not come from the rules.
func (s *script) update(do func(*state.Tx)) {
	s.commit(new(state.Request).Append(nil)) // deletes the rows that have expired
	request, err := s.state.Request(s.facts.Now, do)
	require.NoError(s.t, err)
	require.Equal(s.t, state.ResultOK, s.commit(request))
}

func (s *script) number(word string) int {
	n, err := strconv.Atoi(word)
	require.NoError(s.t, err)
	return n
}

func (s *script) id(word string) codec.RaftID { return codec.RaftID(s.number(word)) }

func (s *script) right(word string) (r codec.Right) {
	require.NoError(s.t, r.UnmarshalText([]byte(word)))
	return r
}

func (s *script) run(w []string) {
	f := &s.facts
	switch w[0] {
	case "node":
		s.rules.ephemeral = true
	case "member":
		f.Config = f.Config.With(s.member(w[1:]))
	case "drop":
		f.Config = f.Config.Without(s.id(w[1]))
	case "restrict":
		f.Config.Restricted = true
	case "lead", "lag", "follow":
		f.Leads, f.Current = w[0] != "follow", w[0] == "lead"
	case "bond":
		m, _ := f.Config.ByPeer(codec.PeerID(w[1]))
		s.versions[m.Peer] = uint64(s.number(w[2]))
		s.rules.BondChanged(f, m)
	case "silent":
		s.silent, s.long = s.id(w[1]), len(w) > 2
	case "invite":
		s.invite(w[1:])
	case "bring":
		m := s.present(codec.PeerID(w[1]), w[2])
		m.Ephemeral = len(w) > 3
		s.rules.invitees.PresentReplica(codec.PeerID(w[1]), m)
	case "forget":
		s.rules.invitees.ForgetReplica(codec.PeerID(w[1]))
	case "remove":
		s.update(func(tx *state.Tx) { require.True(s.t, access.RemoveReplica(tx, s.log, codec.PeerID(w[1]))) })
	case "exclude":
		s.update(func(tx *state.Tx) { access.Exclude(tx, s.member([]string{w[1], "9", "invitation=" + w[2]})) })
	case "readmit":
		s.update(func(tx *state.Tx) { access.Readmit(tx, s.log) })
	case "recover":
		s.log[1]++
	case "close":
		s.update(func(tx *state.Tx) { access.Close(tx, w[1]) })
	case "permit":
		s.update(func(tx *state.Tx) { access.LetReturn(tx, testLog, s.member([]string{w[1], w[2], "voter"})) })
	case "wait":
		f.Now = f.Now.Add(s.duration(w[1]))
	default:
		f.Rights = Rights(f.Config, f.RaftID, false)
		fmt.Fprintf(&s.out, "%s: %s\n", strings.Join(w, " "), s.decide(w))
	}
}

func (s *script) duration(word string) time.Duration {
	d, err := time.ParseDuration(word)
	require.NoError(s.t, err)
	return d
}

// invite makes an invitation. The first one of a name has testKey, and later ones have other keys.
func (s *script) invite(w []string) {
	key := testKey
	if last, again := s.keys[w[0]]; again {
		key = ed25519.NewKeyFromSeed(last.Public().(ed25519.PublicKey))
	}
	s.keys[w[0]] = key
	i := access.Invitation{Name: w[0], Key: key.Public().(ed25519.PublicKey), Right: s.right(w[1]), Nodes: s.number(w[2]), Log: s.log}
	for _, word := range w[3:] {
		switch option, value, _ := strings.Cut(word, "="); option {
		case "replica":
			i.Key, i.ReplicaKey = nil, i.Key
		case "for":
			i.For = s.duration(value)
		case "expires":
			i.Until = s.facts.Now.Add(s.duration(value))
		}
	}
	s.update(func(tx *state.Tx) { access.Invite(tx, i) })
}

// present returns a peer's proof of the newest invitation with a name.
func (s *script) present(peer codec.PeerID, name string) *codec.Present {
	key, made := s.keys[name]
	if !made {
		key = testKey
	}
	return &codec.Present{Invitation: name, Signature: ed25519.Sign(key, codec.InvitationText(testGroup, name, peer))}
}

func (s *script) member(w []string) codec.Member {
	m := codec.Member{Peer: codec.PeerID(w[0]), RaftID: s.id(w[1]), Role: codec.RoleObserver}
	for _, word := range w[2:] {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "voter":
			m.Role = codec.RoleVoter
		case "right":
			m.Grant.Right = s.right(value)
		case "invitation":
			m.Grant.Invitation = value
		case "ephemeral":
			m.Grant.Ephemeral = true
		}
	}
	return m
}

func (s *script) decide(w []string) string {
	f := &s.facts
	switch w[0] {
	case "ask":
		a, write := s.rules.Ask(f, codec.PeerID(w[1]), s.message(w[2:]))
		return answerText(a, "goes on") + s.begin(write)
	case "present":
		peer := codec.PeerID(w[1])
		return cmp.Or(clause(s.rules.invitees.Present(f.Now, peer, s.present(peer, w[2]))), "may join")
	case "replica":
		g, _ := s.rules.invitees.Replica(f.Now, codec.PeerID(w[1]))
		return grantText(g)
	case "anchors":
		peer := codec.PeerID(w[1])
		return strconv.FormatBool(s.rules.invitees.Anchors(f.Now, peer, s.present(peer, w[2])))
	case "admit":
		g, a, write := s.rules.Admit(f, codec.PeerID(w[1]))
		return answerText(a, "joins with "+grantText(g)) + s.begin(write)
	case "holder":
		return cmp.Or(string(s.rules.Holder(f, s.id(w[1])).Peer), "nobody")
	case "expired":
		m, _ := f.Config.Member(s.id(w[1]))
		return "removed" + s.begin(s.rules.Expired(f, m))
	case "tick":
		text := "all stay"
		m, _, write := s.rules.Absent(f)
		if write != nil {
			text = string(m.Peer) + " is absent" + s.begin(write)
		} else if m.RaftID != 0 {
			text = "remove " + string(m.Peer)
		}
		return text + s.begin(s.rules.Upkeep(f))
	case "commit":
		require.NotNil(s.t, s.write, "no write is under way")
		result := s.commit(s.write)
		s.write = nil
		s.rules.WriteEnded()
		if result != state.ResultOK {
			return "conflict"
		}
		return s.rows()
	}
	s.t.Fatalf("unknown directive %q", w[0])
	return ""
}

func (s *script) message(w []string) codec.Message {
	switch w[0] {
	case "Leave":
		return &codec.Leave{RaftID: s.id(w[1])}
	case "Remove":
		return &codec.Remove{RaftID: s.id(w[1])}
	case "Return":
		return &codec.Return{RaftID: s.id(w[1])}
	case "SetRight":
		return &codec.SetRight{RaftID: s.id(w[1]), Right: codec.RightRead}
	case "Revoke":
		return &codec.Revoke{Invitation: w[1]}
	}
	return map[string]codec.Message{
		"Restrict": &codec.Restrict{}, "Propose": &codec.Propose{}, "ReadIndex": &codec.ReadIndex{}, "Members": &codec.Members{}, "Enroll": &codec.Enroll{},
		"Invoke": invocation(state.Request{}),
	}[w[0]]
}

// begin remembers a Write, and checks that no other one is under way.
func (s *script) begin(w Write) string {
	if w == nil {
		return ""
	}
	require.Nil(s.t, s.write, "a second write")
	s.write = w
	return "; write"
}

// rows describes the rows about members.
func (s *script) rows() string {
	var list []string
	for _, fact := range []state.Fact{state.Absent, state.Ephemeral, state.Version5} {
		for id := range codec.RaftID(10) {
			if s.state.Known(fact, id) {
				list = append(list, fmt.Sprintf("%d is %s", uint64(id), fact))
			}
		}
	}
	require.True(s.t, s.rules.read(&s.facts, func(tx *state.Tx) {
		for _, x := range access.Returns(tx, testLog) {
			list = append(list, string(x.Peer)+" may return with "+grantText(x.Grant))
		}
		for peer, r := range access.Replicas(tx) {
			if r.Lasts(tx) {
				list = append(list, string(peer)+" has "+grantText(r.Grant()))
			}
		}
		for _, c := range access.Changes(tx, 1) {
			list = append(list, fmt.Sprintf("last record: %q", c.What))
		}
	}))
	return cmp.Or(strings.Join(list, ", "), "no rows")
}

func grantText(g codec.Grant) string {
	return strings.TrimSuffix(g.Right.String()+" by "+g.Invitation, " by ")
}

func answerText(a codec.Answer, none string) string {
	if a.Status == 0 {
		return none
	}
	word := map[codec.CallStatus]string{
		codec.CallOK: "ok", codec.CallNotLeader: "ask leader", codec.CallRefused: "refused", codec.CallUnavailable: "wait", codec.CallRemoved: "removed",
	}[a.Status]
	return strings.TrimSuffix(word+", "+clause(a.Reason)+string(a.Leader), ", ")
}

// clause returns a reason without its advice.
func clause(reason string) string {
	if i := strings.IndexAny(reason, ":;"); i >= 0 {
		return reason[:i]
	}
	return reason
}
