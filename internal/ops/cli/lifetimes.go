package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

// lifetimeScanner is a Store that records which lifetimes a copy of the scanned keys would lose.
type lifetimeScanner struct {
	api.Store
	needed bool // the copy keeps lifetimes, so the node must tell them

	older   bool // the node does not tell lifetimes
	keys    int64
	example string
}

func (s *lifetimeScanner) Scan(ctx context.Context, q api.ScanQuery) (api.Page, error) {
	q.Lifetimes = q.Lifetimes && !s.older
	page, err := s.Store.Scan(ctx, q)
	if q.Lifetimes && errors.Is(err, &api.Error{Code: api.CodeBadRequest}) && strings.Contains(err.Error(), `"lifetimes"`) {
		if s.needed {
			return page, hinted(errors.New("the node's version does not tell lifetimes"), "ask a node that is upgraded")
		}
		s.older = true
		return s.Scan(ctx, q)
	}
	for _, item := range page.Items {
		if page.Lifetimes[item.Key] != 0 {
			s.keys, s.example = s.keys+1, cmp.Or(s.example, item.Key)
		}
	}
	return page, err
}

// warn says which lifetimes the copy lacks.
func (s *lifetimeScanner) warn(a *app) {
	switch {
	case s.older:
		a.say("warning: the node's version does not tell lifetimes; after an import of this copy no key expires")
	case s.keys > 0 && !s.needed:
		a.say("warning: this copy lacks the lifetimes of %s keys, such as %s; after an import they never expire. `logmesh kv scan --json --lifetimes` keeps them",
			show.Count(s.keys), quoted(s.example))
	}
}
