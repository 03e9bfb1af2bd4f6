// Package machinetest runs machines in memory, for tests.
package machinetest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// New returns a group with one member, in memory, that runs the machines. It uses time.Now,
// so leases and expiry take no real time in a testing/synctest bubble. New panics if two
// machines have the same name.
func New(machines ...*machine.Machine) machine.Host {
	all, err := machine.Collect(machines)
	if err != nil {
		panic("machinetest: " + err.Error())
	}
	s, err := state.Open(state.NewMemory())
	if err != nil {
		panic("machinetest: " + err.Error()) // an empty store in memory
	}
	s.Identify = identify
	g := &group{state: s, machines: all, executor: state.NewExecutor(s, all.Procedures), calls: map[uint64]chan state.Outcome{}}
	nonce := state.Nonce(self, [codec.OpenNonce / 2]byte{})
	if err := s.Apply(time.Now(), []codec.Entry{{Index: 1, Term: 1}}, nil); err != nil {
		panic("machinetest: " + err.Error())
	}
	g.log([][]byte{codec.AppendCommand(nil, codec.Command{Payload: nonce[:]})})
	g.executor.Lead(1, 2)
	return machine.NewHost(g)
}

// WithCaller returns a context for calls that come from c, as Tx.Caller shows them. They fail if c lacks the right.
// Other calls come from the peer "machinetest", with the right to operate.
func WithCaller(ctx context.Context, c machine.Caller) context.Context {
	text, _ := json.Marshal(callerText{string(c.Peer), c.Invitation, c.Token, uint8(c.Right)}) // strings and a number can always be encoded
	return state.WithToken(ctx, state.Token{Secret: string(text), Right: c.Right})
}

// callerText carries a Caller in place of a token's secret.
type callerText struct {
	Peer, Invitation, Token string
	Right                   uint8
}

func identify(_ *state.Tx, from state.Sender) (machine.Caller, error) {
	if from.Token == "" {
		return machine.Caller{Peer: self, Right: codec.RightOperate}, nil
	}
	var c callerText
	err := json.Unmarshal([]byte(from.Token), &c)
	return machine.Caller{Peer: codec.PeerID(c.Peer), Right: codec.Right(c.Right), Invitation: c.Invitation, Token: c.Token}, err
}

const (
	self    codec.PeerID = "machinetest"
	session              = codec.SessionID(2)
)

// group executes one request at a time, and applies its entry at once. A request may have to
// wait for rows that an Update has reserved.
type group struct {
	state    *state.State
	machines *state.Machines

	mu       sync.Mutex
	executor *state.Executor
	seq      uint64
	calls    map[uint64]chan state.Outcome
	alarm    *time.Timer
}

func (g *group) State() *state.State           { return g.state }
func (g *group) Machines() *state.Machines     { return g.machines }
func (g *group) Now() time.Time                { return time.Now() }
func (g *group) Confirm(context.Context) error { return nil }

func (g *group) Execute(ctx context.Context, request []byte) (state.Outcome, error) {
	if procedure, _ := state.CallOf(request); procedure == "" && state.TokenOf(ctx).Right == codec.RightRead {
		return state.Outcome{}, state.ErrReader
	}
	done, err := g.begin(request)
	if err != nil {
		return state.Outcome{}, err
	}
	select {
	case o := <-done:
		return o, nil
	default:
	}
	select {
	case o := <-done:
		return o, nil
	case <-ctx.Done():
		return state.Outcome{}, fmt.Errorf("outcome unknown (it may yet happen): %w", ctx.Err())
	}
}

func (g *group) begin(request []byte) (done chan state.Outcome, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seq++
	done = make(chan state.Outcome, 1)
	g.calls[g.seq] = done
	low := slices.Min(slices.Collect(maps.Keys(g.calls)))
	return done, g.run(codec.AppendCommand(nil, codec.Command{Session: session, Seq: g.seq, Low: low, Payload: request}))
}

// run executes commands and those that have waited, and deletes rows that have expired.
func (g *group) run(commands ...[]byte) error {
	for left := (*state.Batch)(nil); ; {
		b, err := g.executor.Begin(time.Now())
		if err != nil {
			return err
		}
		if left != nil {
			b.Continue(left)
		}
		g.executor.Add(b, self, commands)
		b.Run(nil)
		entries, _ := g.executor.End(b)
		g.log(entries)
		g.executor.Applied()
		if left, commands = b, nil; b.Remaining() == 0 {
			break
		}
	}
	if d, ok := g.executor.Due(time.Now()); ok {
		if g.alarm != nil {
			g.alarm.Stop()
		}
		g.alarm = time.AfterFunc(d, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			_ = g.run() // only a closed state fails
		})
	}
	return nil
}

func (g *group) log(commands [][]byte) {
	entries := make([]codec.Entry, len(commands))
	for i, data := range commands {
		entries[i] = codec.Entry{Index: g.state.At().Index + 1 + codec.Index(i), Term: 1, Kind: codec.KindCommand, Data: data}
	}
	err := g.state.Apply(time.Now(), entries, func(o state.Outcome) {
		if done := g.calls[o.Seq]; done != nil && o.Session == session {
			o.Answer = append([]byte(nil), o.Answer...)
			delete(g.calls, o.Seq)
			done <- o
		}
	})
	if err != nil {
		panic("machinetest: " + err.Error()) // the store is in memory
	}
}
