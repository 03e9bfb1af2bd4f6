package admission

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/admission/issuertest"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// office is a member with a desk and a rule, in memory. It is also the Network of newcomers.
type office struct {
	machine.Host
	t       *testing.T
	desk    *Desk
	issuer  *issuertest.Issuer
	updates int
	records bytes.Buffer
	away    bool
}

var (
	testLog = codec.LogID{1}
	testKey = bytes.Repeat([]byte{7}, 32)
)

func newOffice(t *testing.T) *office {
	o := &office{Host: machinetest.New(), t: t, issuer: issuertest.Offline(t, issuerURL)}
	config := codec.Configuration{Restricted: true, Members: []codec.Member{{Peer: "server", Role: codec.RoleVoter}}}
	o.desk = NewDesk(Member{
		Host: o, Self: "server", Log: func() codec.LogID { return testLog }, Key: func() []byte { return testKey },
		Config: func() (codec.Configuration, bool) { return config, true }, Logger: slog.New(slog.NewTextHandler(&o.records, nil)),
	})
	o.write(func(tx *state.Tx) { access.SetRule(tx, testLog, storedRule(o.issuer)) })
	return o
}

func (o *office) Update(ctx context.Context, f func(*machine.Tx) error) error {
	o.updates++
	return o.Host.Update(ctx, f)
}

func (o *office) write(f func(*state.Tx)) {
	require.NoError(o.t, o.Host.Update(o.t.Context(), func(tx *machine.Tx) error { f(machine.StateTx(tx)); return nil }))
}

func (o *office) permitted(peer codec.PeerID) (ok bool) {
	o.write(func(tx *state.Tx) { _, _, ok = access.FindPermit(tx, testLog, peer) })
	return ok
}

func (o *office) show(peer codec.PeerID, credential string) codec.Admission {
	return o.desk.Answer(o.t.Context(), peer, &codec.Credential{Secret: []byte(credential)})
}

func (o *office) requireRefused(a codec.Admission, reason string) {
	o.t.Helper()
	require.Equal(o.t, codec.AdmissionRefused, a.Status, a.Reason)
	require.Contains(o.t, a.Reason, reason)
	require.Empty(o.t, a.Key)
}

func (o *office) Named([]string) []codec.PeerID { return []codec.PeerID{"server"} }

func (o *office) AskAdmission(ctx context.Context, _ codec.PeerID, _ []string, q *codec.Credential) (codec.Admission, error) {
	if o.away {
		return codec.Admission{}, errors.New("no route")
	}
	return o.desk.Answer(ctx, "ada", q), nil
}

var admitted = codec.Admission{Status: codec.AdmissionOK, Key: testKey}

func TestTokenAdmitsOnePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		token := o.issuer.Token(claims{"exp": issuertest.In(48 * time.Hour)})
		require.Equal(t, admitted, o.show("ada", token))
		for _, text := range append(issuertest.Twins(t, token), token) {
			require.Equal(t, admitted, o.show("ada", text))
			o.requireRefused(o.show("bob", text), "has admitted another node")
		}
		require.Equal(t, 1, o.updates, "a repeated request writes nothing")

		o.write(func(tx *state.Tx) { access.Close(tx, "pods") })
		o.write(func(tx *state.Tx) { access.SetRule(tx, testLog, storedRule(o.issuer)) })
		require.False(t, o.permitted("ada"), "the permit is of the revoked rule")
		time.Sleep(48*time.Hour + leeway)
		o.requireRefused(o.show("bob", token), "has admitted another node")
		time.Sleep(2 * time.Hour)
		o.requireRefused(o.show("bob", token), "expired")
		o.write(func(tx *state.Tx) {
			parsed, _ := parseToken(token)
			_, known := access.User(tx, parsed.id())
			require.False(t, known, "the row has ended")
		})
	})
}

func TestStrangersWriteNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		for range 20 {
			for _, token := range []string{"", "green tea", o.issuer.Unsigned(), o.issuer.Token(claims{"aud": "other"}), issuertest.Offline(t, issuerURL).Token(nil)} {
				o.requireRefused(o.show("eve", token), "")
			}
		}
		require.Zero(t, o.updates)
		require.Equal(t, 16, bytes.Count(o.records.Bytes(), []byte("\n")))
		require.NotContains(t, o.records.String(), "eyJ")
	})
}

func TestExcludedPeerStaysOut(t *testing.T) {
	o := newOffice(t)
	require.Equal(t, admitted, o.show("ada", o.issuer.Token(nil)))
	require.Equal(t, codec.Admission{Status: codec.AdmissionOK}, o.show("ada", ""), "only a credential gets the key")
	o.write(func(tx *state.Tx) {
		access.Exclude(tx, codec.Member{Peer: "ada", Grant: codec.Grant{Invitation: "pods"}})
	})
	o.requireRefused(o.show("ada", o.issuer.Token(nil)), "an operator has removed")
	o.requireRefused(o.show("ada", ""), "needs a credential")
}

