package catchup

import "github.com/logmesh/logmesh/codec"

const (
	// LeastLog is the size of a log, in bytes, up to which a session fetches it even if the state is smaller.
	LeastLog = 32 << 20
	// leastFarLog takes the place of LeastLog for a node that is far and has most of the rows.
	leastFarLog = 4 << 20

	// outlineShare divides the state's size into about that of its outlines, rounded up.
	outlineShare = 64
	// farLogShare divides the state's size into that of a log beside which the outlines are small.
	farLogShare = 8
)

// Costs has what the choice between the log and the state depends on. Sizes are bytes.
type Costs struct {
	Block   uint64 // mean size of a block
	Entries uint64 // mean number of entries in a block
	State   uint64
	Old     uint64 // size of this node's old rows; 0 if no peer sends outlines

	Far        bool // all peers are at least FarTrip away
	Room       bool // the disk has room for a second copy of the state
	Unhashed   bool // the peers have no checkpoint in common, and would have to make one
	AfterState bool // this catch-up has tried the state already
}

// Reuses reports whether the old rows can save more than outlines cost.
func (k Costs) Reuses() bool { return k.Old > k.State/outlineShare }

// hasMost reports whether the old rows may be most of the state.
func (k Costs) hasMost() bool { return k.Old > k.State/2 }

// PrefersState reports whether the state costs less than a number of blocks. A node with most of the rows fetches only those
// that the blocks have changed, and each of them once. But all members read their whole state for that, and the node writes it.
// So it does that once, or a group that writes would outrun each copy.
func (k Costs) PrefersState(blocks uint64) bool {
	if k.Far && k.hasMost() && k.Room && !k.AfterState {
		return k.Block*blocks > max(leastFarLog, k.State/farLogShare)
	}
	state := k.State
	if k.Unhashed && !k.Far { // the node would wait while the members read and hash their rows
		state += state / 2
	}
	return k.Block*blocks > max(LeastLog, state)
}

// Least returns the index that a checkpoint must reach, so that the log from there to newest is not larger than the state.
func (k Costs) Least(newest codec.Index) codec.Index {
	return newest - min(newest, codec.Index(max(LeastLog, k.State)/max(k.Block, 1)*codec.BlockEntries))
}

// Fresh is like Least for a log that is not larger than the outlines. It returns 0 if the node needs most rows anyway.
func (k Costs) Fresh(newest codec.Index) codec.Index {
	if !k.hasMost() {
		return 0
	}
	return newest - min(newest, codec.Index(k.State/outlineShare/max(k.Block, 1)*k.Entries))
}
