package clientsession

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const self = codec.PeerID("self")

type scheduler struct{}

func (scheduler) Now() time.Time { return time.Now() }
func (scheduler) Go(f func())    { go f() }

func (scheduler) AfterFunc(d time.Duration, f func()) func() {
	t := time.AfterFunc(d, f)
	return func() { t.Stop() }
}

type refusedError struct{ Reason string }

func (e *refusedError) Error() string { return e.Reason }

// procedures has one that returns its argument, and stores it.
var procedures = map[string]state.Procedure{"echo": func(tx *state.Tx, argument []byte) (state.Result, []byte) {
	tx.Set(state.Prefix("test", "last"), argument, 0)
	return state.ResultOK, argument
}}

func echo(text string) []byte {
	return (&state.Request{Procedure: "echo", Argument: []byte(text)}).Append(nil)
}

// applied returns how many requests took effect.
func (l *fakeLeader) applied() int { return int(l.state.Seen().Version) }

// fakeLeader executes proposals and applies their entries, like a group.
type fakeLeader struct {
	mu       sync.Mutex
	state    *state.State
	executor *state.Executor
	client   *Client
	next     codec.Index
	held     []codec.Entry // accepted and not applied yet
	hold     bool
	calls    [][]codec.Command
	answer   func(n int, commands []codec.Command) (codec.Answer, error) // nil: accept all

	refusal string // of each Invoke
	invoked int

	unsendable error // set if a Propose is too large for a stream
}

func (l *fakeLeader) propose(m *codec.Propose) (codec.Answer, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := codec.Encode(m); err != nil && l.unsendable == nil {
		l.unsendable = err
	}
	var commands []codec.Command
	for _, data := range m.Commands {
		c, err := codec.DecodeCommand(data)
		if err != nil {
			return codec.Answer{}, err
		}
		commands = append(commands, c)
	}
	l.calls = append(l.calls, commands)
	a, err := codec.Answer{Status: codec.CallOK, Index: codec.Index(len(m.Commands))}, error(nil)
	if l.answer != nil {
		a, err = l.answer(len(l.calls), commands)
	}
	if a.Status == codec.CallOK {
		l.append(self, m.Commands[:a.Index])
	}
	return a, err
}

// append executes a peer's commands, and commits their entries. mu is held.
func (l *fakeLeader) append(peer codec.PeerID, commands [][]byte) {
	b, err := l.executor.Begin(time.Now())
	if err != nil || !l.executor.Add(b, peer, commands) {
		panic("the leader does not execute")
	}
	for {
		b.Run(nil)
		entries, _ := l.executor.End(b)
		for _, data := range entries {
			l.next++
			l.held = append(l.held, codec.Entry{Index: l.next, Term: 1, Kind: codec.KindCommand, Data: data})
		}
		if b.Remaining() == 0 {
			break
		}
		next, err := l.executor.Begin(time.Now())
		if err != nil {
			panic(err)
		}
		next.Continue(b)
		b = next
	}
	if !l.hold {
		l.apply()
	}
}

func (l *fakeLeader) apply() {
	if err := l.state.Apply(time.Now(), l.held, l.client.Deliver); err != nil {
		panic(err)
	}
	l.executor.Applied()
	l.held = nil
}

// lose forgets the entries that are not applied, like a new leader.
func (l *fakeLeader) lose() {
	l.held, l.next = nil, l.state.At().Index
	l.executor.Lead(l.executor.Term()+1, 0)
}

func (l *fakeLeader) with(f func(l *fakeLeader)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l)
}

// copies counts how often a request was proposed. mu is held.
func (l *fakeLeader) copies(name string) (n int) {
	for _, commands := range l.calls {
		for _, c := range commands {
			if string(c.Payload) == string(echo(name)) {
				n++
			}
		}
	}
	return n
}

