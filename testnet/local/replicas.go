package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/testnet/network"
)

// The kinds of nodes.
const (
	member = ""
	feeder = "feeder"
	leaf   = "leaf"
)

// kindFlags has the flags of "logmesh run" for each kind.
var kindFlags = map[string][]string{feeder: {"--role", "replica", "--feed", "500"}, leaf: {"--role", "replica"}}

func (l *local) kindFile(n int) string { return l.path(fmt.Sprintf("node%d.kind", n)) }

func (l *local) kind(n int) string {
	kind, _ := os.ReadFile(l.kindFile(n)) // a member has no such file
	return string(kind)
}

// ofKind lists the nodes of a kind.
func (l *local) ofKind(kind string) []int {
	return slices.DeleteFunc(l.numbers(), func(n int) bool { return l.kind(n) != kind })
}

// role returns the role of a node, or feeder.
func (l *local) role(n int, st logmesh.Status) string {
	if l.kind(n) == feeder {
		return feeder
	}
	return st.Role
}

// upReplicas adds feeders and leaves until the network has at least that many, and starts those that do not run.
func (l *local) upReplicas(ctx context.Context, feeders, leaves int, flags []string) error {
	want := map[string]int{feeder: feeders, leaf: leaves}
	for _, kind := range []string{feeder, leaf} {
		have, next := l.ofKind(kind), len(l.numbers())+1
		if next+want[kind]-len(have) > maxNodes+1 {
			return fmt.Errorf("a network has at most %d nodes", maxNodes)
		}
		for ; len(have) < want[kind]; next++ {
			if err := errors.Join(os.WriteFile(l.kindFile(next), []byte(kind), 0o600), os.WriteFile(l.node(next).Log, nil, 0o600)); err != nil {
				return err
			}
			have = append(have, next)
		}
		if len(have) == 0 {
			continue
		}
		if err := l.join(ctx, have, flags); err != nil {
			return err
		}
	}
	return nil
}

const (
	writeKey    = "testnet/write"
	writeWithin = 30 * time.Second
)

func (l *local) writeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "write",
		Short: "Write a key, and show when each node has it",
		Long: `Write the key ` + writeKey + ` through a member, while a client watches it on each node that runs.
Show the time from the start of the write until each client has the value, and the parent of each replica.

Exit status 0: the write has reached all nodes that run. 1: not so.`,
		Args: cobra.NoArgs,
		RunE: l.locked(func(cmd *cobra.Command, _ []string) error { return l.write(cmd.Context(), cmd.OutOrStdout()) }),
	}
}

// write writes a value, and prints when each node has it.
func (l *local) write(ctx context.Context, out io.Writer) error {
	running := l.running()
	numbers := slices.Sorted(maps.Keys(running))
	first := slices.IndexFunc(numbers, func(n int) bool { return l.kind(n) == member })
	if first < 0 {
		return errors.New("no node runs that is a member; testnet/up.sh starts them")
	}
	ctx, cancel := context.WithTimeout(ctx, writeWithin)
	defer cancel()
	value, arrived := rand.Text(), make([]time.Time, len(numbers))
	var watching, ended sync.WaitGroup
	for i, n := range numbers {
		watching.Add(1)
		ended.Go(func() { arrived[i] = await(ctx, running[n], value, sync.OnceFunc(watching.Done)) })
	}
	watching.Wait()
	began := time.Now()
	_, err := running[numbers[first]].API().Put(context.WithoutCancel(ctx), writeKey, []byte(value))
	if err != nil {
		return fmt.Errorf("write through node %d: %w", numbers[first], err)
	}
	acknowledged := time.Since(began)
	ended.Wait()

	numberOf := map[logmesh.PeerID]string{}
	for n, node := range running {
		numberOf[logmesh.PeerID(node.Ready().ID)] = fmt.Sprint(n)
	}
	var times []time.Duration
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "node\trole\tparent\thas it after") // Flush gives the error
	for i, n := range numbers {
		st, _ := running[n].Status() // without an answer the cells are empty
		parent, after := "", "never"
		if st.Replica != nil {
			parent = numberOf[st.Replica.Parent]
		}
		if !arrived[i].IsZero() {
			times = append(times, arrived[i].Sub(began))
			after = millis(arrived[i].Sub(began))
		}
		_, _ = fmt.Fprintf(t, "%d\t%s\t%s\t%s\n", n, l.role(n, st), parent, after)
	}
	_, _ = fmt.Fprintf(t, "node %d acknowledged the write after %s; it reached %d of %d nodes\n", numbers[first], millis(acknowledged), len(times), len(numbers))
	if slices.Sort(times); len(times) > 0 {
		_, _ = fmt.Fprintf(t, "half of them had it after %s, the last after %s\n", millis(times[(len(times)-1)/2]), millis(times[len(times)-1]))
	}
	if err := t.Flush(); err != nil || len(times) < len(numbers) {
		return errors.Join(err, errFailed)
	}
	return nil
}

// await watches writeKey on a node, and returns when it had a value, or zero. It calls ready when the watch has begun or failed.
func await(ctx context.Context, node *network.Node, value string, ready func()) time.Time {
	defer ready()
	defer time.AfterFunc(writeWithin/3, ready).Stop() // a node that hangs must not hold up the write
	c, err := client.New(client.Config{Addrs: []string{node.Ready().API}})
	if err != nil {
		return time.Time{}
	}
	defer c.Close()
	key := client.KV()
	key.From, key.To = new(writeKey), new(writeKey+"0")
	for change, err := range key.Watch(ctx, c) {
		switch {
		case err != nil:
			return time.Time{}
		case change.Kind == client.Ready:
			ready()
		case string(change.Value) == value:
			return time.Now()
		}
	}
	return time.Time{}
}

func millis(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1000) }
