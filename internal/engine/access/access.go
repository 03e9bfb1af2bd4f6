// Package access has the rows in which a group keeps invitations, replicas, tokens for HTTP, and a record of who changed them.
// The rights of members are in the group's configuration. Operators write the rows in transactions, and the leader
// refuses such writes of others: see state.Executor.Operator.
package access

import (
	"crypto/ed25519"
	"iter"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/status"
)

// Any is the Invitation.Nodes that admits any number of nodes.
const Any = -1

// Invitation admits nodes to a restricted group.
type Invitation struct {
	Name      string
	Key       ed25519.PublicKey // empty: see ReplicaKey
	Right     codec.Right
	Nodes     int           // how many it admits besides Replicas; Any: any number
	Until     time.Time     // until when it admits, by the group's time; zero: for ever
	For       time.Duration // how long a node keeps its right; 0: until it is revoked
	Ephemeral bool          // the nodes do not return after their end
	GroupKey  string        // name of the group key in its ticket; empty: not known
	Log       codec.LogID   // it is valid in this log: a recovery or restored backup ends it

	// ReplicaKey replaces Key in an invitation that admits only replicas. An older leader finds no key, and admits nobody.
	ReplicaKey ed25519.PublicKey
	// Replicas is how many replicas it has admitted. Each has lowered Nodes, so that an older leader keeps the limit.
	Replicas int
	Index    codec.Index // of the last entry before it was made; 0: an older program made it

	OnlyReplicas bool // of a keyless invitation: see rule.go
}

// ForReplicas reports whether the invitation admits only replicas.
func (i *Invitation) ForReplicas() bool { return len(i.ReplicaKey) > 0 || i.OnlyReplicas }

// PublicKey returns the key that verifies the signatures of the invited nodes.
func (i *Invitation) PublicKey() ed25519.PublicKey {
	if i.ForReplicas() {
		return i.ReplicaKey
	}
	return i.Key
}

// Token gives HTTP clients a right.
type Token struct {
	Name  string
	Right codec.Right
	Until time.Time   // zero: for ever
	Log   codec.LogID // as in Invitation

	Scope *status.Scope `cbor:",omitempty"` // nil: all data
}

// keepChanges is how long the record keeps an entry.
const keepChanges = 365 * 24 * time.Hour

// table is a table of rows with keys of type K.
type table[K, V any] string

// The tables. An admission has the right that a node gets, by the name of the invitation and the peer. A return is the
// same for a member that left, or was removed because it was away.
const (
	invitations table[string, Invitation]             = "invitations"
	admissions  table[admission, codec.Grant]         = "admissions"
	returns     table[string, returnRow]              = "returns"
	tokens      table[string, Token]                  = "tokens"
	changes     table[changeKey, status.AccessChange] = "changes"
)

type admission struct{ Invitation, Peer string }

type returnRow struct {
	RaftID codec.RaftID // under which it was removed
	Grant  codec.Grant
	Until  time.Time
	Joins  bool        // it has begun to join again
	Log    codec.LogID // as in Invitation
}

type changeKey struct {
	At time.Time
	By string
}

func (t table[K, V]) prefix() string { return state.Prefix(state.AccessMachine, string(t)) }

func (t table[K, V]) key(k K) string {
	return string(state.AppendKey([]byte(t.prefix()), reflect.ValueOf(k)))
}

func (t table[K, V]) get(tx *state.Tx, k K) (v V, ok bool) {
	data, ok := tx.Get(t.key(k))
	return v, ok && value.DecodeKnown(data, &v) == nil
}

// set writes a row, which expires after a while; 0: never.
func (t table[K, V]) set(tx *state.Tx, k K, v V, expires time.Duration) {
	tx.Set(t.key(k), encode(tx, v), expires)
}

func encode(tx *state.Tx, row any) []byte {
	data, err := value.Encode(row)
	if err != nil {
		tx.Fail(err)
	}
	return data
}

// all iterates over the rows whose keys begin like from.
func (t table[K, V]) all(tx *state.Tx, from string) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		tx.Scan(from, state.End(from), false, func(key string, data []byte) bool {
			var k K
			var v V
			if _, err := state.ParseKey(key[len(t.prefix()):], reflect.ValueOf(&k).Elem()); err != nil || value.DecodeKnown(data, &v) != nil {
				return true
			}
			return yield(k, v)
		})
	}
}

