package clientsession

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const trip = 600 * time.Millisecond

// farLink carries a client's proposals to the Sequencer of a fakeLeader.
type farLink struct {
	*fakeLeader
	order *Sequencer
	// route returns the time that a proposal takes to the leader, and whether it gets lost. mu is held.
	route func(m *codec.Propose) (time.Duration, bool)

	mu              sync.Mutex
	flying, longest int // proposals without an answer, and their greatest number
}

// newFarLink returns a link to a leader with which the client has a session.
func newFarLink(t *testing.T, overlap int) *farLink {
	t.Helper()
	k := &farLink{fakeLeader: newLeader(t), order: NewSequencer(scheduler{})}
	k.route = func(*codec.Propose) (time.Duration, bool) { return trip / 2, false }
	k.client.cfg.Propose, k.client.flights.pace.Limit = k.carry, func() int { return overlap }
	requireDone(t, k.begin(t, "first"), "first")
	time.Sleep(trip) // in a bubble
	return k
}

func (k *farLink) carry(m *codec.Propose, done func(codec.Answer, error)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.flying++
	k.longest = max(k.longest, k.flying)
	answer := func(a codec.Answer, err error) {
		time.AfterFunc(trip/2, func() {
			k.mu.Lock()
			k.flying--
			k.mu.Unlock()
			done(a, err)
		})
	}
	delay, lost := k.route(m)
	time.AfterFunc(delay, func() {
		if lost {
			answer(codec.Answer{}, errors.New("lost"))
			return
		}
		k.order.Take(self, m, func(reply func(codec.Answer)) {
			a, _ := k.propose(m)
			reply(a)
		}, func(a codec.Answer) { answer(a, nil) })
	})
}

func (k *farLink) setRoute(route func(*codec.Propose) (time.Duration, bool)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.route = route
}

// beginSpread starts n commands of a size, one after each pause.
func (k *farLink) beginSpread(t *testing.T, n, size int, pause time.Duration) (calls []*Call) {
	t.Helper()
	for i := range n {
		calls = append(calls, k.begin(t, fmt.Sprint(i, strings.Repeat(" ", size)))...)
		time.Sleep(pause) // in a bubble
	}
	return calls
}

// requireInOrder checks that the calls have succeeded, in the order of their beginnings.
func requireInOrder(t *testing.T, calls []*Call) {
	t.Helper()
	var indexes []codec.Index
	for _, call := range calls {
		o := <-call.done
		require.NoError(t, o.Err)
		indexes = append(indexes, o.Index)
	}
	require.True(t, slices.IsSorted(indexes), "%v", indexes)
}

func TestCallersDoNotWaitForEachOther(t *testing.T) {
	for overlap, waits := range map[int]bool{1: true, MaxOverlap: false} {
		synctest.Test(t, func(t *testing.T) {
			k := newFarLink(t, overlap)
			var longest time.Duration
			k.client.cfg.Took = func(d time.Duration) { longest = max(longest, d) }
			requireInOrder(t, k.beginSpread(t, 300, 0, 7*time.Millisecond))
			require.Equal(t, waits, longest > trip/2+trip/10, "the slowest write took %v", longest)
			k.mu.Lock()
			defer k.mu.Unlock()
			require.LessOrEqual(t, k.longest, overlap)
		})
	}
}

// Proposals overtake each other, get lost, and are accepted in part or not at all.
func TestOrderOfOverlappingProposals(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			k := newFarLink(t, MaxOverlap)
			routes, answers := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
			k.setRoute(func(*codec.Propose) (time.Duration, bool) {
				return time.Duration(routes.Int64N(int64(trip))), routes.IntN(30) == 0
			})
			k.with(func(l *fakeLeader) {
				l.answer = func(_ int, commands []codec.Command) (codec.Answer, error) {
					switch answers.IntN(30) {
					case 0:
						return codec.Answer{Status: codec.CallUnavailable}, nil
					case 1:
						return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands) / 2)}, nil
					}
					return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, nil
				}
			})
			requireInOrder(t, k.beginSpread(t, 100, 0, 40*time.Millisecond))
			time.Sleep(2 * AcceptTimeout) // in a bubble
			k.with(func(l *fakeLeader) { require.Equal(t, 101, l.applied(), "seed %d", seed) })
			k.order.mu.Lock()
			defer k.order.mu.Unlock()
			require.Equal(t, NewSequencer(nil).room, k.order.room)
		})
	}
}

