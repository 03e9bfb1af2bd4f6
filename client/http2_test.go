package client_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"iter"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/client"
)

// certificate returns one for the name node.
func certificate(t *testing.T) *tls.Certificate {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"node"}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(t, err)
	return &tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: key}
}

// A quiet watch lasts. Requests and watches leave a connection that has died without a word.
func TestHTTP2(t *testing.T) {
	runWith(t, certificate(t), func(t *testing.T, g *group, other *client.Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		c := g.client(client.Config{Addrs: []string{"node:0"}, Token: token, CAFile: g.ca})
		next, stop := iter.Pull2(client.KV().Watch(ctx, c))
		defer stop()
		until := func(kind client.Kind, key string) {
			for {
				change, err, _ := next()
				require.NoError(t, err)
				if change.Kind == kind && change.Key == key {
					return
				}
			}
		}
		until(client.Ready, "")
		time.Sleep(5 * time.Minute) // in a bubble
		require.NoError(t, c.Put(ctx, "a", nil))
		until(client.Updated, "a")
		g.mu.Lock()
		requests := len(g.queries)
		g.mu.Unlock()
		require.Equal(t, 2, requests, "the watch has not begun again")

		g.cut()
		require.NoError(t, other.Put(ctx, "b", nil))
		began := time.Now()
		until(client.Updated, "b")
		require.Less(t, time.Since(began), 20*time.Second)

		g.cut()
		began = time.Now()
		require.NoError(t, c.Put(ctx, "c", nil))
		require.Less(t, time.Since(began), 4*time.Second)
		until(client.Updated, "c")
	})
}

func TestUnknownCertificate(t *testing.T) {
	runWith(t, certificate(t), func(t *testing.T, g *group, _ *client.Client) {
		err := g.client(client.Config{Addrs: []string{"https://node:0"}, TLS: &tls.Config{RootCAs: x509.NewCertPool()}}).Put(t.Context(), "a", nil)
		require.ErrorIs(t, err, client.ErrUnavailable)
		require.ErrorContains(t, err, "Config.CAFile")
	})
}

func TestProxy(t *testing.T) {
	run(t, func(t *testing.T, g *group, _ *client.Client) {
		put := func(user string, status int) error {
			g.mu.Lock()
			g.proxy = func(w http.ResponseWriter, r *http.Request) bool {
				if _, password, _ := r.BasicAuth(); password != "s3cret" {
					w.WriteHeader(http.StatusUnauthorized)
					return true
				}
				if status != 0 {
					w.WriteHeader(status)
				}
				return status != 0
			}
			g.mu.Unlock()
			err := g.client(client.Config{Addrs: []string{"http://" + user + "node:0"}, Token: token}).Put(t.Context(), "a", nil)
			if err != nil {
				require.NotContains(t, err.Error(), "s3cret")
			}
			return err
		}
		require.NoError(t, put("ada:s3cret@", 0))
		require.ErrorIs(t, put("", 0), client.ErrUnauthorized)
		require.ErrorIs(t, put("ada:s3cret@", http.StatusRequestEntityTooLarge), &client.Error{Code: "too_large"})
		require.ErrorIs(t, put("ada:s3cret@", http.StatusBadGateway), client.ErrUnknownOutcome)
	})
}
