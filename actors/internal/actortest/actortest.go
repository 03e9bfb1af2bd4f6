// Package actortest has what the tests of the actors share: a group's environment, a log, a state, and a network with peers,
// all in memory. Most of it runs in a bubble of testing/synctest.
package actortest

import (
	"bytes"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// Group is the id of the group in tests.
var Group = codec.GroupIDOf(codec.NetworkIDOf("test"), "main")

// Self is the node under test.
const Self = codec.PeerID("self")

// NewEnv returns the Env of an actor on a ledger and a network, each of which may be nil. A failure of the group fails the
// test. At its end the actors stop, and then the ledger is closed.
func NewEnv(t *testing.T, l *ledger.Ledger, net *Network) actor.Env {
	sched := actor.Goroutines(t.Context().Done())
	e := actor.Env{
		System: actor.NewSystem(Discard(), sched), Self: Self, Ledger: l, Network: actor.Async(t.Context(), net), Sched: sched, Logger: Discard(),
		Fail: func(err error) { t.Error(err) }, Announce: func(any) {}, Trusted: func(codec.PeerID) bool { return true },
	}
	t.Cleanup(func() {
		require.NoError(t, e.System.Stop())
		time.Sleep(2 * time.Millisecond) // for the library's goroutine after a dead letter
		if l != nil {
			require.NoError(t, l.Close())
		}
	})
	return e
}

// NewClient returns a client session that never proposes anything.
func NewClient() *clientsession.Client { return clientsession.New(clientsession.Config{}) }

// Logs collects log records as text.
type Logs struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *Logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *Logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// Logger returns a logger that writes all levels here.
func (l *Logs) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// Discard returns a logger that drops all records.
func Discard() *slog.Logger { return slog.New(slog.DiscardHandler) }

// Inbox is an actor that stores its messages.
type Inbox struct {
	actor.Address
	mu   sync.Mutex
	msgs []any
}

// NewInbox starts an inbox.
func NewInbox(e actor.Env) *Inbox {
	b := &Inbox{}
	e.Spawn(&b.Address, "inbox", b, e.Fail)
	return b
}

// Receive implements actor.Receiver.
func (b *Inbox) Receive(m any) {
	if m == (actor.Started{}) || m == (actor.Stopping{}) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.msgs = append(b.msgs, m)
}

// Take removes and returns all messages.
func (b *Inbox) Take() []any {
	b.mu.Lock()
	defer b.mu.Unlock()
	msgs := b.msgs
	b.msgs = nil
	return msgs
}

// OfType returns the messages of one type, in order.
func OfType[T any](msgs []any) (out []T) {
	for _, m := range msgs {
		if v, ok := m.(T); ok {
			out = append(out, v)
		}
	}
	return out
}

// Silence fails the test if during writes to stdout or stderr.
func Silence(t *testing.T, during func()) {
	t.Helper()
	out, err := os.CreateTemp(t.TempDir(), "console")
	require.NoError(t, err)
	stdout, stderr := os.Stdout, os.Stderr
	os.Stdout, os.Stderr = out, out
	func() {
		defer func() { os.Stdout, os.Stderr = stdout, stderr }()
		during()
	}()
	text, err := os.ReadFile(out.Name())
	require.NoError(t, err)
	require.NoError(t, out.Close())
	require.Empty(t, string(text), "written to the console")
}
