package status

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Phase is a stage in the life of a member.
type Phase string

// The phases.
const (
	PhaseJoining    Phase = "joining"     // it looks for the group, or asks to be added
	PhaseCatchingUp Phase = "catching up" // it fetches blocks from peers
	PhaseRepairing  Phase = "repairing"   // it fetches blocks that were damaged here, and does not vote
	PhaseReplaying  Phase = "replaying"   // it applies its own log after a start, or waits for a stalled disk
	PhaseOnline     Phase = "online"      // it follows the log
	PhaseRemoved    Phase = "removed"     // it is not a member any more
	PhaseStopped    Phase = "stopped"     // it was closed, or an error stopped it: see Status.Error
)

// Status describes a group as this node sees it at one moment.
type Status struct {
	Network string       `json:"network"`
	Group   string       `json:"group"`
	Machine string       `json:"machine"`        // format of the log's entries
	Log     codec.LogID  `json:"log"`            // zero: unknown
	Peer    codec.PeerID `json:"peer"`           // this node
	Name    string       `json:"name,omitempty"` // of this node
	RaftID  codec.RaftID `json:"raft_id"`
	Addrs   []string     `json:"addrs"` // multiaddrs with /p2p, as --join takes them, best first
	Reach   []OwnAddress `json:"reach"` // the same addresses, and whether others connected there

	Phase  Phase  `json:"phase"`
	Role   string `json:"role"`             // leader, voter, standby, observer, replica, or none
	Error  string `json:"error,omitempty"`  // why the group stopped here
	Detail string `json:"detail,omitempty"` // what this node waits for

	Leader       codec.PeerID `json:"leader,omitempty"` // empty: unknown
	Term         codec.Term   `json:"term"`
	Committed    codec.Index  `json:"committed"`
	CommitPerSec float64      `json:"commit_per_s"` // entries that were committed lately
	Applied      codec.Index  `json:"applied"`      // last entry that the machine applied
	Last         codec.Index  `json:"last"`         // last entry in the log, committed or not

	Digest      codec.Digest `json:"digest"`       // at Applied
	BlockDigest codec.Digest `json:"block_digest"` // at BlockEnd
	BlockEnd    codec.Index  `json:"block_end"`    // last entry of the newest block; 0: there is no block yet

	Blocks     uint64      `json:"blocks"`
	Missing    uint64      `json:"missing,omitempty"` // blocks that were damaged here and are not yet repaired
	Root       codec.Hash  `json:"root"`              // root of the tree over Blocks
	Horizon    codec.Index `json:"horizon"`           // first entry that Raft still sees
	Begin      codec.Index `json:"begin"`             // last entry before those that this node keeps; 0: it keeps the whole log
	DiskBytes  int64       `json:"disk_bytes"`        // size of the ledger's files
	LogBytes   int64       `json:"log_bytes"`         // size of the blocks
	KeepLog    int64       `json:"keep_log"`          // bytes of the log that are kept at least; 0: as many as the state has, but at least 256 MiB; -1: all
	StateBytes int64       `json:"state_bytes"`       // size of the state
	ServeRate  int64       `json:"serve_rate"`        // limit in bytes per second for peers that catch up; 0: no limit

	ConfigIndex codec.Index    `json:"config_index"`         // the entry that last changed the membership
	Target      int            `json:"target"`               // how many voters the group wants
	Restricted  bool           `json:"restricted,omitempty"` // only members may ask for anything, each within its right
	Members     []MemberStatus `json:"members"`
	Bonds       []codec.PeerID `json:"bonds"` // connected peers that proved the group key
	Alerts      []Alert        `json:"alerts"`

	// Unreachable are the members and configured peers that this node cannot reach.
	Unreachable []UnreachablePeer `json:"unreachable"`

	// Lag is the age of the newest head that a replica has applied, as far as its parent has told the truth. It is 0 on a
	// member, and before the first head since the start.
	Lag     time.Duration `json:"lag_ns,omitempty"`
	Replica *Replica      `json:"replica,omitempty"` // nil: this node is no replica
	Feed    *Feed         `json:"feed,omitempty"`    // nil: no replica has asked this node lately

	Compared *Comparison `json:"compared,omitempty"` // the last comparison of the members' states that this node made

	Backups *Backups `json:"backups,omitempty"` // nil: this node writes no backups by itself

	DHT *DHT `json:"dht,omitempty"` // nil: this node uses no DHT

	NoQuorum *NoQuorum `json:"no_quorum,omitempty"` // nil: a majority of the voters is reachable
	// Unsettled is why no other member should be stopped yet, on a node that has joined. It stays empty
	// once the group had its voters, and all of them were there.
	Unsettled string `json:"unsettled,omitempty"`

	Replay   *ReplayStatus `json:"replay,omitempty"`    // in PhaseReplaying
	Sync     *SyncStatus   `json:"sync,omitempty"`      // the running session
	LastSync *SyncStatus   `json:"last_sync,omitempty"` // the last session, if none runs

	// The API leaves these out.
	Open   bool        `json:"-"` // Raft runs on this node
	Whole  codec.Index `json:"-"` // no entry up to here is missing
	Full   bool        `json:"-"` // less disk space is free than the ledger's reserve
	SlowAt time.Time   `json:"-"` // when a sync of the disk last took too long; zero: never
	Alive  time.Time   `json:"-"` // when the group's loop last ran on this node; it stands still if the node hangs

	ClockGap   time.Duration `json:"-"` // a step of the wall clocks by which rows would have expired; 0: there is none
	ClockAhead time.Duration `json:"-"` // of this node's wall clock, if it differs from the group's by more than a day
	// Damage says what a person must do about damaged files of this node; empty: nothing.
	Damage string `json:"-"`
	// Stalled says that the log or the rows have taken no write for 10 s, although one waits. The phase is PhaseReplaying then.
	Stalled bool `json:"-"`
}

