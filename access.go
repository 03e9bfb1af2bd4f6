package logmesh

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/admission"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// Right is what a member of a restricted group, or an HTTP client, may do. Each right includes the lower ones.
type Right = codec.Right

// The rights.
const (
	RightRead    = codec.RightRead    // catch up, View, Watch, consume the group's streams, and call procedures for readers
	RightWrite   = codec.RightWrite   // Update, Call, produce streams, and call and serve functions
	RightOperate = codec.RightOperate // vote, and change members, rights, invitations and tokens
)

// These types describe what Access, AccessLog and KeyStatus return.
type (
	Access       = status.Access
	AccessChange = status.AccessChange
	KeyStatus    = status.KeyStatus
)

// Scope limits a token to some tables, keys and procedures: see Group.NewScopedToken.
type Scope = status.Scope

// DeniedError says that a node lacks the right for something. Nothing was changed.
type DeniedError = actors.DeniedError

// Invitation says whom a ticket admits to a restricted group.
type Invitation struct {
	// Name is for Revoke. Successive invitations may have one name, for example that of a user. Default: a random one.
	Name string
	// Right is what the nodes may do. Only nodes with RightOperate can vote. Default: RightRead.
	Right Right
	// Nodes is how many nodes the ticket admits; AnyNodes: any number. Default: 1.
	Nodes int
	// Expires is how long the ticket admits nodes; Forever: until it is revoked. Default: 24 hours.
	Expires time.Duration
	// For is how long a node keeps its right. Then it has to leave. Such a node never votes. Default: until it is removed.
	For time.Duration
	// Ephemeral: the nodes do not return after their end, as with GroupConfig.Ephemeral.
	Ephemeral bool
	// Replica: the ticket admits only replicas. Other tickets admit members and replicas. A replica gets RightWrite at most.
	// An ephemeral replica is not counted: it may read while the ticket would admit a node.
	Replica bool
}

const (
	// AnyNodes is the Invitation.Nodes that admits any number of nodes.
	AnyNodes = access.Any
	// Forever is the Invitation.Expires that does not end.
	Forever = -1
)

func (i Invitation) withDefaults() Invitation {
	i.Name = cmp.Or(i.Name, names.RandomInvitation())
	i.Right = cmp.Or(i.Right, RightRead)
	i.Nodes = cmp.Or(i.Nodes, 1)
	i.Expires = cmp.Or(i.Expires, 24*time.Hour)
	return i
}

func (i Invitation) validate() error {
	switch {
	case i.Right > RightOperate:
		return refuse("an invitation with an unknown %v", i.Right)
	case i.Nodes < AnyNodes:
		return refuse("an invitation for %d nodes", i.Nodes)
	case i.Expires < Forever || i.For < 0:
		return refuse("an invitation with a negative time")
	case i.Replica && i.Right == RightOperate:
		return refuse("an invitation for replicas with the right to operate: a replica may read or write")
	case i.Replica && i.Ephemeral && (i.Nodes != AnyNodes || i.Right != RightRead || i.For != 0):
		return refuse("the group keeps no record of ephemeral replicas: invite any number of them, with the right to read and without an end of that right")
	}
	return checkAccessName(i.Name)
}

// checkAccessName checks the name of an invitation or a token.
func checkAccessName(name string) error {
	if name == "" || len(name) > codec.MaxInvitationName || codec.Printable(name) != name {
		return refuse("the name %q: 1 to %d bytes of printable text are allowed", name, codec.MaxInvitationName)
	}
	if slip := text.Slip(name); slip != nil {
		return refuse("the name %q: %v", name, slip)
	}
	return nil
}

func refuse(format string, args ...any) error {
	return &RefusedError{Reason: fmt.Sprintf(format, args...)}
}

// Restrict makes this a restricted group: from then on, only its members may ask for anything, each within its right.
// Voters and standbys keep all rights, and observers may read and write. New nodes need an invitation. There is no way
// back. Restrict is refused with a *RefusedError if a member runs an older program. The other errors are those of Remove.
func (g *Group) Restrict(ctx context.Context) error {
	if err := g.change(ctx, &codec.Restrict{}); err != nil {
		return err
	}
	return g.recordAccess(ctx, "restricted the group", nil)
}

