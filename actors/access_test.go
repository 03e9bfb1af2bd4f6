package actors

import (
	"context"
	"crypto/ed25519"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// change asks for a change through a member until it is done.
func (m *meshMember) change(t *testing.T, q codec.Message) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := m.Change(ctx, q)
	require.NoError(t, err)
}

// restricted returns a group of three voters, and members that may read and write.
func restricted(t *testing.T) (x *mesh, reader, writer *meshMember) {
	x = newMesh(t, 2)
	reader, writer = x.members[3], x.members[4]
	x.members[0].change(t, &codec.Restrict{})
	x.members[1].change(t, &codec.SetRight{RaftID: reader.cfg.Ledger.RaftID(), Right: codec.RightRead})
	x.until("all members know the rights", func() bool {
		for _, m := range x.members {
			if m.RightOf(reader.id) != codec.RightRead || m.RightOf(writer.id) != codec.RightWrite || m.RightOf(x.members[0].id) != codec.RightOperate {
				return false
			}
		}
		return true
	})
	return x, reader, writer
}

// questions has a message of each type that needs a right and is a call.
func questions(x *mesh) []codec.Message {
	voter, observer := x.members[1].cfg.Ledger.RaftID(), x.members[3].cfg.Ledger.RaftID()
	return []codec.Message{
		&codec.ReadIndex{}, &codec.Propose{Commands: [][]byte{codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})}},
		&codec.Invoke{Command: codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})},
		&codec.Remove{RaftID: observer}, &codec.Promote{RaftID: observer}, &codec.Transfer{RaftID: voter}, &codec.Retarget{Voters: 5},
		&codec.SetRight{RaftID: observer, Right: codec.RightOperate}, &codec.Revoke{Invitation: "web"},
	}
}

// Each message without its right is refused, and changes nothing.
func TestMessagesNeedTheirRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, reader, writer := restricted(t)
		leader := x.leader()
		peers := map[codec.Right]codec.PeerID{0: "stranger", codec.RightRead: reader.id, codec.RightWrite: writer.id}
		needs := map[codec.FrameType]codec.Right{}
		for kind := range codec.FrameType(math.MaxUint8) {
			if denied, ok := errors.AsType[*DeniedError](leader.denied("stranger", kind)); ok {
				needs[kind] = denied.Need
			}
		}
		require.Len(t, needs, 12)
		tried := map[codec.FrameType]bool{}
		before, config := leader.Status(), leader.view().Config
		for _, q := range questions(x) {
			need := needs[codec.TypeOf(q)]
			tried[codec.TypeOf(q)] = true
			for right, peer := range peers {
				if right >= need {
					continue
				}
				a := leader.Called(t.Context(), peer, q)
				require.Equal(t, codec.CallRefused, a.Status, "%v of a peer with the right %v", codec.TypeOf(q), right)
				require.Contains(t, a.Reason, "logmesh ", "the reason says what to do")
			}
		}
		time.Sleep(10 * time.Second)
		require.Equal(t, before.Last, leader.Status().Last, "nothing was written")
		require.Equal(t, config, leader.view().Config)

		// Nobody else can catch up.
		for peer, served := range map[codec.PeerID]bool{"stranger": false, reader.id: true} {
			ours, theirs := actortest.StreamPair(1 << 20)
			ended := make(chan struct{})
			go func() { leader.ServeSync(peer, theirs); close(ended) }()
			_, _, err := codec.ReadFrame(ours, nil, codec.TypeAvailabilityReply)
			require.Equal(t, served, err == nil, "%s", peer)
			_ = ours.Reset()
			<-ended
		}
		tried[codec.TypeFetch] = true
		require.Error(t, leader.denied("stranger", codec.TypeAvailabilityRequest))
		tried[codec.TypeAvailabilityRequest] = true
		tried[codec.TypeRestrict] = true // which a restricted group confirms to everybody
		for q := range needs {
			require.True(t, tried[q], "%v is not tried", q)
		}

		// Members themselves say which right is missing, without a request.
		_, err := reader.Begin(actortest.Echo("x"))
		require.Equal(t, &DeniedError{Peer: reader.id, Has: codec.RightRead, Need: codec.RightWrite}, err)
		writer.execute(t, "x")
	})
}