// newLeader returns a fake leader with a client that runs until the end of the test.
func newLeader(t *testing.T) *fakeLeader {
	t.Helper()
	rows, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	l := &fakeLeader{state: rows, next: 1}
	require.NoError(t, l.state.Apply(time.Now(), []codec.Entry{{Index: 1, Term: 1}}, nil))
	l.executor = state.NewExecutor(l.state, procedures)
	l.executor.Lead(1, 1)
	nonce := byte(0)
	propose := func(m *codec.Propose, done func(codec.Answer, error)) {
		go func() { done(l.propose(m)) }()
	}
	l.client = New(Config{
		Propose: propose, Overlap: func() int { return 1 }, HasLeader: func() bool { return true }, Sched: scheduler{}, Logger: slog.New(slog.DiscardHandler),
		Invoke:  func(m *codec.Invoke, done func(codec.Answer, error)) { go func() { done(l.invoke(m)) }() },
		Refusal: func(a codec.Answer) error { return &refusedError{a.Reason} },
		Nonce: func() [codec.OpenNonce]byte {
			nonce++
			return state.Nonce(self, [codec.OpenNonce / 2]byte{nonce})
		},
	})
	t.Cleanup(l.client.Close)
	return l
}

// begin starts commands with the given names.
func (l *fakeLeader) begin(t *testing.T, names ...string) (calls []*Call) {
	t.Helper()
	for _, name := range names {
		c, err := l.client.Begin(echo(name))
		require.NoError(t, err)
		calls = append(calls, c)
	}
	return calls
}

// requireDone waits for outcomes: the machine's echo.
func requireDone(t *testing.T, calls []*Call, names ...string) {
	t.Helper()
	require.Len(t, calls, len(names))
	for i, c := range calls {
		select {
		case o := <-c.done:
			require.NoError(t, o.Err)
			require.Equal(t, names[i], string(o.Answer))
			require.NotZero(t, o.Index)
		case <-time.After(time.Minute):
			t.Fatalf("no outcome of %q", names[i])
		}
	}
}

func TestClientOpensAndExecutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "a", "b"), "a", "b")
		requireDone(t, l.begin(t, "c"), "c")
		require.Equal(t, 3, l.applied())
		require.True(t, l.calls[0][0].Opens())
		last := l.calls[len(l.calls)-1][0]
		require.Equal(t, codec.Command{Session: 2, Seq: 3, Low: 3, Payload: echo("c")}, last)
	})
}

// Each command is applied once, whether the leader answers or not.
func TestClientExactlyOnce(t *testing.T) {
	lost := errors.New("no answer")
	for name, answer := range map[string]func(n int, commands []codec.Command) (codec.Answer, error){
		"not accepted at first": func(n int, commands []codec.Command) (codec.Answer, error) {
			if n%3 != 0 {
				return codec.Answer{Status: codec.CallNotLeader}, nil
			}
			return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, nil
		},
		"accepted, the answer is lost": func(n int, commands []codec.Command) (codec.Answer, error) {
			if n%2 == 1 {
				return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, lost
			}
			return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, nil
		},
		"accepted in part": func(_ int, commands []codec.Command) (codec.Answer, error) {
			return codec.Answer{Status: codec.CallOK, Index: codec.Index((len(commands) + 1) / 2)}, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLeader(t)
				l.answer = answer
				var names []string
				for i := range 20 {
					names = append(names, fmt.Sprint("c", i))
				}
				requireDone(t, l.begin(t, names...), names...)
				time.Sleep(2 * RepeatAfter)
				require.Equal(t, 20, l.applied())
			})
		})
	}
}

// A command that a leader accepted and lost is proposed again: at once after a change
// of the leader, otherwise after a while. The leader executes one copy.
func TestClientRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) { l.hold = true })
		calls := l.begin(t, "a", "b")
		time.Sleep(10 * time.Millisecond)
		l.with(func(l *fakeLeader) { require.Equal(t, 1, l.copies("a")) })
		l.client.LeaderChanged()
		time.Sleep(10 * time.Millisecond)
		l.with(func(l *fakeLeader) { require.Equal(t, 2, l.copies("a")) })
		time.Sleep(RepeatAfter - 30*time.Millisecond)
		l.with(func(l *fakeLeader) { require.Equal(t, 2, l.copies("a"), "not before its time") })
		time.Sleep(50*time.Millisecond + pollEvery)
		l.with(func(l *fakeLeader) {
			require.Equal(t, 3, l.copies("a"))
			require.Len(t, l.held, 2)
			l.hold = false
			l.apply()
		})
		requireDone(t, calls, "a", "b")
		require.Equal(t, 3, l.applied())
	})
}

