package api

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/ops/secret"
)

// These are the limits of a token's length, in bytes.
const (
	minToken = 16
	maxToken = 4096
)

// ReadToken reads the token in a file, without surrounding white space. It returns an
// error if other users can read the file.
func ReadToken(path string) (string, error) {
	token, err := secret.ReadFile(path, maxToken+1)
	if err != nil {
		return "", fmt.Errorf("the API's token: %w", err)
	}
	if len(token) < minToken || len(token) > maxToken || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("the API's token in %s must be %d to %d printable ASCII characters without spaces: make one with openssl rand -hex 32", path, minToken, maxToken)
	}
	return token, nil
}

// authorize checks the token of a request. A token of the group gives the right that it was made with. The node's own token,
// and the proof that a client can read the node's directory, give all that the node may do. The sign of life and the
// web page, which asks for the token, need none. authorize returns the request with the name and the scope of the
// group's token.
func (s *Server) authorize(w http.ResponseWriter, r *http.Request) (*http.Request, error) {
	if isPublic(r.URL.Path) {
		return r, nil
	}
	if r.URL.Path == "/v1/watch" && r.URL.Query().Get("ticket") != "" {
		authorization, ok := s.tickets.take(r.URL.Query().Get("ticket"), time.Now())
		if !ok {
			s.challenge(w, r, `, error="invalid_token"`)
			return r, fail(CodeUnauthorized, "get another one with POST /v1/watch/ticket from this node", "the ticket is unknown, was used or has ended")
		}
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", authorization)
	}
	given, ok := bearerToken(r)
	if ok && strings.HasPrefix(strings.TrimLeft(given, `"'`), access.TokenPrefix) && s.node.Access != nil { // with quotes it is refused, not ignored
		name, right, part, err := s.checkToken(w, r, given)
		if err != nil {
			return r, err
		}
		if part != nil {
			sc := &scope{*part, name}
			if err := sc.checkRoute(r); err != nil {
				s.challenge(w, r, `, error="insufficient_scope"`)
				return r, err
			}
			r = r.WithContext(withScope(r.Context(), sc))
		}
		if need := requiredRight(r); right < need {
			return r, tokenDenied(name, right, need)
		}
		return r.WithContext(access.WithToken(r.Context(), name, right)), nil
	}
	if !s.node.AskToken && s.node.Token == "" || ok && (equalTokens(given, s.node.Token) || s.node.Instance != "" && equalTokens(given, directoryToken(s.node.Instance))) {
		return r, nil
	}
	if !ok {
		s.challenge(w, r, "")
		return r, fail(CodeUnauthorized,
			"send it in the header Authorization: Bearer TOKEN; `logmesh` takes --token-file FILE. `logmesh token new NAME` makes one",
			"this node asks for a token")
	}
	s.challenge(w, r, `, error="invalid_token"`)
	return r, fail(CodeUnauthorized, "it is the one in the file that the node's --http-token-file names, or one of `logmesh token new`", "the token is wrong")
}

func tokenDenied(name string, right, need logmesh.Right) error {
	return fail(CodeDenied, "an operator can make another token: logmesh token new NAME --right "+need.String(), "the token %s may %v, not %v", name, right, need)
}

// tokenWait is how long a node that lags may need to learn whether a token is valid.
const tokenWait = 2 * time.Second

// checkToken returns the name, the right and the scope of a token of the group. Its errors tell nothing about the group,
// because the client may be a stranger.
func (s *Server) checkToken(w http.ResponseWriter, r *http.Request, token string) (string, logmesh.Right, *logmesh.Scope, error) {
	ctx, cancel := context.WithTimeout(r.Context(), tokenWait)
	defer cancel()
	name, right, part, err := s.node.Access.CheckScopedToken(ctx, token)
	if refused, ok := errors.AsType[*logmesh.RefusedError](err); ok {
		s.challenge(w, r, `, error="invalid_token"`)
		return "", 0, nil, fail(CodeUnauthorized, "an operator can make another one: logmesh token new NAME", "%s", refused.Reason)
	}
	if err != nil {
		w.Header().Set("Retry-After", "1")
		return "", 0, nil, fail(CodeNoLeader, "nothing was changed; try again, or ask another node",
			"this node cannot tell yet whether the token is valid: it is behind, or reaches no leader")
	}
	return name, right, part, nil
}

// bearerToken returns the token of a request, and whether it has one (RFC 9110, section 11.1).
func bearerToken(r *http.Request) (token string, ok bool) {
	scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.TrimLeft(token, " "), ok && strings.EqualFold(scheme, "Bearer")
}

// challenge writes the header that asks for a token (RFC 6750, section 3). In a restricted group, it names the right that
// the request needs: the web page then says that tokens of the group open it, too.
func (s *Server) challenge(w http.ResponseWriter, r *http.Request, failure string) {
	scope := ""
	if s.node.Status().Restricted {
		scope = fmt.Sprintf(`, scope="%v"`, requiredRight(r))
	}
	w.Header().Set("WWW-Authenticate", `Bearer realm="logmesh"`+scope+failure)
}

// revoked reports whether a request came with a token of the group that has ended since.
func (s *Server) revoked(r *http.Request) bool {
	if access.TokenOf(r.Context()) == "" {
		return false
	}
	given, _ := bearerToken(r)
	if scopeOf(r) != nil { // TokenRight rejects it
		ctx, cancel := context.WithTimeout(r.Context(), tokenWait)
		defer cancel()
		_, _, _, err := s.node.Access.CheckScopedToken(ctx, given)
		return err != nil
	}
	_, _, valid := s.node.Access.TokenRight(given)
	return !valid
}

// equalTokens compares two tokens in constant time. An empty one equals none.
func equalTokens(given, want string) bool {
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(want))
	return want != "" && subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

// isPublic reports whether a path needs no token.
func isPublic(path string) bool {
	return path == "/livez" || path == "/" || strings.HasPrefix(path, "/assets/")
}

// requiredRight returns the right that a token needs for a request.
func requiredRight(r *http.Request) logmesh.Right {
	switch route := routeOf(r); {
	case route == "/v1/support" || route == "/debug/pprof/{profile}": // they can have secrets
		return logmesh.RightOperate
	case r.Method == http.MethodGet || r.Method == http.MethodHead || route == "/v1/watch/ticket":
		return logmesh.RightRead
	case route == "/v1/call/{procedure}": // Server.call checks the right of the procedure
		return logmesh.RightRead
	case route == "/v1/kv" || route == "/v1/kv/{key}" || route == "/v1/transaction" || route == "/v1/mesh/call":
		return logmesh.RightWrite
	}
	return logmesh.RightOperate
}

// directoryToken returns the token of clients that can read the instance in the directory of a node. So the operator of a
// node's machine is never locked out. The instance is the message here and the key in proofOf, because anybody gets that for
// any challenge.
func directoryToken(instance string) string { return hexMAC("logmesh directory", instance) }