// MemberStatus describes one member of the group.
type MemberStatus struct {
	Peer      codec.PeerID  `json:"peer"`
	Name      string        `json:"name,omitempty"` // a label that the member has chosen; empty: not known
	RaftID    codec.RaftID  `json:"raft_id"`
	Role      codec.Role    `json:"role"`
	Addrs     []string      `json:"addrs"`
	Leader    bool          `json:"leader"`
	Self      bool          `json:"self"`
	Connected bool          `json:"connected"`
	Distant   bool          `json:"distant,omitempty"` // not connected, and this node needs no connection: it is a replica, or neither votes in a large group
	RTT       time.Duration `json:"rtt_ns"`            // round trip of the connection; 0: unknown, or this node
	// Applied is the last entry that the member's machine applied, as the member reports
	// each second. Trails is how many entries it lacked then. Entries that were committed
	// within the last second do not count. -1: it has not reported yet.
	Applied codec.Index `json:"applied"`
	Trails  int64       `json:"trails"`
	PerSec  float64     `json:"entries_per_s"` // entries that its machine applied lately; 0 for this node
	// State is how the leader sends entries to the member: replicate, probe, snapshot
	// (the member catches up), or silent. Only the leader's status has it.
	State string `json:"state,omitempty"`
	// Priority says how much the member should lead, as it last reported. JSON has it unless it is normal.
	Priority codec.Priority `json:"priority,omitempty"`

	// In a restricted group: what the member may do, by which invitation it came, and when its right ends.
	Right      codec.Right `json:"right,omitempty"`
	Invitation string      `json:"invitation,omitempty"`
	Ends       time.Time   `json:"ends,omitzero"`

	Digest codec.BlockDigest `json:"-"` // of its machine at the end of a block, as it last reported
}

// ReplayStatus describes how far a node has replayed its own log after a start.
type ReplayStatus struct {
	Index   codec.Index   `json:"index"`
	Of      codec.Index   `json:"of"`
	PerSec  float64       `json:"entries_per_s"`
	Left    time.Duration `json:"left_ns"` // -1: unknown
	Elapsed time.Duration `json:"elapsed_ns"`
}
