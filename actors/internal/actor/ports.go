package actor

import (
	"time"

	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// RequestTimeout limits the opening of a sync stream, and calls that need no leader.
const RequestTimeout = 10 * time.Second

// Port is the network with callbacks, as the actors use it. Its methods return at once.
// They call done once, after they have returned. The program uses a Port on its
// Network. A simulation can implement another.
type Port interface {
	Bonds() []codec.PeerID
	Broadcast(req codec.AvailabilityRequest) error
	SendRaft(to codec.PeerID, from, id codec.RaftID, m codec.Message, droppable bool) bool
	DropAppends()
	Know(members []codec.Member)
	Replaced() []codec.PeerID
	Configured() []ConfiguredPeer
	HearsLog() bool
	Version(codec.PeerID) uint64
	RoundTrip(codec.PeerID) time.Duration
	Distance(codec.PeerID) (recent, least time.Duration)

	Reply(to codec.PeerID, m codec.AvailabilityReply, timeout time.Duration, done func(error))
	// Call sends a request. cancel ends the wait for its answer. A write or a strong read that is still on the link outlasts timeout.
	Call(to codec.PeerID, m codec.Message, timeout time.Duration, done func(codec.Answer, error)) (cancel func())
	// OpenSync opens a sync stream. cancel ends the attempt, and closes a stream that
	// was not started.
	OpenSync(to codec.PeerID, timeout time.Duration, done func(stream.Conn, error)) (cancel func())
}

// Ledger is the durable log of a group: a *ledger.Ledger, or a model of it.
type Ledger interface {
	consensus.Ledger
	groupdir.Log

	RaftID() codec.RaftID
	LogID() codec.LogID
	Found(e codec.Entry) error
	SetLogID(id codec.LogID) error
	HasRaftView() bool
	OpenEmpty() error
	AdoptHead() (adopted bool, err error)
	CheckAdopt(at codec.Cursor, ids []codec.RaftID) error
	SetRemoved(index codec.Index) error
	GiveUp(why error)

	Head() codec.Head
	Held() []codec.BlockRange
	Whole() codec.Index
	RootAt(blocks uint64) (codec.Hash, error)
	LeafOf(number uint64) (leaf codec.Hash, known bool)
	Leaves(from, to uint64) ([]codec.Hash, error)
	Range(from, to uint64) ([]codec.Hash, error)
	Encoded(number uint64, buf *[]byte) ([]byte, error)
	ReleaseBlocks(first uint64, blocks []ledger.Block) error
	Fill(first uint64, blocks [][]byte) error
	Drop(blocks uint64) error
	Begin() codec.Cursor
	Size() uint64
	Prune(keep uint64, floor codec.Index) (blocks uint64, err error)

	Damaged() error
	BeginMend() (*ledger.Mend, error)
	Failed() error
	Full(now time.Time) bool
	Exhausted(now time.Time) bool
	Left(now time.Time) int64
	Reclaim(full bool)
	DiskBytes() int64
}

// Scheduler is the clock of a group's actors, and runs their code. The program uses
// goroutines. A simulation can run the actors from a timeline.
type Scheduler interface {
	Now() time.Time
	// AfterFunc calls f in the background after d. stop prevents the call if it comes in
	// time.
	AfterFunc(d time.Duration, f func()) (stop func())
	// Dispatch calls f, which handles the messages that wait for an actor.
	Dispatch(actor string, f func())
	// Go calls f in the background.
	Go(f func())
	// End is called once when the group stops by itself. err is the reason, or nil if
	// this node left the group. stop stops the actors and waits for them.
	End(err error, stop func())
}

// Messages about bonds, for the Raft actor and the coordinator.
type (
	// BondUp says that a peer has proved the group key.
	BondUp struct{ Peer codec.PeerID }
	// BondDown says that the last connection to a bonded peer was closed.
	BondDown struct{ Peer codec.PeerID }
)
