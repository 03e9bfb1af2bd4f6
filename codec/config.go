package codec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Role is the role of a member in its group.
type Role uint8

// The roles. Voters decide; a standby is a Raft learner that is promoted when a
// voter is needed; an observer is a learner that is never promoted.
const (
	RoleVoter    Role = 1
	RoleStandby  Role = 2
	RoleObserver Role = 3
)

var roleNames = map[Role]string{RoleVoter: "voter", RoleStandby: "standby", RoleObserver: "observer"}

func (r Role) String() string {
	if name, ok := roleNames[r]; ok {
		return name
	}
	return fmt.Sprintf("role(%d)", uint8(r))
}

// MarshalText returns the role's name.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses a role's name.
func (r *Role) UnmarshalText(text []byte) error {
	for role, name := range roleNames {
		if name == string(text) {
			*r = role
			return nil
		}
	}
	return fmt.Errorf("unknown role %q (voter, standby or observer)", text)
}

// Limits of a configuration.
const (
	MaxMembers   = 256
	MaxAddrs     = 16
	MaxAddrBytes = 256
	MaxVoters    = 15 // the greatest voters target
	MaxRemoved   = 128
	// FewMembers is the size of a group up to which each member has a bond with each other. In a larger one, members
	// without a vote need bonds with the voters only.
	FewMembers = 16
)

// Member is one incarnation of a node in a group.
type Member struct {
	RaftID RaftID   `cbor:"1,keyasint"`
	Peer   PeerID   `cbor:"2,keyasint"`
	Role   Role     `cbor:"3,keyasint"`
	Addrs  []string `cbor:"4,keyasint,omitempty"` // multiaddrs, without /p2p
	Grant  Grant    `cbor:"5,keyasint,omitzero"`  // in a restricted group
}

// Configuration has the members of a group after the configuration entries up to
// and including Index. Members are sorted by RaftID. Values are never changed in
// place.
type Configuration struct {
	Index   Index    `cbor:"1,keyasint"` // of the last configuration entry; 0: none yet
	Target  int      `cbor:"2,keyasint"` // wanted number of voters
	Members []Member `cbor:"3,keyasint"`
	// Removed are the last MaxRemoved removals, the newest last. A raft id in it
	// is never added again.
	Removed []Removal `cbor:"4,keyasint,omitempty"`

	// Log is the id of the present log, from its founding or recovery entry. Before has
	// the logs that recoveries ended, oldest first, at most the newest MaxBefore.
	Log    LogID      `cbor:"5,keyasint,omitzero"` // zero: no entry 1 yet
	Before []Recovery `cbor:"6,keyasint,omitempty"`

	// Restricted: only members may ask for anything, each within its right.
	Restricted bool `cbor:"7,keyasint,omitempty"`
}

// Removal has a removed member, and the index of the entry that removed it.
type Removal struct {
	_      struct{} `cbor:",toarray"`
	RaftID RaftID
	Index  Index
}

// Recovery is the end of a log. The group lost its majority for good, and the recovery
// entry at Index began another log, which continues the old one.
type Recovery struct {
	_     struct{} `cbor:",toarray"`
	Log   LogID    // the log that ended
	Index Index    // index of the recovery entry; both logs share the entries before it
}

// MaxBefore is the number of recoveries that a configuration remembers.
const MaxBefore = 16

// Began returns c with the new log that the founding or recovery entry e begins.
func (c Configuration) Began(e Entry) Configuration {
	if !c.Log.IsZero() {
		c.Before = append(slices.Clone(c.Before), Recovery{Log: c.Log, Index: e.Index})
		c.Before = c.Before[max(0, len(c.Before)-MaxBefore):]
	}
	c.Log = LogIDOf(e.Data)
	return c
}

// Ended returns the index of the recovery that ended a log, from
// Configuration.Before. It returns 0 if there is none.
func Ended(before []Recovery, log LogID) Index {
	for _, r := range before {
		if r.Log == log {
			return r.Index
		}
	}
	return 0
}

// Member finds a member by raft id.
func (c Configuration) Member(id RaftID) (Member, bool) {
	i, ok := c.find(id)
	if !ok {
		return Member{}, false
	}
	return c.Members[i], true
}

// ByPeer finds the member with the given peer id. If there are several incarnations, it
// returns the last one.
func (c Configuration) ByPeer(p PeerID) (Member, bool) {
	for _, m := range slices.Backward(c.Members) {
		if m.Peer == p {
			return m, true
		}
	}
	return Member{}, false
}

// Large reports whether the group has more than FewMembers members.
func (c Configuration) Large() bool { return len(c.Members) > FewMembers }

// Voters returns the number of voters.
func (c Configuration) Voters() int {
	n := 0
	for _, m := range c.Members {
		if m.Role == RoleVoter {
			n++
		}
	}
	return n
}

// Quorum returns the majority of the configured voters: ⌊V/2⌋+1.
func (c Configuration) Quorum() int { return c.Voters()/2 + 1 }

// With returns c with m added. m replaces a member with the same raft id.
func (c Configuration) With(m Member) Configuration {
	i, ok := c.find(m.RaftID)
	c.Members = slices.Clone(c.Members)
	if ok {
		c.Members[i] = m
	} else {
		c.Members = slices.Insert(c.Members, i, m)
	}
	return c
}

// Without returns c without the member id.
func (c Configuration) Without(id RaftID) Configuration {
	if i, ok := c.find(id); ok {
		c.Members = slices.Delete(slices.Clone(c.Members), i, i+1)
	}
	return c
}

