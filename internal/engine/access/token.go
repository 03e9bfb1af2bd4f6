package access

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/status"
)

// TokenPrefix begins each token, so that scanners for secrets find published ones.
const TokenPrefix = "lmtok_"

// tokenKey is the key of a token's row. The rows have no secrets.
func tokenKey(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// scopedKey precedes the key of a token with a scope. Version 0.2.0 would pass over the scope. It never computes such a
// key, so it refuses the token. But it finds the row when it revokes by name, and when it clears the table.
const scopedKey = "scoped "

// AddToken adds a token.
func AddToken(tx *state.Tx, secret string, t Token) {
	key := tokenKey(secret)
	if t.Scope != nil {
		key = scopedKey + key
	}
	tokens.set(tx, key, t, timeUntil(tx, t.Until))
}

// The reasons for which a token is not valid.
var (
	ErrUnknown  = errors.New("the token is unknown, was revoked or has ended")
	ErrEnded    = errors.New("the token has ended")
	ErrRestored = errors.New("the token has ended with a restore or a recovery of the group")
)

// FindToken returns a token that is valid in a log, or else the reason. The caller must obey its Scope.
func FindToken(tx *state.Tx, log codec.LogID, secret string) (Token, error) {
	key := tokenKey(secret)
	t, ok := tokens.get(tx, key)
	if !ok {
		t, ok = tokens.get(tx, scopedKey+key)
		ok = ok && t.Scope != nil // a program that has written the row again may have dropped it
	}
	switch {
	case !ok || !strings.HasPrefix(secret, TokenPrefix):
		return Token{}, ErrUnknown
	case t.Log != log:
		return Token{}, ErrRestored
	case ended(tx, t.Until):
		return Token{}, ErrEnded
	}
	return t, nil
}

// Tokens lists the tokens that are valid in a log. Their Until is a date.
func Tokens(tx *state.Tx, log codec.LogID) (all []Token) {
	for key, t := range tokens.all(tx, tokens.prefix()) {
		if t.Log == log {
			t.Until = tokens.date(tx, key, t.Until)
			all = append(all, t)
		}
	}
	return all
}

// DropToken deletes the tokens with a name. It returns false if there is none.
func DropToken(tx *state.Tx, name string) (found bool) {
	for key, t := range tokens.all(tx, tokens.prefix()) {
		if t.Name == name {
			tx.Delete(tokens.key(key))
			found = true
		}
	}
	return found
}

// Record adds an entry to the record of changes.
func Record(tx *state.Tx, by codec.PeerID, token, what string) {
	changes.set(tx, changeKey{tx.Now, string(by)}, status.AccessChange{At: tx.Date(), By: by, Token: token, What: what}, keepChanges)
}

// Changes returns the newest entries of the record, at most limit, oldest first.
func Changes(tx *state.Tx, limit int) (all []status.AccessChange) {
	tx.Scan(changes.prefix(), state.End(changes.prefix()), true, func(_ string, data []byte) bool {
		var c status.AccessChange
		if value.DecodeKnown(data, &c) == nil {
			all = append(all, c)
		}
		return len(all) < limit
	})
	slices.Reverse(all)
	return all
}

type tokenContext struct{}

// client is an HTTP client with a token.
type client struct {
	name  string
	right codec.Right
}

// WithToken returns a context for requests of an HTTP client with a token.
func WithToken(ctx context.Context, name string, right codec.Right) context.Context {
	return context.WithValue(ctx, tokenContext{}, client{name, right})
}

// TokenOf returns the name that was passed to WithToken, or an empty string.
func TokenOf(ctx context.Context) string {
	c, _ := ctx.Value(tokenContext{}).(client)
	return c.name
}

// TokenRightOf returns the right that was passed to WithToken, or 0.
func TokenRightOf(ctx context.Context) codec.Right {
	c, _ := ctx.Value(tokenContext{}).(client)
	return c.right
}
