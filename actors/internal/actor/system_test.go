package actor_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
)

// The actor library never writes to the console. Its warnings go to the given logger, and lower levels are dropped.
func TestLibraryIsQuiet(t *testing.T) {
	actortest.Silence(t, func() {
		synctest.Test(t, func(t *testing.T) {
			var logs actortest.Logs
			s := actor.NewSystem(logs.Logger(), actor.Goroutines(t.Context().Done()))
			ended := actortest.NewInbox(actor.Env{System: s})
			ended.Stop()
			synctest.Wait()
			for range 10 {
				ended.Send("to nobody")
			}
			ended.Request("to nobody")
			require.Empty(t, logs.String())
			s.LibraryLogger().Info("chatter")
			s.LibraryLogger().Warn("trouble", "with", "something")
			require.NotContains(t, logs.String(), "chatter")
			require.Contains(t, logs.String(), "level=WARN msg=trouble with=something")
			require.NoError(t, s.Stop())
			time.Sleep(2 * time.Second)
		})
	})
}
