package apitest

import (
	"context"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Access is an api.AccessControl without a group. Each call has one answer.
type Access struct {
	Now  logmesh.Access
	Fail error // if set, each call fails with it
}

// Access returns Now.
func (a *Access) Access(context.Context) (logmesh.Access, error) { return a.Now, a.Fail }

// AccessLog returns one change.
func (a *Access) AccessLog(context.Context, int) ([]logmesh.AccessChange, error) {
	return []status.AccessChange{{At: time.Unix(1, 0).UTC(), By: "peer", Token: "shop", What: "invited"}}, a.Fail
}

// Restrict does nothing.
func (a *Access) Restrict(context.Context) error { return a.Fail }

// Invite returns a ticket without addresses.
func (a *Access) Invite(_ context.Context, i logmesh.Invitation) (logmesh.Ticket, error) {
	return logmesh.Ticket{Network: "local", Group: "main", Invitation: i.Name}, a.Fail
}

// Trust does nothing.
func (a *Access) Trust(context.Context, logmesh.Rule) error { return a.Fail }

// SetRight does nothing.
func (a *Access) SetRight(context.Context, codec.PeerID, logmesh.Right, time.Duration) error {
	return a.Fail
}

// Revoke does nothing.
func (a *Access) Revoke(context.Context, string) error { return a.Fail }

// RevokeNodes does nothing.
func (a *Access) RevokeNodes(context.Context, string) error { return a.Fail }

// NewToken returns a token that TokenRight does not know.
func (a *Access) NewToken(context.Context, string, logmesh.Right, time.Duration) (string, error) {
	return "lmtok_new", a.Fail
}

// NewScopedToken is NewToken.
func (a *Access) NewScopedToken(context.Context, string, logmesh.Right, logmesh.Scope, time.Duration) (string, error) {
	return "lmtok_new", a.Fail
}

// KeyStatus returns one member.
func (a *Access) KeyStatus(context.Context) logmesh.KeyStatus {
	return logmesh.KeyStatus{Keys: []string{"0a0b0c0d"}, Members: []status.MemberKeys{{Peer: "peer", Keys: []string{}}}}
}

// TokenRight knows lmtok_ and the name of a right.
func (a *Access) TokenRight(secret string) (name string, r logmesh.Right, ok bool) {
	ok = len(secret) > 6 && r.UnmarshalText([]byte(secret[6:])) == nil
	return "shop", r, ok
}

// CheckScopedToken is TokenRight, but cannot tell about lmtok_later.
func (a *Access) CheckScopedToken(_ context.Context, secret string) (name string, r logmesh.Right, scope *logmesh.Scope, err error) {
	if secret == "lmtok_later" {
		return "", 0, nil, logmesh.ErrNoLeader
	}
	name, r, ok := a.TokenRight(secret)
	if !ok {
		err = &logmesh.RefusedError{Reason: "the token is unknown, was revoked or has ended"}
	}
	return name, r, nil, err
}

// ConfirmClock does nothing.
func (a *Access) ConfirmClock(context.Context, bool) (bool, error) { return false, a.Fail }
