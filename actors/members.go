package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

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
			known = g.askLeader(m, callTimeout, func(a codec.Answer, err error) { done(answer{a, err}) })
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
		g.pause(ctx, noLeaderPause)
	}
}

// Holder returns the member that has or had a raft id in a restricted group. The member may have another id by now, or be
// removed with the permission to return. It is zero if this node knows no such member.
func (g *Group) Holder(ctx context.Context, id codec.RaftID) (codec.Member, error) {
	return await(ctx, g, func(done func(codec.Member)) {
		g.send(&g.consensus.env, run(func() { done(g.consensus.holder(id)) }))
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
	g.leaving.Store(true)
	id := g.cfg.Ledger.RaftID()
	config, err := g.Change(ctx, &codec.Leave{RaftID: id})
	if err == nil {
		at, known := config.RemovedAt(id)
		if !known {
			at = config.Index
		}
		g.send(&g.consensus.env, run(func() { g.consensus.leave(at) }))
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
				return &RefusedError{Reason: "the leader " + codec.ShortPeers([]codec.PeerID{v.Leader}) + " runs an older program, so the group is open; upgrade all members first"}
			}
		}
	}
	return nil
}
