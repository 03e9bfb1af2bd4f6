package coordinator

import (
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// The news that the coordinator announces.
type (
	// SyncBegan says that a session has blocks to fetch.
	SyncBegan struct {
		Session  uint64
		From, To uint64 // block numbers; To may grow
		Why      string
	}

	// SyncMoved reports the progress of a session at intervals.
	SyncMoved struct{ Status *status.SyncStatus }

	// SyncEnded says that a session that had blocks to fetch ended, or any session failed.
	SyncEnded struct {
		Status *status.SyncStatus
		Err    error
	}

	// PeerDropped says that a peer was excluded from the session, because it sent blocks that
	// the voters do not agree on.
	PeerDropped struct {
		Session uint64
		Peer    codec.PeerID
		Err     error
	}
)
