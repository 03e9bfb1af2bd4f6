package client

// Code is the stable name of a failure.
type Code string

// Error is a failure that a node reports: what went wrong, and what to do next.
type Error struct {
	Code    Code   `json:"code"`
	Message string `json:"error"`
	Hint    string `json:"hint,omitempty"`
}

func (e *Error) Error() string { return e.Message }

// Is compares only the codes, for errors.Is.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}

// These errors are for errors.Is. A write that fails has changed nothing, unless its error is ErrUnknownOutcome.
var (
	ErrCondition      error = &Error{Code: "precondition_failed", Message: "a condition does not hold"}
	ErrRejected       error = &Error{Code: "rejected", Message: "the procedure returned an error"}
	ErrUnauthorized   error = &Error{Code: "unauthorized", Message: "the token is missing, wrong or revoked"}
	ErrDenied         error = &Error{Code: "denied", Message: "the token or the node lacks the right"}
	ErrUnavailable    error = &Error{Code: "unreachable", Message: "no node could answer in time"}
	ErrUnknownOutcome error = &Error{Code: "outcome_unknown", Message: "the write may have been applied, or may still be"}
)
