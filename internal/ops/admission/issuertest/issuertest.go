// Package issuertest runs an issuer of signed tokens on loopback, for tests.
package issuertest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"
)

// The claims aud and sub of a token, unless the test gives others.
const (
	Audience = "shop"
	Subject  = "till"
)

// Claims replace those of a valid token. A nil value removes the claim.
type Claims = map[string]any

// Issuer signs tokens by ES256, and publishes its key by OpenID Connect Discovery. Any goroutine may use it.
type Issuer struct {
	URL      string
	Away     atomic.Bool  // it answers 503
	Requests atomic.Int64 // how many it has got

	t   testing.TB
	mu  sync.Mutex
	key jose.JSONWebKey
}

// New starts an issuer, which ends with the test.
func New(t testing.TB) *Issuer {
	i := Offline(t, "")
	server := httptest.NewServer(i)
	t.Cleanup(server.Close)
	i.URL = server.URL
	return i
}

// Offline returns an issuer without a server.
func Offline(t testing.TB, url string) *Issuer {
	i := &Issuer{URL: url, t: t}
	i.Rotate()
	return i
}

// Rotate replaces the key.
func (i *Issuer) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(i.t, err)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.key = jose.JSONWebKey{Key: key, KeyID: rand.Text(), Use: "sig", Algorithm: string(jose.ES256)}
}

// Keys returns the public key as a JWK set.
func (i *Issuer) Keys() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return string(i.encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{i.key.Public()}}))
}

// ServeHTTP answers for the configuration and the keys.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	i.Requests.Add(1)
	switch {
	case i.Away.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/.well-known/openid-configuration":
		_, _ = w.Write(i.encode(Claims{"issuer": i.URL, "jwks_uri": strings.TrimSuffix(i.URL, "/") + "/keys"}))
	case r.URL.Path == "/keys":
		_, _ = w.Write([]byte(i.Keys()))
	default:
		http.NotFound(w, r)
	}
}

// Token returns a new token, which is valid for an hour.
func (i *Issuer) Token(claims Claims) string {
	i.mu.Lock()
	key := i.key
	i.mu.Unlock()
	return i.Sign(string(jose.ES256), key, claims)
}

// Sign returns a token of this issuer that another key has signed: a crypto.Signer, or bytes.
func (i *Issuer) Sign(algorithm string, key crypto.PrivateKey, claims Claims) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(algorithm), Key: key}, nil)
	require.NoError(i.t, err)
	signed, err := signer.Sign(i.payload(claims))
	require.NoError(i.t, err)
	text, err := signed.CompactSerialize()
	require.NoError(i.t, err)
	return text
}

// Unsigned returns a token with the algorithm none.
func (i *Issuer) Unsigned() string {
	return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + base64.RawURLEncoding.EncodeToString(i.payload(nil)) + "."
}

// In returns the value of a claim for the time after d.
func In(d time.Duration) int64 {
	return int64(time.Now().Add(d).Sub(time.Unix(0, 0)) / time.Second)
}

func (i *Issuer) payload(claims Claims) []byte {
	all := Claims{"iss": i.URL, "aud": Audience, "sub": Subject, "exp": In(time.Hour), "jti": rand.Text()}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, v any) bool { return v == nil })
	return i.encode(all)
}

func (i *Issuer) encode(v any) []byte {
	data, err := json.Marshal(v)
	require.NoError(i.t, err)
	return data
}

// Twins returns other texts of a result of Token that are as valid: one with the other signature that ECDSA allows, one with
// other spare bits of base64, and one with a line end.
func Twins(t testing.TB, token string) []string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	at, last := strings.LastIndex(token, ".")+1, len(token)-1
	signature, err := base64.RawURLEncoding.DecodeString(token[at:])
	require.NoError(t, err)
	s := new(big.Int).SetBytes(signature[32:])
	s.Sub(elliptic.P256().Params().N, s).FillBytes(signature[32:])
	return []string{
		token[:at] + base64.RawURLEncoding.EncodeToString(signature),
		token[:last] + string(alphabet[strings.IndexByte(alphabet, token[last])^1]),
		token[:last] + "\n" + token[last:],
	}
}
