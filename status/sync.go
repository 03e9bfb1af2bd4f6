package status

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// SyncStatus describes one sync session: a catch-up from peers.
type SyncStatus struct {
	Session     uint64        `json:"session"`
	SessionText string        `json:"session_text,omitempty"` // Session in decimal: JavaScript rounds numbers above 2^53
	Started     time.Time     `json:"started"`
	State       codec.Index   `json:"state,omitempty"`         // the session fetches the group's state at this index, and "block" means a page of it; 0: it fetches the log
	From        uint64        `json:"from_block"`              // the first block that was missing at the start
	Done        uint64        `json:"blocks_done"`             // blocks that the session stored
	Needed      uint64        `json:"blocks_needed"`           // the session ends when Done reaches it; it grows with the group's log
	Entries     uint64        `json:"entries"`                 // entries in the blocks of Done
	Bytes       uint64        `json:"bytes"`                   // size of the blocks of Done
	Doubled     uint64        `json:"bytes_doubled"`           // bytes of blocks that had arrived before
	Fetched     uint64        `json:"bytes_fetched,omitempty"` // uncompressed bytes that the peers sent for blocks, including Doubled
	Reused      uint64        `json:"bytes_reused,omitempty"`  // bytes of pages that came from this node's old rows
	PerSec      float64       `json:"bytes_per_s"`             // bytes of the blocks that arrived lately, including Reused; of a session that ended: the average
	Left        time.Duration `json:"left_ns"`                 // estimate of the time to the end; -1: unknown
	Elapsed     time.Duration `json:"elapsed_ns"`
	Finished    bool          `json:"finished"`          // the session ended, also if it failed
	Error       string        `json:"error,omitempty"`   // why the session failed
	Waiting     string        `json:"waiting,omitempty"` // what limits the session now
	Root        codec.Hash    `json:"root"`              // root of the tree over RootOf blocks, which proves each block
	RootOf      uint64        `json:"root_of_blocks"`    // 0: the voters have not agreed yet, or the session is a repair
	ProvedBy    int           `json:"proved_by"`         // how many of Voters state Root; 0: the configuration pins it
	Voters      int           `json:"voters"`            // how many voters the group has; 0: unknown
	GroupPerSec float64       `json:"group_bytes_per_s"` // bytes by which the group's log grows; 0: unknown, or it does not grow
	Counts      SyncCounts    `json:"counts"`
	Peers       []SyncPeer    `json:"peers"`
	Map         *BlockMap     `json:"map,omitempty"` // nil: not requested

	// The API leaves these out.
	Moved   time.Time `json:"-"` // when the session last stored blocks; at first, Started
	Dispute string    `json:"-"` // which members hold different logs; empty: none was seen
	Held    int64     `json:"-"` // bytes that arrived and are not stored
	MaxHeld int64     `json:"-"` // the largest value of Held
	Leased  int64     `json:"-"` // bytes that are requested from peers, estimated by the mean block size
}

// SyncCounts are the counters of a session. They never decrease.
type SyncCounts struct {
	Blocks       map[string]uint64        `json:"blocks"`       // blocks that arrived, by outcome: new, doubled, or why they were dropped
	LeaderBytes  uint64                   `json:"leader_bytes"` // bytes of new blocks that the leader sent
	OtherBytes   uint64                   `json:"other_bytes"`  // bytes of new blocks that the other peers sent
	Hedges       uint64                   `json:"hedges"`       // requests for blocks that a silent or late peer still owes
	HedgedBlocks uint64                   `json:"hedged_blocks"`
	GivenUp      uint64                   `json:"given_up"`      // leases that were cancelled because the peer was silent
	Rests        uint64                   `json:"rests"`         // how often a peer failed and had to rest
	FailedProofs uint64                   `json:"failed_proofs"` // blocks and leaves that did not prove
	StrayFrames  uint64                   `json:"stray_frames"`  // frames that belonged to no open lease
	Idle         map[string]time.Duration `json:"idle_ns"`       // time that peers were idle, by reason, summed over all peers
	Waited       map[string]time.Duration `json:"waited_ns"`     // duration of the session, by what limited it
}

// SyncPeer describes one peer in a session.
type SyncPeer struct {
	Peer         codec.PeerID  `json:"peer"`
	Name         string        `json:"name,omitempty"` // as in MemberStatus
	Leader       bool          `json:"leader"`
	Blocks       uint64        `json:"blocks"`          // blocks that it delivered first
	Bytes        uint64        `json:"bytes"`           // uncompressed bytes that it sent for Blocks
	PerSec       float64       `json:"bytes_per_s"`     // while it is busy; 0: unknown
	State        string        `json:"state"`           // idle, busy, resting, gone, out
	Doubled      uint64        `json:"bytes_doubled"`   // bytes that it delivered after another peer had
	RTT          time.Duration `json:"rtt_ns"`          // the shortest round trip lately; 0: unknown
	Rests        uint64        `json:"rests"`           // how often it failed and had to rest
	FailedProofs uint64        `json:"failed_proofs"`   // its blocks and leaves that did not prove
	Error        string        `json:"error,omitempty"` // why it is out
}

// BlockMap draws the progress of a session: the log from block 0 to the target,
// divided into cells.
type BlockMap struct {
	Blocks  uint64 `json:"blocks"`          // the target
	PerCell uint64 `json:"blocks_per_cell"` // a power of two; the last cell may have fewer blocks

	// States has a letter for each cell: the state of most of its blocks. Of two
	// equally frequent states it is the more advanced one.
	//
	//	.  missing: not requested
	//	l  leased: requested from a peer
	//	h  held: proved and in memory, until the earlier blocks are stored
	//	a  applied: durable and handed to the machine, or here before the session
	States string `json:"states"`

	// Givers has for each cell the index in SyncStatus.Peers of the peer that
	// delivered most of its blocks, or of a leased cell, the peer that they were
	// requested from. Without a majority it is any peer that delivered some. It is -1
	// if the cell is missing, or if most of its blocks were here before the session.
	Givers []int `json:"givers"`
}

// Limits of how many cells a caller can request.
const (
	MinCells = 16
	MaxCells = 2048
)

// Plus returns the sum of c and o. It shares no memory with them.
func (c SyncCounts) Plus(o SyncCounts) SyncCounts {
	return SyncCounts{
		Blocks:       sum(c.Blocks, o.Blocks),
		LeaderBytes:  c.LeaderBytes + o.LeaderBytes,
		OtherBytes:   c.OtherBytes + o.OtherBytes,
		Hedges:       c.Hedges + o.Hedges,
		HedgedBlocks: c.HedgedBlocks + o.HedgedBlocks,
		GivenUp:      c.GivenUp + o.GivenUp,
		Rests:        c.Rests + o.Rests,
		FailedProofs: c.FailedProofs + o.FailedProofs,
		StrayFrames:  c.StrayFrames + o.StrayFrames,
		Idle:         sum(c.Idle, o.Idle),
		Waited:       sum(c.Waited, o.Waited),
	}
}

func sum[V uint64 | time.Duration](a, b map[string]V) map[string]V {
	out := make(map[string]V, max(len(a), len(b)))
	for _, m := range []map[string]V{a, b} {
		for k, v := range m {
			out[k] += v
		}
	}
	return out
}
