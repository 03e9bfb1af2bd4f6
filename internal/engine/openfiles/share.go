// Package openfiles divides the files that a process may open among the parts of a
// node. Every connection counts as a file. Without the division, clients and peers
// could take all of them, and the ledger could not open its tables.
package openfiles

// Share is how many files each part may have open.
type Share struct {
	Database int // of one database: a group has one for its ledger and one for its rows
	Peers    int // connections to other nodes
	API      int // connections of clients
	Replicas int // connections of replicas
}

// Bounds of each part. Pebble needs at least 74 files, also with lower settings.
const (
	databaseLeast, databaseMost = 74, 256
	peersLeast, peersMost       = 16, 1024
	apiLeast, apiMost           = 16, 2048
	replicasLeast, replicasMost = 8, 20_000
)

// Mine is the division for this process.
func Mine() Share {
	limit, err := Limit()
	if err != nil {
		limit = 1024 // the usual limit
	}
	return Divide(limit)
}

// Divide leaves an eighth of the limit for other files of the node, and for
// connections that were just accepted. Replicas get what the other parts leave, or else half of that eighth.
func Divide(limit uint64) Share {
	n := int(min(limit, 1<<20))
	s := Share{Database: min(max(n/8, databaseLeast), databaseMost)}
	left := n - n/8 - 2*s.Database
	s.Peers = min(max(left*3/5, peersLeast), peersMost)
	s.API = min(max(left*2/5, apiLeast), apiMost)
	s.Replicas = min(max(left-s.Peers-s.API, n/16, replicasLeast), replicasMost)
	return s
}
