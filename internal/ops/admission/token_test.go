package admission

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/admission/issuertest"
	"github.com/logmesh/logmesh/status"
)

type claims = issuertest.Claims

const issuerURL = "https://issuer.test"

// ruleOf returns a rule that admits the plain tokens of an issuer.
func ruleOf(i *issuertest.Issuer) status.Rule {
	return status.Rule{Name: "pods", Issuer: i.URL, Audience: issuertest.Audience, Claims: map[string]string{"sub": issuertest.Subject}, Right: codec.RightRead}
}

// storedRule is ruleOf with the keys in the rule.
func storedRule(i *issuertest.Issuer) status.Rule {
	r := ruleOf(i)
	r.Keys = i.Keys()
	return r
}

func newIssuers() *issuers {
	return &issuers{log: slog.New(slog.DiscardHandler), of: map[string]*issuer{}}
}

// match checks the token of the member ada.
func match(t *testing.T, is *issuers, text string, rules ...status.Rule) (status.Rule, error) {
	parsed, err := parseToken(text)
	if err != nil {
		return status.Rule{}, err
	}
	return is.match(t.Context(), rules, parsed, "ada", false)
}

func TestTokens(t *testing.T) {
	i := issuertest.Offline(t, issuerURL)
	rule := storedRule(i)
	strict := storedRule(i)
	strict.PeerClaim = "eat_nonce"
	strict.Claims = map[string]string{
		"/kubernetes.io/pod/name": "till-1", "https://x.test/a": "b", "/a~1b/c": "d", "secure": "true", "project": "12345678901234567890", "groups": "shops",
	}
	attested := func(change claims) string {
		all := claims{
			"kubernetes.io": claims{"pod": claims{"name": "till-1"}}, "https://x.test/a": "b", "a/b": claims{"c": "d"}, "secure": true,
			"project": json.Number("12345678901234567890"), "groups": []string{"all", "shops"}, "eat_nonce": []string{"x", "ada"},
		}
		for name, value := range change {
			all[name] = value
		}
		return i.Token(all)
	}
	_, otherKey, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	parts, admin := strings.Split(i.Token(nil), "."), strings.Split(i.Token(claims{"admin": true}), ".")
	for name, c := range map[string]struct {
		rule        status.Rule
		token, want string // want is empty for a valid token
	}{
		"valid":                    {rule, i.Token(nil), ""},
		"one of its audiences":     {rule, i.Token(claims{"aud": []string{"other", issuertest.Audience}}), ""},
		"issuer's clock is ahead":  {rule, i.Token(claims{"nbf": issuertest.In(leeway), "iat": issuertest.In(leeway)}), ""},
		"time with a fraction":     {rule, i.Token(claims{"exp": float64(issuertest.In(time.Hour)) + 0.5}), ""},
		"nested and typed claims":  {strict, attested(nil), ""},
		"expired":                  {rule, i.Token(claims{"exp": issuertest.In(-2 * leeway)}), "the token expired at 20"},
		"without an end":           {rule, i.Token(claims{"exp": nil}), "never expires"},
		"end as text":              {rule, i.Token(claims{"exp": "never"}), "malformed"},
		"not valid yet":            {rule, i.Token(claims{"nbf": issuertest.In(time.Hour)}), "is not valid before"},
		"other audience":           {rule, i.Token(claims{"aud": "shop2"}), "another audience"},
		"no audience":              {rule, i.Token(claims{"aud": nil}), "another audience"},
		"audience in capitals":     {rule, i.Token(claims{"aud": nil, "AUD": issuertest.Audience}), "another audience"},
		"other subject":            {rule, i.Token(claims{"sub": "till2"}), "the claim sub of the token lacks"},
		"issuer with a slash":      {rule, i.Token(claims{"iss": issuerURL + "/"}), "no rule of the group names the issuer"},
		"other peer":               {strict, attested(claims{"eat_nonce": "bob"}), "for another peer"},
		"no peer":                  {strict, attested(claims{"eat_nonce": nil}), "for another peer"},
		"false":                    {strict, attested(claims{"secure": false}), "the claim secure"},
		"number that rounds alike": {strict, attested(claims{"project": json.Number("12345678901234567891")}), "the claim project"},
		"text for an object":       {strict, attested(claims{"kubernetes.io": "till-1"}), "the claim /kubernetes.io/pod/name"},
		"other key":                {rule, issuertest.Offline(t, issuerURL).Token(nil), "not signed by a key that the group trusts"},
		"key in the token":         {rule, withOwnKey(t, otherKey, parts[1]), "not signed by a key that the group trusts"},
		"changed claims":           {rule, parts[0] + "." + admin[1] + "." + parts[2], "not signed by a key that the group trusts"},
		"no signature":             {rule, parts[0] + "." + parts[1] + ".", "not signed by a key that the group trusts"},
		"none":                     {rule, i.Unsigned(), "the algorithms none and"},
		"public key as shared key": {rule, i.Sign("HS256", []byte(i.Keys()), nil), "the algorithms none and"},
		"no token":                 {rule, "green tea", "no signed token"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := match(t, newIssuers(), c.token, c.rule)
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
			var r *refusal
			require.ErrorAs(t, err, &r)
			if r.foreign {
				require.NotContains(t, r.reason, c.rule.Name, "a stranger learns nothing about the rules")
			}
		})
	}
}

