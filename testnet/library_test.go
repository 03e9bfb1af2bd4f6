package testnet

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/kv"
	streams "github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/testnet/internet"
)

// libraryVariable makes the test program run a libraryJob, which is its value as JSON.
const libraryVariable = "TESTNET_LIBRARY"

// libraryJob describes a process with nodes of the library.
type libraryJob struct {
	Nodes      int // default: 1
	Listen     []string
	Peers      []string
	Relay      string
	NetworkKey []byte
	GroupKey   []byte // nil: the nodes join no group
	Found      bool   // the node founds the group; other nodes are observers
}

// libraryReport is the answer to each command. It describes the first node.
type libraryReport struct {
	ID    codec.PeerID
	Addr  string
	Peers []logmesh.PeerStatus
	Tags  []string // of all nodes that it has heard of

	Items, Calls, Sequences int64 // that it has received since "use"
	Errors                  []string
}

// library is the test's end of a process that runs a libraryJob.
type library struct {
	lab   *lab
	name  string
	in    *json.Encoder
	out   *json.Decoder
	first libraryReport
	kill  func()
}

// library starts a process in a host. It returns when the nodes are open, and before they have joined a group.
func (l *lab) library(h *internet.Host, job libraryJob) *library {
	l.t.Helper()
	text, err := json.Marshal(job)
	require.NoError(l.t, err)
	program, err := os.Executable()
	require.NoError(l.t, err)
	log, err := os.Create(filepath.Join(l.t.ArtifactDir(), h.Name+".log"))
	require.NoError(l.t, err)
	defer log.Close()
	cmd := h.Command(program)
	cmd.Env, cmd.Stderr = append(cmd.Env, libraryVariable+"="+string(text)), log
	in, err := cmd.StdinPipe()
	require.NoError(l.t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(l.t, err)
	require.NoError(l.t, cmd.Start())
	kill := func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}
	l.t.Cleanup(func() {
		kill()
		if said, _ := os.ReadFile(log.Name()); l.t.Failed() {
			l.t.Logf("the last that %s said:\n%s", h.Name, tail(string(said), 60))
		}
	})
	p := &library{lab: l, name: h.Name, kill: kill, in: json.NewEncoder(in), out: json.NewDecoder(out)}
	p.first = p.do("report")
	return p
}

// do has the process carry out a command: see libraryNodes.do. The test fails if the process has met an error.
func (p *library) do(command string) (r libraryReport) {
	p.lab.t.Helper()
	require.NoError(p.lab.t, p.in.Encode(command))
	require.NoError(p.lab.t, p.out.Decode(&r), "%s: %s", p.name, command)
	require.Empty(p.lab.t, r.Errors, "%s: %s", p.name, command)
	return r
}

// until waits for a report, and returns it.
func (p *library) until(what string, is func(libraryReport) bool) (r libraryReport) {
	p.lab.t.Helper()
	eventually(p.lab.t, func() bool {
		r = p.do("report")
		return is(r)
	}, "%s %s; last %+v", p.name, what, lazy(func() any { return r }))
	return r
}

// reaches waits until the first node has a bond with that of another process, over a path that is as wanted.
func (p *library) reaches(other *library, how string, is func(logmesh.PeerStatus) bool) libraryReport {
	p.lab.t.Helper()
	return p.until("reaches "+other.name+" "+how, func(r libraryReport) bool {
		return slices.ContainsFunc(r.Peers, func(s logmesh.PeerStatus) bool { return s.Peer == other.first.ID && s.Bonded && is(s) })
	})
}

// libraryNodes are the nodes in the process of a libraryJob.
type libraryNodes struct {
	job    libraryJob
	nodes  []*logmesh.Node
	groups []*logmesh.Group

	items, calls, sequences atomic.Int64

	mu     sync.Mutex
	errors []string
}

// runLibrary answers commands until its input ends.
func runLibrary(job string) {
	var l libraryNodes
	l.check(json.Unmarshal([]byte(job), &l.job))
	level := slog.LevelDebug
	if l.job.Nodes > 1 {
		level = slog.LevelWarn
	}
	for range max(1, l.job.Nodes) {
		n, err := logmesh.Open(context.Background(), logmesh.Config{
			Listen: l.job.Listen, Peers: l.job.Peers, Relay: l.job.Relay, NetworkKey: l.job.NetworkKey,
			Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})),
		})
		if err != nil {
			panic(err)
		}
		l.nodes = append(l.nodes, n)
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for command := ""; in.Decode(&command) == nil; {
		l.check(l.do(command))
		l.check(out.Encode(l.report()))
	}
}

func (l *libraryNodes) check(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil && len(l.errors) < 10 {
		l.errors = append(l.errors, err.Error())
	}
}

