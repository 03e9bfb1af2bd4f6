package coordinator

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/status"
)

// draw returns the answer to Draw.
func (x *syncer) draw(cells int) *status.SyncStatus {
	answer := make(chan *status.SyncStatus, 1)
	x.Send(Draw{Cells: cells, Done: func(s *status.SyncStatus) { answer <- s }})
	return <-answer
}

// Draw returns a map of the running session on request. A session that has ended keeps
// its map and each peer's part.
func TestSyncsAreDrawn(t *testing.T) {
	log := actortest.NewLog(t, 200, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 4, 200)
		for _, p := range peers {
			p.Rate = 2 << 20
		}
		x := newSyncer(t, peers...)
		require.Nil(t, x.draw(64))
		x.want(Want{Why: "test"})
		time.Sleep(500 * time.Millisecond)
		synctest.Wait()
		require.Empty(t, x.Ended(64))
		live := x.draw(64)
		require.False(t, live.Finished)
		require.EqualValues(t, 200, live.Map.Blocks)
		require.Contains(t, live.Map.States, "l")
		require.Contains(t, live.Map.States, ".")
		require.Nil(t, x.Session().Map)

		x.requireDone(time.Minute, log, 200)
		synctest.Wait()
		ended := x.Ended(64)
		require.Len(t, ended, 1)
		require.True(t, ended[0].Finished)
		require.Equal(t, live.Session, ended[0].Session)
		require.NotContains(t, ended[0].Map.States, ".")
		gave := map[int]bool{}
		for _, peer := range ended[0].Map.Givers {
			gave[peer] = true
		}
		require.GreaterOrEqual(t, len(gave), 2, "more than one gave")
		require.False(t, gave[-1])
		require.Equal(t, ended[0].Map.States, x.Ended(64)[0].Map.States, "drawn twice")
	})
}

// The last sessions are kept, newest first, except those that fetched nothing.
func TestSyncsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newSyncer(t)
		begin := func(id, blocks uint64) {
			x.coord.s = &session{id: id, plan: catchup.New(catchup.Config{Session: id, Target: blocks}), stopWake: func() {}, stopCheck: func() {}}
		}
		for i := range keptSessions + 3 {
			begin(uint64(i+1), 5)
			x.coord.end(errors.New("over"))
			begin(99, 0)
			x.coord.end(nil)
		}
		kept := x.Ended(16)
		require.Len(t, kept, keptSessions)
		for i, s := range kept {
			require.EqualValues(t, keptSessions+3-i, s.Session)
			require.Equal(t, "over", s.Error)
		}
	})
}

// The log has a line when a catch-up starts, one every 10 s, and a summary, even if the
// group grows and another plan continues.
func TestSyncStory(t *testing.T) {
	log := actortest.NewLog(t, 300, 20_000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 200)
		for _, p := range peers {
			p.Rate = 50_000
		}
		x := newSyncer(t, peers...)
		begun := time.Now()
		x.want(Want{Why: "test"})
		time.Sleep(15 * time.Second)
		for _, p := range peers {
			p.Set(func(p *actortest.Peer) { p.Head = 300 })
		}
		answered, err := x.done(30 * time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		took := time.Since(begun)

		count := func(message string) int { return strings.Count(x.logs.String(), `msg="`+message+`"`) }
		require.Equal(t, 1, count("catch-up begins"))
		require.Equal(t, 1, count("catch-up done"))
		require.InDelta(t, took.Seconds()/10, float64(count("catch-up goes on")), 3, "in %v", took)
		require.Greater(t, count("catch-up goes on"), 2)
		require.Regexp(t, `catch-up goes on.* session=\d+ blocks=\d+ to_block=\d+ percent=\d+\.?\d* bytes_per_s=\d+ left_seconds=\d+`, x.logs.String())
		line := regexp.MustCompile(`catch-up done.*`).FindString(x.logs.String())
		require.Contains(t, line, " from_block=0 ")
		require.Contains(t, line, " blocks=300 ")
		require.Contains(t, line, " peers=3 ")
		require.Regexp(t, ` entries=\d+ bytes=\d+ seconds=[\d.]+ bytes_per_s=\d+ `, line)
	})
}

// The totals of catch-ups never decrease when another session starts, and finally
// include every block once.
func TestSyncTotalsOnlyGrow(t *testing.T) {
	log := actortest.NewLog(t, 200, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peers := actortest.Peers(log, 3, 100)
		x := newSyncer(t, peers...)
		var took []time.Duration
		x.coord.report.took = func(d time.Duration) { took = append(took, d) }
		last := x.Totals()
		watch := func() {
			synctest.Wait()
			t2 := x.Totals()
			for _, pair := range [][2]uint64{
				{last.Blocks[catchup.BlockNew], t2.Blocks[catchup.BlockNew]},
				{last.Done, t2.Done},
				{last.Bytes, t2.Bytes},
				{last.Entries, t2.Entries},
				{last.LeaderBytes + last.OtherBytes, t2.LeaderBytes + t2.OtherBytes},
				{last.Ended[OutcomeDone], t2.Ended[OutcomeDone]},
			} {
				require.LessOrEqual(t, pair[0], pair[1])
			}
			for why, d := range last.Waited {
				require.LessOrEqual(t, d, t2.Waited[why])
			}
			last = t2
		}
		for _, n := range []int{100, 200} {
			for _, p := range peers {
				p.Set(func(p *actortest.Peer) { p.Head = n })
			}
			x.want(Want{Why: "test"})
			for done := false; !done; time.Sleep(20 * time.Millisecond) {
				watch()
				done = len(actortest.OfType[Done](x.asker.Take())) > 0
			}
		}
		watch()
		require.Equal(t, x.ledger.Head().Blocks, last.Done)
		require.Equal(t, uint64(200), last.Blocks[catchup.BlockNew])
		require.Equal(t, uint64(2), last.Ended[OutcomeDone])
		require.Equal(t, uint64(x.ledger.HeadCursor().Index), last.Entries)
		require.Len(t, took, 2)
		require.NotContains(t, x.coord.System.Waiting(), "fetcher")
		x.want(Want{Why: "again"})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		watch()
		require.Equal(t, uint64(1), last.Ended[OutcomeNothing])
		require.Len(t, took, 2)
	})
}