// A fast link carries several large proposals in a round trip. A slow one gets the next when the last has arrived.
func TestBytesInFlightFollowTheLink(t *testing.T) {
	for transfer, overlaps := range map[time.Duration]bool{0: true, 8 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			k := newFarLink(t, MaxOverlap)
			k.setRoute(func(*codec.Propose) (time.Duration, bool) { return trip/2 + transfer, false })
			requireInOrder(t, k.beginSpread(t, 8, 600<<10, 0))
			k.mu.Lock()
			defer k.mu.Unlock()
			require.Equal(t, overlaps, k.longest > 2, "%d proposals in flight", k.longest)
		})
	}
}

// A large command is not repeated while the leader has it, however long it takes. It is repeated if the leader has lost it.
func TestProbe(t *testing.T) {
	large := strings.Repeat("x", 2*repeatBytes)
	for lost, copies := range map[bool]int{false: 1, true: 2} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t)
			requireDone(t, l.begin(t, "first"), "first")
			l.with(func(l *fakeLeader) { l.hold = true })
			calls := l.begin(t, large)
			time.Sleep(time.Minute) // in a bubble
			l.with(func(l *fakeLeader) {
				require.Equal(t, 1, l.copies(large))
				if lost {
					l.lose()
				}
				l.hold = false
				l.apply()
			})
			began := time.Now()
			requireDone(t, calls, large)
			require.LessOrEqual(t, time.Since(began), RepeatAfter+pollEvery)
			l.with(func(l *fakeLeader) { require.Equal(t, copies, l.copies(large)) })
			require.Equal(t, Counts{Applied: 2}, l.client.Counts(), "a probe does not count")
		})
	}
}

// A full window leaves a number for the probe.
func TestProbeBehindAFullWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) { l.hold = true })
		l.begin(t, slices.Repeat([]string{"a"}, state.Window+1)...)
		time.Sleep(3 * RepeatAfter) // in a bubble
		l.with(func(l *fakeLeader) { require.Equal(t, sessionWindow, l.copies("a")) })
	})
}

func TestSequencer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSequencer(scheduler{})
		events := make(chan string, 100)
		take := func(session codec.SessionID, number, after uint64) {
			m := &codec.Propose{Number: number, After: after, Commands: [][]byte{codec.AppendCommand(nil, codec.Command{Session: session, Seq: 1, Low: 1, Payload: echo("")})}}
			s.Take(self, m, func(reply func(codec.Answer)) {
				events <- fmt.Sprint(number, " passes")
				reply(codec.Answer{Status: codec.CallOK, Index: 1})
			}, func(a codec.Answer) {
				if a.Status == codec.CallOutOfOrder {
					events <- fmt.Sprint(number, " is refused")
				}
			})
		}
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			var got []string
			for len(events) > 0 {
				got = append(got, <-events)
			}
			require.Equal(t, want, got)
		}
		take(7, 3, 2)
		take(7, 2, 1)
		expect()
		take(7, 1, 0)
		expect("1 passes", "2 passes", "3 passes")

		take(7, 5, 4)
		take(7, 6, 0) // the client has given up 4
		take(7, 4, 3)
		expect("5 is refused", "6 passes", "4 is refused")

		take(8, 1, 0) // the peer has started again
		take(8, 3, 2)
		time.Sleep(AcceptTimeout) // in a bubble
		expect("1 passes", "3 is refused")

		for n := range uint64(MaxOverlap + 1) {
			take(8, 100+n, 99)
		}
		expect(fmt.Sprint(100+MaxOverlap, " is refused"))
		s.room = 0
		take(9, 2, 1)
		take(9, 3, 0)
		expect("2 is refused", "3 passes")
	})
}

// The new leader never gets the proposal that the old one has accepted. No later proposal waits for it there.
func TestLeaderChangesBehindAProposal(t *testing.T) {
	for _, overlap := range []int{1, MaxOverlap} { // with the new leader
		synctest.Test(t, func(t *testing.T) {
			k := newFarLink(t, MaxOverlap)
			k.with(func(l *fakeLeader) { l.hold = true })
			calls := k.beginSpread(t, 1, 0, trip*3/4) // its answer is on the way
			k.with(func(l *fakeLeader) { l.lose(); l.hold = false })
			k.order.mu.Lock()
			clear(k.order.chains)
			k.order.mu.Unlock()
			k.client.mu.Lock()
			k.client.flights.pace.Limit = func() int { return overlap }
			k.client.mu.Unlock()
			calls = append(calls, k.beginSpread(t, 1, 0, time.Millisecond)...) // the client does not know yet
			began := time.Now()
			k.client.LeaderChanged()
			requireInOrder(t, calls)
			require.LessOrEqual(t, time.Since(began), trip/2+maxGap)
			time.Sleep(trip) // in a bubble
		})
	}
}
