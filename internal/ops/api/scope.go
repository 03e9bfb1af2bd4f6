package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
)

// scopedRoutes has the routes that a token with a scope may use. All others refuse it. Each handler of these routes
// checks the tables and keys of a request, before it reads a row or a kept answer.
var scopedRoutes = []string{
	"/v1/call/{procedure}", "/v1/kv", "/v1/kv/{key}", "/v1/openapi.json", "/v1/rows", "/v1/table", "/v1/tables", "/v1/transaction",
	"/v1/watch", "/v1/watch/ticket",
}

// scope is the part of the data that a request may reach. A nil scope allows everything.
type scope struct {
	logmesh.Scope
	token string // its name
}

type scopeContext struct{}

func withScope(ctx context.Context, sc *scope) context.Context {
	return context.WithValue(ctx, scopeContext{}, sc)
}

// scopeOf returns the scope of a request that has passed authorize.
func scopeOf(r *http.Request) *scope {
	sc, _ := r.Context().Value(scopeContext{}).(*scope)
	return sc
}

// refusal returns the error for a request outside the scope. It does not depend on what the group has there.
func (sc *scope) refusal(format string, args ...any) error {
	e := fail(CodeDenied, "nothing was read or changed; the scope is: "+sc.String(), format, args...)
	e.Message = "the token " + sc.token + " may not " + e.Message
	return e
}

func (sc *scope) hasTable(t tables.Table) bool {
	return sc == nil || slices.Contains(sc.Tables, t.String())
}

func (sc *scope) hasCall(procedure string) bool {
	return sc == nil || slices.Contains(sc.Calls, procedure)
}

// prefix returns the text with which all keys of the scope begin.
func (sc *scope) prefix() string {
	if sc == nil {
		return ""
	}
	return sc.Prefix
}

// checkRoute checks what the path of a request says.
func (sc *scope) checkRoute(r *http.Request) error {
	switch route, procedure := routeOf(r), strings.TrimPrefix(r.URL.Path, callPath); {
	case !slices.Contains(scopedRoutes, route), route == "/v1/watch/ticket" && len(sc.Tables) == 0:
		return sc.refusal("use %.100q", r.URL.Path)
	case route == "/v1/call/{procedure}" && !sc.hasCall(procedure):
		return sc.refusal("call %.100q", procedure)
	}
	return nil
}

func (sc *scope) checkTable(t tables.Table) error {
	if !sc.hasTable(t) {
		return sc.refusal("use the table %.100q", t)
	}
	return nil
}

// checkKey checks a key of a table, or the beginning of some.
func (sc *scope) checkKey(t tables.Table, key string) error {
	if err := sc.checkTable(t); err != nil || strings.HasPrefix(key, sc.prefix()) {
		return err
	}
	return sc.refusal("use the key %.100q", key)
}

// checkTransaction also checks the keys of conditions, because the outcome tells their values.
func (sc *scope) checkTransaction(t *Transaction) error {
	err := sc.checkTable(tables.KeyValue)
	for i := 0; i < len(t.If) && err == nil; i++ {
		err = sc.checkKey(tables.KeyValue, t.If[i].Key)
	}
	for i := 0; i < len(t.Set) && err == nil; i++ {
		err = sc.checkKey(tables.KeyValue, t.Set[i].Key)
	}
	for i := 0; i < len(t.Delete) && err == nil; i++ {
		err = sc.checkKey(tables.KeyValue, t.Delete[i])
	}
	return err
}

// answerID returns the id under which the group keeps the answer to a request. The ids of a token with a scope are its own.
func (sc *scope) answerID(id string) string {
	if sc == nil || id == "" {
		return id
	}
	return kv.OwnID(machine.Caller{Token: sc.token}, id)
}

// sentID undoes answerID.
func sentID(id string) string { return id[strings.IndexByte(id, '\n')+1:] }

// plainFailures has texts for the failures whose own texts can name members, files or other rows.
var plainFailures = map[Code]string{
	CodeInternal: "the node has failed",
	CodeNoLeader: "this node is behind, or reaches no leader",
	CodeStopped:  "this node has stopped",
	CodeUnknown:  "the outcome of the write is not known",
	CodeDiskFull: "the disks of the group are full",
}

// withoutDetails returns a failure as a client with a scope gets it.
func (s *Server) withoutDetails(err error) error {
	e := asError(err)
	if e.Code == CodeInternal {
		s.node.Logger.Warn("a request of a token with a scope has failed", "err", err)
	}
	return &Error{Code: e.Code, Message: cmp.Or(plainFailures[e.Code], e.Message), Hint: e.Hint}
}