// A node with an invitation catches up, and joins with the right in it. The others may not know it yet.
func TestInvitedNodeJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := restricted(t)
		leader := x.leader()
		public, private, err := ed25519.GenerateKey(strings.NewReader(strings.Repeat("seed", 8)))
		require.NoError(t, err)
		const guest = codec.PeerID("guest")
		present := &codec.Present{Invitation: "web", Signature: ed25519.Sign(private, codec.InvitationText(actortest.Group, "web", guest))}
		join := &codec.Join{RaftID: 77, Role: codec.RoleStandby}
		require.Equal(t, codec.CallRefused, leader.Called(t.Context(), guest, present).Status, "there is no such invitation")
		require.Equal(t, codec.CallRefused, leader.Called(t.Context(), guest, join).Status)

		invite(t, leader, access.Invitation{Name: "web", Key: public, Right: codec.RightWrite, Nodes: 1, Log: leader.cfg.Ledger.LogID()})
		require.Equal(t, codec.CallRefused, leader.Called(t.Context(), "thief", present).Status, "it is for another peer")
		require.Equal(t, codec.CallOK, leader.Called(t.Context(), guest, present).Status)
		require.Zero(t, leader.RightOf(guest))
		require.NoError(t, leader.denied(guest, codec.TypeFetch), "it has to catch up first")
		x.until("it joins", func() bool { return leader.Called(t.Context(), guest, join).Status == codec.CallOK })
		m, _ := leader.view().Config.Member(77)
		require.Equal(t, codec.RoleObserver, m.Role, "a voter needs another right")
		require.Equal(t, codec.Grant{Right: codec.RightWrite, Invitation: "web"}, m.Grant)
		require.Equal(t, codec.RightWrite, leader.RightOf(guest))

		other := &codec.Present{Invitation: "web", Signature: ed25519.Sign(private, codec.InvitationText(actortest.Group, "web", "other"))}
		for _, q := range []codec.Message{other, &codec.Join{RaftID: 78, Role: codec.RoleObserver}} {
			a := leader.Called(t.Context(), "other", q)
			require.Equal(t, codec.CallRefused, a.Status)
			require.Contains(t, a.Reason, "as many nodes as it may")
		}
		require.Error(t, leader.denied("other", codec.TypeFetch), "a ticket that was used is of no use to others")

		// Who leaves and comes again has no other right than before.
		lower := codec.Grant{Right: codec.RightRead, Invitation: "web"}
		commit(t, leader, func(tx *state.Tx) { access.SetRight(tx, guest, lower) })
		leader.change(t, &codec.SetRight{RaftID: 77, Right: codec.RightRead})
		x.until("it leaves", func() bool { return leader.Called(t.Context(), guest, &codec.Leave{RaftID: 77}).Status == codec.CallOK })
		join = &codec.Join{RaftID: 79, Role: codec.RoleStandby}
		x.until("it joins again", func() bool { return leader.Called(t.Context(), guest, join).Status == codec.CallOK })
		m, _ = leader.view().Config.Member(79)
		require.Equal(t, lower, m.Grant)

		// The invitation ends before its nodes go.
		a := leader.Called(t.Context(), x.members[1].id, &codec.Revoke{Invitation: "web"})
		require.Equal(t, codec.CallUnavailable, a.Status)
		commit(t, leader, func(tx *state.Tx) { access.Close(tx, "web") })
		leader.change(t, &codec.Revoke{Invitation: "web"})
		require.Zero(t, leader.RightOf(guest))
		require.Equal(t, codec.CallRemoved, leader.Called(t.Context(), guest, join).Status)
	})
}

