package admission

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	josejson "github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// leeway is how far the clocks of issuer and member may differ.
const leeway = time.Minute

// algorithms are those with public keys. With a shared key, each member could make tokens.
var algorithms = []jose.SignatureAlgorithm{
	jose.EdDSA, jose.ES256, jose.ES384, jose.ES512, jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
}

// refusal is the reason for which a credential admits nobody. It goes to the sender, and has no part of the credential.
type refusal struct {
	reason string
	// foreign: the credential is no token that the key of a rule has signed. Then the reason tells nothing about the rules.
	foreign bool
}

func (r *refusal) Error() string { return r.reason }

func refuse(format string, args ...any) error { return &refusal{reason: fmt.Sprintf(format, args...)} }

func foreign(reason string) error { return &refusal{reason: reason, foreign: true} }

// token is a JSON Web Token (RFC 7519). Its claims count only after signedBy.
type token struct {
	signed   *jose.JSONWebSignature
	payload  []byte
	standard jwt.Claims
	claims   map[string]any
}

func parseToken(text string) (*token, error) {
	signed, err := jose.ParseSignedCompact(text, algorithms)
	if _, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return nil, foreign("the token is not signed with a public key: the algorithms none and HS256 to HS512 are refused")
	}
	if err != nil {
		return nil, foreign("the credential is no signed token (JWT)")
	}
	t := &token{signed: signed, payload: signed.UnsafePayloadWithoutVerification()}
	claims := json.NewDecoder(bytes.NewReader(t.payload))
	claims.UseNumber()
	if josejson.Unmarshal(t.payload, &t.standard) != nil || claims.Decode(&t.claims) != nil { // the first refuses doubled names
		return nil, foreign("the claims of the token are malformed")
	}
	return t, nil
}

// id identifies the token by its claims. A holder can change the text of a token: base64 has spare bits, and each signature by
// ECDSA has a twin.
func (t *token) id() string {
	sum := sha256.Sum256(t.payload)
	return hex.EncodeToString(sum[:])
}

// signedBy reports whether one of the keys has signed the token. Keys and URLs in the token's header do not count.
func (t *token) signedBy(keys []jose.JSONWebKey) bool {
	header := t.signed.Signatures[0].Header
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }
	return slices.ContainsFunc(keys, func(k jose.JSONWebKey) bool {
		if !agree(k.KeyID, header.KeyID) || !agree(k.Algorithm, header.Algorithm) {
			return false
		}
		_, err := t.signed.Verify(k.Key)
		return err == nil
	})
}

// fits returns why the claims of the token do not admit a peer by a rule, or nil.
func (t *token) fits(r status.Rule, peer codec.PeerID, replica bool, now time.Time) error {
	switch c := t.standard; {
	case c.Expiry == nil:
		return refuse("the token never expires: it needs the claim exp")
	case now.Add(-leeway).After(c.Expiry.Time()):
		return refuse("the token expired at %s", c.Expiry.Time().UTC().Format(time.RFC3339))
	case c.NotBefore != nil && now.Add(leeway).Before(c.NotBefore.Time()):
		return refuse("the token is not valid before %s: compare the clocks of issuer and member", c.NotBefore.Time().UTC().Format(time.RFC3339))
	case !c.Audience.Contains(r.Audience):
		return refuse("the token is for another audience than the rule %s demands", r.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		if !says(claimAt(t.claims, name), r.Claims[name]) {
			return refuse("the claim %s of the token lacks the value that the rule %s demands", name, r.Name)
		}
	}
	switch {
	case r.PeerClaim != "" && !says(claimAt(t.claims, r.PeerClaim), string(peer)):
		return refuse("the token is for another peer: the rule %s demands %s in its claim %s", r.Name, peer, r.PeerClaim)
	case r.Replica && !replica:
		return refuse("the rule %s admits only replicas: start this node with `--role replica`", r.Name)
	}
	return nil
}

// match returns the rule with the highest right that admits a peer for a token. Among equals it is the first one. The error is
// a *refusal, unless a later attempt may succeed.
func (is *issuers) match(ctx context.Context, rules []status.Rule, t *token, peer codec.PeerID, replica bool) (status.Rule, error) {
	rules = slices.SortedStableFunc(slices.Values(rules), func(a, b status.Rule) int { return cmp.Compare(b.Right, a.Right) })
	rules = slices.DeleteFunc(rules, func(r status.Rule) bool { return r.Issuer != "" && r.Issuer != t.standard.Issuer })
	if len(rules) == 0 {
		return status.Rule{}, foreign("no rule of the group names the issuer of the token: its claim iss must be equal, also in a slash at the end")
	}
	var later error
	var possible codec.Right // the highest right of a rule that fits, and whose keys are missing
	var reasons []string
	signed := map[string]bool{} // by the keys of a rule; empty: those that the token's issuer publishes
	for _, r := range rules {
		if _, checked := signed[r.Keys]; !checked && r.Keys == "" {
			signed[""], later = is.verify(ctx, r.Issuer, t)
		} else if !checked {
			keys, _ := parseKeySet([]byte(r.Keys)) // CheckRule has made it
			signed[r.Keys] = t.signedBy(keys)
		}
		err := t.fits(r, peer, replica, time.Now())
		if err == nil && r.Keys == "" && later != nil {
			possible = max(possible, r.Right)
		}
		if !signed[r.Keys] {
			continue
		}
		if err == nil && r.Right < possible { // the node would keep the lower right
			return status.Rule{}, later
		} else if err == nil {
			return r, nil
		}
		if !slices.Contains(reasons, err.Error()) {
			reasons = append(reasons, err.Error())
		}
	}
	switch {
	case later != nil:
		return status.Rule{}, later
	case len(reasons) > 0:
		return status.Rule{}, refuse("%s", joinReasons(reasons))
	}
	return status.Rule{}, foreign("the token is not signed by a key that the group trusts")
}