// withOwnKey returns a token whose header has the key that has signed it.
func withOwnKey(t *testing.T, key ed25519.PrivateKey, claimsPart string) string {
	parsed, err := parseToken("eyJhbGciOiJFZERTQSJ9." + claimsPart + ".")
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, &jose.SignerOptions{EmbedJWK: true})
	require.NoError(t, err)
	signed, err := signer.Sign(parsed.payload)
	require.NoError(t, err)
	text, err := signed.CompactSerialize()
	require.NoError(t, err)
	return text
}

func TestHighestRightThatFits(t *testing.T) {
	i := issuertest.Offline(t, issuerURL)
	read, write, operate, replicas := storedRule(i), storedRule(i), storedRule(i), storedRule(i)
	write.Name, write.Right = "writers", codec.RightWrite
	operate.Name, operate.Right, operate.Claims = "servers", codec.RightOperate, map[string]string{"sub": "server"}
	replicas.Name, replicas.Right, replicas.Replica = "replicas", codec.RightWrite, true
	got, err := match(t, newIssuers(), i.Token(nil), read, replicas, operate, write)
	require.NoError(t, err)
	require.Equal(t, write, got)

	_, err = match(t, newIssuers(), i.Token(nil), replicas, operate)
	require.ErrorContains(t, err, "that the rule servers demands; the rule replicas admits only replicas")

	operate = storedRule(issuertest.Offline(t, issuerURL))
	operate.Right = codec.RightOperate
	got, err = match(t, newIssuers(), i.Token(nil), operate, read)
	require.NoError(t, err)
	require.Equal(t, read, got, "the keys of one rule do not count for another")
}

