package actors

import (
	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
)

// Counts counts events in a group on this node since it was opened. Fields whose
// comment says "now" can decrease.
type Counts struct {
	Raft         raft.Counts
	Commands     clientsession.Counts
	Reads        ReadCounts
	Served       provider.Counts
	Synced       coordinator.Totals
	LogDamage    actor.DamageCounts
	RowsDamage   actor.DamageCounts
	Scrub        ScrubCounts
	Mailboxes    map[string]int // waiting messages now, by actor; all fetch actors count as one
	ReplayTarget codec.Index    // the machine may apply entries up to here, now
	ReplayBytes  int64          // bytes of the entries on the way to replay, now
	Window       int64          // bytes that a catch-up may hold or request at once
}

// ReadCounts counts linearizable reads on this node.
type ReadCounts struct {
	Strong uint64 // reads that a leader confirmed
	Failed uint64 // reads without a confirmation
	Rounds uint64 // confirmations; several reads share one
}

// ScrubCounts counts the work of the scrub.
type ScrubCounts struct {
	Passes uint64 // that have ended
	Bytes  uint64 // that it has read
}
