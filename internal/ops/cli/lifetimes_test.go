package cli

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
)

// releasedStore answers a scan as the nodes of the releases do.
type releasedStore struct{ apitest.Store }

func (s *releasedStore) Scan(ctx context.Context, q api.ScanQuery) (api.Page, error) {
	if q.Lifetimes {
		return api.Page{}, &api.Error{Code: api.CodeBadRequest, Message: `unknown parameter "lifetimes"`}
	}
	return s.Store.Scan(ctx, q)
}

func TestLifetimesOfAnOlderNode(t *testing.T) {
	store, q := &releasedStore{}, api.ScanQuery{Lifetimes: true}
	_, err := store.Put(t.Context(), "a", nil)
	require.NoError(t, err)

	s := &lifetimeScanner{Store: store}
	page, err := s.Scan(t.Context(), q)
	require.NoError(t, err)
	require.Len(t, page.Items, 1)
	var said bytes.Buffer
	s.warn(&app{err: &said})
	require.Contains(t, said.String(), "does not tell lifetimes")

	_, err = (&lifetimeScanner{Store: store, needed: true}).Scan(t.Context(), q)
	require.ErrorContains(t, err, "does not tell lifetimes")
}