// A client that missed the opening of its session repeats the request with the same
// nonce, so it uses only one session.
func TestClientOpensAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		l.hold = true
		calls := l.begin(t, "a")
		time.Sleep(RepeatAfter + 2*pollEvery)
		l.with(func(l *fakeLeader) {
			require.Len(t, l.held, 2)
			require.Equal(t, l.held[0].Data, l.held[1].Data)
			l.hold = false
			l.apply()
		})
		requireDone(t, calls, "a")
		require.Equal(t, uint64(2), l.client.session.Load())
	})
}

// When the group has forgotten the session, commands that may have been applied end
// with that answer. Commands that no leader accepted go into a new session.
func TestClientSessionExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) { l.hold = true })
		taken := l.begin(t, "taken")
		time.Sleep(10 * time.Millisecond)
		l.with(func(l *fakeLeader) {
			l.answer = func(_ int, commands []codec.Command) (codec.Answer, error) {
				if commands[0].Session == 2 {
					return codec.Answer{Status: codec.CallNotLeader}, nil
				}
				return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, nil
			}
		})
		waits := l.begin(t, "waits")
		time.Sleep(NoLeaderPause + NoLeaderPause/2) // between two tries
		l.with(func(l *fakeLeader) {
			var copies [][]byte
			for _, c := range l.calls[2] {
				copies = append(copies, codec.AppendCommand(nil, c))
			}
			l.lose()
			l.hold = false
			for i := range state.MaxSessions {
				l.append("other", [][]byte{codec.AppendCommand(nil, codec.Command{Payload: fmt.Appendf(nil, "%016d", i)})})
			}
			l.append(self, copies)
		})
		o := <-taken[0].done
		require.ErrorIs(t, o.Err, ErrExpired)
		requireDone(t, waits, "waits")
		view, err := l.state.View()
		require.NoError(t, err)
		defer view.Close()
		last, _ := state.NewTx(view, nil, true).Get(state.Prefix("test", "last"))
		require.Equal(t, "waits", string(last))
	})
}

// An idle client opens a new session if the state that it has fetched from others lacks its old one.
func TestSessionForgottenInCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) {
			l.client.Missed(l.state.Ended)
			require.True(t, l.client.Owns(2), "the state has the session")
			for i := range state.MaxSessions {
				l.append("other", [][]byte{codec.AppendCommand(nil, codec.Command{Payload: fmt.Appendf(nil, "%016d", i)})})
			}
			l.client.Missed(l.state.Ended)
		})
		requireDone(t, l.begin(t, "second"), "second")
	})
}

// The window limits the commands without an answer.
func TestClientWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) { l.hold = true })
		var names []string
		for i := range 2 * sessionWindow {
			names = append(names, fmt.Sprint(i))
		}
		calls := l.begin(t, names...)
		time.Sleep(100 * time.Millisecond)
		l.with(func(l *fakeLeader) {
			require.Len(t, l.held, sessionWindow)
			for _, c := range l.calls {
				require.LessOrEqual(t, len(c), codec.MaxProposals)
			}
			l.hold = false
			l.apply()
		})
		requireDone(t, calls, names...)
		require.Equal(t, 2*sessionWindow+1, l.applied())
	})
}

// A Propose can always be encoded: it has at most codec.MaxProposal bytes, but always
// at least one command.
func TestClientBatchBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		calls := l.begin(t, string(make([]byte, 1<<20)), string(make([]byte, codec.MaxProposal/2)), string(make([]byte, codec.MaxProposal/2)), "last")
		for _, c := range calls {
			require.NoError(t, (<-c.done).Err)
		}
		require.NoError(t, l.unsendable)
	})
}

