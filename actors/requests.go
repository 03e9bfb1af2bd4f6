package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// Call is a command without an outcome yet.
type Call = clientsession.Call

// Begin queues a command for the leader. Await returns its outcome.
func (g *Group) Begin(command []byte) (*Call, error) {
	if err := g.checkCommand(command); err != nil {
		return nil, err
	}
	return g.client.Begin(command)
}

// BeginFor is like Begin for a caller that may be a reader. token is the right of its token, or 0 if it has none. The error matches
// state.ErrReader if the caller may only read, and the command is no call of a procedure for readers.
func (g *Group) BeginFor(token codec.Right, command []byte) (*Call, error) {
	err := g.checkCommand(command)
	if err == nil && token == codec.RightRead {
		err = state.ErrReader
	}
	if err == nil {
		return g.client.Begin(command)
	}
	if procedure, _ := state.CallOf(command); !errors.Is(err, state.ErrReader) || g.cfg.Machines.Rights[procedure] != codec.RightRead {
		return nil, err
	}
	if err := state.CheckInvocation(command); err != nil {
		return nil, err
	}
	return g.client.Invoke(command)
}

// identify is state.State.Identify.
func (g *Group) identify(tx *state.Tx, from state.Sender) (codec.Caller, error) {
	peer := cmp.Or(from.Peer, g.cfg.Self)
	return g.invitees.ForToken(tx, codec.Caller{Peer: peer, Right: g.RightOf(peer), Invitation: g.GrantOf(peer).Invitation}, from)
}

// BeginThen is like Begin for a caller that does not wait. It calls done with the
// outcome, whose Err can be ErrSessionExpired, ErrClosed, a *RefusedError or a *DiskFullError. done must return at once.
func (g *Group) BeginThen(command []byte, done func(state.Outcome)) (*Call, error) {
	if err := g.checkCommand(command); err != nil {
		return nil, err
	}
	return g.client.BeginThen(command, done)
}

func (g *Group) checkCommand(command []byte) error {
	if !g.started.Load() {
		return ErrClosed
	}
	if n := len(command); n == 0 || n > codec.MaxCommand {
		return fmt.Errorf("a command of %d bytes: 1 to %d are allowed", n, codec.MaxCommand)
	}
	return g.Denied(codec.TypePropose)
}

// Abandon stops waiting for the outcome of a call. It reports whether the command may
// have been applied, or may still be.
func (g *Group) Abandon(call *Call) (maybe bool) { return g.client.Abandon(call) }

// Await waits for the outcome of a call; see clientsession.Client.Await. If the command waited for space when ctx ended, err
// is also a *DiskFullError.
func (g *Group) Await(ctx context.Context, call *Call) (o state.Outcome, maybe bool, err error) {
	return g.client.Await(ctx, call)
}

// ReadIndex returns an index at which a read is linearizable (thesis, section 6.4).
func (g *Group) ReadIndex(ctx context.Context) (codec.Index, error) {
	if err := ctx.Err(); err != nil && g.running() { // otherwise a quick answer may win
		return 0, err
	}
	return awaitResult(ctx, g, g.Confirm)
}

// Confirm is like ReadIndex, but calls done instead of waiting.
func (g *Group) Confirm(done func(codec.Index, error)) {
	if !g.running() {
		done(0, ErrClosed)
		return
	}
	g.reads.join(done)
}

// AppliedThen calls done once the state has the entry at an index, but may not call it after
// ctx has ended. done must return at once. AppliedThen returns false if the group has stopped.
func (g *Group) AppliedThen(ctx context.Context, at codec.Index, done func()) bool {
	return g.send(&g.replay.Address, replay.Wait{Ctx: ctx, At: at, Done: done})
}

// Applied waits until the state has the entry at an index.
func (g *Group) Applied(ctx context.Context, at codec.Index) error {
	if !g.running() {
		return ErrClosed
	}
	_, err := await(ctx, g, func(done func(struct{})) {
		g.AppliedThen(ctx, at, func() { done(struct{}{}) })
	})
	return err
}

// Change asks the leader for a change of the membership: a *codec.Leave, Remove,
// Promote, Transfer, Retarget, Restrict, SetRight or Revoke. It repeats the request until the change is done. Its
// errors are a *RefusedError with the leader's reason, and ErrClosed. If ctx ends, the
// error is an *UnknownOutcomeError if a leader may have the request, and otherwise that
// of NotTaken.
func (g *Group) Change(ctx context.Context, m codec.Message) (config codec.Configuration, err error) {
	type answer struct {
		codec.Answer
		err error
	}
	const silent = "the leader did not answer"
	if err := codec.Check(m); err != nil { // it may not leave this node
		return config, &RefusedError{Reason: err.Error()}
	}
	if err := g.Denied(codec.TypeOf(m)); err != nil {
		return config, err
	}
	pending := "" // why the change is not done, if a leader may have the request
	for {
		switch err := ctx.Err(); {
		case !g.running() && g.hasRemoved(m):
			return config, nil
		case !g.running():
			return config, ErrClosed
		case err != nil && pending == "":
			return config, g.NotTaken(err)
		case err != nil:
			return config, &UnknownOutcomeError{Cause: fmt.Errorf("not done yet (%s): %w", pending, err)}
		}
		if err := g.checkLeaderKnows(m); err != nil {
			return config, err
		}
		known := false
		a, err := await(ctx, g, func(done func(answer)) {
			known = g.leader.ask(m, callTimeout, func(a codec.Answer, err error) { done(answer{a, err}) })
		})
		switch {
		case err != nil && known:
			pending = cmp.Or(pending, silent)
		case err != nil:
		case a.err != nil:
			pending = silent
		case a.Status == codec.CallOK:
			return a.Config, nil
		case a.Status == codec.CallRefused:
			return config, &RefusedError{Reason: a.Reason}
		case a.Status != codec.CallNotLeader:
			pending = a.Reason
		}
		g.pause(ctx, clientsession.NoLeaderPause)
	}
}

