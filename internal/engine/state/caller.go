package state

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// tokenByte begins the argument of a request that has a token. No CBOR begins with it. So leaders of 0.1.0 and 0.2.0 answer
// that they cannot read the argument, and never take the client for its node.
const tokenByte = 0xfe

// ErrNoCaller says that a transaction needs its caller, and does not run on the leader.
var ErrNoCaller = errors.New("only a procedure that runs on the leader knows its caller")

// ErrReader says that a caller that may only read has sent an Update.
var ErrReader = errors.New("the caller may only read")

// RateRefusal begins the reason for which the leader refuses the call of a reader that exceeds a limit.
const RateRefusal = "too many calls of readers"

// Token is the token of an HTTP client for which a node calls a procedure.
type Token struct {
	Secret string      // the leader looks it up in its own rows
	Right  codec.Right // according to this node
}

// Size returns the most bytes that the token adds to a request.
func (t Token) Size() int {
	if t.Secret == "" {
		return 0
	}
	return 1 + binary.MaxVarintLen32 + len(t.Secret)
}

type tokenKey struct{}

// WithToken returns a context for the calls that a node makes for an HTTP client.
func WithToken(ctx context.Context, t Token) context.Context {
	return context.WithValue(ctx, tokenKey{}, t)
}

// TokenOf returns the Token that was passed to WithToken, or a zero one.
func TokenOf(ctx context.Context) Token {
	t, _ := ctx.Value(tokenKey{}).(Token)
	return t
}

// CallOf returns the procedure that an encoded Request calls, and its token. They are empty for an Update, and for a damaged request.
func CallOf(request []byte) (procedure, token string) {
	var q Request
	if len(request) == 0 || request[0] == 0 || q.parse(request) != nil { // an Update may be large
		return "", ""
	}
	return q.Procedure, q.Token
}

// Sender is what the message of a call says about its caller.
type Sender struct {
	Peer      codec.PeerID // empty: this node
	Token     string       // the secret of an HTTP client, or empty
	Procedure string       // empty: the transaction is no call on the leader, and does not rehearse one
}

// origin is a Sender, and what a transaction has found out about it.
type origin struct {
	Sender
	reader bool          // the procedure admits readers
	caller *codec.Caller // nil: nobody has asked yet
}

// Rehearse lets a procedure that runs on this node's rows, without writing, see the caller that the leader will probably see.
func (t *Tx) Rehearse(procedure, token string) {
	t.origin.Sender = Sender{Token: token, Procedure: procedure}
}

// Caller returns the caller of the procedure. The transaction fails with ErrNoCaller if it is no procedure on the leader, and
// with the reason if the token is not valid.
func (t *Tx) Caller() codec.Caller {
	t.check()
	o := &t.origin
	if o.Procedure == "" || t.state.Identify == nil {
		t.Fail(ErrNoCaller)
	}
	if o.caller == nil {
		c, err := t.state.Identify(t, o.Sender)
		if err != nil {
			t.Fail(err)
		}
		o.caller = &c
	}
	return *o.caller
}

// ErrDenied begins the error of a call whose caller lacks the procedure's right.
var ErrDenied = errors.New("the caller lacks the right")

// Authorize makes the transaction fail unless its caller has a right. Up to RightWrite, the leader has checked a node's own right
// when it took the message.
func (t *Tx) Authorize(need codec.Right) {
	if t.origin.reader = need == codec.RightRead; need <= codec.RightWrite && t.origin.Token == "" {
		return
	}
	if c := t.Caller(); c.Right < need {
		t.Fail(fmt.Errorf("%w: it may %v, not %v", ErrDenied, c.Right, need))
	}
}

// ByReader reports whether the caller of the procedure may only read.
func (t *Tx) ByReader() bool { return t.origin.reader && t.Caller().Right < codec.RightWrite }

// CheckInvocation returns an ErrTooLarge if an encoded Request does not fit into a codec.Invoke.
func CheckInvocation(request []byte) error {
	const most = codec.MaxInvocation - 1<<10 // the envelope needs less
	if len(request) <= most {
		return nil
	}
	return limitError(fmt.Sprintf("the call has %d bytes, and a caller that may only read can send %d", len(request), most))
}
