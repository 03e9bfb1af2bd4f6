package consensus

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/logmesh/logmesh/codec"
)

// driven is a member's ledger and port. It records the steps of its Driver.
type driven struct {
	*memLog
	t     *testing.T
	steps []string
	ready *Ready // last argument of Save
}

// drive makes a Driver for a member of a network.
func drive(t *testing.T, nd *node) (*Driver, *driven) {
	x := &driven{memLog: nd.log, t: t}
	return NewDriver(nd.core, ledgerOf{x}, x), x
}

func (x *driven) note(format string, args ...any) {
	x.steps = append(x.steps, fmt.Sprintf(format, args...))
}

// take returns the steps since the last call.
func (x *driven) take() []string {
	steps := x.steps
	x.steps = nil
	return steps
}

func (x *driven) Send(_ codec.PeerID, m *Message) bool {
	p := new(raftpb.Message)
	require.NoError(x.t, proto.Unmarshal(m.Data, p))
	x.note("send %v, %d entries", p.GetType(), len(p.GetEntries()))
	return true
}

func (x *driven) Save(r *Ready)               { x.ready = r; x.note("hand to the saver") }
func (x *driven) Apply(entries []codec.Entry) { x.note("apply %d", len(entries)) }
func (x *driven) Readable(codec.Index)        { x.note("readable") }
func (x *driven) Publish()                    { x.note("publish") }

// ledgerOf is the Ledger half: its Save is another method than the Port's.
type ledgerOf struct{ *driven }

func (l ledgerOf) Adopt(at codec.Cursor, _ []codec.RaftID) error {
	l.note("adopt")
	l.adopt(at)
	return nil
}

func (l ledgerOf) Save(entries []codec.Entry, hard *codec.HardState, sync bool) error {
	l.note("save %d, synced %v", len(entries), sync)
	l.save(Save{Entries: entries, Hard: hard, Sync: sync})
	return nil
}

func (l ledgerOf) Seal(codec.Index) (int, error) {
	before := len(l.ends)
	l.seal()
	l.note("seal %d", len(l.ends)-before)
	return len(l.ends) - before, nil
}

func (l ledgerOf) SetRaftApplied(i codec.Index, c codec.Configuration) error {
	l.note("store applied")
	l.applied, l.members = i, c
	return nil
}

func (l ledgerOf) MoveHorizon(codec.Index) error {
	l.note("move the horizon")
	return nil
}

// Close refuses the commands that wait, so that they are executed again.
func TestCloseRefusesCommands(t *testing.T) {
	n := trio(t)
	d, _ := drive(t, n.elect())
	refused := 0
	d.Propose([][]byte{{1}}, func() { refused++ })
	d.Close(codec.Answer{})
	require.Equal(t, 1, refused)
}

// A leader sends before it saves, and answers only what it saved. A sealed block comes
// before raft-applied, and both before the horizon.
func TestDriverOrder(t *testing.T) {
	n := trio(t)
	nd := n.elect()
	d, x := drive(t, nd)
	command := codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})
	for range 3 {
		d.Propose([][]byte{command, command}, func() { t.Error("refused") })
	}
	require.Empty(t, x.take(), "proposals wait for Work")
	again, err := d.Work()
	require.NoError(t, err)
	require.False(t, again)
	require.Equal(t, []string{"send MsgApp, 6 entries", "send MsgApp, 6 entries", "hand to the saver"}, x.take())

	require.True(t, d.Saving())
	for _, id := range n.ids() { // the others acknowledge while our disk works
		if id != nd.id {
			x.acknowledge(nd.core, id)
		}
	}
	_, err = d.Work()
	require.NoError(t, err)
	require.NotContains(t, x.take(), "apply 6", "our own disk has not saved them")

	require.NoError(t, x.ready.Write(ledgerOf{x}))
	require.NoError(t, d.Saved())
	require.Equal(t, []string{"save 6, synced true", "readable", "seal 0", "publish"}, x.take())
	again, err = d.Work()
	require.NoError(t, err)
	require.True(t, again, "the commit index is saved without a sync")
	require.Equal(t, []string{"apply 6", "publish", "save 0, synced false", "readable", "seal 0", "publish"}, x.take())
}