// forgetfulPort is a peer that refuses questions of nodes whose invitation it does not have.
type forgetfulPort struct {
	Port
	invited bool
}

func (p *forgetfulPort) Call(_ codec.PeerID, m codec.Message, _ time.Duration, done func(codec.Answer, error)) (cancel func()) {
	_, presents := m.(*codec.Present)
	p.invited = p.invited || presents
	a := codec.Answer{Status: codec.CallOK}
	if !p.invited {
		a.Status = codec.CallRefused
	}
	done(a, nil)
	return func() {}
}

// A peer forgets the invitation when it loses the bond. The invited node may not notice that.
func TestInvitationIsPresentedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := &forgetfulPort{}
		p := &presenter{
			Port: peer, sched: actor.Goroutines(t.Context().Done()), known: map[codec.PeerID]time.Time{},
			member: func() bool { return false }, refused: func(string) {},
		}
		join := func() (status codec.CallStatus) {
			p.Call("leader", &codec.Join{}, time.Second, func(a codec.Answer, _ error) { status = a.Status })
			return status
		}
		require.Equal(t, codec.CallOK, join())
		peer.invited = false
		time.Sleep(2 * knownTime)
		require.Equal(t, codec.CallOK, join())
	})
}

func invite(t *testing.T, m *meshMember, i access.Invitation) {
	t.Helper()
	commit(t, m, func(tx *state.Tx) { access.Invite(tx, i) })
}

// commit makes the writes of f as the member.
func commit(t *testing.T, m *meshMember, f func(*state.Tx)) {
	t.Helper()
	request, err := m.cfg.State.Request(time.Now(), f)
	require.NoError(t, err)
	r := <-m.run(t.Context(), func() (*Call, error) { return m.Begin(request) })
	require.NoError(t, r.err)
	require.Equal(t, state.ResultOK, r.Result, "%s", r.Answer)
}

// Only operators write the group's own rows, also by a deletion of a range around them.
func TestOwnRowsAreForOperators(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, writer := restricted(t)
		from, to := state.AllRows()
		for _, f := range []func(*state.Tx){
			func(tx *state.Tx) { access.Invite(tx, access.Invitation{Name: "web"}) },
			func(tx *state.Tx) { tx.Remember(state.Absent, 1) },
			func(tx *state.Tx) { tx.Clear(from, to) },
		} {
			request, err := writer.cfg.State.Request(time.Now(), f)
			require.NoError(t, err)
			r := <-writer.run(t.Context(), func() (*Call, error) { return writer.Begin(request) })
			require.NoError(t, r.err)
			require.Equal(t, state.ResultRejected, r.Result)
		}
		invite(t, x.members[0], access.Invitation{Name: "web"})
	})
}

// A member that was removed because it was away may return once, with the right that it had.
func TestReturnOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := restricted(t)
		leader := x.leader()
		const gone = codec.PeerID("gone")
		grant := codec.Grant{Right: codec.RightWrite}
		former := codec.Member{RaftID: 76, Peer: gone, Role: codec.RoleObserver, Grant: grant}
		commit(t, leader, func(tx *state.Tx) { access.LetReturn(tx, leader.cfg.Ledger.LogID(), former) })
		join := &codec.Join{RaftID: 77, Role: codec.RoleObserver}
		x.until("it joins", func() bool { return leader.Called(t.Context(), gone, join).Status == codec.CallOK })
		m, _ := leader.view().Config.Member(77)
		require.Equal(t, grant, m.Grant)
		leader.change(t, &codec.Remove{RaftID: 77})
		require.Equal(t, codec.CallRefused, leader.Called(t.Context(), gone, &codec.Join{RaftID: 78, Role: codec.RoleObserver}).Status, "an operator has removed it")

		commit(t, leader, func(tx *state.Tx) { access.LetReturn(tx, leader.cfg.Ledger.LogID(), former) })
		join = &codec.Join{RaftID: 79, Role: codec.RoleObserver}
		x.until("it joins again", func() bool { return leader.Called(t.Context(), gone, join).Status == codec.CallOK })
		time.Sleep(11 * time.Minute)
		require.NotEmpty(t, leader.invitees.Refusal(time.Now(), gone), "it has returned once")
	})
}

