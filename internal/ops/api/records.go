package api

import (
	"errors"
	"net/http"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
)

// Records is a page of a table in JSON.
type Records struct {
	Rows  []tables.Record `json:"rows"`
	More  bool            `json:"more"` // there are more rows after the last one
	Index codec.Index     `json:"index"`
}

// collection is what a request asks of a table.
type collection struct {
	table tables.Table
	of    string // the collection's own keys
	rows  tables.Selection
}

func collectionOf(r *http.Request) (c collection, err error) {
	q := r.Form
	c.table, c.of = tables.Table{Machine: q.Get("machine"), Name: q.Get("table")}, q.Get("of")
	c.rows = tables.Selection{Key: q.Get("key"), From: q.Get("from"), To: q.Get("to"), Index: q.Get("index"), By: q.Get("by")}
	c.rows.EmptyKey = q.Has("key") && c.rows.Key == ""
	switch ranged := c.rows.From != "" || c.rows.To != ""; {
	case q.Has("by") != (c.rows.Index != ""):
		return c, fail(CodeBadRequest, "", "the parameters index and by go together")
	case q.Has("key") && ranged, q.Has("by") && (ranged || q.Has("key")):
		return c, fail(CodeBadRequest, "", "select rows in one way: by key, by from and to, or by an index")
	case c.table.Machine == "" || c.table.Name == "":
		return c, fail(CodeBadRequest, "GET /v1/tables lists the tables", "the parameters machine and table are needed")
	}
	c.rows.Prefix = scopeOf(r).prefix()
	return c, scopeOf(r).checkTable(c.table)
}

// records returns a page of a table in JSON.
func (s *Server) records(r *http.Request, _ []byte) (any, error) {
	c, err := collectionOf(r)
	if err != nil {
		return nil, err
	}
	read, err := s.readOf(r)
	if err != nil {
		return nil, err
	}
	p := tables.Page{After: r.Form.Get("after"), Bytes: pageBytes}
	if p.Limit, err = numberOf(r, "limit", defaultItems, 1, MaxPage); err != nil {
		return nil, err
	}
	page := Records{Rows: []tables.Record{}}
	var wrong error
	err = s.viewPage(r.Context(), read, func(v machine.View) {
		page.Index = v.Index()
		rows, more, err := c.read(v, p)
		page.Rows, page.More, wrong = append(page.Rows, rows...), more, err
	})
	return page, errors.Join(err, wrong)
}

func (c *collection) read(v machine.View, p tables.Page) (rows []tables.Record, more bool, err error) {
	found, err := tables.Open(v, c.table, c.of)
	if err == nil && found != nil {
		rows, more, err = found.Records(v, c.rows, p)
	}
	return rows, more, tableError(err)
}

// check returns the error with which a stream of the rows would end, because the stream cannot report it.
func (c *collection) check(v machine.View) error {
	found, err := tables.Open(v, c.table, c.of)
	if err == nil && found != nil {
		err = found.Check(v, c.rows)
	}
	return tableError(err)
}

// tableError returns the error of a request for a table.
func tableError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, tables.ErrOutside):
		return fail(CodeDenied, "name keys that begin with the prefix of the token, or none for all of its rows", "%v", err)
	case errors.As(err, new(*tables.UndescribedError)):
		return fail(CodeNoType, "GET /v1/rows has the rows as text", "%v", err)
	case errors.As(err, new(*tables.UncheckedError)):
		return fail(CodeNoType, "ask a node whose program has the index, or let such a program call Build of the index", "%v", err)
	}
	return fail(CodeBadRequest, "write keys as GET /v1/table returns them, texts and times without quotes", "%v", err)
}
