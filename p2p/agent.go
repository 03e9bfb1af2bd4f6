package p2p

import "github.com/logmesh/logmesh/internal/engine/version"

// Agent returns the name that a node sends to others: logmesh/ and the version. Peers only show it.
func Agent() string { return "logmesh/" + version.String() }