// RemovedAt returns the index of the entry that removed id, if it is still known.
func (c Configuration) RemovedAt(id RaftID) (Index, bool) {
	for _, r := range c.Removed {
		if r.RaftID == id {
			return r.Index, true
		}
	}
	return 0, false
}

// WithRemoval returns c with the removal of id at index at in Removed.
func (c Configuration) WithRemoval(id RaftID, at Index) Configuration {
	c.Removed = append(slices.Clone(c.Removed), Removal{RaftID: id, Index: at})
	c.Removed = c.Removed[max(0, len(c.Removed)-MaxRemoved):]
	return c
}

func (c Configuration) find(id RaftID) (int, bool) {
	return slices.BinarySearchFunc(c.Members, id, func(m Member, id RaftID) int { return cmp.Compare(m.RaftID, id) })
}

// ConfigContext is the context of every ConfChangeV2. With it, the log alone determines
// every configuration.
type ConfigContext struct {
	Peer  PeerID   `cbor:"1,keyasint"`
	Role  Role     `cbor:"2,keyasint"` // 0 when the member is removed
	Addrs []string `cbor:"3,keyasint,omitempty"`

	// Nonce is set only in an entry that begins a log: the founding, which is entry 1,
	// or a recovery.
	Nonce []byte `cbor:"4,keyasint,omitempty"`
	// Target is the wanted number of voters from this entry on; 0: no change.
	Target int `cbor:"5,keyasint,omitempty"`
	// Recovers is the id of the ended log in a recovery entry, and zero in all others.
	Recovers LogID `cbor:"6,keyasint,omitzero"`
	// Grant replaces that of the member, unless it is zero.
	Grant Grant `cbor:"7,keyasint,omitzero"`
	// Restricts makes the group a restricted one, for ever.
	Restricts bool `cbor:"8,keyasint,omitempty"`
}

// FoundingNonce is the length of the nonce in an entry that begins a log, in bytes.
const FoundingNonce = 32

var errConfig = errors.New("bad configuration")

func (c *ConfigContext) check() error {
	switch {
	case c.Role > RoleObserver:
		return fmt.Errorf("%w: %v", errConfig, c.Role)
	case len(c.Nonce) != 0 && len(c.Nonce) != FoundingNonce:
		return fmt.Errorf("%w: a nonce of %d bytes", errConfig, len(c.Nonce))
	case c.Target < 0 || c.Target > MaxVoters:
		return fmt.Errorf("%w: a target of %d voters, at most %d are allowed", errConfig, c.Target, MaxVoters)
	}
	return errors.Join(checkPeer(c.Peer), checkAddrs(c.Addrs), c.Grant.check())
}

func (c *Configuration) check() error {
	if len(c.Members) > MaxMembers || c.Target < 0 || c.Target > MaxVoters {
		return fmt.Errorf("%w: %d members, a target of %d voters", errConfig, len(c.Members), c.Target)
	}
	if err := errors.Join(checkIndex(c.Index), checkBefore(c.Before)); err != nil {
		return err
	}
	for i, m := range c.Members {
		if i > 0 && m.RaftID <= c.Members[i-1].RaftID {
			return fmt.Errorf("%w: members are not sorted by raft id", errConfig)
		}
		if m.RaftID == 0 || m.Role < RoleVoter || m.Role > RoleObserver {
			return fmt.Errorf("%w: member %v, %v", errConfig, m.RaftID, m.Role)
		}
		if err := errors.Join(checkPeer(m.Peer), checkAddrs(m.Addrs), m.Grant.check()); err != nil {
			return err
		}
		if m.Grant != (Grant{}) && !c.Restricted {
			return fmt.Errorf("%w: member %v has a right, and the group is not restricted", errConfig, m.RaftID)
		}
	}
	return c.checkRemoved()
}

func (c *Configuration) checkRemoved() error {
	for i, r := range c.Removed {
		if _, member := c.Member(r.RaftID); member || r.RaftID == 0 {
			return fmt.Errorf("%w: %v was removed, and is a member", errConfig, r.RaftID)
		}
		if r.Index == 0 || r.Index > c.Index || i > 0 && r.Index <= c.Removed[i-1].Index {
			return fmt.Errorf("%w: a removal at index %d is out of order", errConfig, r.Index)
		}
	}
	return checkCount("removals", len(c.Removed), MaxRemoved)
}

// checkBefore checks recoveries: not too many, in the order of the log.
func checkBefore(before []Recovery) error {
	for i, r := range before {
		if r.Log.IsZero() || r.Index < 2 || i > 0 && r.Index <= before[i-1].Index {
			return fmt.Errorf("%w: recovery %d, at index %d", errConfig, i, r.Index)
		}
		if err := checkIndex(r.Index); err != nil {
			return err
		}
	}
	return checkCount("recoveries", len(before), MaxBefore)
}

// maxPeer limits a peer id, in bytes.
const maxPeer = 128

func checkPeer(p PeerID) error {
	if len(p) == 0 {
		return errors.New("no peer id")
	}
	return checkText("peer id", string(p), maxPeer)
}

func checkAddrs(addrs []string) error {
	for _, a := range addrs {
		if err := checkText("address", a, MaxAddrBytes); err != nil {
			return err
		}
	}
	return checkCount("addresses", len(addrs), MaxAddrs)
}