// Holder returns the member that has or had a raft id in a restricted group. The member may have another id by now, or be
// removed with the permission to return. It is zero if this node knows no such member.
func (g *Group) Holder(ctx context.Context, id codec.RaftID) (codec.Member, error) {
	return await(ctx, g, func(done func(codec.Member)) {
		g.send(&g.raft.Address, raft.FindHolder{ID: id, Done: done})
	})
}

// hasRemoved reports whether m asks for the removal of this node, and the node was removed. It
// may learn that before the leader answers.
func (g *Group) hasRemoved(m codec.Message) bool {
	q, removes := m.(*codec.Remove)
	_, revokes := m.(*codec.Revoke) // which removes the node that asks at last
	return (revokes || removes && q.RaftID == g.cfg.Ledger.RaftID()) && errors.Is(g.Err(), ErrRemoved)
}

// Leave asks the leader to remove this node and repeats the request until that is done.
// The group then stops on this node. The errors are those of Change.
func (g *Group) Leave(ctx context.Context) error {
	if g.replicas.is() {
		return &RefusedError{Reason: "a replica is no member: close it, and remove it at a server if the group is restricted"}
	}
	g.leaving.Store(true)
	id := g.cfg.Ledger.RaftID()
	config, err := g.Change(ctx, &codec.Leave{RaftID: id})
	if err == nil {
		at, known := config.RemovedAt(id)
		if !known {
			at = config.Index
		}
		g.send(&g.raft.Address, raft.Left{Index: at})
	} else if !g.left.Load() { // otherwise the log arrived before the answer
		g.leaving.Store(false)
		return err
	}
	<-g.done
	return nil
}

// checkLeaderKnows returns a *RefusedError if a change is about rights, and the leader's program does not know them.
func (g *Group) checkLeaderKnows(change codec.Message) error {
	switch change.(type) {
	case *codec.Restrict, *codec.SetRight, *codec.Revoke:
		if v := g.view(); v != nil && v.Leader != "" && !v.Lead {
			if version := g.network.Version(v.Leader); version != 0 && version < codec.RestrictedVersion {
				return &RefusedError{Reason: "the leader " + codec.ShortPeers([]codec.PeerID{v.Leader}) +
					" runs an older program, so the group is open; upgrade all members first"}
			}
		}
	}
	return nil
}

// Compare compares the states of all connected members at one index. For each member that differs from most
// others, it finds the first row that differs. Difference.Row is set, Table and Key are not. The error is
// ErrAlone if there is nobody else, and that of ctx if the members did not get to one index in time.
func (g *Group) Compare(ctx context.Context) (out status.Comparison, err error) {
	for range compareTries {
		if out, err = compare(ctx, g); err == nil || errors.Is(err, ErrAlone) || errors.Is(err, ErrClosed) || g.replicas.is() || ctx.Err() != nil {
			break
		}
		select { // a peer keeps one stream of this node, and a catch-up may have opened another one
		case <-ctx.Done():
		case <-time.After(compareRetry):
		}
	}
	return out, err
}

// SetServeRate limits the bytes per second sent to peers that catch up; 0: no limit.
func (g *Group) SetServeRate(bytesPerSec int64) {
	g.serveRate.Store(bytesPerSec)
	g.send(&g.provider.Address, provider.RateChanged{BytesPerSec: bytesPerSec})
}

// SetPriority changes this node's priority.
func (g *Group) SetPriority(p codec.Priority) {
	g.raft.SetPriority(p)
	g.send(&g.raft.Address, raft.PriorityChanged{})
}

// WithQuorum returns err, and a *status.NoQuorumError before it if there is no quorum.
func (g *Group) WithQuorum(err error) error {
	if v := g.view(); v != nil && v.NoQuorum != nil {
		return fmt.Errorf("%w: %w", &status.NoQuorumError{NoQuorum: *v.NoQuorum}, err)
	}
	return err
}

// NotTaken returns the error of a call whose context ended with err before a leader
// took the call. It names what the call waited for: a leader, or only its answer. A
// canceled call waited for nothing.
func (g *Group) NotTaken(err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	if v := g.view(); v != nil && v.NoQuorum == nil && v.Leader != "" {
		return fmt.Errorf("the context ended before the leader took the call: %w", err)
	}
	return fmt.Errorf("%w: %w", ErrNoLeader, g.WithQuorum(err))
}

// await returns the value with which begin calls done, or an error if ctx ends or the group
// stops before that.
func await[T any](ctx context.Context, g *Group, begin func(done func(T))) (value T, err error) {
	done := make(chan T, 1)
	begin(func(v T) { done <- v })
	select {
	case value = <-done:
		return value, nil
	case <-ctx.Done():
		return value, ctx.Err()
	case <-g.done:
		return value, ErrClosed
	}
}

// awaitResult is await for work that can fail.
func awaitResult[T any](ctx context.Context, g *Group, begin func(done func(T, error))) (T, error) {
	type result struct {
		value T
		err   error
	}
	r, err := await(ctx, g, func(done func(result)) {
		begin(func(value T, err error) { done(result{value, err}) })
	})
	return r.value, cmp.Or(err, r.err)
}
