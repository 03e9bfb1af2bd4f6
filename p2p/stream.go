package p2p

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/logmesh/logmesh/codec"
)

// deadlines limit every wait on a stream.
type deadlines struct{ bond, open, frame, write, cut, who time.Duration }

var usualDeadlines = deadlines{
	bond:  10 * time.Second, // a whole bond exchange: four frames
	open:  10 * time.Second, // the first frame, and opening a stream
	frame: 30 * time.Second, // each step of a frame after its first byte
	write: 20 * time.Second, // the write of one step of a frame
	cut:   time.Second,      // before closing the connection to a peer that got the reason
	who:   helloTime,        // until a process that does not say who it is counts as gone
}

// A large frame may take minutes on a slow link. So its deadline begins again after each step of this many bytes.
const (
	readStep  = 16 << 10
	writeStep = 64 << 10
)

// stream is a stream of a group with a buffered reader. It ends with the bond on
// which it was opened.
type stream struct {
	network.Stream
	r      *bufio.Reader
	in     []byte // memory for the bodies of frames that are read
	out    []byte // memory for frames that are written
	group  *Group
	bond   *bond
	unbind func() bool // the end of the bond no longer resets the stream

	superseded <-chan struct{}     // see paths.superseded
	arriving   func()              // is called while the bytes of a frame arrive slowly; may be nil
	awaitTurn  func(end int) error // is called before frames are written up to a byte; may be nil
}

func newStream(s network.Stream, g *Group, b *bond) *stream {
	buffer := 64 << 10
	if proto := s.Protocol(); proto == protoCall || proto == protoReply || proto == protoHeartbeat || proto == protoFeed || proto == protoNames || b.child != nil {
		buffer = 1 << 10 // there are few or small frames, or thousands of such streams
	}
	st := &stream{
		Stream: s, r: bufio.NewReaderSize(s, buffer), group: g, bond: b, superseded: g.net.paths.superseded(s.Conn()),
		unbind: context.AfterFunc(b.ctx, func() { _ = s.ResetWithError(codeNotBonded) }),
	}
	if b.replica && s.Protocol() != protoFeed { // a feed stream outlasts its requests
		unbind, done := st.unbind, g.net.idle.use(b, s.Conn())
		st.unbind = func() bool { done(); return unbind() }
	}
	return st
}

// Superseded returns a channel that is closed when a new stream would take a better path.
func (s *stream) Superseded() <-chan struct{} { return s.superseded }

// Read reads from the stream. If the other side reset it because it has no bond
// with us, Read ends our bond too, so that the keeper makes a new one.
func (s *stream) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	s.checkReset(err)
	return n, err
}

func (s *stream) Write(p []byte) (int, error) {
	n, err := s.Stream.Write(p)
	s.checkReset(err)
	return n, err
}

func (s *stream) checkReset(err error) {
	if err == nil {
		return
	}
	switch remoteCode(err) {
	case codeNotBonded, codeNoGroup, codeClosed, codeLog:
		if !s.group.net.maybeDuplicate(s.Conn()) {
			s.group.unbond(s.bond.peer, s.bond)
		}
	}
}

// Close waits up to 10 s for a peer that has not confirmed the protocol yet, or until the bond ends.
func (s *stream) Close() error {
	defer s.unbind()
	return s.Stream.Close()
}

func (s *stream) Reset() error { return s.ResetWithError(0) }

func (s *stream) ResetWithError(code network.StreamErrorCode) error {
	s.unbind()
	return s.Stream.ResetWithError(code)
}

// send writes frames together, within the deadline for writing. It compresses entries and commands if the link is far or slow.
func (s *stream) send(all ...codec.Message) (err error) {
	frames := s.out[:0]
	for _, m := range all {
		start := len(frames)
		if frames, err = codec.AppendFrame(frames, m); err != nil {
			return err
		}
		if s.compresses(m, len(frames)-start) {
			frame, err := s.group.net.compressor.compress(frames[start:])
			if err != nil {
				return err
			}
			frames = append(frames[:start], frame...)
		}
	}
	s.out = keep(frames)
	defer s.timeWrite(len(frames), time.Now())
	return s.writeFrames(frames)
}