// work does all work of a Driver, with its saves.
func (x *driven) work(d *Driver) {
	for again, err := d.Work(); again || d.Saving(); again, err = d.Work() {
		require.NoError(x.t, err)
		if d.Saving() {
			require.NoError(x.t, x.ready.Write(ledgerOf{x}))
			require.NoError(x.t, d.Saved())
		}
	}
}

// commit lets a driven leader commit a command, and returns the messages that it has sent meanwhile.
func (x *driven) commit(d *Driver, followers ...codec.RaftID) []string {
	d.Propose([][]byte{codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})}, func() { x.t.Error("refused") })
	x.work(d)
	for _, id := range followers {
		x.acknowledge(d.core, id)
	}
	x.work(d)
	return slices.DeleteFunc(x.take(), func(step string) bool { return !strings.HasPrefix(step, "send") })
}

// acknowledge lets a follower acknowledge the leader's whole log.
func (x *driven) acknowledge(leader *Core, id codec.RaftID) {
	ack, err := proto.Marshal(&raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), From: new(uint64(id)), To: new(uint64(leader.cfg.ID)), Term: new(uint64(leader.term)), Index: new(uint64(leader.last())),
	})
	require.NoError(x.t, err)
	require.NoError(x.t, leader.Step(id, ack))
}

// Followers learn of a commit with the next entries, or by Notify or Close. Only one that has asked for something learns it at once.
func TestNoticesWait(t *testing.T) {
	const entry, notice = "send MsgApp, 1 entries", "send MsgApp, 0 entries"
	nd := trio(t).elect()
	d, x := drive(t, nd)
	one, other := nd.id%3+1, (nd.id+1)%3+1
	for range 3 {
		require.Equal(t, []string{entry, entry}, x.commit(d, one, other))
		require.True(t, d.HasNotices())
	}
	d.Notify()
	require.Equal(t, []string{notice, notice}, x.take())
	require.False(t, d.HasNotices())

	nd.core.Awaits(peerName(one))
	require.Equal(t, []string{entry, entry, notice}, x.commit(d, one, other))
	d.Close(codec.Answer{})
	require.Equal(t, []string{notice}, x.take())
}

// Raft-applied is stored after the block that it belongs to was sealed.
func TestDriverSealsBeforeApplied(t *testing.T) {
	n := newNetwork(t)
	n.found(1, 1)
	n.elect()
	d, x := drive(t, n.nodes[1])
	command := codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})
	for range codec.BlockEntries {
		require.NoError(t, n.nodes[1].core.Propose([][]byte{command}))
	}
	x.work(d)
	steps := x.take()
	require.Equal(t, []string{"seal 1", "store applied", "move the horizon", "publish"}, steps[len(steps)-4:])
}

// A voter asks for fewer voters and thereby loses its own vote. When it asks again,
// the answer is that the change is done.
func TestAskAgainAfterOwnDemotion(t *testing.T) {
	n := trio(t)
	nd := n.elect()
	d, _ := drive(t, nd)
	ask := func(peer codec.PeerID, q codec.Message) (a codec.Answer) {
		d.Ask(peer, q, func(x codec.Answer) { a = x })
		return a
	}
	asker, other := nd.id%3+1, (nd.id+1)%3+1
	require.Equal(t, codec.CallUnavailable, ask(peerName(asker), &codec.Retarget{Voters: 1}).Status, "under way")
	n.pump(nd)
	n.until("one voter", func() bool { return n.role(asker) == codec.RoleStandby && n.role(other) == codec.RoleStandby })
	require.Equal(t, codec.CallOK, ask(peerName(asker), &codec.Retarget{Voters: 1}).Status)
	require.Equal(t, codec.CallOK, ask(peerName(asker), &codec.Promote{RaftID: nd.id, Instead: asker}).Status)
	for _, q := range []codec.Message{&codec.Retarget{Voters: 3}, &codec.Remove{RaftID: other}, &codec.Promote{RaftID: asker}, &codec.Transfer{RaftID: nd.id}} {
		a := ask(peerName(asker), q)
		require.Equal(t, codec.CallRefused, a.Status, "%T", q)
		require.Contains(t, a.Reason, "only a voter")
	}
}
