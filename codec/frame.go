package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// FrameType is the type of a message on a stream.
type FrameType uint8

// The frame types. The tens digit is the protocol.
const (
	TypeHello  FrameType = 0x10
	TypeProof  FrameType = 0x11
	TypeAccept FrameType = 0x12
	TypeRefuse FrameType = 0x13

	TypeChallenge FrameType = 0x14
	TypeStatement FrameType = 0x15

	TypeRaftOpen  FrameType = 0x20
	TypeRaftBatch FrameType = 0x21
	TypeNotMe     FrameType = 0x22
	TypeRemovedAt FrameType = 0x23
	TypeProgress  FrameType = 0x24

	TypeCompressed FrameType = 0x25

	TypeOpen                FrameType = 0x30
	TypeAvailabilityRequest FrameType = 0x31
	TypeAvailabilityReply   FrameType = 0x32
	TypeFetch               FrameType = 0x33
	TypeExtend              FrameType = 0x34
	TypeTrim                FrameType = 0x35
	TypeCancel              FrameType = 0x36
	TypeLeaves              FrameType = 0x37
	TypeBlocks              FrameType = 0x38
	TypeEnd                 FrameType = 0x39
	TypeOutline             FrameType = 0x3a
	TypeWantRows            FrameType = 0x3b

	TypeJoin      FrameType = 0x40
	TypeLeave     FrameType = 0x41
	TypePropose   FrameType = 0x42
	TypeReadIndex FrameType = 0x43
	TypeMembers   FrameType = 0x44
	TypeAnswer    FrameType = 0x45
	TypeRemove    FrameType = 0x46
	TypePromote   FrameType = 0x47
	TypeTransfer  FrameType = 0x48
	TypeRetarget  FrameType = 0x49
	TypeReturn    FrameType = 0x4a
	TypeRestrict  FrameType = 0x4b
	TypeSetRight  FrameType = 0x4c
	TypeRevoke    FrameType = 0x4d
	TypePresent   FrameType = 0x4e
	TypeKeys      FrameType = 0x4f

	TypeAnnouncement FrameType = 0x50

	TypeConnect FrameType = 0x60

	TypePunch FrameType = 0x70

	TypeCredential FrameType = 0x90
	TypeAdmission  FrameType = 0x91

	TypeFollow FrameType = 0x80
	TypeFeed   FrameType = 0x81
	TypeSign   FrameType = 0x82
	TypeEnroll FrameType = 0x83

	TypeInvoke FrameType = 0x88

	TypeAskNames FrameType = 0x8c
	TypeNames    FrameType = 0x8d
)