// A former member that comes by an invitation loses its permission to return. So the end of the invitation keeps it out.
func TestInvitationReplacesReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, _ := restricted(t)
		leader := x.leader()
		public, private, err := ed25519.GenerateKey(strings.NewReader(strings.Repeat("seed", 8)))
		require.NoError(t, err)
		const gone = codec.PeerID("gone")
		log := leader.cfg.Ledger.LogID()
		commit(t, leader, func(tx *state.Tx) {
			access.LetReturn(tx, log, codec.Member{RaftID: 76, Peer: gone, Role: codec.RoleStandby})
			access.Invite(tx, access.Invitation{Name: "web", Key: public, Right: codec.RightRead, Nodes: access.Any, Log: log})
		})
		present := &codec.Present{Invitation: "web", Signature: ed25519.Sign(private, codec.InvitationText(leader.cfg.Group, "web", gone))}
		require.Equal(t, codec.CallOK, leader.Called(t.Context(), gone, present).Status)
		join := &codec.Join{RaftID: 77, Role: codec.RoleObserver}
		x.until("it joins", func() bool { return leader.Called(t.Context(), gone, join).Status == codec.CallOK })

		commit(t, leader, func(tx *state.Tx) { access.Close(tx, "web") })
		leader.change(t, &codec.Revoke{Invitation: "web"})
		require.Equal(t, codec.CallRefused, leader.Called(t.Context(), gone, present).Status)
	})
}

// An open group takes no rows that would admit nodes once it is restricted. The scripts of package membership
// have the rows that an older leader took.
func TestOpenGroupAdmitsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		member := x.members[1]
		let := func(tx *state.Tx) {
			access.LetReturn(tx, member.cfg.Ledger.LogID(), codec.Member{Peer: "thief", Role: codec.RoleStandby})
		}
		request, err := member.cfg.State.Request(time.Now(), let)
		require.NoError(t, err)
		r := <-member.run(t.Context(), func() (*Call, error) { return member.Begin(request) })
		require.NoError(t, r.err)
		require.Equal(t, state.ResultRejected, r.Result)
	})
}

// One removal is enough, also if the member keeps joining under other raft ids.
func TestRemovedWhileItJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, reader, _ := restricted(t)
		leader := x.leader()
		go func() {
			for id := codec.RaftID(1 << 40); t.Context().Err() == nil; id++ {
				leader.Called(t.Context(), reader.id, &codec.Join{RaftID: id, Role: codec.RoleObserver})
				time.Sleep(20 * time.Millisecond)
			}
		}()
		time.Sleep(5 * time.Second)
		require.LessOrEqual(t, len(leader.view().Config.Members), 6)
		m, _ := leader.view().Config.ByPeer(reader.id)
		leader.change(t, &codec.Remove{RaftID: m.RaftID})
		time.Sleep(5 * time.Second)
		require.Zero(t, leader.RightOf(reader.id))
	})
}

// Others see the members of a restricted group without their addresses and rights.
func TestStrangersSeeNoRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, writer := restricted(t)
		for _, q := range []codec.Message{&codec.Members{}, &codec.Restrict{}} {
			for peer, sees := range map[codec.PeerID]bool{"stranger": false, writer.id: true} {
				a := x.leader().Called(t.Context(), peer, q)
				require.Equal(t, codec.CallOK, a.Status)
				require.Len(t, a.Config.Members, 5)
				rights := 0
				for _, m := range a.Config.Members {
					if m.Grant != (codec.Grant{}) {
						rights++
					}
				}
				require.Equal(t, sees, rights > 0, "%s, %v", peer, codec.TypeOf(q))
			}
		}
	})
}