// A command that the leader refuses ends with the reason. Later commands continue.
func TestClientRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.answer = func(_ int, commands []codec.Command) (codec.Answer, error) {
			if string(commands[0].Payload) == string(echo("bad")) {
				return codec.Answer{Status: codec.CallRefused, Reason: "no"}, nil
			}
			return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, nil
		}
		var refused *refusedError
		require.ErrorAs(t, (<-l.begin(t, "bad")[0].done).Err, &refused)
		require.Equal(t, "no", refused.Reason)
		requireDone(t, l.begin(t, "good"), "good")
	})
}

// abandon reports whether the command may have been applied, or may still be.
func TestClientAbandon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		l.answer = func(int, []codec.Command) (codec.Answer, error) {
			return codec.Answer{Status: codec.CallNotLeader}, nil
		}
		call := l.begin(t, "no session")[0]
		time.Sleep(time.Second)
		require.False(t, l.client.Abandon(call))
		l.with(func(l *fakeLeader) { l.answer = nil })
		requireDone(t, l.begin(t, "first"), "first")

		l.with(func(l *fakeLeader) {
			l.answer = func(int, []codec.Command) (codec.Answer, error) {
				return codec.Answer{Status: codec.CallNotLeader}, nil
			}
		})
		call = l.begin(t, "never accepted")[0]
		time.Sleep(NoLeaderPause + NoLeaderPause/2)
		require.False(t, l.client.Abandon(call))

		for name, answer := range map[string]codec.Answer{
			"accepted":       {Status: codec.CallOK, Index: 1},
			"late":           {Status: codec.CallUnavailable},
			"without answer": {},
		} {
			l.with(func(l *fakeLeader) {
				l.hold = true
				l.answer = func(int, []codec.Command) (codec.Answer, error) {
					if answer.Status == 0 {
						return answer, context.DeadlineExceeded
					}
					return answer, nil
				}
			})
			call = l.begin(t, name)[0]
			time.Sleep(NoLeaderPause + NoLeaderPause/2)
			require.True(t, l.client.Abandon(call), name)
		}
	})
}

// Without a leader the client proposes nothing. So it is certain at each moment that a command was not applied.
func TestClientWaitsForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		synctest.Wait()
		var led atomic.Bool
		l.client.cfg.HasLeader = led.Load
		calls := l.begin(t, "abandoned", "later")
		time.Sleep(time.Second)
		require.False(t, l.client.Abandon(calls[0]))
		led.Store(true)
		l.client.LeaderChanged()
		requireDone(t, calls[1:], "later")
		l.with(func(l *fakeLeader) { require.Zero(t, l.copies("abandoned")) })
	})
}

// A command that is abandoned while it is being proposed may be applied.
func TestClientAbandonOnTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		proceed := make(chan struct{})
		l.with(func(l *fakeLeader) {
			l.answer = func(_ int, commands []codec.Command) (codec.Answer, error) {
				<-proceed
				return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, nil
			}
		})
		call := l.begin(t, "on its way")[0]
		time.Sleep(pollEvery)
		synctest.Wait()
		require.True(t, l.client.Abandon(call))
		close(proceed)
		synctest.Wait()
		l.with(func(l *fakeLeader) { require.Equal(t, 2, l.applied()) })
		requireDone(t, l.begin(t, "next"), "next")
	})
}

// When the client closes, all calls get an answer, and new calls fail.
func TestClientClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) { l.hold = true })
		var names []string
		for i := range sessionWindow + 10 {
			names = append(names, fmt.Sprint(i))
		}
		calls := l.begin(t, names...)
		time.Sleep(pollEvery)
		l.client.Close()
		for _, c := range calls {
			require.ErrorIs(t, (<-c.done).Err, state.ErrClosed)
		}
		_, err := l.client.Begin([]byte("late"))
		require.ErrorIs(t, err, state.ErrClosed)
		l.with(func(l *fakeLeader) {
			l.hold = false
			l.apply()
		})
	})
}

