package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/fetch"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/raft/saver"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// stopsWith waits until the group has stopped by itself.
func (x *lone) stopsWith(target any) {
	x.t.Helper()
	select {
	case <-x.Done():
	case <-time.After(time.Minute):
		x.t.Fatal("the group goes on")
	}
	require.ErrorAs(x.t, x.Err(), target)
	require.Contains(x.t, x.logs.String(), "the group stops on this node")
	require.Contains(x.t, x.logs.String(), "stack=")
}

// A panic in any actor except a fetcher stops the group on this node. The error names
// the actor and the place. No actor restarts.
func TestActorPanics(t *testing.T) {
	for name, where := range map[string]string{
		"consensus": "raftActor", "coordinator": "coordinator", "storer": "storer", "provider": "provider", "replay": "replayer", "saver": "saver",
	} {
		t.Run(name, func(t *testing.T) {
			actortest.Silence(t, func() {
				synctest.Test(t, func(t *testing.T) {
					x := newLone(t, true, &actortest.Network{})
					x.execute("fine")
					begun := time.Now()
					at := map[string]*actor.Address{
						"consensus": &x.raft.Address, "coordinator": &x.coordinator.Address, "storer": &x.storer,
						"provider": &x.provider.Address, "replay": &x.replay.Address, "saver": &x.saver,
					}[name]
					at.Send(actor.Callback{}) // without a function
					at.Send(saver.Save{})
					var p *actor.PanicError
					x.stopsWith(&p)
					require.Equal(t, name, p.Actor)
					require.Contains(t, string(p.Stack), where)
					require.Less(t, time.Since(begun), time.Second)
					require.Empty(t, x.system.Waiting())
					require.Equal(t, 1, x.state.Applied())
				})
			})
		})
	}
}

// A ledger that fails stops the group.
func TestFailedWriteStopsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("fine")
		require.NoError(t, x.cfg.Ledger.(*ledger.Ledger).Close())
		call, err := x.Begin(actortest.Echo("lost"))
		if err == nil {
			var o state.Outcome
			o, _, err = x.Await(x.context(), call)
			require.NoError(t, err)
			err = o.Err
		}
		require.ErrorIs(t, err, ErrClosed) // a tick may have found the failure first
		<-x.Done()
		require.Error(t, x.Err())
	})
}

// A joiner adopts the log id that a bootstrap peer states, and ignores other peers.
func TestLogIDIsLearnt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, false, &actortest.Network{})
		x.Bonded("stranger", codec.LogID{1}, false)
		require.True(t, x.Status().Log.IsZero())
		x.Bonded("listed", codec.LogID{}, true)
		require.True(t, x.Status().Log.IsZero())
		x.Bonded("listed", codec.LogID{2}, true)
		require.Equal(t, codec.LogID{2}, x.Status().Log)
		x.Bonded("listed too", codec.LogID{3}, true)
		require.Equal(t, codec.LogID{2}, x.Status().Log)
		require.NoError(t, x.Err())
	})
}

// The length of a mailbox is available as long as its actor runs.
func TestMailboxes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("fine")
		synctest.Wait()
		names := []string{"consensus", "coordinator", "provider", "replay", "saver", "storer"}
		have := x.Counts().Mailboxes
		for _, name := range names {
			n, ok := have[name]
			require.True(t, ok, name)
			require.Zero(t, n, name)
		}
		blocked := make(chan struct{})
		for range 3 {
			x.coordinator.Send(fetch.Offered{Done: func() { <-blocked }})
		}
		synctest.Wait()
		require.Equal(t, 2, x.Counts().Mailboxes["coordinator"])
		close(blocked)
		synctest.Wait()
		require.Zero(t, x.Counts().Mailboxes["coordinator"])
	})
}
