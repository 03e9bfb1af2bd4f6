package admission

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
)

const (
	keysLast     = 5 * time.Minute // after which fetched keys no longer count, so that a withdrawn key ends
	fetchEvery   = 5 * time.Second // the least time between two fetches from one issuer
	fetchTime    = 5 * time.Second // for both requests of a fetch
	maxRedirects = 3
)

// The errors of issuers.verify that end by themselves. They go to strangers.
var (
	errIssuerAway = errors.New("this member cannot fetch the keys of the token's issuer, and its log says why")
	errKeysLater  = errors.New("this member has no key for the token yet, and asks the issuer again within seconds")
)

// issuers keeps the keys that this node has fetched. Only tokens cause fetches, and only from the issuers of rules. Any goroutine may use it.
type issuers struct {
	log       *slog.Logger
	transport http.RoundTripper // nil: the default

	mu sync.Mutex
	of map[string]*issuer // by URL
}

type issuer struct {
	keys     []jose.JSONWebKey
	fetched  time.Time // when the fetch of keys began
	tried    time.Time // when the last fetch ended
	failed   bool      // the last fetch
	fetching bool
}

// verify reports whether a key of an issuer has signed a token. It fetches the keys if none of the known ones has. Other
// requests do not wait for that fetch, so an issuer that hangs holds up one request at a time.
func (is *issuers) verify(ctx context.Context, at string, t *token) (bool, error) {
	is.mu.Lock()
	maps.DeleteFunc(is.of, func(_ string, i *issuer) bool { return !i.fetching && time.Since(i.tried) > keysLast })
	var known issuer
	if i := is.of[at]; i != nil && time.Since(i.fetched) < keysLast {
		known = *i
	}
	is.mu.Unlock()
	if t.signedBy(known.keys) {
		return true, nil
	}
	keys, err := is.refresh(ctx, at)
	return t.signedBy(keys), err
}

// refresh fetches the keys of an issuer, unless that was done lately.
func (is *issuers) refresh(ctx context.Context, at string) ([]jose.JSONWebKey, error) {
	is.mu.Lock()
	i := is.of[at]
	if i == nil {
		i = &issuer{}
		is.of[at] = i
	}
	if i.fetching || time.Since(i.tried) < fetchEvery {
		defer is.mu.Unlock()
		if i.failed {
			return nil, errIssuerAway
		}
		return nil, errKeysLater
	}
	i.fetching = true
	failed := i.failed
	is.mu.Unlock()

	began := time.Now()
	keys, err := is.fetch(ctx, at)
	if err != nil && !failed { // strangers can cause fetches
		is.log.Warn("the keys of an issuer cannot be fetched, so new nodes with its tokens wait", "addr", at, "err", err)
	}
	is.mu.Lock()
	defer is.mu.Unlock()
	if i.fetching, i.tried, i.failed = false, time.Now(), err != nil; i.failed {
		return nil, errIssuerAway
	}
	i.keys, i.fetched = keys, began
	return keys, nil
}

// fetch returns the keys that an issuer publishes (OpenID Connect Discovery 1.0, section 4).
func (is *issuers) fetch(ctx context.Context, at string) ([]jose.JSONWebKey, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()
	plain := strings.HasPrefix(at, "http:") // an issuer elsewhere must not lead to the services of this machine
	data, err := is.get(ctx, strings.TrimSuffix(at, "/")+"/.well-known/openid-configuration", plain)
	if err != nil {
		return nil, err
	}
	var discovery struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	switch {
	case json.Unmarshal(data, &discovery) != nil || discovery.Keys == "":
		return nil, errors.New("its openid-configuration is no JSON with a jwks_uri")
	case discovery.Issuer != at:
		return nil, fmt.Errorf("its openid-configuration is that of the issuer %.200q", discovery.Issuer)
	}
	if data, err = is.get(ctx, discovery.Keys, plain); err != nil {
		return nil, err
	}
	return parseKeySet(data)
}

// get returns the body at a URL. plain allows http on loopback.
func (is *issuers) get(ctx context.Context, at string, plain bool) ([]byte, error) {
	check := func(u *url.URL) error {
		if !fetchable(u, plain) {
			return fmt.Errorf("it leads to %.200q, and only https is allowed", u.Redacted())
		}
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err == nil {
		err = check(request.URL)
	}
	if err != nil {
		return nil, err
	}
	request.Close = true // fetches are rare
	client := http.Client{Transport: is.transport, CheckRedirect: func(next *http.Request, before []*http.Request) error {
		if len(before) > maxRedirects {
			return fmt.Errorf("more than %d redirects", maxRedirects)
		}
		return check(next.URL)
	}}
	answer, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close() //nolint:errcheck // it is only read
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%.200q answers with the status %d; if it needs a password, store its keys in the rule", at, answer.StatusCode)
	}
	data, err := io.ReadAll(io.LimitReader(answer.Body, MaxKeySet+1))
	if len(data) > MaxKeySet {
		return nil, fmt.Errorf("%.200q answers with more than %d bytes", at, MaxKeySet)
	}
	return data, err
}
