package access

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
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

// AddToken adds a token.
func AddToken(tx *state.Tx, secret string, t Token) {
	tokens.set(tx, tokenKey(secret), t, timeUntil(tx, t.Until))
}

// FindToken returns a token that is valid in a log.
func FindToken(tx *state.Tx, log codec.LogID, secret string) (t Token, ok bool) {
	if !strings.HasPrefix(secret, TokenPrefix) {
		return t, false
	}
	t, ok = tokens.get(tx, tokenKey(secret))
	return t, ok && t.Log == log && !ended(tx, t.Until)
}

// Tokens lists the tokens that are valid in a log.
func Tokens(tx *state.Tx, log codec.LogID) (all []Token) {
	for _, t := range tokens.all(tx, tokens.prefix()) {
		if t.Log == log {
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
	changes.set(tx, changeKey{tx.Now, string(by)}, status.AccessChange{At: tx.Now, By: by, Token: token, What: what}, keepChanges)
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

// WithToken returns a context for requests of an HTTP client with a token.
func WithToken(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, tokenContext{}, name)
}

// TokenOf returns the name that was passed to WithToken, or an empty string.
func TokenOf(ctx context.Context) string {
	name, _ := ctx.Value(tokenContext{}).(string)
	return name
}
