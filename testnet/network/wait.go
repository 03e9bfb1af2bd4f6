package network

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

// Online reports whether a node follows the log and knows a leader.
func Online(st logmesh.Status) bool { return logmesh.Online(st) }

// Voters counts the voters of a node's group.
func Voters(st logmesh.Status) (n int) {
	for _, m := range st.Members {
		if m.Role == codec.RoleVoter {
			n++
		}
	}
	return n
}

// Whole reports whether a node is online, in a group with as many voters as it wants.
func Whole(st logmesh.Status) bool {
	able := 0
	for _, m := range st.Members {
		if m.Role != codec.RoleObserver {
			able++
		}
	}
	return logmesh.Voters(min(st.Target, able))(st)
}

// Join starts nodes, which join the group of a running node, and waits until they are in
// the whole group.
func Join(ctx context.Context, through *Node, nodes []*Node, flags ...string) error {
	var all errgroup.Group
	for _, n := range nodes {
		all.Go(func() error {
			if err := n.Start(ctx, append([]string{"--join", through.Ready().Ticket}, flags...)...); err != nil {
				return err
			}
			if _, err := n.Until(ctx, Whole); err != nil {
				return fmt.Errorf("%s is not online in a group with enough voters: %w\n%s", n.Name(), err, n.Tail(10))
			}
			return nil
		})
	}
	return all.Wait()
}

// Until polls the node until a status is as wanted, and returns it.
func (n *Node) Until(ctx context.Context, is func(logmesh.Status) bool) (logmesh.Status, error) {
	for {
		st, ok := n.Status()
		if ok && is(st) {
			return st, nil
		}
		if err := pause(ctx); err != nil {
			return st, context.Cause(ctx)
		}
	}
}

// Agree waits until all nodes are online and have applied the same index. It fails if
// their digests differ.
func Agree(ctx context.Context, nodes []*Node) (logmesh.Status, error) {
	for {
		all, texts := make([]logmesh.Status, len(nodes)), make([]string, len(nodes))
		same := true
		for i, n := range nodes {
			st, ok := n.Status()
			all[i], texts[i] = st, fmt.Sprintf("%s is %s and has applied %d of %d", n.Name(), st.Phase, st.Applied, st.Last)
			same = same && ok && Online(st) && st.Applied == st.Last && st.Applied == all[0].Applied
		}
		if same {
			for i, st := range all {
				if st.Digest != all[0].Digest {
					return st, fmt.Errorf("at index %d the digest of %s is %s, and of %s %s",
						st.Applied, nodes[i].Name(), st.Digest, nodes[0].Name(), all[0].Digest)
				}
			}
			return all[0], nil
		}
		if err := pause(ctx); err != nil {
			return logmesh.Status{}, fmt.Errorf("the nodes do not come to one index: %s", strings.Join(texts, ", "))
		}
	}
}

// pause waits for PollEvery, or the end of ctx.
func pause(ctx context.Context) error {
	select {
	case <-time.After(PollEvery):
	case <-ctx.Done():
	}
	return ctx.Err()
}
