package clientsession

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

func (l *fakeLeader) invoke(m *codec.Invoke) (codec.Answer, error) {
	refusal := ""
	if l.with(func(l *fakeLeader) { l.invoked, refusal = l.invoked+1, l.refusal }); refusal != "" {
		return codec.Answer{Status: codec.CallRefused, Reason: refusal}, nil
	}
	return l.propose(&codec.Propose{Commands: [][]byte{m.Command}})
}

// The refusal of a reader neither ends nor delays the other commands of its node, with or without a session.
func TestRefusedReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		l.refusal = "too many"
		began := time.Now()
		for range 2 {
			var readers, writers []*Call
			for range 20 {
				reader, err := l.client.Invoke(echo("reader"))
				require.NoError(t, err)
				writer, err := l.client.Begin(echo("writer"))
				require.NoError(t, err)
				readers, writers = append(readers, reader), append(writers, writer)
			}
			for i := range readers {
				o := <-readers[i].done
				require.EqualError(t, o.Err, "too many")
				require.False(t, o.Maybe)
				require.NoError(t, (<-writers[i].done).Err)
			}
		}
		require.Zero(t, time.Since(began))
		l.with(func(l *fakeLeader) { require.Zero(t, l.copies("reader")) })
	})
}

// A reader sends nothing but Invokes: to open its session, and to repeat a large command that was lost.
func TestReaderOnlyInvokes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		first, err := l.client.Invoke(echo("first"))
		require.NoError(t, err)
		require.NoError(t, (<-first.done).Err)

		l.with(func(l *fakeLeader) { l.hold = true })
		large, err := l.client.Invoke(echo(strings.Repeat("x", 2*repeatBytes)))
		require.NoError(t, err)
		synctest.Wait()
		l.with(func(l *fakeLeader) { l.lose(); l.hold = false })
		require.NoError(t, (<-large.done).Err)
		l.with(func(l *fakeLeader) {
			require.Equal(t, 2, l.applied())
			require.Equal(t, []int{4, 4}, []int{l.invoked, len(l.calls)})
		})
	})
}

// A call whose outcome is late does not end because its repeat exceeds the rate.
func TestRefusedRepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		first, err := l.client.Invoke(echo("first"))
		require.NoError(t, err)
		require.NoError(t, (<-first.done).Err)
		l.with(func(l *fakeLeader) { l.hold = true })
		late, err := l.client.Invoke(echo("late"))
		require.NoError(t, err)
		synctest.Wait()
		l.with(func(l *fakeLeader) { l.refusal = state.RateRefusal })
		time.Sleep(3 * RepeatAfter)
		l.with(func(l *fakeLeader) { l.apply() })
		require.NoError(t, (<-late.done).Err)
	})
}
