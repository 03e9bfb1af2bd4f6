package stage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Part is the role of a started process. Each request names one of its verbs.
type Part struct {
	Verbs map[string]Verb
	Close func() error
}

// Verb handles a request.
type Verb func(ctx context.Context, args json.RawMessage) (any, error)

// On turns a function over Go types into a Verb.
func On[A, R any](do func(context.Context, A) (R, error)) Verb {
	return func(ctx context.Context, raw json.RawMessage) (any, error) {
		var args A
		if err := json.Unmarshal(raw, &args); err != nil {
			return nil, err
		}
		return do(ctx, args)
	}
}

// None stands for the argument or the result of a verb that has none.
type None struct{}

type request struct {
	Verb string
	Args json.RawMessage
}

type response struct {
	Error  string `json:",omitempty"`
	Result any    `json:",omitempty"`
}

// Play handles the requests from in one after the other, and writes the answers to out,
// until in ends. Then it closes the part.
func (p Part) Play(ctx context.Context, in io.Reader, out io.Writer) (err error) {
	defer func() { err = errors.Join(err, p.Close()) }()
	requests, answers := json.NewDecoder(in), json.NewEncoder(out)
	for {
		var r request
		if err := requests.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
		do, ok := p.Verbs[r.Verb]
		if !ok {
			return fmt.Errorf("no verb %q", r.Verb)
		}
		var a response
		if a.Result, err = do(ctx, r.Args); err != nil {
			a = response{Error: err.Error()}
		}
		if err := answers.Encode(a); err != nil {
			return fmt.Errorf("answer %q: %w", r.Verb, err)
		}
	}
}