// Invite returns a ticket that admits nodes to a restricted group. It is a secret, and has the group key. The nodes take
// its text in Config.Peers. An error is a *DeniedError if this node may not operate the group, or else one of Update.
func (g *Group) Invite(ctx context.Context, i Invitation) (Ticket, error) {
	i = i.withDefaults()
	if err := i.validate(); err != nil {
		return Ticket{}, err
	}
	if !g.actors.Restricted() {
		return Ticket{}, refuse("the group is not restricted: each holder of its key can join")
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return Ticket{}, err
	}
	key := *g.key.Load()
	row := access.Invitation{Name: i.Name, Key: public, Right: i.Right, Nodes: i.Nodes, For: i.For, Ephemeral: i.Ephemeral, GroupKey: KeyName(key), Log: g.member.Ledger.LogID()}
	whom := "nodes"
	if i.Replica {
		whom, row.Key, row.ReplicaKey = "replicas", nil, public
	}
	what := fmt.Sprintf("invited %s with the right to %v by the invitation %s", whom, i.Right, i.Name)
	err = g.recordAccess(ctx, what, func(tx *state.Tx) error {
		if access.Taken(tx, row.Log, i.Name) {
			return nameTaken(i.Name)
		}
		if i.Expires != Forever {
			row.Until = tx.Now.Add(i.Expires)
		}
		access.Invite(tx, row)
		return nil
	})
	t := TicketTo(g.Status())
	t.Key, t.Invitation, t.Secret = key, i.Name, private.Seed()
	return t, err
}

// Rule says which signed tokens admit nodes to a restricted group: see Group.Trust.
type Rule = status.Rule

// Admission is the result of GroupConfig.Admit. The node comes by an invitation with its Name, for example that of a user, which
// lasts until Revoke. Its Right is that of all nodes that come by the name from then on. Default: RightRead.
type Admission = admission.Terms

// Trust makes a restricted group admit the nodes whose Config.Credential is a signed token that fits a rule. A token admits one
// node. Trust replaces the rule with the same name, and the admitted nodes stay. A rule ends as an invitation does: by Revoke,
// RevokeNodes or Remove. The error is a *RefusedError for a bad rule, or else one of Invite.
func (g *Group) Trust(ctx context.Context, r Rule) error {
	if err := checkAccessName(r.Name); err != nil {
		return err
	}
	r.Right = cmp.Or(r.Right, RightRead)
	r, err := admission.CheckRule(r)
	if err != nil {
		return refuse("the rule %s: %v", r.Name, err)
	}
	if !g.actors.Restricted() {
		return refuse("the group is not restricted: each holder of its key can join")
	}
	log := g.member.Ledger.LogID()
	return g.recordAccess(ctx, fmt.Sprintf("set the rule %s with the right to %v: %s", r.Name, r.Right, admission.Describe(r)), func(tx *state.Tx) error {
		switch _, replaces := access.FindRule(tx, log, r.Name); {
		case replaces:
		case access.Taken(tx, log, r.Name):
			return nameTaken(r.Name)
		case len(access.Rules(tx, log)) >= admission.MaxRules:
			return refuse("the group has %d rules, and no more are allowed: revoke one", admission.MaxRules)
		}
		access.SetRule(tx, log, r)
		return nil
	})
}

// newDesk returns what answers the nodes that show a credential to this one.
func (g *Group) newDesk() *admission.Desk {
	m := admission.Member{
		Host: g.host, Self: g.node.id, Log: g.member.Ledger.LogID, Key: func() []byte { return *g.key.Load() },
		Logger: g.node.log.With("subsystem", "group", "group", g.cfg.Name),
		Config: func() (codec.Configuration, bool) {
			_, config := g.member.Ledger.RaftApplied()
			return config, g.actors.Role() != 0
		},
	}
	if g.cfg.Admit != nil {
		m.Check = func(ctx context.Context, peer PeerID, credential string) (Admission, string, error) {
			a, err := g.cfg.Admit(ctx, peer, credential)
			if refused, ok := errors.AsType[*RefusedError](err); ok {
				return a, cmp.Or(refused.Reason, "the program refuses the credential"), nil
			}
			a.Right = cmp.Or(a.Right, RightRead)
			return a, "", cmp.Or(err, Invitation{Name: a.Name, Right: a.Right}.validate())
		}
	}
	return admission.NewDesk(m)
}

