package integration_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine"
)

// tills is a version of a program whose procedures record their callers.
type tills struct {
	*machine.Machine
	calls              *collections.List[machine.Caller]
	report, set, reset *machine.Procedure[string, machine.Caller]
}

func newTills(report logmesh.Right) *tills {
	x := &tills{Machine: machine.New("tills")}
	x.calls = collections.NewList[machine.Caller](x.Machine, "calls")
	f := func(tx *machine.Tx, text string) (machine.Caller, error) {
		if x.calls.Append(tx, tx.Caller()); text == "fail" {
			return machine.Caller{}, errors.New("no paper")
		}
		return tx.Caller(), nil
	}
	x.report, x.set = machine.Define(x.Machine, "report", f).Right(report), machine.Define(x.Machine, "set", f)
	x.reset = machine.Define(x.Machine, "reset", f).Right(logmesh.RightOperate)
	return x
}

// count returns the number of calls that have taken effect.
func (x *tills) count(t *testing.T, g *logmesh.Group) (n int) {
	require.NoError(t, g.View(t.Context(), func(v machine.View) error {
		n = x.calls.Len(v)
		return nil
	}))
	return n
}

// startReplica starts a replica with a right, and does not wait for it.
func startReplica(t *testing.T, server *logmesh.Group, right logmesh.Right, m *machine.Machine) *logmesh.Group {
	ticket, err := server.Invite(t.Context(), logmesh.Invitation{Name: "devices", Right: right, Replica: true})
	require.NoError(t, err)
	node, err := logmesh.Open(t.Context(), logmesh.Config{Data: t.TempDir(), Peers: []string{ticket.String()}, Replica: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	g, err := node.Join(t.Context(), logmesh.GroupConfig{}, m)
	require.NoError(t, err)
	return g
}

// A reader calls the procedures for readers, and writes nothing else: as a member and as a replica.
func TestReadersCall(t *testing.T) {
	t.Parallel()
	ctx, x := t.Context(), newTills(logmesh.RightRead)
	g := logmeshtest.New(t, 1, x.Machine)
	readers := map[string]*logmesh.Group{"shops": g.Invite(logmesh.Invitation{Name: "shops", Right: logmesh.RightRead})}
	readers["devices"] = startReplica(t, g.Member(0), logmesh.RightRead, x.Machine)
	_, err := x.report.Call(ctx, readers["devices"], "")
	require.NoError(t, err, "before the node knows its right")
	for name, reader := range readers {
		before := x.count(t, g.Member(0))
		c, err := x.report.Call(ctx, reader, "")
		require.NoError(t, err)
		require.Equal(t, machine.Caller{Peer: reader.Node().ID(), Right: logmesh.RightRead, Invitation: name}, c)

		_, err = x.set.Call(ctx, reader, "")
		require.ErrorAs(t, err, new(*logmesh.DeniedError))
		err = reader.Update(ctx, func(tx *machine.Tx) error { x.calls.Append(tx, c); return nil })
		require.ErrorAs(t, err, new(*logmesh.DeniedError))
		_, err = x.report.Call(ctx, reader, strings.Repeat("x", 64<<10))
		require.ErrorIs(t, err, machine.ErrTooLarge)
		_, err = x.report.Call(state.WithToken(ctx, state.Token{Secret: "lmtok_invented", Right: logmesh.RightRead}), reader, "")
		require.ErrorContains(t, err, "the token is unknown")
		empty := []byte{0x60} // a text in CBOR
		for _, q := range []kv.Request{
			{Change: &kv.Change{Set: []kv.Setting{{Key: "price", Value: []byte("1")}}}},
			{ID: kv.OwnID(c, "id"), Hash: make([]byte, 50_000), Argument: empty},
			{ID: kv.OwnID(c, strings.Repeat("x", 50_000)), Argument: empty},
			{ID: "that of a writer", Argument: empty},
		} {
			q.Procedure = "tills.report"
			_, err = q.Send(ctx, reader)
			require.ErrorContains(t, err, "a reader can only call procedures")
		}
		require.Equal(t, before+1, x.count(t, g.Member(0)))
	}

	writer := g.Invite(logmesh.Invitation{Right: logmesh.RightWrite})
	_, err = x.reset.Call(ctx, writer, "")
	require.ErrorContains(t, err, "it may write, not operate")
	c, err := x.reset.Call(ctx, g.Member(0), "")
	require.NoError(t, err)
	require.Equal(t, machine.Caller{Peer: g.Member(0).Node().ID(), Right: logmesh.RightOperate}, c)
}

// The leader's program decides. A call that needs the leader never runs on the caller's node, and a reader's is not even logged.
func TestLeaderHasAnotherDefinition(t *testing.T) {
	t.Parallel()
	ctx, x := t.Context(), newTills(logmesh.RightRead)
	g := logmeshtest.New(t, 1, x.Machine)
	reader, writer := g.Invite(logmesh.Invitation{Right: logmesh.RightRead}), g.Invite(logmesh.Invitation{Right: logmesh.RightWrite})
	_, err := x.report.Call(ctx, reader, "")
	require.NoError(t, err)
	for reason, m := range map[string]*machine.Machine{"needs the right to write": newTills(logmesh.RightWrite).Machine, "does not know the procedure": machine.New("tills")} {
		g.Upgrade(0, m)
		g.Lead(0)
		require.Equal(t, 1, x.count(t, reader))
		_, err := x.report.Call(ctx, reader, "")
		require.ErrorAs(t, err, new(*logmesh.RefusedError), "a call in the log would be rejected")
		require.ErrorContains(t, err, reason)
	}
	g.Upgrade(0, machine.New("tills"))
	_, err = x.set.Call(ctx, writer, "")
	require.ErrorContains(t, err, "tills.set can only run on the leader")
	require.ErrorContains(t, err, "the leader does not know the procedure")
	require.Equal(t, 1, x.count(t, writer))
}

// A procedure knows the token of an HTTP client. The right is the lesser of token and node.
func TestCallersOverHTTP(t *testing.T) {
	t.Parallel()
	ctx, x := t.Context(), newTills(logmesh.RightRead)
	g := logmeshtest.New(t, 1, x.Machine)
	server, reader := g.Member(0), g.Invite(logmesh.Invitation{Name: "shops", Right: logmesh.RightRead})
	tokens := map[logmesh.Right]string{}
	for _, right := range []logmesh.Right{logmesh.RightRead, logmesh.RightWrite, logmesh.RightOperate} {
		var err error
		tokens[right], err = server.NewToken(ctx, "may-"+right.String(), right, 0)
		require.NoError(t, err)
	}
	call := func(node *logmesh.Group, token logmesh.Right, procedure, id, body string) (status int, c machine.Caller, text string) {
		r, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1/v1/call/"+procedure, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+tokens[token])
		if id != "" {
			r.Header.Set("Idempotency-Key", id)
		}
		api.NewServer(api.Of(node), "127.0.0.1").ServeHTTP(w, r)
		data, err := io.ReadAll(w.Body)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(data, &struct{ Result *machine.Caller }{&c}), "%s", data)
		return w.Code, c, string(data)
	}
	want := 0
	for i, node := range []*logmesh.Group{server, reader} {
		for token := range tokens {
			right := min(token, []logmesh.Right{logmesh.RightOperate, logmesh.RightRead}[i])
			for procedure, need := range map[string]logmesh.Right{"tills.report": logmesh.RightRead, "tills.set": logmesh.RightWrite, "tills.reset": logmesh.RightOperate} {
				id := fmt.Sprint(i, token, procedure)
				if need == logmesh.RightRead {
					id = fmt.Sprint(i) // each token has its own ids
				}
				for _, id := range []string{"", id, id} {
					status, c, text := call(node, token, procedure, id, `""`)
					if right < need {
						require.Equal(t, http.StatusForbidden, status, text)
						continue
					}
					require.Equal(t, http.StatusOK, status, text)
					require.Equal(t, machine.Caller{Peer: node.Node().ID(), Right: right, Invitation: []string{"", "shops"}[i], Token: "may-" + token.String()}, c)
				}
				if right >= need {
					want += 2
				}
			}
		}
		status, _, text := call(node, logmesh.RightRead, "tills.report", fmt.Sprint("fails", i), `"fail"`)
		require.Equal(t, http.StatusUnprocessableEntity, status, text)
		require.Contains(t, text, "no paper")
		status, _, text = call(node, logmesh.RightRead, "logmesh.put", "", `{"Key": "price", "Value": ""}`)
		require.Equal(t, http.StatusForbidden, status, text)
	}
	require.Equal(t, want, x.count(t, server))

	// The leader does not believe a node that uses a token beyond its scope.
	narrow, err := server.NewScopedToken(ctx, "narrow", logmesh.RightWrite, logmesh.Scope{Calls: []string{"tills.report"}}, 0)
	require.NoError(t, err)
	_, err = x.set.Call(state.WithToken(ctx, state.Token{Secret: narrow, Right: logmesh.RightWrite}), server, "")
	require.ErrorContains(t, err, "the token narrow may not call tills.set")

	// The leader does not believe a node that has missed a revocation.
	require.NoError(t, server.Revoke(ctx, "may-write"))
	_, err = x.set.Call(state.WithToken(ctx, state.Token{Secret: tokens[logmesh.RightWrite], Right: logmesh.RightWrite}), server, "")
	require.ErrorContains(t, err, "was revoked")

	writer := g.Invite(logmesh.Invitation{Right: logmesh.RightWrite})
	g.Upgrade(0, machine.New("tills"))
	for _, id := range []string{"", "older"} {
		for _, token := range []logmesh.Right{logmesh.RightRead, logmesh.RightOperate} {
			status, _, text := call(writer, token, "tills.report", id, `""`)
			require.Equal(t, http.StatusConflict, status, text)
			require.Regexp(t, "does not know the procedure|has no procedure for readers", text)
		}
	}
	require.Equal(t, want, x.count(t, writer))
}
