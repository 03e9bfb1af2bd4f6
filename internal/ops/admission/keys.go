package admission

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// Limits of a set of keys.
const (
	MaxKeySet  = 256 << 10 // bytes
	maxKeys    = 32
	minRSABits = 2048
	maxRSABits = 8192
)

var (
	errSecretKey = errors.New("the keys include a private or shared one, and each member could read it: give only public keys")
	errKeyForm   = errors.New(`the keys are neither a JWK set, as in {"keys":[…]}, nor public keys or certificates in PEM`)
)

// publicKeySet returns the JWK set of the keys in a JWK set or in PEM.
func publicKeySet(given string) (string, error) {
	if len(given) > MaxKeySet {
		return "", fmt.Errorf("the keys have more than %d bytes", MaxKeySet)
	}
	parse := parseKeySet
	if !strings.HasPrefix(strings.TrimSpace(given), "{") {
		parse = parsePEM
	}
	keys, err := parse([]byte(given))
	if err != nil {
		return "", err
	}
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: keys})
	return string(set), err
}

// parseKeySet returns the keys for signatures in a JWK set. It skips keys of unknown kinds (RFC 7517, section 5).
func parseKeySet(data []byte) ([]jose.JSONWebKey, error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(data, &set) != nil || set.Keys == nil {
		return nil, errKeyForm
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(raw) != nil {
			continue
		}
		if !k.IsPublic() {
			return nil, errSecretKey
		}
		if k.Use == "" || k.Use == "sig" {
			keys = append(keys, jose.JSONWebKey{Key: k.Key, KeyID: k.KeyID, Algorithm: k.Algorithm})
		}
	}
	return usable(keys)
}

func parsePEM(data []byte) ([]jose.JSONWebKey, error) {
	var keys []jose.JSONWebKey
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		var key any
		err := errKeyForm
		switch {
		case strings.Contains(block.Type, "PRIVATE"):
			return nil, errSecretKey
		case block.Type == "PUBLIC KEY":
			key, err = x509.ParsePKIXPublicKey(block.Bytes)
		case block.Type == "RSA PUBLIC KEY":
			key, err = x509.ParsePKCS1PublicKey(block.Bytes)
		case block.Type == "CERTIFICATE":
			var c *x509.Certificate
			if c, err = x509.ParseCertificate(block.Bytes); err == nil {
				key = c.PublicKey
			}
		}
		if err != nil {
			return nil, fmt.Errorf("block %d in PEM: %w", len(keys)+1, err)
		}
		keys = append(keys, jose.JSONWebKey{Key: key})
	}
	if len(keys) == 0 {
		return nil, errKeyForm
	}
	return usable(keys)
}

// usable returns the keys that are strong enough, and cheap enough to verify with.
func usable(all []jose.JSONWebKey) (keys []jose.JSONWebKey, err error) {
	for _, k := range all {
		ok := false
		switch key := k.Key.(type) {
		case *rsa.PublicKey:
			ok = key.N.BitLen() >= minRSABits && key.N.BitLen() <= maxRSABits
		case *ecdsa.PublicKey:
			ok = key.Curve != elliptic.P224()
		case ed25519.PublicKey:
			ok = true
		}
		if ok {
			keys = append(keys, k)
		}
	}
	switch {
	case len(keys) == 0:
		return nil, fmt.Errorf("there is no key for signatures: Ed25519, ECDSA, and RSA with %d to %d bits are allowed", minRSABits, maxRSABits)
	case len(keys) > maxKeys:
		return nil, fmt.Errorf("there are %d keys, at most %d are allowed", len(keys), maxKeys)
	}
	return keys, nil
}

// keyNames returns the beginnings of the keys' thumbprints (RFC 7638), so that people see a change of keys.
func keyNames(keys []jose.JSONWebKey) string {
	var names []string
	for _, k := range keys {
		if sum, err := k.Thumbprint(crypto.SHA256); err == nil {
			names = append(names, hex.EncodeToString(sum[:4]))
		}
	}
	return strings.Join(names, " ")
}
