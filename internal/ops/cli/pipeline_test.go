package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
)

func setting(key string, value []byte) api.Setting { return api.Setting{Key: key, Value: value} }

func TestPipelineFillsTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first []string // keys of the transactions
		store := new(apitest.Store).Before(func(_ context.Context, _, key string) error {
			first = append(first, key)
			return nil
		})
		p := newPipeline(t.Context(), putAll(store), 0)
		fits := api.MaxBatch / (api.ItemBytes + 1 + 1000)
		for i := range 2*fits + 1 {
			require.NoError(t, p.put(setting(string(rune('a'+i%10)), bytes.Repeat([]byte{byte(i)}, 1000))))
		}
		require.NoError(t, p.put(setting("large", make([]byte, api.MaxValue))))
		require.NoError(t, p.wait())
		require.Len(t, first, 4)
		require.EqualValues(t, 2*fits+2, p.keys.Load())
		require.EqualValues(t, (2*fits+1)*1000+api.MaxValue, p.sent.Load())
		v, err := store.Get(t.Context(), string(rune('a'+2*fits%10)), api.Strong)
		require.NoError(t, err)
		require.Equal(t, byte(2*fits), v.Data[0], "the last value of a key stays")
	})
}

// A source that pauses does not delay what it has given, and the order stays.
func TestPipelineOfALiveSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &apitest.Store{}
		p := newPipeline(t.Context(), putAll(store), 0)
		for i := range 5 {
			require.NoError(t, p.put(setting("k", []byte(fmt.Sprint(i)))))
			require.NoError(t, p.put(setting("k", []byte(fmt.Sprint(i, "last")))))
			time.Sleep(time.Second)
			v, err := store.Get(t.Context(), "k", api.Strong)
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(i, "last"), string(v.Data))
		}
		require.NoError(t, p.wait())
		require.EqualValues(t, 10, p.keys.Load())
	})
}

func TestPipelineEndsAtAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := errors.New("bad")
		store := new(apitest.Store).Before(func(context.Context, string, string) error { return bad })
		p := newPipeline(t.Context(), putAll(store), 0)
		var err error
		for i := 0; err == nil; i++ {
			err = p.put(setting(fmt.Sprint(i), make([]byte, api.MaxValue/2)))
			synctest.Wait()
		}
		require.ErrorIs(t, err, context.Canceled)
		err = p.wait()
		require.ErrorIs(t, err, bad)
		require.ErrorContains(t, err, `write "0"`)
	})
}

// A failed write is repeated until its deadline.
func TestPipelineRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		store := new(apitest.Store).Before(func(context.Context, string, string) error {
			if time.Since(began) < 10*time.Second {
				return &api.Error{Code: api.CodeNoLeader, Message: "none"}
			}
			return nil
		})
		p := newPipeline(t.Context(), putAll(store), 30*time.Second)
		require.NoError(t, p.put(setting("k", nil)))
		require.NoError(t, p.wait())

		began = time.Now()
		p = newPipeline(t.Context(), putAll(store), 5*time.Second)
		require.NoError(t, p.put(setting("k", nil)))
		require.ErrorContains(t, p.wait(), "none")
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}

func TestEachItemPages(t *testing.T) {
	store := &apitest.Store{}
	var want []string
	for i := range 2*scanPage + 3 {
		key := fmt.Sprintf("%05d", i)
		want = append(want, key)
		_, err := store.Put(t.Context(), key, nil)
		require.NoError(t, err)
	}
	for _, limit := range []int{0, 1, scanPage, scanPage + 1, 10 * scanPage} {
		var got []string
		a := &app{}
		require.NoError(t, a.eachItem(t.Context(), store, api.ScanQuery{Limit: limit}, func(item api.Item, _ api.Span) error {
			got = append(got, item.Key)
			return nil
		}))
		n := len(want)
		if limit > 0 {
			n = min(n, limit)
		}
		require.True(t, slices.Equal(want[:n], got), "limit %d: %d keys", limit, len(got))
	}
}