func (s *stream) writeFrames(frames []byte) error {
	defer s.SetWriteDeadline(time.Time{}) //nolint:errcheck // it fails only on a closed stream
	end := 0
	for step := range slices.Chunk(frames, writeStep) {
		if end += len(step); s.awaitTurn != nil {
			if err := s.awaitTurn(end); err != nil {
				return err
			}
		}
		_ = s.SetWriteDeadline(time.Now().Add(s.group.net.wait.write))
		if _, err := s.Write(step); err != nil {
			return err
		}
	}
	return nil
}

// keep returns buf for the next frame, or nil if a rare large frame made it large.
func keep(buf []byte) []byte {
	if cap(buf) > 2*batchBytes {
		return nil
	}
	return buf
}

// next reads a frame into that of the messages which has its type. The deadline begins
// with the first byte, for which next waits for ever.
func (s *stream) next(one ...codec.Message) (codec.Message, error) {
	if _, err := s.r.Peek(1); err != nil {
		s.checkReset(err)
		return nil, err
	}
	from := io.Reader(s.r)
	if !s.hasFrame() {
		_ = s.SetReadDeadline(time.Now().Add(s.group.net.wait.frame))
		defer s.SetReadDeadline(time.Time{}) //nolint:errcheck // it fails only on a closed stream
		from = &frameReader{stream: s, toldAt: time.Now()}
	}
	m, body, err := receiveOne(from, s.in, one...)
	s.in = keep(body)
	return m, err
}

// hasFrame reports whether a whole frame has arrived. Most frames arrive at once, and need no timer.
func (s *stream) hasFrame() bool {
	data, _ := s.r.Peek(s.r.Buffered())
	return len(data) >= codec.FrameHead && uint64(len(data)-codec.FrameHead) >= uint64(binary.BigEndian.Uint32(data[1:]))
}

// arrivingEvery is the interval of the calls of stream.arriving.
const arrivingEvery = 100 * time.Millisecond

// frameReader reads a frame for as long as that makes progress.
type frameReader struct {
	*stream
	read   int       // bytes since the deadline began
	toldAt time.Time // of the last call of arriving, or of the frame's first byte
}

func (r *frameReader) Read(p []byte) (int, error) {
	n, err := r.stream.Read(p)
	if r.read += n; r.read >= readStep {
		r.read = 0
		_ = r.SetReadDeadline(time.Now().Add(r.group.net.wait.frame))
	}
	if r.arriving != nil && n > 0 && n < len(p) && time.Since(r.toldAt) >= arrivingEvery {
		r.toldAt = time.Now()
		r.arriving()
	}
	return n, err
}

// receiveOne reads a frame into that of the messages which has its type. It returns the
// frame's body too, whose memory may be that of buf.
func receiveOne(r io.Reader, buf []byte, one ...codec.Message) (codec.Message, []byte, error) {
	m, body, err := readOne(r, buf, one...)
	if err != nil {
		return nil, nil, err
	}
	return m, body, codec.Decode(body, m)
}

// readOne reads the body of a frame, and returns that of the messages which has its type.
func readOne(r io.Reader, buf []byte, one ...codec.Message) (codec.Message, []byte, error) {
	types := make([]codec.FrameType, len(one))
	for i, m := range one {
		types[i] = codec.TypeOf(m)
	}
	t, body, err := codec.ReadFrame(r, buf, types...)
	if err != nil {
		return nil, nil, err
	}
	return one[slices.Index(types, t)], body, nil
}

// receive reads a frame of m's type into m, under the stream's own deadline.
func receive(r io.Reader, m codec.Message) error {
	_, _, err := receiveOne(r, nil, m)
	return err
}

// sendTo writes a frame on a bare stream, under the stream's own deadline.
func sendTo(s network.Stream, m codec.Message) error {
	frame, err := codec.AppendFrame(nil, m)
	if err != nil {
		return err
	}
	_, err = s.Write(frame)
	return err
}

