package api

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
)

// Tables lists the tables of a group that have rows.
type Tables struct {
	Tables []tables.Table `json:"tables"`
	Index  codec.Index    `json:"index"`
}

// Rows is a page of a table.
type Rows struct {
	Rows  []tables.Row `json:"rows"`
	More  bool         `json:"more"` // there are more rows after the last one
	Index codec.Index  `json:"index"`
}

// RowQuery selects rows of a table.
type RowQuery struct {
	Table tables.Table
	Key   string // the text of a row's key: only this row; empty: all rows
	After []byte // the ID of a row: only rows behind it
	Limit int    // 0: 100; at most MaxPage
	Read  Read
}

// tables returns the tables of the group.
func (s *Server) tables(r *http.Request, _ []byte) (any, error) {
	read, err := s.readOf(r)
	if err != nil {
		return nil, err
	}
	all := Tables{Tables: []tables.Table{}}
	err = groupStore{s.node.Tables}.view(r.Context(), read, func(v machine.View) {
		all.Tables, all.Index = append(all.Tables, tables.List(v)...), v.Index()
	})
	all.Tables = slices.DeleteFunc(all.Tables, func(t tables.Table) bool { return !scopeOf(r).hasTable(t) })
	return all, err
}

// rows returns a page of a table.
func (s *Server) rows(r *http.Request, _ []byte) (any, error) {
	read, err := s.readOf(r)
	if err != nil {
		return nil, err
	}
	values := r.Form
	q := tables.Query{Table: tables.Table{Machine: values.Get("machine"), Name: values.Get("table")}, Bytes: pageBytes}
	if q.After, err = base64.RawURLEncoding.DecodeString(values.Get("after")); err != nil {
		return nil, fail(CodeBadRequest, "use the id of a row", "after is not base64url: %v", err)
	}
	if q.Limit, err = numberOf(r, "limit", defaultItems, 1, MaxPage); err != nil {
		return nil, err
	}
	if values.Has("key") && len(q.After) > 0 {
		return nil, fail(CodeBadRequest, "", "select rows in one way: by key, or by after")
	}
	sc := scopeOf(r)
	if err = sc.checkTable(q.Table); values.Has("key") {
		err = sc.checkKey(q.Table, values.Get("key"))
	}
	if err != nil {
		return nil, err
	}
	page := Rows{Rows: []tables.Row{}}
	var wrong error
	err = s.viewPage(r.Context(), read, func(v machine.View) {
		page.Index = v.Index()
		if sc.prefix() != "" {
			var ok bool
			if q.Prefix, ok, wrong = tables.IDPrefix(v, q.Table, sc.prefix()); !ok {
				return
			}
		}
		if !values.Has("key") {
			rows, more := tables.Rows(v, q)
			page.Rows, page.More = append(page.Rows, rows...), more
		} else if row, ok := tables.Get(v, q.Table, values.Get("key")); ok && strings.HasPrefix(string(row.ID), q.Prefix) {
			page.Rows = append(page.Rows, row)
		}
	})
	return page, cmp.Or(err, tableError(wrong))
}

// Tables lists the tables of the group.
func (c *Client) Tables(ctx context.Context, read Read) (Tables, error) {
	return call[Tables](ctx, c, request{path: "/v1/tables", query: url.Values{"read": {string(read)}}})
}

// Rows reads a page of a table.
func (c *Client) Rows(ctx context.Context, q RowQuery) (Rows, error) {
	v := url.Values{"machine": {q.Table.Machine}, "table": {q.Table.Name}, "read": {string(q.Read)}}
	if q.Key != "" {
		v.Set("key", q.Key)
	}
	if len(q.After) > 0 {
		v.Set("after", base64.RawURLEncoding.EncodeToString(q.After))
	}
	if q.Limit != 0 {
		v.Set("limit", strconv.Itoa(q.Limit))
	}
	return call[Rows](ctx, c, request{path: "/v1/rows", query: v})
}
