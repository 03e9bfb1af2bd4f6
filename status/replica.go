package status

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// RoleReplica is the Status.Role of a replica.
const RoleReplica = "replica"

// Replica describes this node as a replica. Status.Lag has its staleness.
type Replica struct {
	// Loaded says that the replica was current once, and has replayed its log since its start.
	Loaded bool `json:"loaded"`
	// Stale says that it has applied no head since its start, or that Status.Lag is above MaxLag.
	Stale  bool          `json:"stale"`
	MaxLag time.Duration `json:"max_lag_ns"`

	Parent     codec.PeerID `json:"parent,omitempty"` // the server or feeder that it follows; empty: it searches one
	ParentName string       `json:"parent_name,omitempty"`
	// Excluded are the parents that sent wrong entries or signatures within the last hour, or withheld heads.
	Excluded []codec.PeerID `json:"excluded,omitempty"`

	// In a restricted group: what it may do, and by which invitation it came.
	Right      codec.Right `json:"right,omitempty"`
	Invitation string      `json:"invitation,omitempty"`

	Heads    uint64 `json:"heads"`    // that it has applied since its start
	Switches uint64 `json:"switches"` // changes of the parent since its start
}

// Feed describes the replicas below a server or a feeder.
type Feed struct {
	Places   int `json:"places"`   // how many replicas this node feeds at most
	Children int `json:"children"` // that follow this node now
	Feeders  int `json:"feeders"`  // among the children

	// These count the children and the leaves of the feeders among them, as they last reported.
	Replicas int            `json:"replicas"`
	Stale    int            `json:"stale"`
	Lag      time.Duration  `json:"lag_ns"`   // the greatest
	Versions map[string]int `json:"versions"` // the 8 most frequent programs; the others count as "other"

	// Full says that this node has refused a replica for lack of a place within the last minutes, and knew no feeder with room.
	Full bool `json:"full,omitempty"`
	// Older are the servers whose programs know no replicas. No head is signed while there is one.
	Older []codec.PeerID `json:"older,omitempty"`
	// Anchored says that this server was started with an invitation. See docs/replicas.md.
	Anchored bool `json:"anchored"`
}

// Replicas describes all replicas of a group.
type Replicas struct {
	Committed codec.Index    `json:"committed"` // on the node that was asked
	Connected int            `json:"connected"` // to a parent
	Feeders   int            `json:"feeders"`   // among the connected
	Stale     int            `json:"stale"`     // among the connected
	Absent    int            `json:"absent"`    // admitted to a restricted group, and not connected
	Lag       time.Duration  `json:"lag_ns"`    // the greatest among the connected
	Versions  map[string]int `json:"versions"`  // of the connected

	// Silent are the servers that did not answer. Their replicas are missing, or count as absent.
	Silent []codec.PeerID `json:"silent,omitempty"`
	// List has the stale replicas first, then the other connected ones, each part with the slowest first, and then the absent ones.
	List []ReplicaStatus `json:"list"`
}

// ReplicaStatus describes one replica of a group, as it last reported to its parent.
type ReplicaStatus struct {
	Peer       codec.PeerID `json:"peer"`
	Name       string       `json:"name,omitempty"`   // as in MemberStatus
	Parent     codec.PeerID `json:"parent,omitempty"` // empty: it is absent
	ParentName string       `json:"parent_name,omitempty"`

	Applied codec.Index   `json:"applied"`
	Lag     time.Duration `json:"lag_ns"` // at the time of its report
	Stale   bool          `json:"stale,omitempty"`
	Version string        `json:"version,omitempty"`
	Keys    []string      `json:"keys,omitempty"` // names of the group keys that it accepts
	Feed    int           `json:"feed,omitempty"` // how many replicas it would feed

	// In a restricted group, unless the replica is ephemeral: what it may do, by which invitation it came, and when its right ends.
	Right      codec.Right `json:"right,omitempty"`
	Invitation string      `json:"invitation,omitempty"`
	Ends       time.Time   `json:"ends,omitzero"`
}