// openStream opens a stream on a bond and writes its first frames. ctx limits only that.
func (g *Group) openStream(ctx context.Context, b *bond, proto protocol.ID, first ...codec.Message) (*stream, error) {
	raw, err := g.openOn(ctx, b.peer, proto)
	if err != nil {
		return nil, err
	}
	return newStream(raw, g, b).begin(ctx, first...)
}

// begin writes the first frames of a new stream, and returns it. It resets the stream if that fails, or if ctx ends first.
func (s *stream) begin(ctx context.Context, first ...codec.Message) (*stream, error) {
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err := s.send(first...); err != nil {
		_ = s.ResetWithError(codeProtocol)
		return nil, explain(err)
	}
	return s, nil
}

// openOn opens a stream on an existing connection.
func (g *Group) openOn(ctx context.Context, p peer.ID, proto protocol.ID) (network.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, g.net.wait.open)
	defer cancel()
	s, err := g.net.host.NewStream(network.WithNoDial(ctx, "bond"), p, proto)
	if err != nil {
		return nil, fmt.Errorf("open %s to %s: %w", proto, p, err)
	}
	return s, nil
}

func (g *Group) newOpen() *codec.Open {
	return &codec.Open{Group: g.id, Log: g.cfg.Log(), Nonce: rand.Uint64()}
}

// server serves a stream. If it returns a code, the stream is reset with it.
type server func(network.Stream) network.StreamErrorCode

// groupServer returns the server of a group protocol, for streams that bonded peers open.
// handle gets the first frame. The raft ids in it are 0 unless it is a RaftOpen.
func (n *Net) groupServer(handle func(*stream, codec.RaftOpen) network.StreamErrorCode) server {
	return func(s network.Stream) network.StreamErrorCode {
		p := s.Conn().RemotePeer()
		if !n.linked(p, func(l *link) bool { return l.bonded() || l.attempt != nil }) && !n.hasChild(p) {
			return codeNotBonded // before any frame is read
		}
		_ = s.SetReadDeadline(time.Now().Add(n.wait.open))
		open, err := readOpen(s)
		if err != nil {
			return codeProtocol
		}
		_ = s.SetReadDeadline(time.Time{})
		g := n.group(open.Group)
		if g == nil {
			return codeNoGroup
		}
		b := g.awaitBond(p)
		if b == nil {
			return codeNotBonded
		}
		if b.replica && !slices.Contains(replicaProtocols, s.Protocol()) {
			return codeNoRight
		}
		if !b.replica && !g.checkLog(b, open.Log) {
			return codeLog
		}
		if !g.enter() {
			return codeNoGroup
		}
		defer g.wg.Done()
		st := newStream(s, g, b)
		defer st.unbind()
		return handle(st, open)
	}
}

// replicaProtocols are the group protocols that a replica may use.
var replicaProtocols = []protocol.ID{protoFeed, protoSync, protoCall, protoNames}

func readOpen(s network.Stream) (open codec.RaftOpen, err error) {
	if s.Protocol() == protoRaft || s.Protocol() == protoHeartbeat {
		err = receive(s, &open)
		return open, err
	}
	var m codec.Open
	err = receive(s, &m)
	return codec.RaftOpen{Group: m.Group, Log: m.Log}, err
}

// replaceStream makes st the only stream of its protocol from its peer, and resets an
// older one. release must be called when st is done.
func (g *Group) replaceStream(st *stream) (release func()) {
	proto := st.Protocol()
	g.mu.Lock()
	var serving map[protocol.ID]*stream
	if c := st.bond.child; c != nil {
		serving = c.serving
	} else {
		serving = g.link(st.bond.peer).serving
	}
	old := serving[proto]
	serving[proto] = st
	g.mu.Unlock()
	if old != nil {
		_ = old.ResetWithError(codeReplaced)
	}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if serving[proto] == st {
			delete(serving, proto)
		}
	}
}