// do carries out a command:
//
//	report     nothing
//	join       each node joins the group, and writes to it
//	call       each node calls a function once
//	tag TEXT   the first node announces a tag
//	serve      it begins to send a stream, and to serve two functions
//	use        it begins to receive the stream, and to call the functions
func (l *libraryNodes) do(command string) error {
	switch verb, text, _ := strings.Cut(command, " "); verb {
	case "join":
		return l.join()
	case "call":
		return l.each(func(ctx context.Context, _ int, n *logmesh.Node) error {
			_, err := runs.Call(ctx, n, 0)
			return err
		})
	case "tag":
		return l.nodes[0].SetTags(text)
	case "serve":
		return l.serve(context.Background(), l.nodes[0])
	case "use":
		l.use(context.Background(), l.nodes[0])
	}
	return nil
}

// each calls f for all nodes at once.
func (l *libraryNodes) each(f func(context.Context, int, *logmesh.Node) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var all errgroup.Group
	for i, n := range l.nodes {
		all.Go(func() error { return f(ctx, i, n) })
	}
	return all.Wait()
}

func (l *libraryNodes) join() error {
	config := logmesh.GroupConfig{Key: l.job.GroupKey, Role: logmesh.RoleObserver}
	if l.job.Found {
		config = logmesh.GroupConfig{Key: l.job.GroupKey, Found: true, Voters: 1}
	}
	l.groups = make([]*logmesh.Group, len(l.nodes))
	return l.each(func(ctx context.Context, i int, n *logmesh.Node) (err error) {
		if l.groups[i], err = n.Join(ctx, config, kv.Machine); err == nil {
			_, err = kv.Put(ctx, l.groups[i], string(n.ID()), nil)
		}
		return err
	})
}

func (l *libraryNodes) report() libraryReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.nodes[0]
	r := libraryReport{
		ID: n.ID(), Addr: n.Addrs()[0], Errors: slices.Clone(l.errors),
		Items: l.items.Load(), Calls: l.calls.Load(), Sequences: l.sequences.Load(),
	}
	if len(l.groups) > 0 && l.groups[0] != nil {
		r.Peers = l.groups[0].Peers()
	}
	heard, _ := n.Lookup("")
	for _, p := range heard {
		r.Tags = append(r.Tags, p.Tags...)
	}
	return r
}

type numbered struct {
	N       int
	Padding []byte
}

var (
	numbers = streams.Stream[numbered]{Name: "numbers"}
	// runs returns how often it was called, so that a caller sees a call that ran twice.
	runs = streams.Function[int, int]{Name: "runs"}
	// countTo sends the numbers below its argument, one in each tick.
	countTo = streams.Function[int, int]{Name: "count"}
)

const libraryTick = 10 * time.Millisecond

func (l *libraryNodes) serve(ctx context.Context, n *logmesh.Node) error {
	producer, err := numbers.Produce(n)
	if err != nil {
		return err
	}
	go func() {
		for i := 0; ctx.Err() == nil; i++ {
			l.check(producer.Send(numbered{i, make([]byte, 5000)}))
			rest(ctx, libraryTick)
		}
	}()
	go func() {
		l.check(runs.Serve(ctx, n, func(ctx context.Context, _ int) (int, error) {
			rest(ctx, libraryTick)
			return int(l.calls.Add(1)), nil
		}))
	}()
	go func() {
		l.check(countTo.ServeSeq(ctx, n, func(ctx context.Context, end int, send func(int) error) error {
			for i := range end {
				if err := send(i); err != nil {
					return err
				}
				rest(ctx, libraryTick)
			}
			return nil
		}))
	}()
	return nil
}

// use keeps a call of each kind running at all times, and notes each error and each gap.
func (l *libraryNodes) use(ctx context.Context, n *logmesh.Node) {
	expect := func(what string, got, want int, err error) {
		if err != nil || got != want {
			l.check(fmt.Errorf("%s: got %d, want %d, error %v", what, got, want, err))
		}
	}
	go func() {
		last := -1
		for item := range numbers.Consume(ctx, n) {
			if l.items.Add(1) > 1 {
				expect("item", item.Value.N, last+1, nil)
			}
			expect("missed", int(item.Missed), 0, nil)
			last = item.Value.N
		}
	}()
	go func() {
		for ctx.Err() == nil {
			got, err := runs.Call(ctx, n, 0)
			expect("Call", got, int(l.calls.Add(1)), err)
		}
	}()
	for _, end := range []int{170, 230} { // so one of the two is far from its end
		go func() {
			for ctx.Err() == nil {
				next := 0
				for got, err := range countTo.CallSeq(ctx, n, end) {
					expect("CallSeq", got, next, err)
					next++
				}
				expect("results of CallSeq", next, end, nil)
				l.sequences.Add(1)
			}
		}()
	}
}