// timeUntil returns the time until a moment, as an expiry of rows.
func timeUntil(tx *state.Tx, until time.Time) time.Duration {
	if until.IsZero() {
		return 0
	}
	return max(until.Sub(tx.Now), 1)
}

// date returns the date of a time at which a row expires. The row expires earlier if a gap of the clock has passed.
func (t table[K, V]) date(tx *state.Tx, k K, until time.Time) time.Time {
	if until.IsZero() {
		return until
	}
	if expires := tx.Now.Add(tx.Left(t.key(k))); expires.Before(until.Add(-time.Minute)) {
		until = expires
	}
	return until.Add(tx.Offset)
}

// Invite adds an invitation.
func Invite(tx *state.Tx, i Invitation) {
	clearAdmissions(tx, i.Name) // those from before a recovery
	i.Index = tx.Index
	invitations.set(tx, i.Name, i, timeUntil(tx, i.Until))
}

// admissionsBy returns the prefix of the admissions by an invitation.
func admissionsBy(invitation string) string {
	return string(state.AppendKey([]byte(admissions.prefix()), reflect.ValueOf(invitation)))
}

// clearAdmissions deletes the admissions by an invitation.
func clearAdmissions(tx *state.Tx, invitation string) {
	prefix := admissionsBy(invitation)
	tx.Clear(prefix, state.End(prefix))
}

// Taken reports whether an invitation or a token has a name.
func Taken(tx *state.Tx, log codec.LogID, name string) bool {
	i, found := Find(tx, name)
	return found && i.Log == log || slices.ContainsFunc(Tokens(tx, log), func(t Token) bool { return t.Name == name })
}

// Invitations lists the invitations that are valid in a log, by name. Their Until is a date.
func Invitations(tx *state.Tx, log codec.LogID) (all []Invitation) {
	for _, i := range invitations.all(tx, invitations.prefix()) {
		if i.Log == log {
			i.Until = invitations.date(tx, i.Name, i.Until)
			all = append(all, i)
		}
	}
	return all
}

// Find returns the invitation with a name.
func Find(tx *state.Tx, name string) (Invitation, bool) { return invitations.get(tx, name) }

// ended reports whether a time has come. The rows of what has ended go only while there is a leader.
func ended(tx *state.Tx, until time.Time) bool { return !until.IsZero() && !tx.Now.Before(until) }

// Valid reports whether the invitation belongs to a log, and has not ended.
func (i *Invitation) Valid(tx *state.Tx, log codec.LogID) bool {
	return i.Log == log && !ended(tx, i.Until)
}

// Admitted returns the right that a peer gets by the invitation, if Admit has admitted it.
func (i *Invitation) Admitted(tx *state.Tx, peer codec.PeerID) (codec.Grant, bool) {
	return admissions.get(tx, admission{i.Name, string(peer)})
}

// Limit returns how many nodes the invitation admits in all, or Any.
func (i *Invitation) Limit() int {
	if i.Nodes == Any {
		return Any
	}
	return i.Nodes + i.Replicas
}

// Free returns how many more nodes the invitation admits.
func (i *Invitation) Free(tx *state.Tx) int {
	if i.Nodes == Any {
		return math.MaxInt
	}
	return i.Limit() - i.Used(tx)
}

// Used returns how many nodes the invitation has admitted. It reads a row for each member, and none for replicas.
func (i *Invitation) Used(tx *state.Tx) int {
	n := i.Replicas
	if !i.ForReplicas() {
		for range admissions.all(tx, admissionsBy(i.Name)) {
			n++
		}
	}
	return n
}

// Grant returns the right of a node that the invitation admits now.
func (i *Invitation) Grant(tx *state.Tx) codec.Grant {
	grant := codec.Grant{Right: i.Right, Invitation: i.Name, Ephemeral: i.Ephemeral}
	if i.For != 0 {
		grant.Ends = uint64(tx.Now.Add(i.For).Unix())
	}
	return grant
}

// admissionTime is how long a node has to join after its admission by an invitation for any number of nodes.
const admissionTime = time.Hour

// Admit admits a peer as a member, which has the right from now on. The invitation must have a free place.
func (i *Invitation) Admit(tx *state.Tx, peer codec.PeerID, ephemeral bool) {
	expires := admissionTime
	if i.Nodes != Any {
		expires = timeUntil(tx, i.Until)
	}
	grant := i.Grant(tx)
	grant.Ephemeral = grant.Ephemeral || ephemeral
	admissions.set(tx, admission{i.Name, string(peer)}, grant, expires)
}

