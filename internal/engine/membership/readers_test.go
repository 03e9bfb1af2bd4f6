package membership

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

var definitions = map[string]codec.Right{"m.report": codec.RightRead, "m.set": codec.RightWrite}

func invocation(q state.Request) *codec.Invoke {
	return &codec.Invoke{Command: codec.AppendCommand(nil, codec.Command{Session: 2, Seq: 1, Low: 1, Payload: q.Append(nil)})}
}

type following struct{ Raft }

func (following) LeaderPeer() codec.PeerID { return "leader" }

func TestCommandsOfReaders(t *testing.T) {
	var r readerLimits
	f, opening := &Facts{Leads: true}, &codec.Invoke{Command: codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})}
	for m, reason := range map[*codec.Invoke]string{
		opening: "",
		invocation(state.Request{Procedure: "m.report"}): "",
		invocation(state.Request{Procedure: "m.set"}):    `in the leader's program, the procedure "m.set" needs the right to write`,
		invocation(state.Request{Procedure: "m.other"}):  `the leader does not know the procedure "m.other"`,
		invocation(state.Request{}):                      "a reader can only call procedures",
		{Command: []byte{1}}:                             "the command is damaged",
	} {
		require.Equal(t, reason, r.check(f, definitions, "till", m).Reason)
	}
	require.Equal(t, codec.CallRefused, r.check(f, map[string]codec.Right{"m.set": codec.RightWrite}, "till", opening).Status)
	require.Equal(t, codec.CallNotLeader, r.check(&Facts{Raft: following{}}, nil, "till", opening).Status, "only the leader's definition counts")
}

func TestRatesOfReaders(t *testing.T) {
	var r readerLimits
	f := &Facts{Leads: true, Now: time.Unix(1000, 0), Rights: codec.Configuration{
		Restricted: true, Members: []codec.Member{{Peer: "server", RaftID: 1, Role: codec.RoleVoter}},
	}}
	taken := func(n int, who func(i int) (codec.PeerID, string)) (taken int) {
		for i := range n {
			peer, token := who(i)
			if r.check(f, definitions, peer, invocation(state.Request{Procedure: "m.report", Token: token})).Status == 0 {
				taken++
			}
		}
		return taken
	}
	inventsTokens := func(i int) (codec.PeerID, string) { return "till", fmt.Sprint(i) }
	require.Equal(t, 100, taken(20_000, inventsTokens))
	require.Equal(t, 200, taken(1000, func(i int) (codec.PeerID, string) { return "server", fmt.Sprint(i % 2) }), "refused calls use up nothing")
	f.Now = f.Now.Add(time.Second)
	require.Equal(t, 20, taken(1000, inventsTokens))

	f.Now = f.Now.Add(time.Minute)
	crowd := func(i int) (codec.PeerID, string) { return codec.PeerID(fmt.Sprint(f.Now.Unix(), " ", i)), "" }
	require.Equal(t, 10_000, taken(20_000, crowd))
	for range 3 {
		f.Now = f.Now.Add(time.Second)
		require.Equal(t, 2000, taken(5000, crowd))
		require.Len(t, r.each, 2000, "it forgets the others")
	}
}
