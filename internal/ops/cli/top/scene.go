package top

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

// Scene has all data of a picture.
type Scene struct {
	Addr    string      // address of the API
	Picture api.Picture // the newest one; if Boot is empty, there is none yet
	Now     time.Time   // time of the watcher's clock
	Page    Page
	Chosen  codec.PeerID // the chosen member or peer; empty: none
	Paused  bool
	Away    *Away     // set while the node does not answer
	Notice  string    // a recent event, for example a restart of the node
	Commits []float64 // rates of the last pictures, oldest first
	Syncs   Sessions
}

// Page is the page that is shown.
type Page int

// The pages.
const (
	Overview Page = iota
	Help
	LastSyncs
)

// Away says why a node does not answer.
type Away struct {
	For time.Duration
	Why string
}

// Sessions has the sync sessions of a node for their page.
type Sessions struct {
	All    []logmesh.SyncStatus // the running one first, then the newest
	Loaded bool
	Err    string
	Chosen int // index into All
}

// Size is the size of a terminal.
type Size struct{ Columns, Rows int }

// A picture needs at least this size.
const (
	minColumns = 60
	minRows    = 15
)

// seen reports whether there is a picture.
func (s Scene) seen() bool { return s.Picture.Boot != "" }

// live returns the running catch-up, or nil.
func (s Scene) live() *logmesh.SyncStatus {
	if y := s.Picture.Sync; y != nil && !show.Ended(*y) && y.Needed > 0 {
		return y
	}
	return nil
}

// selectablePeers returns the peers that can be chosen, in the order of the screen: peers that
// deliver blocks, members, and connected peers.
func (s Scene) selectablePeers() []codec.PeerID {
	var out []codec.PeerID
	add := func(p codec.PeerID) {
		if !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	if y := s.live(); y != nil {
		for _, p := range y.Peers {
			add(p.Peer)
		}
	}
	for _, m := range s.Picture.Status.Members {
		add(m.Peer)
	}
	for _, p := range s.Picture.Peers {
		add(p.Peer)
	}
	return out
}
