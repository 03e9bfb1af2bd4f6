package catchup

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Event tells a Plan what happened: one of the types below.
type Event any

// The events.
type (
	// PeerOffered: a peer stated which blocks it has. It replaces the peer's earlier
	// offers. An offer with the nonce of another session is dropped.
	PeerOffered struct {
		Peer  codec.PeerID
		Reply codec.AvailabilityReply
		Trip  time.Duration // the round trip that the network has measured; 0: unknown
	}

	// PeerLost: the peer disconnected, which ends its lease. Its next offer makes it
	// available again.
	PeerLost struct{ Peer codec.PeerID }

	// BlockArrived: a peer delivered a block. The plan keeps Data until the block is
	// released. Leaf is the block's leaf in the block tree. Only Config.Prove needs it.
	BlockArrived struct {
		Peer   codec.PeerID
		Lease  uint64
		Number uint64
		Data   []byte
		Leaf   codec.Hash

		Reused     int // bytes of a page that come from old rows
		Outline    int // bytes that the peer sent to find them
		Compressed int // the size in which Data came; 0: it was not compressed, or not sent whole
	}

	// LeavesArrived: a peer sent the leaves of a proof group.
	LeavesArrived struct {
		Peer   codec.PeerID
		Leaves codec.Leaves
	}

	// RootAgreed: the voters agree on the root of the first Blocks blocks. If that is
	// more than the target, it becomes the target. An open lease keeps its old root.
	// Without Config.Prove, Root is ignored.
	RootAgreed struct {
		Blocks uint64
		Root   codec.Hash
	}

	// LeaseEnded: the peer closed a lease.
	LeaseEnded struct {
		Peer codec.PeerID
		End  codec.End
	}

	// StreamReset: the lease's stream broke, or was reset because the peer did not
	// answer a Cancel. The lease is over.
	StreamReset struct {
		Peer  codec.PeerID
		Lease uint64
	}

	// Stored: the blocks below Through are durable and handed to replay. Their room in
	// the window is free again.
	Stored struct{ Through uint64 }

	// LeaderChanged: the group's leader is Peer. Empty: no leader is known.
	LeaderChanged struct{ Peer codec.PeerID }

	// Ticked: the time of the last Wake has come. A session also begins with it, if
	// there is no other event yet.
	Ticked struct{}
)

// sent returns the uncompressed bytes that the peer sent for the block.
func (e *BlockArrived) sent() uint64 { return uint64(len(e.Data) - e.Reused + e.Outline) }

// Effect is an action that the caller of Step must take: one of the types below.
type Effect any

// The effects. The caller must keep their order.
type (
	// Send sends a message about a lease to a peer.
	//   - A codec.Fetch opens the lease. The peer has no other open lease.
	//   - A codec.Extend adds ranges to its list. No Extend follows a Trim.
	//   - A codec.Cancel ends it. The peer gets no other lease before LeaseEnded, StreamReset or PeerLost.
	Send struct {
		Peer    codec.PeerID
		Message any // a codec.Fetch, Extend, Trim or Cancel
	}

	// Release hands blocks and their leaves to the storer. Each block is released once,
	// in order. Stored must follow.
	Release struct {
		First  uint64
		Blocks [][]byte
		Leaves []codec.Hash
		// More says that further blocks will follow soon: they have arrived already, or arrive at fastRate.
		More bool
	}

	// Broadcast asks all peers which blocks they have.
	Broadcast struct{}

	// Wake requests a Ticked at time At. It replaces an earlier Wake.
	Wake struct{ At time.Duration }

	// Distrust excludes a peer for the rest of the session because of Err.
	Distrust struct {
		Peer codec.PeerID
		Err  error
	}

	// Finish ends the session: all blocks below the target are stored.
	Finish struct{}

	// Fail ends the session with an error, which is an *UnservedError.
	Fail struct{ Err error }
)