// frameTypes has every message's name and the greatest size of its body in bytes.
var frameTypes = map[FrameType]struct {
	name  string
	limit int
}{
	TypeHello:  {"Hello", 4 << 10},
	TypeProof:  {"Proof", 4 << 10},
	TypeAccept: {"Accept", 4 << 10},
	TypeRefuse: {"Refuse", 4 << 10},

	TypeChallenge: {"Challenge", 4 << 10},
	TypeStatement: {"Statement", 4 << 10},

	TypeRaftOpen:  {"RaftOpen", 1 << 10},
	TypeRaftBatch: {"RaftBatch", 4 << 20},
	TypeNotMe:     {"NotMe", 1 << 10},
	TypeRemovedAt: {"RemovedAt", 1 << 10},
	TypeProgress:  {"Progress", 1 << 10},

	TypeCompressed: {"Compressed", 3 << 19},

	TypeOpen:                {"Open", 1 << 10},
	TypeAvailabilityRequest: {"AvailabilityRequest", 1 << 10},
	TypeAvailabilityReply:   {"AvailabilityReply", 4 << 10},
	TypeFetch:               {"Fetch", 4 << 10},
	TypeExtend:              {"Extend", 4 << 10},
	TypeTrim:                {"Trim", 1 << 10},
	TypeCancel:              {"Cancel", 1 << 10},
	TypeLeaves:              {"Leaves", 16 << 10},
	TypeBlocks:              {"Blocks", MaxBlock + blocksHeadMax},
	TypeEnd:                 {"End", 4 << 10},
	TypeOutline:             {"Outline", 81 << 10},
	TypeWantRows:            {"WantRows", 33 << 10},

	TypeJoin:      {"Join", 16 << 10},
	TypeLeave:     {"Leave", 1 << 10},
	TypePropose:   {"Propose", 3 << 19},
	TypeReadIndex: {"ReadIndex", 1 << 10},
	TypeMembers:   {"Members", 1 << 10},
	TypeAnswer:    {"Answer", 3 << 19},
	TypeRemove:    {"Remove", 1 << 10},
	TypePromote:   {"Promote", 1 << 10},
	TypeTransfer:  {"Transfer", 1 << 10},
	TypeRetarget:  {"Retarget", 1 << 10},
	TypeReturn:    {"Return", 1 << 10},
	TypeRestrict:  {"Restrict", 1 << 10},
	TypeSetRight:  {"SetRight", 1 << 10},
	TypeRevoke:    {"Revoke", 1 << 10},
	TypePresent:   {"Present", 1 << 10},
	TypeKeys:      {"Keys", 1 << 10},

	TypeAnnouncement: {"Announcement", 32 << 10},

	TypeConnect: {"Connect", 2 << 10},

	TypePunch: {"Punch", 8 << 10},

	TypeCredential: {"Credential", 33 << 10},
	TypeAdmission:  {"Admission", 2 << 10},

	TypeFollow: {"Follow", 384 << 10},
	TypeFeed:   {"Feed", 2 << 20},
	TypeSign:   {"Sign", 1 << 10},
	TypeEnroll: {"Enroll", 1 << 10},

	TypeInvoke: {"Invoke", 65 << 10},

	TypeAskNames: {"AskNames", 66 << 10},
	TypeNames:    {"Names", 34 << 10},
}

func (t FrameType) String() string {
	if ft, ok := frameTypes[t]; ok {
		return ft.name
	}
	return fmt.Sprintf("frame type %#x", uint8(t))
}

// Limit returns the maximum size of the message's body in bytes, or 0 for an unknown
// type.
func (t FrameType) Limit() int { return frameTypes[t].limit }

// FrameHead is the length of a frame's head: its type (1 byte) and the length of its
// body (4 bytes, big endian).
const FrameHead = 5

// ErrFrame is wrapped by errors of ReadFrame that are caused by the received bytes, and
// not by the stream.
var ErrFrame = errors.New("bad frame")

// AppendFrameHead appends the head of a frame whose body has size bytes.
func AppendFrameHead(dst []byte, t FrameType, size int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, byte(t)), uint32(size))
}

// AppendFrame appends a whole frame with m.
func AppendFrame(dst []byte, m Message) ([]byte, error) {
	frame, err := appendMessage(AppendFrameHead(dst, m.frameType(), 0), m)
	if err != nil {
		return dst, err
	}
	AppendFrameHead(frame[:len(dst)], m.frameType(), len(frame)-len(dst)-FrameHead) // in place
	return frame, nil
}

// ReadFrame reads one frame of an allowed type. It checks the length against the type's
// limit before it allocates memory. It reads the body into buf if that is large enough,
// and otherwise into new memory.
func ReadFrame(r io.Reader, buf []byte, allowed ...FrameType) (FrameType, []byte, error) {
	var head [FrameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	t := FrameType(head[0])
	size := binary.BigEndian.Uint32(head[1:])
	if !slices.Contains(allowed, t) {
		return 0, nil, fmt.Errorf("%w: %v is not allowed here", ErrFrame, t)
	}
	if int64(size) > int64(t.Limit()) {
		return 0, nil, fmt.Errorf("%w: a %v of %d bytes, at most %d are allowed", ErrFrame, t, size, t.Limit())
	}
	if uint64(cap(buf)) < uint64(size) {
		buf = make([]byte, size)
	}
	buf = buf[:size]
	if _, err := io.ReadFull(r, buf); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, fmt.Errorf("in a %v: %w", t, err)
	}
	return t, buf, nil
}
