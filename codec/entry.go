package codec

import (
	"errors"
	"fmt"
	"slices"
)

// Index is the position of an entry in the log. The first entry has index 1; 0
// means none.
type Index uint64

// Term is a Raft term (Ongaro's thesis, section 3.3). 0 means none.
type Term uint64

// Cursor is a position in the log together with the term of its entry.
type Cursor struct {
	_     struct{} `cbor:",toarray"`
	Index Index
	Term  Term
}

// String returns "index@term".
func (c Cursor) String() string {
	return fmt.Sprintf("%d@%d", c.Index, c.Term)
}

// Kind is the kind of an entry, as in Raft.
type Kind uint8

// The kinds of entry.
const (
	KindNoop    Kind = 0 // empty; written by a new leader, or to close a block
	KindCommand Kind = 1 // data is a command envelope, see AppendCommand
	KindConfig  Kind = 2 // data is a marshalled raftpb.ConfChangeV2
)

func (k Kind) String() string {
	switch k {
	case KindNoop:
		return "noop"
	case KindCommand:
		return "command"
	case KindConfig:
		return "config"
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// MaxEntryData limits the data of an entry, in bytes.
const MaxEntryData = 1<<20 + 64<<10

// Entry is one entry of the log.
type Entry struct {
	Index Index
	Term  Term
	Kind  Kind
	Data  []byte
}

// Cursor returns the entry's position.
func (e Entry) Cursor() Cursor { return Cursor{Index: e.Index, Term: e.Term} }

// HardState is what Raft must never forget (thesis, figure 3.1): the current
// term, the vote in it, and the commit index.
type HardState struct {
	Term   Term
	Vote   RaftID
	Commit Index
}

// Errors of a log that cannot return an entry.
var (
	// ErrCompacted: the entry lies below the horizon; only the sync engine serves it.
	ErrCompacted = errors.New("index is below the horizon")
	// ErrUnavailable: the entry is not here (yet).
	ErrUnavailable = errors.New("index is not available")
)

// SessionID identifies a client session. It is the index of the entry that opened the
// session. 0 means none.
type SessionID uint64

// Limits of commands and client sessions, part of the meaning of the log.
const (
	// MaxCommand limits the payload of a command, in bytes.
	MaxCommand = MaxEntryData - 64
	// OpenNonce is the length of the nonce that opens a session, in bytes.
	OpenNonce = 16
)

// Command is the data of a command entry. A command with Session 0 opens a client
// session: its payload is a nonce of OpenNonce bytes, Seq and Low are 0, and the
// session's id is the index of the entry.
type Command struct {
	Session SessionID
	Seq     uint64 // counts from 1 within the session
	Low     uint64 // the lowest sequence number without an answer; ≤ Seq
	Payload []byte
}

// Opens reports whether the command opens a session.
func (c Command) Opens() bool { return c.Session == 0 }

// ErrCommand is wrapped by every error of DecodeCommand.
var ErrCommand = errors.New("bad command envelope")

// AppendCommand appends the envelope [session, seq, low, payload] to dst.
func AppendCommand(dst []byte, c Command) []byte {
	const commandHead = 1 + 4*9 // the most that is not payload
	dst = appendCBORHead(slices.Grow(dst, commandHead+len(c.Payload)), cborArray, 4)
	dst = appendCBORHead(dst, cborUint, uint64(c.Session))
	dst = appendCBORHead(dst, cborUint, c.Seq)
	dst = appendCBORHead(dst, cborUint, c.Low)
	dst = appendCBORHead(dst, cborBytes, uint64(len(c.Payload)))
	return append(dst, c.Payload...)
}

// DecodeCommand decodes an envelope. The payload refers to data. Errors wrap
// ErrCommand.
func DecodeCommand(data []byte) (Command, error) {
	r := cborReader{rest: data}
	r.expect(cborArray, 4)
	c := Command{Session: SessionID(r.uint()), Seq: r.uint(), Low: r.uint()}
	c.Payload = r.bytes(MaxCommand)
	err := r.end()
	if err == nil {
		err = c.check()
	}
	if err != nil {
		return Command{}, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	return c, nil
}

func (c Command) check() error {
	switch {
	case c.Opens() && (c.Seq != 0 || c.Low != 0 || len(c.Payload) != OpenNonce):
		return fmt.Errorf("opening a session takes a nonce of %d bytes and no sequence number", OpenNonce)
	case !c.Opens() && (c.Low == 0 || c.Low > c.Seq):
		return fmt.Errorf("sequence number %d with %d the lowest unanswered", c.Seq, c.Low)
	}
	return nil
}
