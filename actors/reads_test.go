package actors

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
)

// readIndex calls ReadIndex with a timeout.
func (m *meshMember) readIndex(t *testing.T, d time.Duration) (codec.Index, error) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return m.ReadIndex(ctx)
}

// P2, N1: a leader that was cut off answers no strong read, not even earlier ones that
// it has not answered yet. When it is back, it answers with the writes of the others.
func TestCutOffLeaderAnswersNoRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		l.execute(t, "old")
		x.isolate(l, true)
		require.True(t, l.Status().Role == "leader", "it does not know yet")
		early := make(chan codec.Index, 1)
		go func() {
			at, err := l.readIndex(t, time.Minute)
			require.NoError(t, err)
			early <- at
		}()
		last := x.others(l)[0].execute(t, "new").Index
		for range 10 {
			_, err := l.readIndex(t, 300*time.Millisecond)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		require.Empty(t, early)
		x.isolate(l, false)
		at, err := l.readIndex(t, time.Minute)
		require.NoError(t, err)
		require.GreaterOrEqual(t, at, last)
		require.GreaterOrEqual(t, <-early, last)
		data, _, err := lastAt(t.Context(), l.Group, l.state, at)
		require.NoError(t, err)
		require.Equal(t, "new", data)
	})
}

// Followers that ask for nothing have a write long before the next heartbeat.
func TestFollowersLearnOfCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 1)
		l := x.leader()
		for range 3 {
			last := l.execute(t, "write").Index
			time.Sleep(4 * time.Millisecond) // twice the delay of a notice
			for _, m := range x.members {
				require.Equal(t, last, m.Status().Applied)
			}
		}
	})
}

// Strong reads through followers and observers succeed. Simultaneous reads share one
// request to the leader.
func TestReadsThroughAnyMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 1)
		l := x.leader()
		for _, m := range append(x.others(l), x.members[3]) {
			last := m.execute(t, string(m.id)).Index
			before := x.carried(codec.TypeReadIndex)
			var all sync.WaitGroup
			for range 500 {
				all.Go(func() {
					at, err := m.readIndex(t, time.Minute)
					require.NoError(t, err)
					require.GreaterOrEqual(t, at, last)
				})
			}
			all.Wait()
			require.LessOrEqual(t, x.carried(codec.TypeReadIndex)-before, 3, "questions for 500 reads")
		}
	})
}

// N1: a read that begins after a write was acknowledged anywhere sees that write, even
// while leaders are cut off one after the other.
func TestReadsWhileLeadersChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 1)
		observer := x.members[3]
		for range 3 {
			l := x.leader()
			x.isolate(l, true)
			for range 5 {
				last := x.others(l)[0].execute(t, "x").Index
				for _, m := range []*meshMember{x.others(l)[1], observer} {
					at, err := m.readIndex(t, time.Minute)
					require.NoError(t, err)
					require.GreaterOrEqual(t, at, last)
				}
			}
			x.isolate(l, false)
		}
	})
}

// Without a leader, a strong read fails after a while. A local read succeeds with its
// index. A read after a later index waits as long as ctx lives.
func TestReadsWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		m := x.others(l)[0]
		last := m.execute(t, "a").Index
		x.isolate(m, true)
		_, err := m.readIndex(t, time.Minute)
		require.ErrorIs(t, err, ErrNoLeader)

		data, at, err := lastAt(t.Context(), m.Group, m.state, 0)
		require.NoError(t, err)
		require.Equal(t, "a", data)
		require.Equal(t, last, at)

		next := l.execute(t, "b").Index
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err = lastAt(ctx, m.Group, m.state, next)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		x.isolate(m, false)
		data, at, err = lastAt(t.Context(), m.Group, m.state, next)
		require.NoError(t, err)
		require.Equal(t, "b", data)
		require.GreaterOrEqual(t, at, next)
	})
}

// Reads that arrive while a ReadIndex is running share the next one. No read uses an
// answer that was requested before the read arrived.
func TestReadsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asks codec.Index // number of requests so far
		answer := make(chan struct{})
		s := strongReads{sched: actor.Goroutines(t.Context().Done()), ended: t.Context(), pace: clientsession.Pace{Limit: func() int { return 1 }}}
		s.ask = func(_ codec.Message, _ time.Duration, done func(codec.Answer, error)) bool {
			asks++
			at := asks
			<-answer
			done(codec.Answer{Status: codec.CallOK, Index: at}, nil)
			return true
		}
		got := make(chan codec.Index, 501)
		join := func() { s.join(func(i codec.Index, _ error) { got <- i }) }
		join()
		synctest.Wait()
		for range 500 {
			join()
		}
		close(answer)
		synctest.Wait()
		require.Equal(t, ReadCounts{Strong: 501, Rounds: 2}, s.counts.Read())
		require.EqualValues(t, 1, <-got)
		for range 500 {
			require.EqualValues(t, 2, <-got)
		}
	})
}

// A read whose context has ended asks no leader, so it cannot succeed by chance.
func TestReadWithAnEndedContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("a")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := x.ReadIndex(ctx)
		require.ErrorIs(t, err, context.Canceled)
		synctest.Wait()
		require.Zero(t, x.Counts().Reads.Rounds)
	})
}

// Far from the leader, a read waits for a small part of a round trip, and gets an answer that was requested after it began.
func TestReadsOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trip = 320 * time.Millisecond
		s := strongReads{sched: actor.Goroutines(t.Context().Done()), ended: t.Context()}
		s.pace.Limit = func() int { return clientsession.MaxOverlap }
		s.ask = func(_ codec.Message, _ time.Duration, done func(codec.Answer, error)) bool {
			asked := codec.Index(time.Now().UnixNano())
			time.AfterFunc(trip, func() { done(codec.Answer{Status: codec.CallOK, Index: asked}, nil) })
			return true
		}
		s.join(func(codec.Index, error) {})
		time.Sleep(2 * trip) // in a bubble
		waits := make(chan time.Duration, 1000)
		for range cap(waits) {
			began := time.Now()
			s.join(func(asked codec.Index, _ error) { waits <- time.Unix(0, int64(asked)).Sub(began) })
			time.Sleep(time.Millisecond) // in a bubble
		}
		for range cap(waits) {
			wait := <-waits
			require.True(t, wait >= 0 && wait <= trip/10, "%v", wait)
		}
		require.Less(t, s.counts.Read().Rounds, uint64(110))
	})
}
