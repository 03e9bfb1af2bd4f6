package bench

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/internal/ops/kv"
)

// A transaction of an import has importBytes, of which each row takes rowBytes besides its key and value.
const (
	importBytes = 1 << 20
	rowBytes    = 32
)

// importRows lets the leader write the rows, and returns the index of the last write when all members have applied it.
func (c *catchup) importRows() (codec.Index, error) {
	c.Say("importing %d rows", c.Entries)
	last, err := stage.Do[codec.Index](c.members[0], "import", logSpec{Entries: c.Entries, Size: c.Size, Keys: c.Keys, Seed: 1})
	if err == nil {
		_, err = stage.All[none](c.Stage, c.members, "reach", stage.Same(last))
	}
	return last, err
}

// importRows sets rows as the command "kv import" does, and returns the index of the last write.
func (m *member) importRows(ctx context.Context, spec logSpec) (codec.Index, error) {
	const keyForm, keyBytes = "key/%08d", 12
	rng, batch := rand.NewPCG(spec.Seed, 0), max(importBytes/(keyBytes+spec.Size+rowBytes), 1)
	for from := 0; from < spec.Entries; from += batch {
		pairs := make([]kv.Pair, min(batch, spec.Entries-from))
		for i := range pairs {
			pairs[i] = kv.Pair{Key: fmt.Sprintf(keyForm, (from+i)%spec.Keys), Value: stage.AppendRandom(nil, rng, spec.Size)}
		}
		if err := kv.PutAll(ctx, m.group, pairs); err != nil {
			return 0, err
		}
	}
	return kv.Index(ctx, m.group)
}

// reach waits until the member has applied an index.
func (m *member) reach(ctx context.Context, last codec.Index) (none, error) {
	_, err := m.group.Wait(ctx, func(s logmesh.Status) bool { return logmesh.Online(s) && s.Applied >= last })
	return none{}, err
}
