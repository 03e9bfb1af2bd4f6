package links

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
	"github.com/logmesh/logmesh/testnet/network"
)

// roles returns the leader, a follower, and the term, as the founder knows them.
func (l *lab) roles(ctx context.Context) (leader, follower *network.Node, term codec.Term, err error) {
	st, err := l.until(ctx, l.nodes[0], "knows no leader", network.Online)
	if err != nil {
		return nil, nil, 0, err
	}
	for _, n := range l.nodes[:3] {
		if n.Ready().ID == string(st.Leader) {
			leader = n
		} else {
			follower = n
		}
	}
	return leader, follower, st.Term, nil
}

// elections returns by how much the term of any node has risen.
func (l *lab) elections(since codec.Term) figure {
	term := since
	for _, n := range l.nodes {
		st, _ := n.Status() // a node that does not answer has the term 0
		term = max(term, st.Term)
	}
	return figure{name: "elections", value: float64(term - since)}
}

// leaderEvents has for each node the events that name a leader, or say that there is none.
type leaderEvents [][]status.Event

// watchLeaders collects the events from the start of each node until stop is called.
func (l *lab) watchLeaders(ctx context.Context) (stop func() (leaderEvents, error)) {
	ctx, cancel := context.WithCancel(ctx)
	events, failures := make(leaderEvents, len(l.nodes)), make([]error, len(l.nodes))
	var all sync.WaitGroup
	for i, n := range l.nodes {
		all.Go(func() {
			for e, err := range n.API().Events(ctx) {
				switch {
				case err != nil && ctx.Err() == nil:
					failures[i] = fmt.Errorf("watch %s: %w", n.Name(), err)
				case e.Type == status.EventLeader:
					events[i] = append(events[i], e)
				}
			}
		})
	}
	return func() (leaderEvents, error) {
		cancel()
		all.Wait()
		return events, errors.Join(failures...)
	}
}

// losses counts how often a node that knew a leader was left without one.
func (all leaderEvents) losses(since time.Time) (n int) {
	for _, events := range all {
		for i, e := range events {
			if i > 0 && events[i-1].Peer != "" && e.Peer == "" && e.Time.After(since) {
				n++
			}
		}
	}
	return n
}

// replaced returns since when the founder has known only other leaders than itself. It returns false if the founder led last.
func (all leaderEvents) replaced(founder string) (at time.Time, ok bool) {
	for _, e := range all[0] {
		switch {
		case string(e.Peer) == founder:
			ok = false
		case e.Peer != "" && !ok:
			at, ok = e.Time, true
		}
	}
	return at, ok
}