func nameTaken(name string) error {
	return refuse("there is an invitation or a token with the name %s: revoke it first, or choose another name", name)
}

// hasInvitedMember reports whether a member came by an invitation.
func (g *Group) hasInvitedMember(invitation string) bool {
	return slices.ContainsFunc(g.Members().Members, func(m MemberStatus) bool { return m.Invitation == invitation })
}

// SetRight changes what a member of a restricted group may do. lasts is how long it keeps the right, and then it has to
// leave; 0: until the right changes. A voter or standby becomes an observer unless it keeps RightOperate without an end.
// The peer may also be a replica, which gets RightWrite at most. The errors are those of Remove, and *UnknownMemberError.
func (g *Group) SetRight(ctx context.Context, peer PeerID, r Right, lasts time.Duration) error {
	m, member := g.memberOf(peer)
	if lasts < 0 {
		return refuse("a right for %v: it must not be negative", lasts)
	}
	q := &codec.SetRight{RaftID: m.RaftID, Right: r}
	what := fmt.Sprintf("let %s %v", peer, r)
	if lasts > 0 {
		until := g.member.State.Now(time.Now()).Add(lasts)
		q.Ends = uint64(until.Unix())
		what += " until " + until.Add(g.member.State.Calendar().Offset).UTC().Format(time.DateTime) + "Z"
	}
	if !member {
		return g.setReplicaRight(ctx, peer, q, what)
	}
	grant := m.Granted()
	grant.Right, grant.Ends = r, q.Ends
	return g.changeAccess(ctx, m, q, "asked to "+what, what, func(tx *state.Tx) {
		access.SetRight(tx, peer, grant)
		access.ChangeReplica(tx, g.member.Ledger.LogID(), peer, r, q.Ends) // the node may have been a replica, too
	})
}

func (g *Group) memberOf(peer PeerID) (codec.Member, bool) {
	_, config := g.member.Ledger.RaftApplied()
	return config.ByPeer(peer)
}

// changeAccess makes a change that concerns a member of a restricted group. Before that it makes the writes of f and
// records the request, because the change may take this node's right, or end after ctx. It records done after a success.
func (g *Group) changeAccess(ctx context.Context, m codec.Member, change codec.Message, request, done string, f func(*state.Tx)) error {
	if err := codec.Check(change); err != nil {
		return refuse("%v", err)
	}
	if err := g.recordAccess(ctx, request, func(tx *state.Tx) error { f(tx); return nil }); err != nil {
		return err
	}
	err := g.changeAndRecord(ctx, change, done)
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		_ = g.recordAccess(ctx, fmt.Sprintf("the group kept %s with its right: %s", m.Peer, refused.Reason), func(tx *state.Tx) error { // the refusal is what the caller has to know
			access.SetRight(tx, m.Peer, m.Granted())
			return nil
		})
	}
	return err
}

// changeAndRecord makes a change, and then records it if this node still may.
func (g *Group) changeAndRecord(ctx context.Context, change codec.Message, what string) error {
	if err := g.change(ctx, change); err != nil {
		return err
	}
	_ = g.recordAccess(ctx, what, nil) // the change is done, and the record has the request
	return nil
}

// Revoke ends an invitation, a rule, a token, or the permission of a removed member to return, which has the member's peer id as
// its name. For such a member it is Remove, which also ends the member's invitation.
// The nodes that came by an invitation stay: see RevokeNodes.
func (g *Group) Revoke(ctx context.Context, name string) error { return g.revoke(ctx, name, false) }

