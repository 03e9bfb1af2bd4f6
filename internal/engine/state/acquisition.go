package state

import (
	"context"
	"time"
)

// Acquisition is what the caller of a procedure that takes a lock or job has to know, besides the answer.
type Acquisition struct {
	// Asked is when the last request was sent. The lock lease or job lease begins later.
	Asked time.Time
	// Late gets a function that waits for the outcome of a call. That function returns the answer, and whether the
	// call took effect. If the context ends while the leader may have the request, the Backend calls Late, and then
	// returns the error of the context.
	Late func(outcome func() (answer []byte, ok bool))
}

type acquisitionKey struct{}

// WithAcquisition returns a context for calls of a procedure that takes a lock or job.
func WithAcquisition(ctx context.Context, a *Acquisition) context.Context {
	return context.WithValue(ctx, acquisitionKey{}, a)
}

// AcquisitionOf returns the Acquisition that was passed to WithAcquisition, or nil.
func AcquisitionOf(ctx context.Context) *Acquisition {
	a, _ := ctx.Value(acquisitionKey{}).(*Acquisition)
	return a
}