func TestCheckRule(t *testing.T) {
	i := issuertest.Offline(t, issuerURL)
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	require.NoError(t, err)
	inPEM := func(kind string, data []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}))
	}
	private, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: weak}}})
	require.NoError(t, err)
	for _, c := range []struct {
		change func(*status.Rule)
		want   string
	}{
		{func(*status.Rule) {}, ""},
		{func(r *status.Rule) { r.Issuer = "http://127.0.0.1:1/realm" }, ""},
		{func(r *status.Rule) { r.Issuer = "http://[::1]:1" }, ""},
		{func(r *status.Rule) { r.Issuer, r.Keys = "kubernetes/serviceaccount", i.Keys() }, ""},
		{func(r *status.Rule) { r.Keys = strings.Replace(i.Keys(), "[", `[{"kty":"future"},`, 1) }, ""},
		{func(r *status.Rule) { r.Issuer = "http://issuer.test" }, "must be a URL with https"},
		{func(r *status.Rule) { r.Issuer = "http://127.0.0.1.issuer.test" }, "must be a URL with https"},
		{func(r *status.Rule) { r.Issuer = "https://me:secret@issuer.test" }, "must be a URL with https"},
		{func(r *status.Rule) { r.Issuer = "https://issuer.test?a" }, "must be a URL with https"},
		{func(r *status.Rule) { r.Issuer = "issuer.test" }, "must be a URL with https"},
		{func(r *status.Rule) { r.Issuer = "" }, "an issuer or keys"},
		{func(r *status.Rule) { r.Audience = "" }, "needs an audience"},
		{func(r *status.Rule) { r.Audience = "shop\r" }, "printable"},
		{func(r *status.Rule) { r.Claims, r.PeerClaim = nil, "nonce" }, "needs a claim"},
		{func(r *status.Rule) { r.Claims["sub"] = "" }, "empty name or value"},
		{func(r *status.Rule) { r.Right, r.Replica = codec.RightOperate, true }, "a replica may read or write"},
		{func(r *status.Rule) { r.Keys = "hello" }, "neither a JWK set"},
		{func(r *status.Rule) { r.Keys = `{"issuer":"https://issuer.test"}` }, "neither a JWK set"},
		{func(r *status.Rule) { r.Keys = strings.Replace(i.Keys(), `"sig"`, `"enc"`, 1) }, "no key for signatures"},
		{func(r *status.Rule) { r.Keys = inPEM("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(&weak.PublicKey)) }, "no key for signatures"},
		{func(r *status.Rule) { r.Keys = inPEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(weak)) }, "only public keys"},
		{func(r *status.Rule) { r.Keys = string(private) }, "only public keys"},
		{func(r *status.Rule) { r.Keys = `{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}` }, "only public keys"},
	} {
		r := ruleOf(i)
		c.change(&r)
		if _, err := CheckRule(r); c.want == "" {
			require.NoError(t, err, r)
		} else {
			require.ErrorContains(t, err, c.want, r)
		}
	}
}

// Keys in PEM have no ids, and the tokens of Kubernetes name one.
func TestKeysInPEM(t *testing.T) {
	i := issuertest.Offline(t, issuerURL)
	key, err := rsa.GenerateKey(rand.Reader, minRSABits)
	require.NoError(t, err)
	edPublic, edPrivate, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	rule := ruleOf(i)
	for _, public := range []any{edPublic, &key.PublicKey} {
		der, err := x509.MarshalPKIXPublicKey(public)
		require.NoError(t, err)
		rule.Keys += string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	}
	rule, err = CheckRule(rule)
	require.NoError(t, err)
	for _, token := range []string{i.Sign("RS256", jose.JSONWebKey{Key: key, KeyID: "1"}, nil), i.Sign("PS384", key, nil), i.Sign("EdDSA", edPrivate, nil)} {
		_, err = match(t, newIssuers(), token, rule)
		require.NoError(t, err)
	}
}

func FuzzToken(f *testing.F) {
	i := issuertest.Offline(f, issuerURL)
	rule := storedRule(issuertest.Offline(f, issuerURL))
	f.Add(i.Token(nil))
	f.Add(i.Unsigned())
	f.Add("eyJhbGciOiJFUzI1NiJ9.bnVsbA.")
	f.Fuzz(func(t *testing.T, text string) {
		_, err := match(t, newIssuers(), text, rule)
		require.ErrorAs(t, err, new(*refusal))
	})
}

func FuzzKeys(f *testing.F) {
	f.Add(issuertest.Offline(f, issuerURL).Keys())
	f.Add(`{"keys":[null,{"kty":"RSA","n":"","e":""}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		if set, err := publicKeySet(text); err == nil {
			again, err := publicKeySet(set)
			require.NoError(t, err)
			require.Equal(t, set, again)
		}
	})
}