func TestCheckOfTheProgram(t *testing.T) {
	o := newOffice(t)
	o.write(func(tx *state.Tx) {
		access.Invite(tx, access.Invitation{Name: "servers", Key: make([]byte, 32), Right: codec.RightOperate, Nodes: 1, Log: testLog})
	})
	foreignToken := issuertest.Offline(t, "https://other.test").Token(nil)
	o.desk.m.Check = func(_ context.Context, _ codec.PeerID, credential string) (Terms, string, error) {
		switch credential {
		case "wrong password":
			return Terms{}, "I do not know " + credential, nil
		case "broken database":
			return Terms{}, "", errors.New("10.0.0.1 failed for " + credential)
		case "panicking":
			panic(credential)
		case "dismissed":
			o.desk.Revoking()
		case foreignToken:
			credential = "guests"
		}
		return Terms{Name: credential, Right: codec.RightWrite}, "", nil
	}
	o.requireRefused(o.show("ada", "wrong password"), "I do not know (removed)")
	o.requireRefused(o.show("ada", "pods"), "which a rule, an invitation or a token has")
	o.requireRefused(o.show("ada", "servers"), "which a rule, an invitation or a token has")
	o.requireRefused(o.show("ada", o.issuer.Token(claims{"sub": "other"})), "the claim sub")
	for credential, want := range map[string]error{"broken database": errCheck, "panicking": errCheck, "dismissed": errChanged} {
		require.Equal(t, codec.Admission{Status: codec.AdmissionUnavailable, Reason: want.Error()}, o.show("ada", credential))
		require.NotContains(t, o.records.String(), credential)
	}
	require.Zero(t, o.updates)
	require.Equal(t, admitted, o.show("ada", "staff"))
	require.Equal(t, admitted, o.show("bob", "staff"))
	require.Equal(t, admitted, o.show("cy", foreignToken))
	require.True(t, o.permitted("ada") && o.permitted("bob"))
}

// A node keeps its permit without its credential, for as long as it needs one.
func TestKeep(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		request         codec.Credential
		takesPart, kept bool
	}{
		"member that catches up": {codec.Credential{}, false, true},
		"member":                 {codec.Credential{}, true, false},
		"ephemeral replica":      {codec.Credential{Replica: true, Ephemeral: true}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, shown := newOffice(t), 0
				n := &Newcomer{Net: o, Request: c.request, Logger: slog.New(slog.DiscardHandler), Credential: func(context.Context) (string, error) {
					shown++
					return o.issuer.Token(nil), nil
				}}
				key, err := n.Join(t.Context())
				require.NoError(t, err)
				require.Equal(t, testKey, key)
				run := func(d time.Duration) {
					ctx, cancel := context.WithTimeout(t.Context(), d)
					defer cancel()
					n.Keep(ctx, func() (bool, []string) { return c.takesPart, nil })
				}
				run(8 * day)
				require.Equal(t, c.kept, o.permitted("ada"))
				require.Equal(t, 1, shown)

				o.away = true
				run(8 * day)
				require.False(t, o.permitted("ada"))
				o.away = false
				run(day)
				require.Equal(t, c.kept, o.permitted("ada"), "it has shown a new token")
			})
		})
	}
}

func TestJoinReadsTheCredentialAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, written := newOffice(t), time.Now().Add(time.Hour)
		n := &Newcomer{Net: o, Logger: o.desk.m.Logger, Credential: func(context.Context) (string, error) {
			if time.Now().Before(written) {
				return "", errors.New("no such file")
			}
			return o.issuer.Token(nil), nil
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := n.Join(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "the credential: no such file")
		require.Equal(t, 1, bytes.Count(o.records.Bytes(), []byte("no such file")))
		_, err = n.Join(t.Context())
		require.NoError(t, err)
	})
}

func TestRulesEndWithTheirLog(t *testing.T) {
	o := newOffice(t)
	token := o.issuer.Token(nil)
	require.Equal(t, admitted, o.show("ada", token))
	restored := codec.LogID{2}
	o.desk.m.Log = func() codec.LogID { return restored }
	require.Equal(t, codec.AdmissionUnable, o.show("ada", "").Status)
	o.requireRefused(o.show("bob", o.issuer.Token(nil)), "no rule")

	o.write(func(tx *state.Tx) { access.SetRule(tx, restored, storedRule(o.issuer)) })
	o.requireRefused(o.show("ada", ""), "needs a credential")
	o.requireRefused(o.show("bob", token), "has admitted another node")
	require.Equal(t, admitted, o.show("ada", token))
}

func TestPermitKeepsItsKind(t *testing.T) {
	o := newOffice(t)
	require.Equal(t, admitted, o.desk.Answer(t.Context(), "pod", &codec.Credential{Secret: []byte(o.issuer.Token(nil)), Replica: true, Ephemeral: true}))
	o.requireRefused(o.show("pod", ""), "needs a credential")
	o.write(func(tx *state.Tx) {
		_, i, _ := access.FindPermit(tx, testLog, "pod")
		_, _, returns := access.Returning(tx, testLog, "pod")
		require.True(t, i.ForReplicas() && i.Ephemeral && !returns, "no leader admits it as a member")
	})

	require.Equal(t, admitted, o.show("ada", o.issuer.Token(nil)))
	rule := storedRule(o.issuer)
	rule.Replica = true
	o.write(func(tx *state.Tx) { access.SetRule(tx, testLog, rule) })
	o.requireRefused(o.show("ada", ""), "needs a credential")
}