// A member whose right has ended leaves the group. A voter that has a right for a time is none any more.
func TestRightsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, reader, _ := restricted(t)
		ends := uint64(time.Now().Add(time.Hour).Unix())
		x.members[0].change(t, &codec.SetRight{RaftID: reader.cfg.Ledger.RaftID(), Right: codec.RightRead, Ends: ends})
		x.members[0].change(t, &codec.SetRight{RaftID: x.members[1].cfg.Ledger.RaftID(), Right: codec.RightOperate, Ends: ends})
		time.Sleep(50 * time.Minute)
		require.Len(t, x.leader().view().Config.Members, 5)
		require.Equal(t, 2, x.leader().view().Config.Voters())
		time.Sleep(11 * time.Minute)
		<-reader.Done()
		require.ErrorIs(t, reader.Err(), ErrRemoved)
		x.until("both have left", func() bool { return len(x.leader().view().Config.Members) == 3 })
	})
}

// granted repeats a request of a peer until the leader has done it.
func (x *mesh) granted(peer codec.PeerID, q codec.Message) {
	x.t.Helper()
	x.until("the request is done", func() bool { return x.leader().Called(x.t.Context(), peer, q).Status == codec.CallOK })
}

// A member that left returns with its right. It cannot save a right from an operator by leaving.
func TestReturnAfterLeave(t *testing.T) {
	const guest = codec.PeerID("guest")
	for name, c := range map[string]struct {
		change codec.Message
		right  codec.Right
	}{
		"unchanged": {&codec.Restrict{}, codec.RightWrite},
		"lowered":   {&codec.SetRight{RaftID: 77, Right: codec.RightRead}, codec.RightRead},
		"removed":   {&codec.Remove{RaftID: 77}, 0},
		"revoked":   {&codec.Revoke{Invitation: "web"}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			x := newMesh(t, 0)
			leader := x.leader()
			leader.change(t, &codec.Restrict{})
			m := codec.Member{RaftID: 76, Peer: guest, Role: codec.RoleObserver, Grant: codec.Grant{Invitation: "web"}}
			commit(t, leader, func(tx *state.Tx) { access.LetReturn(tx, leader.cfg.Ledger.LogID(), m) })
			x.granted(guest, &codec.Join{RaftID: 77, Role: codec.RoleObserver})
			commit(t, leader, func(tx *state.Tx) { access.KeepOut(tx, guest) })

			leave := &codec.Leave{RaftID: 77}
			x.until(name, func() bool {
				leader.Called(t.Context(), guest, leave)
				time.Sleep(200 * time.Millisecond)
				a := leader.Called(t.Context(), leader.id, c.change)
				time.Sleep(200 * time.Millisecond)
				return a.Status == codec.CallOK
			})
			x.granted(guest, leave)
			join := &codec.Join{RaftID: 78, Role: codec.RoleObserver}
			x.until("an answer", func() bool { return leader.Called(t.Context(), guest, join).Status != codec.CallUnavailable })
			synctest.Wait()
			require.Equal(t, c.right, leader.RightOf(guest), name)
		})
	}
}

// The leader agrees to a return only if it would admit the node.
func TestReturnNeedsAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := newMesh(t, 0).leader()
		m := codec.Member{RaftID: 77, Peer: "gone", Role: codec.RoleObserver}
		ask := func() codec.CallStatus {
			return leader.Called(t.Context(), m.Peer, &codec.Return{RaftID: m.RaftID}).Status
		}
		commit(t, leader, func(tx *state.Tx) { tx.Remember(state.Absent, m.RaftID) })
		require.Equal(t, codec.CallOK, ask())
		leader.change(t, &codec.Restrict{})
		require.Equal(t, codec.CallRefused, ask())
		commit(t, leader, func(tx *state.Tx) { access.LetReturn(tx, leader.cfg.Ledger.LogID(), m) })
		require.Equal(t, codec.CallOK, ask())
	})
}