// A command that a leader accepted during an election is proposed again at once,
// because that leader may have lost it.
func TestClientRepeatsWhatAnOldLeaderTook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) {
			l.answer = func(n int, commands []codec.Command) (codec.Answer, error) {
				if n == 3 {
					l.client.LeaderChanged() // while this one answers
					l.hold = true
				}
				return codec.Answer{Status: codec.CallOK, Index: codec.Index(len(commands))}, nil
			}
		})
		calls := l.begin(t, "taken")
		time.Sleep(RepeatAfter / 2)
		l.with(func(l *fakeLeader) {
			require.Equal(t, 2, l.copies("taken"))
			l.apply()
		})
		requireDone(t, calls, "taken")
		require.Equal(t, 2, l.applied())
	})
}

// A command can be abandoned after its session was replaced. That does not affect the
// command with the same number in the next session.
func TestClientAbandonAfterTheSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		l.with(func(l *fakeLeader) { l.hold = true })
		old := l.begin(t, "a")[0]
		time.Sleep(10 * time.Millisecond)
		l.client.Deliver(state.Outcome{Session: 2, Seq: 2, Result: state.ResultExpired})
		l.with(func(l *fakeLeader) {
			l.lose()
			l.hold = false
		})
		requireDone(t, l.begin(t, "b"), "b")
		l.with(func(l *fakeLeader) { l.hold = true })
		second := l.begin(t, "c")
		time.Sleep(10 * time.Millisecond)
		l.client.mu.Lock()
		require.Equal(t, second[0].seq, old.seq)
		l.client.mu.Unlock()
		l.client.Abandon(old)
		l.with(func(l *fakeLeader) {
			l.hold = false
			l.apply()
		})
		requireDone(t, second, "c")
	})
}

// When the client closes, each call learns whether its command may still be applied.
func TestClientCloseSaysWhatMayHappen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		requireDone(t, l.begin(t, "first"), "first")
		status := codec.CallOK
		l.with(func(l *fakeLeader) {
			l.hold = true
			l.answer = func(_ int, commands []codec.Command) (codec.Answer, error) {
				return codec.Answer{Status: status, Index: codec.Index(len(commands))}, nil
			}
		})
		taken := l.begin(t, "taken")[0]
		time.Sleep(pollEvery)
		l.with(func(*fakeLeader) { status = codec.CallNotLeader })
		never := l.begin(t, "never taken")[0]
		time.Sleep(NoLeaderPause + NoLeaderPause/2)
		l.client.Close()
		for call, maybe := range map[*Call]bool{taken: true, never: false} {
			o := <-call.done
			require.ErrorIs(t, o.Err, state.ErrClosed)
			require.Equal(t, maybe, o.Maybe, "%s", call.command)
		}
	})
}

// Every command is counted once, by its outcome, and timed if it was applied.
func TestCommandCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		var took []time.Duration
		l.client.cfg.Took = func(d time.Duration) { took = append(took, d) }
		requireDone(t, l.begin(t, "a", "b"), "a", "b")
		require.Len(t, took, 2)
		l.with(func(l *fakeLeader) {
			l.answer = func(int, []codec.Command) (codec.Answer, error) {
				return codec.Answer{Status: codec.CallRefused, Reason: "no"}, nil
			}
		})
		<-l.begin(t, "refused")[0].done
		l.with(func(l *fakeLeader) {
			l.answer = func(int, []codec.Command) (codec.Answer, error) {
				return codec.Answer{Status: codec.CallNotLeader}, nil
			}
		})
		calls := l.begin(t, "abandoned", "stopped")
		synctest.Wait()
		l.client.Abandon(calls[0])
		l.client.Close()
		require.Equal(t, Counts{Applied: 2, Refused: 1, Abandoned: 1, Stopped: 1}, l.client.Counts())
		require.Len(t, took, 2)
	})
}
