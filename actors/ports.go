package actors

import (
	"context"
	"io"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// Network is the network of one group. Its methods are safe for concurrent use.
type Network interface {
	// Bonds lists the peers that proved the group key and are connected now.
	Bonds() []codec.PeerID
	// Broadcast gossips a request to all peers in the group. It may be lost.
	Broadcast(req codec.AvailabilityRequest) error
	// Reply sends an offer to a peer that asked by gossip.
	Reply(ctx context.Context, to codec.PeerID, m codec.AvailabilityReply) error
	// OpenSync opens a sync stream and writes its Open frame.
	OpenSync(ctx context.Context, to codec.PeerID) (Stream, error)
	// Call sends a request and waits for the answer.
	Call(ctx context.Context, to codec.PeerID, m codec.Message) (codec.Answer, error)
	// SendRaft queues m for the Raft stream to a peer and its raft id. It never blocks.
	// It returns false if m was dropped.
	SendRaft(to codec.PeerID, from, id codec.RaftID, m codec.Message, droppable bool) bool
	// Know sets the members. The network keeps dialling them.
	Know(members []codec.Member)
	// Replaced lists the members whose processes have ended, because other members answer
	// at their addresses.
	Replaced() []codec.PeerID
	// Configured lists the nodes that Config.FromList is about, in the order that all nodes have.
	Configured() []ConfiguredPeer
	// HearsLog reports whether a bonded peer has a log of the group.
	HearsLog() bool
	// Version returns the version of the protocol that a bonded peer speaks, or 0.
	Version(codec.PeerID) uint64
}

// Port is the network with callbacks, as the actors use it. Its methods return at once.
// They call done once, after they have returned. The program uses a Port on its
// Network. A simulation can implement another.
type Port interface {
	Bonds() []codec.PeerID
	Broadcast(req codec.AvailabilityRequest) error
	SendRaft(to codec.PeerID, from, id codec.RaftID, m codec.Message, droppable bool) bool
	Know(members []codec.Member)
	Replaced() []codec.PeerID
	Configured() []ConfiguredPeer
	HearsLog() bool
	Version(codec.PeerID) uint64

	Reply(to codec.PeerID, m codec.AvailabilityReply, timeout time.Duration, done func(error))
	// Call sends a request. cancel ends the wait for its answer.
	Call(to codec.PeerID, m codec.Message, timeout time.Duration, done func(codec.Answer, error)) (cancel func())
	// OpenSync opens a sync stream. cancel ends the attempt, and closes a stream that
	// was not started.
	OpenSync(to codec.PeerID, timeout time.Duration, done func(Conn, error)) (cancel func())
}

// Stream is a sync stream of bytes in both directions.
type Stream interface {
	io.ReadWriteCloser // Close closes both directions, after the written data
	Reset() error      // closes both directions at once
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// Conn is a sync stream of frames in both directions, as the actors use it. Its methods
// do not wait for the peer.
type Conn interface {
	// Start starts reading. It calls deliver for each frame of an allowed type. It
	// calls ended once: when the stream fails, when no frame arrives within idle (0: no
	// limit), or after Close.
	Start(idle time.Duration, allowed []codec.FrameType, deliver func(Frame), ended func(error))
	// Send queues a message. It calls written when the message has been sent. written
	// may be nil.
	Send(m codec.Message, written func()) error
	SendBlock(b OutBlock, written func()) error
	// Close resets the stream.
	Close()
}

// Frame is a frame from a sync stream. Call Done when it was handled: the reader waits
// while too many frames are not done.
type Frame struct {
	Kind codec.FrameType
	Body []byte
	Done func()
}

// OutBlock is a block to send. Zstd allows the stream to compress it if that saves
// enough.
type OutBlock struct {
	Lease, Number uint64
	Data          []byte
	Zstd          bool
	buf           *[]byte // the buffer from readBuffers that holds Data; free after the block was sent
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

// asyncNetwork is the Port on a Network. Its goroutines wait in place of the actors.
type asyncNetwork struct {
	Network
	ctx context.Context // ends with the group
}

func (n asyncNetwork) Reply(to codec.PeerID, m codec.AvailabilityReply, timeout time.Duration, done func(error)) {
	go func() {
		ctx, cancel := context.WithTimeout(n.ctx, timeout)
		defer cancel()
		done(n.Network.Reply(ctx, to, m))
	}()
}

func (n asyncNetwork) Call(to codec.PeerID, m codec.Message, timeout time.Duration, done func(codec.Answer, error)) func() {
	ctx, cancel := context.WithTimeout(n.ctx, timeout)
	go func() {
		defer cancel()
		done(n.Network.Call(ctx, to, m))
	}()
	return cancel
}

func (n asyncNetwork) OpenSync(to codec.PeerID, timeout time.Duration, done func(Conn, error)) func() {
	ctx, cancel := context.WithCancel(n.ctx)
	go func() {
		opening, stop := context.WithTimeout(ctx, timeout)
		defer stop()
		s, err := n.Network.OpenSync(opening, to)
		if err != nil {
			done(nil, err)
			return
		}
		c := newConn(s)
		c.release = context.AfterFunc(ctx, c.Close)
		done(c, nil)
	}()
	return cancel
}