// RevokeNodes is Revoke, and also removes the replicas and the members that came by an invitation. The errors are those
// of Remove. The nodes that were removed before an error stay out.
func (g *Group) RevokeNodes(ctx context.Context, name string) error {
	nodes, change := g.hasInvitedMember(name), &codec.Revoke{Invitation: name}
	err := g.ViewLocal(ctx, func(v machine.View) error {
		nodes = nodes || len(access.ReplicasBy(machine.StateTx(v), name, 1)) > 0
		return nil
	})
	if err != nil {
		return err
	}
	if err := g.revoke(ctx, name, nodes); err != nil {
		return err
	}
	// An older leader would leave the rows of the replicas.
	if _, err := g.changeReplicas(ctx, "removed", " of the invitation "+name, func(tx *state.Tx) int { return access.DropReplicas(tx, name) }); err != nil {
		return err
	}
	if !nodes { // a node may be joining
		return g.change(ctx, change)
	}
	return g.changeAndRecord(ctx, change, "revoked "+name+" and removed the nodes that came by it")
}

// revoke is Revoke. ended: it is no error if the invitation has ended.
func (g *Group) revoke(ctx context.Context, name string, ended bool) error {
	if err := checkAccessName(name); err != nil {
		return err
	}
	g.desk.Revoking()
	what := "revoked " + name
	if ended {
		what += " and asked to remove the nodes that came by it"
	}
	var former []access.Return
	err := g.recordAccess(ctx, what, func(tx *state.Tx) error {
		invited, token := access.Close(tx, name), access.DropToken(tx, name)
		former = slices.DeleteFunc(g.formerMembers(tx), func(r access.Return) bool { return string(r.Peer) != name && r.Peer.Short() != name })
		if !invited && !token && !ended {
			return refuse("there is no invitation, no token and no removed member %s", name)
		}
		return nil
	})
	if len(former) > 0 && (err == nil || errors.As(err, new(*RefusedError))) {
		return g.Remove(ctx, former[0].RaftID)
	}
	return err
}

// formerMembers lists the peers that are no members, and may return.
func (g *Group) formerMembers(tx *state.Tx) []access.Return {
	return slices.DeleteFunc(access.Returns(tx, g.member.Ledger.LogID()), func(r access.Return) bool {
		_, member := g.memberOf(r.Peer)
		return member || r.RaftID == 0 // without a raft id, it belongs to a permit
	})
}

// NewToken returns a token with which an HTTP client may use the API of each node, within a right. It is a secret, which
// the group does not store. lasts is how long it is valid; 0: until Revoke.
func (g *Group) NewToken(ctx context.Context, name string, r Right, lasts time.Duration) (string, error) {
	return g.newToken(ctx, name, r, nil, lasts)
}

// NewScopedToken is NewToken for a part of the data. The API refuses each request outside the scope, whatever the right is.
// Nodes of version 0.2.0 refuse the token. A scope limits HTTP clients only: members and replicas hold all rows.
func (g *Group) NewScopedToken(ctx context.Context, name string, r Right, scope Scope, lasts time.Duration) (string, error) {
	if err := access.CheckScope(scope); err != nil {
		return "", refuse("%v", err)
	}
	return g.newToken(ctx, name, r, &scope, lasts)
}

func (g *Group) newToken(ctx context.Context, name string, r Right, scope *Scope, lasts time.Duration) (string, error) {
	if err := checkAccessName(name); err != nil {
		return "", err
	}
	if r < RightRead || r > RightOperate || lasts < 0 {
		return "", refuse("a token with the right %v, for %v", r, lasts)
	}
	secret := access.TokenPrefix + rand.Text()
	t := access.Token{Name: name, Right: r, Log: g.member.Ledger.LogID(), Scope: scope}
	what := fmt.Sprintf("made the token %s with the right to %v", name, r)
	if scope != nil {
		what += ", only for " + scope.String()
	}
	return secret, g.recordAccess(ctx, what, func(tx *state.Tx) error {
		if access.Taken(tx, t.Log, name) {
			return nameTaken(name)
		}
		if lasts != 0 {
			t.Until = tx.Now.Add(lasts)
		}
		access.AddToken(tx, secret, t)
		return nil
	})
}

