package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// Code is the stable name of a failure.
type Code = client.Code

// The codes, with their HTTP statuses.
const (
	CodeBadRequest   Code = "bad_request"         // 400
	CodeUnauthorized Code = "unauthorized"        // 401: no token, or a wrong one
	CodeForbidden    Code = "forbidden"           // 403: a foreign Host, or a request for a web page of another origin
	CodeDenied       Code = "denied"              // 403: the token or the node lacks the right for it
	CodeNotFound     Code = "not_found"           // 404: no such key, or no such path
	CodeMethod       Code = "method_not_allowed"  // 405
	CodeRefused      Code = "refused"             // 409: the leader refused a change of the membership that is unsafe or impossible now
	CodePrecondition Code = "precondition_failed" // 412: compare-and-swap found another value
	CodeTooLarge     Code = "too_large"           // 413: key, value or transaction above its limit
	CodeRejected     Code = "rejected"            // 422: committed, but the machine rejected it
	CodeNoType       Code = "type_unknown"        // 422: the node cannot convert between JSON and the types of a program that it does not run
	CodeInternal     Code = "internal"            // 500
	CodeNoLeader     Code = "no_leader"           // 503: the request had no effect; try again
	CodeBusy         Code = "busy"                // 503: too many watchers or requests
	CodeStopped      Code = "stopped"             // 503: the group is closed on this node, or the node was removed
	CodeUnknown      Code = "outcome_unknown"     // 504: the write may have been applied, or may still be
	CodeTimeout      Code = "timeout"             // 504: a read without an answer in time, or a write that no leader accepted in time
	CodeDiskFull     Code = "disk_full"           // 507: the request had no effect; writes continue when there is room
	CodeUnreachable  Code = "unreachable"         // no status: the client's error if no node answers
)

var statusOf = map[Code]int{
	CodeBadRequest:   http.StatusBadRequest,
	CodeUnauthorized: http.StatusUnauthorized,
	CodeForbidden:    http.StatusForbidden,
	CodeDenied:       http.StatusForbidden,
	CodeNotFound:     http.StatusNotFound,
	CodeMethod:       http.StatusMethodNotAllowed,
	CodeRefused:      http.StatusConflict,
	CodePrecondition: http.StatusPreconditionFailed,
	CodeTooLarge:     http.StatusRequestEntityTooLarge,
	CodeRejected:     http.StatusUnprocessableEntity,
	CodeNoType:       http.StatusUnprocessableEntity,
	CodeInternal:     http.StatusInternalServerError,
	CodeNoLeader:     http.StatusServiceUnavailable,
	CodeBusy:         http.StatusServiceUnavailable,
	CodeStopped:      http.StatusServiceUnavailable,
	CodeUnknown:      http.StatusGatewayTimeout,
	CodeTimeout:      http.StatusGatewayTimeout,
	CodeDiskFull:     http.StatusInsufficientStorage,
}

// Error is a failure as JSON: what went wrong, and what to do next.
type Error = client.Error

func httpStatus(e *Error) int { return cmp.Or(statusOf[e.Code], http.StatusInternalServerError) }

func fail(code Code, hint, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...), Hint: hint}
}

// asError converts an error of the group to an Error with a code and a hint.
func asError(err error) *Error {
	text := strings.TrimSuffix(err.Error(), ": "+context.DeadlineExceeded.Error()) // the cause precedes it
	var coded *Error
	var refused *logmesh.RefusedError
	switch {
	case errors.As(err, &coded):
		return coded
	case errors.As(err, new(*logmesh.UnknownOutcomeError)):
		return fail(CodeUnknown, "read the key before writing again: the write may have happened, or may yet", "%s", text)
	case errors.Is(err, state.ErrDenied), errors.Is(err, state.ErrReader):
		return fail(CodeDenied, "nothing was changed", "%s", text)
	case errors.As(err, new(*machine.RejectedError)):
		return fail(CodeRejected, "", "%s", text)
	case errors.Is(err, machine.ErrTooLarge):
		return fail(CodeTooLarge, "nothing was changed; write less at once", "%s", text)
	case errors.As(err, new(*logmesh.DeniedError)):
		return fail(CodeDenied, "nothing was changed", "%s", text)
	case errors.As(err, new(*logmesh.UnknownMemberError)):
		return fail(CodeNotFound, "`logmesh members` shows who is there", "%s", text)
	case errors.As(err, &refused) && strings.HasPrefix(refused.Reason, state.RateRefusal):
		return fail(CodeBusy, "nothing was changed", "%s", refused.Reason)
	case refused != nil, errors.Is(err, state.ErrOlder):
		return fail(CodeRefused, "", "%s", text)
	case errors.As(err, new(*logmesh.DiskFullError)):
		return fail(CodeDiskFull, "nothing was changed; delete keys or free disk space on these nodes, and writes go on by themselves", "%s", text)
	case errors.As(err, new(*logmesh.NoQuorumError)):
		return fail(CodeNoLeader,
			"nothing was changed; it goes on when the missing voters run and are reached: see `logmesh doctor`; "+
				"if a majority is lost for good, see docs/recovery.md and `logmesh recover --help`",
			"%s", text)
	case errors.Is(err, logmesh.ErrNoLeader):
		return fail(CodeNoLeader, "nothing was changed; see who is missing in `logmesh status`, or try again in a few seconds", "%s", text)
	case errors.Is(err, logmesh.ErrRemoved), errors.Is(err, logmesh.ErrClosed):
		return fail(CodeStopped, "ask another member", "%s", text)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fail(CodeTimeout, "see what the node is doing in `logmesh status`, or give it longer with --timeout", "the node did not answer in time")
	}
	return fail(CodeInternal, "the node's log says more", "%s", text)
}
