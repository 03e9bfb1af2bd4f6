package status

import "time"

// Alert is a problem that a person should look at.
type Alert struct {
	ID    string    `json:"id"`    // an anchor in docs/alerts.md; several alerts can have the same, about different peers
	Text  string    `json:"text"`  // one line: what is wrong, and what to do
	Since time.Time `json:"since"` // when this process first saw it
}

// String returns the text.
func (a Alert) String() string { return a.Text }

// The ids of the alerts. docs/alerts.md has a section for each.
const (
	AlertStopped        = "stopped"         // the group stopped on this node
	AlertBlocksMissing  = "blocks-missing"  // blocks were damaged here
	AlertDiskDamaged    = "disk-damaged"    // files are damaged here, and the node cannot repair them, or has had to twice
	AlertLogDispute     = "log-dispute"     // members hold different logs
	AlertLogEnded       = "log-ended"       // the group was recovered without this node
	AlertDiskFull       = "disk-full"       // less disk space is free than the reserve
	AlertDiskSlow       = "disk-slow"       // a sync of the disk took a second or more, in the last minute
	AlertNoQuorum       = "no-quorum"       // too few voters are reachable
	AlertNoLeader       = "no-leader"       // there has been no leader for 10 s
	AlertMemberDown     = "member-down"     // a member is not connected
	AlertStateDiffers   = "state-differs"   // a member's machine has another state
	AlertPeerLied       = "peer-lied"       // a peer sent a wrong block, in the last 10 minutes
	AlertSyncStalled    = "sync-stalled"    // a catch-up has stored nothing for 30 s
	AlertDuplicate      = "duplicate"       // two processes run with one identity
	AlertKeyDiffers     = "key-differs"     // a member or configured peer has another group key
	AlertMachineDiffers = "machine-differs" // a peer runs another state machine
	AlertVersionDiffers = "version-differs" // a peer has another version of the protocol
	AlertClockGap       = "clock-gap"       // rows are kept, because it is not known whether days have passed
	AlertClockDiffers   = "clock-differs"   // this node's wall clock is more than a day off
	AlertBackupOld      = "backup-old"      // this node has missed a scheduled backup
	AlertLogDiffers     = "log-differs"     // a peer holds the log of another founding

	AlertReplicaStale     = "replica-stale"     // the copy of this replica is older than its MaxLag, or of unknown age
	AlertReplicasUnsigned = "replicas-unsigned" // a server's program is too old to sign for replicas
	AlertReplicasFull     = "replicas-full"     // this node has refused replicas for lack of places
	AlertReplicasBehind   = "replicas-behind"   // many replicas below this node are stale
)

// Alerts returns the ids of all alerts, the most important first.
func Alerts() []string {
	return []string{
		AlertStopped, AlertLogEnded, AlertLogDiffers, AlertLogDispute, AlertStateDiffers, AlertDuplicate, AlertDiskFull, AlertBlocksMissing, AlertDiskDamaged,
		AlertNoQuorum, AlertNoLeader, AlertKeyDiffers, AlertMachineDiffers, AlertVersionDiffers, AlertPeerLied, AlertSyncStalled, AlertMemberDown,
		AlertReplicaStale, AlertReplicasUnsigned, AlertReplicasFull, AlertReplicasBehind,
		AlertClockGap, AlertClockDiffers, AlertBackupOld, AlertDiskSlow,
	}
}
