package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
	"github.com/logmesh/logmesh/status"
)

// offlineHost has rows, and reaches no leader.
type offlineHost struct{ machine.Host }

func (offlineHost) View(context.Context, func(machine.View) error) error { return logmesh.ErrNoLeader }

// A replica without a network serves local reads and watches once it is loaded. It is alive, and not ready.
func TestOfflineReplica(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rows := machinetest.New()
		_, err := kv.Put(t.Context(), rows, "tea", []byte("1"))
		require.NoError(t, err)
		var loaded atomic.Bool
		host := offlineHost{rows}
		s := NewServer(Node{Replica: true, Tables: host, Store: NewStore(host), Status: func() logmesh.Status {
			return logmesh.Status{
				Log: [32]byte{1}, Phase: logmesh.PhaseCatchingUp, Detail: "no server answers", Applied: 1, Replica: &status.Replica{Loaded: loaded.Load(), Stale: true},
			}
		}}, "127.0.0.1:1")
		get := func(path string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1:1"+path, http.NoBody))
			return w
		}
		require.Equal(t, http.StatusServiceUnavailable, get("/v1/kv/tea?read=local").Code)
		require.Equal(t, http.StatusServiceUnavailable, get("/v1/watch?"+keyValues).Code)

		loaded.Store(true)
		require.Equal(t, "1", get("/v1/kv/tea?read=local").Body.String())
		require.Equal(t, http.StatusServiceUnavailable, get("/v1/kv/tea").Code)
		require.Equal(t, http.StatusOK, get("/livez").Code)
		require.Equal(t, http.StatusServiceUnavailable, get("/readyz").Code)
		require.Equal(t, "stale: no server answers\n", get("/readyz").Body.String())

		f := newFollower()
		f.connect(t, s, keyValues)
		time.Sleep(10 * checkEvery)
		_, err = kv.Put(t.Context(), rows, "coffee", []byte("2"))
		require.NoError(t, err)
		synctest.Wait()
		f.stop()
		f.take(t, 100)
		require.Len(t, f.rows, 2, "the watch outlasts the checks")

		ahead := newFollower()
		ahead.last = "99-01000000"
		ahead.connect(t, s, keyValues)
		synctest.Wait()
		ahead.stop()
		require.Equal(t, http.StatusServiceUnavailable, ahead.code, "a client with newer rows does not get older ones")
	})
}