// SetKeys replaces the group keys that this node accepts. To change the key while the group runs, give each node the old
// and the new one, and then the new one alone. KeyStatus tells when all have it. Invitations get the last one, so that is the newest.
//
// A node that took its key from a ticket keeps the new ones in Config.Data. If that fails, it still accepts them
// while it runs. Any other node must be given them at its next start.
func (g *Group) SetKeys(keys ...[]byte) error {
	g.node.keyFiles.Lock()
	defer g.node.keyFiles.Unlock()
	if err := g.net.SetKeys(keys...); err != nil {
		return err
	}
	g.setTicketKey(keys)
	return g.node.replaceKeys(g.cfg.Name, keys)
}

// setTicketKey makes the last of the keys the one for tickets.
func (g *Group) setTicketKey(keys [][]byte) {
	key := slices.Clone(keys[len(keys)-1])
	g.key.Store(&key)
}

// KeyStatus asks each member which group keys it accepts, and the servers which keys their replicas accept.
func (g *Group) KeyStatus(ctx context.Context) (out KeyStatus) {
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	out.Keys = shortKeys(g.net.Keys())
	members := g.Members().Members
	out.Members = make([]status.MemberKeys, len(members))
	var asked sync.WaitGroup
	asked.Go(func() {
		if g.node.cfg.Replica { // only members may ask for the list
			return
		}
		replicas, err := g.Replicas(ctx)
		if out.Replicas, out.Silent = replicaKeys(replicas.List), replicas.Silent; err != nil {
			out.Silent = []PeerID{g.node.id}
		}
	})
	for i, m := range members {
		k := &out.Members[i]
		k.Peer, k.Name, k.Keys = m.Peer, m.Name, []string{}
		switch {
		case m.Self:
			k.Connected, k.Keys = true, out.Keys
		case m.Connected && g.net.Version(m.Peer) < codec.RestrictedVersion:
			k.Connected, k.Older = true, true
		case m.Connected:
			asked.Go(func() {
				a, err := g.net.Call(ctx, m.Peer, &codec.Keys{})
				k.Connected, k.Keys = err == nil, shortKeys(a.Keys)
			})
		}
	}
	asked.Wait()
	return out
}

// keysTimeout is how long KeyStatus waits for the members.
const keysTimeout = 5 * time.Second

func shortKeys(ids []codec.Hash) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = id.Short()
	}
	return out
}

// KeyName returns the name that KeyStatus has for a group key.
func KeyName(key []byte) string { return p2p.KeyID(key).Short() }

// invitation returns what this node shows to join a restricted group, or nil if it has neither an invitation nor a credential.
func (g *Group) invitation() *codec.Present {
	for _, t := range slices.Backward(g.node.tickets) {
		if t.Group == g.cfg.Name && t.Invitation != "" {
			signature := ed25519.Sign(ed25519.NewKeyFromSeed(t.Secret), codec.InvitationText(g.id, t.Invitation, g.node.id))
			return &codec.Present{Invitation: t.Invitation, Signature: signature, Ephemeral: g.cfg.Ephemeral}
		}
	}
	if g.node.showsCredential(g.cfg) {
		return codec.PresentPermit(g.cfg.Ephemeral)
	}
	return nil
}

// recordAccess makes the writes of f, which may be nil, and records what was done.
func (g *Group) recordAccess(ctx context.Context, what string, f func(*state.Tx) error) error {
	if err := g.actors.Denied(codec.TypeSetRight); err != nil {
		return err
	}
	return g.Update(ctx, func(tx *machine.Tx) error {
		rows := machine.StateTx(tx)
		if f != nil {
			if err := f(rows); err != nil {
				return err
			}
		}
		access.Record(rows, g.node.id, access.TokenOf(ctx), what)
		return nil
	})
}

