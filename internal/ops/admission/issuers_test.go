package admission

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/admission/issuertest"
)

// inMemory is a transport that hands each request to a handler, and opens no socket.
type inMemory http.HandlerFunc

func (h inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), r.Context().Err()
}

func served(h http.HandlerFunc) *issuers {
	is := newIssuers()
	is.transport = inMemory(h)
	return is
}

func TestKeysOfAnIssuerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := issuertest.Offline(t, issuerURL+"/")
		is := served(i.ServeHTTP)
		check := func(token string) error { _, err := match(t, is, token, ruleOf(i)); return err }
		old := i.Token(nil)
		require.NoError(t, check(old))
		require.NoError(t, check(i.Token(nil)))
		require.EqualValues(t, 2, i.Requests.Load(), "the keys are kept")

		i.Rotate()
		require.ErrorIs(t, check(i.Token(nil)), errKeysLater, "no refusal: the node would give up")
		time.Sleep(fetchEvery)
		second := i.Token(nil)
		require.NoError(t, check(second))
		time.Sleep(fetchEvery)
		require.ErrorContains(t, check(old), "not signed by a key")

		i.Away.Store(true)
		time.Sleep(fetchEvery)
		require.ErrorIs(t, check(old), errIssuerAway)
		require.NoError(t, check(second), "a failed fetch leaves the keys")
		time.Sleep(keysLast - fetchEvery)
		require.ErrorIs(t, check(second), errIssuerAway, "the issuer may have withdrawn the key")
		i.Away.Store(false)
		time.Sleep(fetchEvery)
		require.NoError(t, check(second))
	})
}

func TestStrangersCauseFewFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := issuertest.Offline(t, issuerURL)
		is := served(func(w http.ResponseWriter, r *http.Request) {
			require.Equal(t, "issuer.test", r.Host)
			i.ServeHTTP(w, r)
		})
		for n := range 100 {
			i.Away.Store(n >= 50)
			for _, at := range []string{issuerURL, "https://stranger.test"} {
				_, err := match(t, is, issuertest.Offline(t, at).Token(nil), ruleOf(i))
				require.Error(t, err)
			}
			time.Sleep(fetchEvery / 10)
		}
		require.EqualValues(t, 5*2+5, i.Requests.Load())
		require.Len(t, is.of, 1)
	})
}

func TestIssuerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, other := issuertest.Offline(t, issuerURL), issuertest.Offline(t, "https://other.test")
		is := served(func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "issuer.test" {
				<-r.Context().Done()
			}
			other.ServeHTTP(w, r)
		})
		began, first := time.Now(), make(chan error)
		go func() { _, err := match(t, is, i.Token(nil), ruleOf(i)); first <- err }()
		synctest.Wait()
		_, err := match(t, is, i.Token(nil), ruleOf(i))
		require.ErrorIs(t, err, errKeysLater)
		_, err = match(t, is, other.Token(nil), ruleOf(i), ruleOf(other))
		require.NoError(t, err)
		require.Zero(t, time.Since(began))
		require.ErrorIs(t, <-first, errIssuerAway)
		require.Equal(t, fetchTime, time.Since(began))
	})
}

func TestBadIssuers(t *testing.T) {
	configuration := func(issuer, keys string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte(`{"issuer":"` + issuer + `","jwks_uri":"` + keys + `"}`))
		}
	}
	for _, c := range []struct {
		serve http.Handler
		want  string
	}{
		{configuration("https://other.test", issuerURL), `that of the issuer "https://other.test"`},
		{configuration(issuerURL, "http://issuer.test/keys"), "only https is allowed"},
		{configuration(issuerURL, "http://127.0.0.1:1/keys"), "only https is allowed"},
		{configuration(issuerURL, ""), "no JSON with a jwks_uri"},
		{configuration(issuerURL, issuerURL), "neither a JWK set"},
		{configuration(issuerURL, strings.Repeat("a", MaxKeySet)), "more than 262144 bytes"},
		{http.RedirectHandler("http://127.0.0.1:1/", http.StatusFound), "only https is allowed"},
		{http.RedirectHandler(issuerURL, http.StatusFound), "more than 3 redirects"},
		{http.NotFoundHandler(), "status 404"},
	} {
		is := served(func(w http.ResponseWriter, r *http.Request) {
			require.Equal(t, "https", r.URL.Scheme)
			c.serve.ServeHTTP(w, r)
		})
		_, err := is.fetch(t.Context(), issuerURL)
		require.ErrorContains(t, err, c.want)
	}
}
