package apitest

import (
	"context"
	"slices"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

// Fleet is an api.Fleet without a group. It never changes.
type Fleet struct {
	Now  logmesh.Replicas
	Fail error // if set, each call fails with it
}

// Replicas returns a copy of Now.
func (f *Fleet) Replicas(context.Context) (logmesh.Replicas, error) {
	now := f.Now
	now.List = slices.Clone(now.List)
	return now, f.Fail
}

// RemoveReplica does nothing.
func (f *Fleet) RemoveReplica(context.Context, codec.PeerID) error { return f.Fail }

// FormerReplicas returns the list of Now.
func (f *Fleet) FormerReplicas(context.Context) ([]logmesh.ReplicaStatus, error) {
	return slices.Clone(f.Now.List), f.Fail
}

// Readmit counts the replicas that it would admit.
func (f *Fleet) Readmit(_ context.Context, except ...codec.PeerID) (int, error) {
	return len(f.Now.List) - len(except), f.Fail
}