// Access describes what a group knows about rights. With an error, it has the members alone.
func (g *Group) Access(ctx context.Context) (out Access, err error) {
	s, log, keys := g.Status(), g.member.Ledger.LogID(), shortKeys(g.net.Keys())
	out = Access{Restricted: s.Restricted, Members: s.Members, Invitations: []status.Invitation{}, Tokens: []status.Token{}, Removed: []status.RemovedMember{}}
	err = g.View(ctx, func(v machine.View) error {
		tx := machine.StateTx(v)
		out.Rules = access.Rules(tx, log)
		for _, i := range access.Invitations(tx, log) {
			if slices.ContainsFunc(out.Rules, func(r Rule) bool { return r.Name == i.Name }) {
				continue
			}
			out.Invitations = append(out.Invitations, status.Invitation{
				Name: i.Name, Right: i.Right, Nodes: i.Limit(), Used: i.Used(tx), Until: i.Until, For: i.For, Ephemeral: i.Ephemeral, Replica: i.ForReplicas(),
				Key: i.GroupKey, OldKey: i.GroupKey != "" && !slices.Contains(keys, i.GroupKey),
			})
		}
		for _, t := range access.Tokens(tx, log) {
			out.Tokens = append(out.Tokens, status.Token{Name: t.Name, Right: t.Right, Until: t.Until, Scope: t.Scope})
		}
		for _, r := range g.formerMembers(tx) {
			out.Removed = append(out.Removed, status.RemovedMember{
				Peer: r.Peer, Name: g.names.Shown(r.Peer, "", r.Grant.Invitation), Right: r.Grant.Right, Invitation: r.Grant.Invitation, Until: r.Until,
			})
		}
		return nil
	})
	return out, err
}

// AccessLog returns the newest changes of rights, invitations and tokens, at most limit, oldest first. The group keeps
// them for a year.
func (g *Group) AccessLog(ctx context.Context, limit int) (out []AccessChange, err error) {
	err = g.View(ctx, func(v machine.View) error {
		out = access.Changes(machine.StateTx(v), limit)
		return nil
	})
	return out, err
}

// TokenRight returns the name and the right of a token that NewToken made, as this node knows it now. A client of this
// node may do no more than the node. A node that lags may not know a valid token yet: see CheckToken.
// TokenRight rejects a token with a scope: see CheckScopedToken.
func (g *Group) TokenRight(secret string) (name string, r Right, ok bool) {
	if t, ok := g.localToken(secret); ok && t.Scope == nil {
		return t.Name, t.Right, true
	}
	return "", 0, false
}

// localToken returns a token that is valid by this node's rows.
func (g *Group) localToken(secret string) (t access.Token, ok bool) {
	err := g.ViewLocal(context.Background(), func(v machine.View) (err error) {
		tx := machine.StateTx(v)
		tx.Now = g.member.State.Latest(time.Now())
		t, err = access.FindToken(tx, g.member.Ledger.LogID(), secret)
		return err
	})
	return t, err == nil
}

// CheckToken is TokenRight, but it asks the leader before it refuses a token, and so does a node that has not joined the group
// yet before it accepts one. The error is a *RefusedError with the reason if the token is not valid. Other errors are
// those of View, and leave that open.
func (g *Group) CheckToken(ctx context.Context, secret string) (name string, r Right, err error) {
	name, r, scope, err := g.CheckScopedToken(ctx, secret)
	if scope != nil {
		return "", 0, refuse("the token is only for a part of the data")
	}
	return name, r, err
}

// CheckScopedToken is CheckToken, but it also accepts a token of NewScopedToken. The caller must then refuse each request
// outside the scope. The scope is nil for a token of NewToken.
func (g *Group) CheckScopedToken(ctx context.Context, secret string) (name string, r Right, scope *Scope, err error) {
	if t, ok := g.localToken(secret); ok && g.hasJoined() {
		return t.Name, t.Right, t.Scope, nil
	}
	if err := g.actors.WithQuorum(ErrNoLeader); errors.As(err, new(*NoQuorumError)) {
		return "", 0, nil, err
	}
	var t access.Token
	err = g.View(ctx, func(v machine.View) (err error) {
		t, err = access.FindToken(machine.StateTx(v), g.member.Ledger.LogID(), secret)
		switch {
		case errors.Is(err, access.ErrUnknown) && g.member.State.Recovered():
			return refuse("%v, or was lost with a restore or a recovery of the group", err)
		case err != nil:
			return refuse("%v", err)
		}
		return nil
	})
	return t.Name, t.Right, t.Scope, err
}
