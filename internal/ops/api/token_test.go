package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

// knownTokens knows lmtok_ and the name of a right.
type knownTokens struct{ AccessControl }

func (knownTokens) TokenRight(secret string) (name string, r logmesh.Right, ok bool) {
	err := r.UnmarshalText([]byte(secret[len("lmtok_"):]))
	return "shop", r, err == nil
}

// The right of a token of the group limits each request, also on a node that asks for none.
// CheckScopedToken cannot tell about lmtok_later.
func (k knownTokens) CheckScopedToken(_ context.Context, secret string) (name string, r logmesh.Right, scope *logmesh.Scope, err error) {
	name, r, ok := k.TokenRight(secret)
	switch {
	case secret == "lmtok_later":
		err = fmt.Errorf("%w: the voters are secret", logmesh.ErrNoLeader)
	case !ok:
		err = &logmesh.RefusedError{Reason: "the token is unknown"}
	}
	return name, r, nil, err
}

// A node that cannot tell about a token lets the client try again, and tells it nothing about the group.
func TestTokenNotKnownYet(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/v1/kv", http.NoBody)
	r.Header.Set("Authorization", "Bearer lmtok_later")
	w := httptest.NewRecorder()
	NewServer(Node{Access: knownTokens{}, AskToken: true}, "127.0.0.1:1").ServeHTTP(w, r)
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
	require.NotEmpty(t, w.Header().Get("Retry-After"))
	require.NotContains(t, w.Body.String(), "secret")
}

func TestTokenOfTheGroup(t *testing.T) {
	for _, node := range []Node{{}, {Token: testToken}, {AskToken: true}} {
		node.Access = knownTokens{}
		status := func(token string) int { return ask(node, "127.0.0.1:6171", bearer(token), "/v1/status").Code }
		require.Equal(t, http.StatusOK, status("lmtok_read"))
		require.Equal(t, http.StatusUnauthorized, status("lmtok_unknown"))
		support := func(token string) int { return ask(node, "127.0.0.1:6171", bearer(token), "/v1/support").Code }
		require.Equal(t, http.StatusForbidden, support("lmtok_write"))
	}
	needed := map[string]string{
		"GET /v1/kv/a": "read", "HEAD /v1/live": "read", "PUT /v1/kv/a": "write", "POST /v1/kv": "write",
		"POST /v1/transaction": "write", "POST /v1/call/bank.transfer": "read", "GET /v1/table": "read",
		"GET /v1/watch": "read", "POST /v1/watch/ticket": "read", "POST /v1/mesh/call": "write",
		"DELETE /v1/kv/a": "write", "POST /v1/members/remove": "operate", "POST /v1/access/token": "operate", "POST /v1/leave": "operate", "GET /debug/pprof/heap": "operate",
	}
	for request, right := range needed {
		var method, path string
		_, err := fmt.Sscan(request, &method, &path)
		require.NoError(t, err)
		r, err := http.NewRequest(method, path, http.NoBody)
		require.NoError(t, err)
		require.Equal(t, right, requiredRight(r).String(), request)
	}
}

// Only a restricted group names the right that a request needs.
func TestChallenge(t *testing.T) {
	for restricted, challenge := range map[bool]string{false: `Bearer realm="logmesh"`, true: `Bearer realm="logmesh", scope="read"`} {
		s := NewServer(Node{AskToken: true, Status: func() logmesh.Status { return logmesh.Status{Restricted: restricted} }}, "127.0.0.1:1")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://127.0.0.1:1/v1/live", http.NoBody))
		require.Equal(t, http.StatusUnauthorized, w.Code)
		require.Equal(t, challenge, w.Header().Get("WWW-Authenticate"))
	}
}

// revocable knows lmtok_read until the test revokes it.
type revocable struct {
	knownTokens
	gone atomic.Bool
}

func (a *revocable) TokenRight(secret string) (name string, r logmesh.Right, ok bool) {
	name, r, ok = a.knownTokens.TokenRight(secret)
	return name, r, ok && !a.gone.Load()
}

// A stream ends with the token that it was opened with, and sends nothing more.
func TestStreamEndsWithItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, happens := range []int{0, 1} { // events after the end of the token
			tokens, events := &revocable{}, &journal{}
			s := NewServer(Node{Access: tokens, AskToken: true, Events: events}, "127.0.0.1:1")
			ctx, cancel := context.WithTimeout(t.Context(), 3*transport.AliveEvery)
			r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:1/v1/events", http.NoBody), httptest.NewRecorder()
			bearer("lmtok_read")(r)
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				s.ServeHTTP(w, r)
			}()
			synctest.Wait()
			events.add(1)
			synctest.Wait()
			sent := w.Body.String()
			require.Contains(t, sent, "event 1")
			tokens.gone.Store(true)
			events.add(happens)
			began := time.Now()
			<-ended
			cancel()
			require.LessOrEqual(t, time.Since(began), transport.AliveEvery)
			require.Equal(t, sent, w.Body.String())
			s.end()
		}
	})
}

// A client that can read the directory of a node needs no other token.
func TestDirectoryIsAToken(t *testing.T) {
	node := Node{AskToken: true, Instance: "secret"}
	require.Equal(t, http.StatusUnauthorized, ask(node, "0.0.0.0:1", nil, "/v1/status").Code)
	require.Equal(t, http.StatusUnauthorized, ask(node, "0.0.0.0:1", bearer(directoryToken("other")), "/v1/status").Code)
	require.Equal(t, http.StatusOK, ask(node, "0.0.0.0:1", bearer(directoryToken("secret")), "/v1/status").Code)
	c, err := NewClient("127.0.0.1:1")
	require.NoError(t, err)
	require.Empty(t, c.ownToken())
	c.Expect("secret")
	require.Equal(t, directoryToken("secret"), c.ownToken())
}

// Anybody may challenge a node to prove its instance. No proof is a token.
func TestProofIsNoToken(t *testing.T) {
	node := Node{Token: testToken, Instance: "secret"}
	for _, challenge := range []string{"client", "logmesh directory", "secret", "x"} {
		w := ask(node, "0.0.0.0:1", func(r *http.Request) { r.Header.Set(challengeHeader, challenge) }, "/livez")
		proof := w.Header().Get(proofHeader)
		require.NotEmpty(t, proof)
		require.Equal(t, http.StatusUnauthorized, ask(node, "0.0.0.0:1", bearer(proof), "/v1/status").Code)
	}
}
