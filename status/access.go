package status

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Access is what a group knows about rights.
type Access struct {
	Restricted  bool           `json:"restricted"` // false: each holder of the group key has all rights
	Members     []MemberStatus `json:"members"`
	Invitations []Invitation   `json:"invitations"`
	Tokens      []Token        `json:"tokens"`
	// Removed are the members that left, or that the group removed because they were away. They may return.
	Removed []RemovedMember `json:"removed"`
	// Rules admit nodes for signed tokens.
	Rules []Rule `json:"rules,omitempty"`
}

// RemovedMember may join a restricted group again.
type RemovedMember struct {
	Peer       codec.PeerID `json:"peer"`
	Name       string       `json:"name,omitempty"` // as in MemberStatus
	Right      codec.Right  `json:"right"`
	Invitation string       `json:"invitation,omitempty"` // by which it once came
	Until      time.Time    `json:"until"`                // until when it may return
}

// Invitation admits nodes to a restricted group.
type Invitation struct {
	Name      string        `json:"name"`
	Right     codec.Right   `json:"right"`
	Nodes     int           `json:"nodes"`           // how many it admits; -1: any number
	Used      int           `json:"used"`            // how many it has admitted; with any number, only the last members count
	Until     time.Time     `json:"until,omitzero"`  // until when it admits; zero: until it is revoked
	For       time.Duration `json:"for_ns,omitzero"` // how long a node keeps its right; 0: until it is removed
	Ephemeral bool          `json:"ephemeral,omitempty"`
	Replica   bool          `json:"replica,omitempty"` // it admits only replicas
	Key       string        `json:"key,omitempty"`     // name of the group key in its ticket; empty: an older program made it
	OldKey    bool          `json:"old_key,omitempty"` // this node no longer accepts that key, so the ticket alone admits nobody
}

// Rule admits the nodes that show a signed token (JWT) with certain claims to a restricted group.
type Rule struct {
	// Name is that of the invitation by which the nodes come.
	Name string `json:"name"`
	// Issuer is the token's claim iss. Without Keys it is a URL with https, or with http on loopback, at which the members
	// find its keys by OpenID Connect Discovery.
	Issuer string `json:"issuer,omitempty"`
	// Keys are the issuer's public keys, as a JWK set or in PEM. With them the members fetch nothing, and Issuer may be empty.
	Keys string `json:"keys,omitempty"`
	// Audience must be in the token's claim aud. Take one that no other group or service has.
	Audience string `json:"audience"`
	// Claims are values that the token must have, by the name of the claim; at least one. A claim may be a list that has the
	// value. A name that begins with a slash is a path, as in /kubernetes.io/namespace.
	Claims map[string]string `json:"claims"`
	// PeerClaim names a claim that must have the node's peer id. Default: there is no such demand.
	PeerClaim string `json:"peer_claim,omitempty"`
	// Right is what the nodes may do. Default: read.
	Right codec.Right `json:"right,omitempty"`
	// Replica: the rule admits only replicas.
	Replica bool `json:"replica,omitempty"`
}

// Token gives HTTP clients a right.
type Token struct {
	Name  string      `json:"name"`
	Right codec.Right `json:"right"`
	Until time.Time   `json:"until,omitzero"`  // zero: until it is revoked
	Scope *Scope      `json:"scope,omitempty"` // nil: all data
}

// AccessChange is a change of rights, invitations or tokens.
type AccessChange struct {
	At    time.Time    `json:"at"`
	By    codec.PeerID `json:"by"`              // the node that asked for it
	Token string       `json:"token,omitempty"` // name of the token with which an HTTP client asked that node
	What  string       `json:"what"`
}

// KeyStatus says which group keys the members and the replicas accept. Keys have short names, which do not reveal them.
type KeyStatus struct {
	Keys    []string     `json:"keys"` // of this node
	Members []MemberKeys `json:"members"`
	// Replicas has the connected and the admitted replicas, grouped by their keys. The largest group comes first.
	Replicas []ReplicaKeys `json:"replicas,omitempty"`
	// Silent are the servers that did not list their replicas. Those of an open group are missing then.
	Silent []codec.PeerID `json:"silent,omitempty"`
}

// ReplicaKeys counts the replicas that accept the same group keys.
type ReplicaKeys struct {
	Keys     []string       `json:"keys"` // sorted; empty: the replicas are absent, and their keys are not known
	Count    int            `json:"count"`
	Examples []codec.PeerID `json:"examples"` // at most three
}

// MemberKeys has the group keys that a member accepts.
type MemberKeys struct {
	Peer      codec.PeerID `json:"peer"`
	Name      string       `json:"name,omitempty"`  // as in MemberStatus
	Connected bool         `json:"connected"`       // false: the member is away, and its keys are not known
	Older     bool         `json:"older,omitempty"` // it did not tell its keys: older programs have one
	Keys      []string     `json:"keys"`
}
