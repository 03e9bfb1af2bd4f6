package logmesh

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/status"
)

// Comparison is the result of Group.Verify.
type (
	Comparison = status.Comparison
	Difference = status.Difference
)

// ErrAlone says that no other member is connected with which Verify could compare.
var ErrAlone = actors.ErrAlone

// Verify compares the states of all connected members at one index, and names the first row in which a
// member differs from most others. Writes go on meanwhile. Each member reads its whole state once. A group's
// leader does the same once a day, and raises an alert if there is a difference.
func (g *Group) Verify(ctx context.Context) (Comparison, error) {
	c, err := g.actors.Compare(ctx)
	if err != nil {
		return c, g.withCause(err)
	}
	for i := range c.Differences {
		d := &c.Differences[i]
		d.Table, d.Key = tables.Describe(d.Row)
		if d.Peer == g.node.id && !c.Tied { // most others are right
			g.actors.HandOver()
		}
	}
	g.compared.Store(&c)
	g.wakeMonitor()
	return c, nil
}

const (
	verifyEvery = 24 * time.Hour
	verifyTime  = 10 * time.Minute
)

// verifyDaily compares the members once a day while this node leads.
func (g *Group) verifyDaily() {
	for {
		select {
		case <-time.After(verifyEvery + rand.N(verifyEvery/12)): // not all groups at once
		case <-g.done:
			return
		}
		if g.Status().Role != "leader" {
			continue
		}
		ctx, stop := context.WithTimeout(context.Background(), verifyTime)
		if _, err := g.Verify(ctx); err != nil && !errors.Is(err, ErrAlone) {
			g.node.log.Warn("the members' states were not compared", "group", g.cfg.Name, "err", err)
		}
		stop()
	}
}