// SetRight changes the right with which a peer joins again, because that of the member changes.
func SetRight(tx *state.Tx, peer codec.PeerID, g codec.Grant) {
	KeepOut(tx, peer)
	i, ok := Find(tx, g.Invitation)
	if _, admitted := i.Admitted(tx, peer); ok && (admitted || i.Nodes == Any) { // another invitation of that name has other nodes
		admissions.set(tx, admission{i.Name, string(peer)}, g, timeUntil(tx, i.Until))
	}
}

// Exclude ends the right of a member to join again by its invitation.
func Exclude(tx *state.Tx, m codec.Member) {
	SetRight(tx, m.Peer, codec.Grant{Right: m.Right(), Invitation: m.Grant.Invitation, Ends: 1})
}

// Close deletes an invitation, so that nobody comes by it any more, and no member that came by it returns after a removal.
// It returns false if there is none.
func Close(tx *state.Tx, name string) (found bool) {
	_, found = tx.Get(invitations.key(name))
	tx.Delete(invitations.key(name))
	clearAdmissions(tx, name)
	tx.Delete(rules.key(admission{ruleRows, name}))
	for peer, r := range returns.all(tx, returns.prefix()) {
		if r.Grant.Invitation == name {
			found = true
			KeepOut(tx, codec.PeerID(peer))
		}
	}
	return found
}

const (
	returnTime = 30 * 24 * time.Hour // for which a member may return after its removal
	joinTime   = 10 * time.Minute    // the same, after it has begun to join
)

// Return is a former member that may join again.
type Return struct {
	Peer   codec.PeerID
	RaftID codec.RaftID // under which it was removed
	Grant  codec.Grant  // its right then
	Until  time.Time
}

// Returns lists the members that left a log, or were removed because they were away, and may join again. Their Until is a date.
func Returns(tx *state.Tx, log codec.LogID) (all []Return) {
	for peer, r := range returns.all(tx, returns.prefix()) {
		if r.Log == log {
			all = append(all, Return{codec.PeerID(peer), r.RaftID, r.Grant, returns.date(tx, peer, r.Until)})
		}
	}
	return all
}

// LetReturn allows a member that is about to be removed, but not by an operator, to join again with its right.
func LetReturn(tx *state.Tx, log codec.LogID, m codec.Member) {
	returns.set(tx, string(m.Peer), returnRow{RaftID: m.RaftID, Grant: m.Granted(), Until: tx.Now.Add(returnTime), Log: log}, returnTime)
}

// HasReturn reports whether LetReturn was called lately for a member, with its present raft id and right.
func HasReturn(tx *state.Tx, log codec.LogID, m codec.Member) bool {
	r, ok := returns.get(tx, string(m.Peer))
	return ok && r.Log == log && r.RaftID == m.RaftID && r.Grant == m.Granted() && r.Until.Sub(tx.Now) > returnTime-time.Hour
}

// Returning returns the right of a peer that LetReturn allows to join. joins reports whether BeginReturn was called for it.
func Returning(tx *state.Tx, log codec.LogID, peer codec.PeerID) (g codec.Grant, joins, ok bool) {
	r, ok := returns.get(tx, string(peer))
	return r.Grant, r.Joins, ok && r.Log == log && !ended(tx, r.Until)
}

// BeginReturn leaves a peer that returns just the time to join: the permission is for one return.
func BeginReturn(tx *state.Tx, log codec.LogID, peer codec.PeerID) {
	if _, joins, ok := Returning(tx, log, peer); ok && !joins {
		r, _ := returns.get(tx, string(peer))
		r.Until, r.Joins = tx.Now.Add(joinTime), true
		returns.set(tx, string(peer), r, joinTime)
	}
}

// KeepOut undoes LetReturn.
func KeepOut(tx *state.Tx, peer codec.PeerID) { tx.Delete(returns.key(string(peer))) }

// Admits reports whether any rows give somebody a right. Before a group is restricted, there must be none.
func Admits(tx *state.Tx) (found bool) {
	for _, prefix := range append(state.AdmissionRows(), tokens.prefix()) {
		tx.Scan(prefix, state.End(prefix), false, func(string, []byte) bool { found = true; return false })
	}
	return found
}

// Clear deletes the rows that give somebody a right.
func Clear(tx *state.Tx) {
	for _, prefix := range append(state.AdmissionRows(), tokens.prefix()) {
		tx.Clear(prefix, state.End(prefix))
	}
}
