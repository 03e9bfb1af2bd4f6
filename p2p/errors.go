package p2p

import (
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/logmesh/logmesh/codec"
)

// Errors that callers act on. Test for them with errors.Is.
var (
	// ErrWrongKey: the peer has a group of the same name with another key, or
	// we have the wrong key.
	ErrWrongKey = errors.New("the group key differs")
	// ErrNoGroup: the peer takes no part in the group (yet).
	ErrNoGroup = errors.New("the peer takes no part in the group")
	// ErrNotBonded: there is no connection to the peer with a proved group key.
	ErrNotBonded = errors.New("no bond with the peer")
	// ErrBusy: the peer has too many requests; try again.
	ErrBusy = errors.New("the peer is busy")
	// ErrPortTaken: another program or node listens on a port of Config.Listen.
	ErrPortTaken = errors.New("the port is taken by another program or node")
	// ErrClosed: the group or the network was closed here.
	ErrClosed = errors.New("closed")
)

// RefusedError says that the keys are equal but something else differs. Field
// is "machine", "log" or "version".
type RefusedError struct {
	Field  string
	Ours   string
	Theirs string

	// With "log": the index of the recovery that ended our log, or theirs. 0
	// means that no recovery is known. The recovery continued the group with the
	// other log.
	OursEnded, TheirsEnded codec.Index
}

func (e *RefusedError) Error() string {
	text := fmt.Sprintf("the %s differs: ours is %s, theirs is %s", e.Field, e.Ours, e.Theirs)
	switch {
	case e.OursEnded != 0:
		text += fmt.Sprintf("; the peer says that the group was recovered at index %d, without this node, and goes on as theirs. "+
			"Keep this node's directory: it may hold entries that no other node has. Ask the other members for their log id first. "+
			"If most of them follow the recovered log, stop this node, move the directory away and join again from an empty one", e.OursEnded)
	case e.TheirsEnded != 0:
		text += fmt.Sprintf("; theirs ended when this group was recovered at index %d. "+
			"Keep that node's directory: it may hold entries that this group does not have. "+
			"The node can join again from a new one", e.TheirsEnded)
	}
	return text
}

// Error codes for resets of our streams. They tell the other side the reason, and
// reveal no secrets to strangers.
const (
	codeWrongKey  network.StreamErrorCode = 0x6c01
	codeNoGroup   network.StreamErrorCode = 0x6c02
	codeNotBonded network.StreamErrorCode = 0x6c03
	codeBusy      network.StreamErrorCode = 0x6c04
	codeProtocol  network.StreamErrorCode = 0x6c05 // a bad frame, or one too slow
	codeReplaced  network.StreamErrorCode = 0x6c06 // by a newer stream of the same peer
	codeClosed    network.StreamErrorCode = 0x6c07
	codeLog       network.StreamErrorCode = 0x6c08 // the log ids differ
	codeNoRight   network.StreamErrorCode = 0x6c09
	codeNoFeed    network.StreamErrorCode = 0x6c0a
	codeIdle      network.StreamErrorCode = 0x6c0b // a feed stream carries no request
)

var errNoFeed = errors.New("the peer feeds no replicas")

var codeErrors = map[network.StreamErrorCode]error{
	codeWrongKey:  ErrWrongKey,
	codeNoGroup:   ErrNoGroup,
	codeNotBonded: ErrNotBonded,
	codeBusy:      ErrBusy,
	codeClosed:    ErrNoGroup,
	codeLog:       errors.New("the log ids differ"),
	codeNoRight:   errors.New("the group gives this node no right for it"),
	codeNoFeed:    errNoFeed,
}

// remoteCode returns the code with which the other side reset the stream or its
// connection, or 0.
func remoteCode(err error) network.StreamErrorCode {
	if stream, ok := errors.AsType[*network.StreamError](err); ok && stream.Remote {
		return stream.ErrorCode
	}
	if conn, ok := errors.AsType[*network.ConnError](err); ok && conn.Remote {
		return network.StreamErrorCode(conn.ErrorCode)
	}
	return 0
}

// explain adds the meaning of the other side's reset code.
func explain(err error) error {
	if meaning, ok := codeErrors[remoteCode(err)]; ok {
		return fmt.Errorf("%w (%w)", meaning, err)
	}
	return err
}
