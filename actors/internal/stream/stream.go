// Package stream has the sync stream between a fetch actor and a peer's provider. Goroutines read and write it, so that
// neither actor waits for the network.
package stream

import (
	"io"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// The frames that each end accepts.
var (
	FetchFrames    = []codec.FrameType{codec.TypeAvailabilityReply, codec.TypeBlocks, codec.TypeLeaves, codec.TypeOutline, codec.TypeEnd}
	ProviderFrames = []codec.FrameType{codec.TypeAvailabilityRequest, codec.TypeFetch, codec.TypeExtend, codec.TypeTrim, codec.TypeCancel, codec.TypeWantRows}
)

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
	Buffer        *[]byte // from Buffers; it holds Data, and is put back after the block was sent
}

// Buffers holds the buffers, of type *[]byte, into which providers read blocks.
var Buffers = sync.Pool{New: func() any { return new([]byte) }}
