package codec

// CallerVersion is the version in which nodes have names, and readers call procedures.
const CallerVersion = 9

// Caller says who has called a procedure. The leader has checked each field.
type Caller struct {
	// Peer is the node that has sent the call.
	Peer PeerID
	// Right is that of the node, or that of the token if it is less. In an open group each node has RightOperate.
	Right Right
	// Invitation is the name of the invitation by which the node came into a restricted group, or empty.
	Invitation string
	// Token is the name of the token of an HTTP client for which the node calls. It is empty if the node calls for itself,
	// or for a client without a token of the group.
	Token string
}

// MaxInvocation limits the command of an Invoke, in bytes.
const MaxInvocation = 64 << 10

// Invoke is Propose for a caller that may only read. Only bonds of CallerVersion carry it.
type Invoke struct {
	// Command is an envelope that opens a client session, or calls a procedure that the leader's program has defined for readers.
	Command []byte `cbor:"1,keyasint"`
}

func (*Invoke) frameType() FrameType { return TypeInvoke }

func (m *Invoke) check() error {
	if err := checkEntry(KindCommand, len(m.Command)); err != nil {
		return err
	}
	return checkCount("bytes", len(m.Command), MaxInvocation)
}
