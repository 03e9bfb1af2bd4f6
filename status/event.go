package status

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Event is something that happened in a group, for people and programs.
type Event struct {
	ID   uint64    `json:"id"` // counts from 1 since the group was opened on this node
	Time time.Time `json:"time"`
	Type EventType `json:"type"`
	Text string    `json:"text"` // one line for people

	// The subject of the event. Fields that do not apply are empty.
	Peer        codec.PeerID `json:"peer,omitempty"`
	Term        codec.Term   `json:"term,omitempty"`
	Index       codec.Index  `json:"index,omitempty"` // the entry that caused the event
	Session     uint64       `json:"session,omitempty"`
	SessionText string       `json:"session_text,omitempty"` // Session in decimal: JavaScript rounds numbers above 2^53
	Alert       string       `json:"alert,omitempty"`        // id of an alert
}

// EventType is the kind of an event.
type EventType string

// The types.
const (
	EventPhase         EventType = "phase"          // this node entered another phase
	EventMemberJoined  EventType = "member-joined"  // the configuration has a new member
	EventMemberRemoved EventType = "member-removed" // a member left the configuration
	EventRole          EventType = "role"           // a member has another role
	EventLeader        EventType = "leader"         // another leader is known, or none
	EventParent        EventType = "parent"         // a replica follows another parent, or none
	EventPeerBonded    EventType = "peer-bonded"    // a peer proved the group key
	EventPeerLost      EventType = "peer-lost"      // the last connection to a peer ended
	EventSyncStarted   EventType = "sync-started"   // a catch-up has something to fetch
	EventSyncProgress  EventType = "sync-progress"  // progress of a catch-up, every 5 s
	EventSyncDone      EventType = "sync-done"
	EventSyncFailed    EventType = "sync-failed"
	EventPeerDropped   EventType = "peer-dropped" // a catch-up excluded a peer that sent a wrong block
	EventAlertRaised   EventType = "alert-raised"
	EventAlertCleared  EventType = "alert-cleared"

	// EventGap stands for events that were dropped before the reader read them. Its ID
	// is that of the last of them.
	EventGap EventType = "gap"
)
