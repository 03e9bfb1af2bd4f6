package api

import (
	"context"
	"net/http"
)

// ClockConfirmation says that the wall clock of a node is right.
type ClockConfirmation struct {
	Passed *bool `json:"passed"` // the time of the clock's last jump has passed, and counts for lifetimes
}

// ClockResult is the answer to a ClockConfirmation.
type ClockResult struct {
	Changed bool `json:"changed"` // there was a jump to confirm
}

func (s *Server) confirmClock(r *http.Request, body []byte) (any, error) {
	const example = `send {"passed":true} after an outage, or {"passed":false} if the clock was corrected`
	var c ClockConfirmation
	if err := decode(body, example, &c); err != nil {
		return nil, err
	}
	if c.Passed == nil {
		return nil, fail(CodeBadRequest, example, "passed is missing")
	}
	changed, err := s.node.Access.ConfirmClock(r.Context(), *c.Passed)
	return ClockResult{changed}, err
}

// ConfirmClock tells the group that the node's wall clock is right.
func (c *Client) ConfirmClock(ctx context.Context, passed bool) (changed bool, err error) {
	result, err := call[ClockResult](ctx, c, post("/v1/clock/confirm", ClockConfirmation{&passed}))
	return result.Changed, err
}
