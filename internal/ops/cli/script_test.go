package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	machines "github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/mesh/meshtest"
	"github.com/logmesh/logmesh/status"
)

// tests runs the tests. A process that is a command does not get there.
type tests struct{ *testing.M }

func (t tests) Run() int {
	longtest.Parallel(6)
	return t.M.Run()
}

func TestMain(m *testing.M) {
	testscript.Main(tests{m}, map[string]func(){"logmesh": func() { os.Exit(Main("")) }})
}

// TestCommands runs the transcripts in testdata with the real command. $CR is a carriage return.
// Beside testscript's own commands there are:
//
//	fakenode DIR [STATUS.json [SEEN.json]]
//	                            an API over a map in memory; DIR/node.json leads to it. SEEN.json has
//	                            {"syncs":[…],"peers":[…]}
//	nowseen FILE.json           the last fake node has other syncs and peers from now on
//	failing CODE                from now on the map's writes fail with this code of the API; ok ends it
//	fakeport                    takes a TCP port and sets $PORT
//	ready DIR                   waits until a node in DIR is ready
//	exits STATUS CMD…           runs a command that ends with this exit status
//	until DIR TEMPLATE REGEXP   waits until the status of the node in DIR matches
//	says FILE REGEXP            waits until a file has a line that matches
//	newfile FILE SIZE           makes a file of SIZE bytes
//	provokes ID STATUS CMD…     runs a command that fails with that error of docs/errors.md; @FILE is a file's content
//	scrape DIR [PATH]           prints the metrics of the node in DIR, or another answer
//	manager FILE                is a service manager: sets $NOTIFY_SOCKET, and writes what it is told into a file
//	deployed SCRAPE             checks that a scrape has what the rules and the dashboard of deploy/ read
//	certificate CERT KEY TIME   writes a certificate for 127.0.0.1 that is its own CA, and ends after a time such as 24h
//	nginx DIR                   starts nginx as docs/security.md says, before the node in DIR, and sets $PROXY
//	webserver                   starts a server that is no node, and sets $WEB
func TestCommands(t *testing.T) {
	t.Parallel()
	listed, err := filepath.Abs("../../../docs/errors.md")
	require.NoError(t, err)
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(env *testscript.Env) error {
			env.Setenv("XDG_DATA_HOME", filepath.Join(env.WorkDir, "xdg"))
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("ERRORS", listed)
			env.Setenv("MANUAL", filepath.Join(filepath.Dir(listed), "security.md"))
			env.Setenv("CR", "\r")
			return nil
		},
		Condition: func(string) (bool, error) { // [nginx]
			_, err := nginxProgram()
			return err == nil, nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"fakenode": fakeNode,
			"nowseen":  nowSeen,
			"failing":  failing,
			"fakeport": fakePort,
			"dhtnode":  dhtNode,
			"ready":    ready,
			"newfile":  newFile,
			"exits":    exits,
			"says":     says,
			"until":    until,
			"scrape":   scrape,

			"deployed":  deployed,
			"provokes":  provokes,
			"webserver": webServer,
			"manager":   manager,

			"certificate": certificate,
			"nginx":       nginx,
			"tokens":      signedTokens(t),
		},
	})
}

// stores has the fake node's map for each running script.
var stores = make(chan map[*testscript.TestScript]*apitest.Store, 1)

func init() { stores <- map[*testscript.TestScript]*apitest.Store{} }

func fakeNode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 || len(args) > 3 {
		ts.Fatalf("usage: fakenode DIR [STATUS.json [SEEN.json]]")
	}
	st := logmesh.Status{Network: "local", Group: "main", Machine: "kv", Phase: logmesh.PhaseOnline, Leader: "x"}
	if len(args) > 1 {
		st = logmesh.Status{}
		ts.Check(json.Unmarshal([]byte(ts.ReadFile(args[1])), &st))
	}
	store := &apitest.Store{}
	m := <-stores
	m[ts] = store
	stores <- m
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	rate := filepath.Join(ts.MkAbs(args[0]), "rate")
	members := &apitest.Members{}
	members.Set(logmesh.Membership{Index: 7, Target: 3, Leader: st.Leader, Members: st.Members})
	seen := &seenByNode{}
	seenBy.Store(ts, seen)
	if len(args) > 2 {
		ts.Check(seen.read(ts.ReadFile(args[2])))
	}
	network := fakeNetwork(ts)
	s := api.NewServer(api.Node{
		Network: network, Services: func() []status.MeshService {
			services := network.Shared().Services()
			slices.SortFunc(services, func(a, b status.MeshService) int { return strings.Compare(a.Name, b.Name) })
			return services
		},
		Fleet: fakeFleet(st),
		Store: store, Tables: bank(ts), Members: members, Status: func() logmesh.Status { return st }, Syncs: seen.syncs, Peers: seen.peers, Boot: "fake", Prefix: "/logmesh",
		SetServeRate: func(r int64) {
			data, _ := json.Marshal(r)
			_ = os.WriteFile(rate, append(data, '\n'), 0o600)
		},
	}, l.Addr().String())
	go func() { _ = s.Serve(l) }()
	ts.Defer(func() { _ = s.Close(context.Background()) })
	ts.Check(os.MkdirAll(ts.MkAbs(args[0]), 0o755))
	ts.Check(writeNodeFile(ts.MkAbs(args[0]), api.NodeFile{API: l.Addr().String(), PID: os.Getpid()}))
	ts.Setenv("API", l.Addr().String())
}

// fakeFleet returns as many replicas as a status counts. Their names end with their numbers. The last one is absent.
func fakeFleet(st logmesh.Status) *apitest.Fleet {
	r := logmesh.Replicas{Committed: 20_000, Versions: map[string]int{}, List: []logmesh.ReplicaStatus{}}
	if st.Feed == nil {
		return &apitest.Fleet{Now: r}
	}
	r.Connected, r.Stale, r.Lag, r.Absent = st.Feed.Replicas, st.Feed.Stale, st.Feed.Lag, 1
	for i := range r.Connected + 1 {
		s := logmesh.ReplicaStatus{Peer: codec.PeerID(fmt.Sprintf("12D3KooW%044d", i)), Right: logmesh.RightRead, Invitation: "shops"}
		if i < r.Connected {
			s.Parent, s.Applied, s.Lag, s.Stale, s.Version = st.Peer, codec.Index(10_000+i), r.Lag/time.Duration(i+1), i < r.Stale, fmt.Sprint("logmesh/v1.", i%5)
			r.Versions[s.Version]++
		}
		r.List = append(r.List, s)
	}
	return &apitest.Fleet{Now: r}
}

// bank returns a group with a table of an application.
func bank(ts *testscript.TestScript) machines.Host {
	m := machines.New("bank")
	accounts := collections.NewMap[string, struct{ Balance int }](m, "accounts")
	g := machinetest.New(m)
	ts.Check(g.Update(context.Background(), func(tx *machines.Tx) error {
		for i, name := range []string{"ada", "bob", "\x1b[31mred"} {
			accounts.Set(tx, name, struct{ Balance int }{i})
		}
		return nil
	}))
	return g
}

// seenByNode has the syncs and peers that the fake node of a script reports.
type seenByNode struct {
	mu  sync.Mutex
	now seenNow
}

type seenNow struct {
	Syncs []logmesh.SyncStatus `json:"syncs"`
	Peers []logmesh.PeerStatus `json:"peers"`
}

// seenBy has the seenByNode of the last fake node of each script.
var seenBy sync.Map

func (s *seenByNode) read(text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = seenNow{} // reset the fields that the text does not have
	return json.Unmarshal([]byte(text), &s.now)
}

func (s *seenByNode) syncs(int) []logmesh.SyncStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.now.Syncs)
}

func (s *seenByNode) peers() []logmesh.PeerStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.now.Peers)
}

func nowSeen(ts *testscript.TestScript, neg bool, args []string) {
	seen, ok := seenBy.Load(ts)
	if neg || len(args) != 1 || !ok {
		ts.Fatalf("usage: nowseen FILE.json, after fakenode")
	}
	ts.Check(seen.(*seenByNode).read(ts.ReadFile(args[0])))
}

func failing(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: failing CODE")
	}
	m := <-stores
	defer func() { stores <- m }()
	m[ts].Before(func(_ context.Context, method, _ string) error {
		if args[0] == "ok" || method == "get" || method == "scan" {
			return nil
		}
		switch code := api.Code(args[0]); code {
		case api.CodeNoLeader:
			return logmesh.ErrNoLeader
		case api.CodeDiskFull:
			return &logmesh.DiskFullError{Reason: "disk full on 3 of 3 voters"}
		case api.CodeUnknown:
			return &logmesh.UnknownOutcomeError{Cause: errors.New("failing on purpose")}
		default:
			return &api.Error{Code: code, Message: "failing on purpose"}
		}
	})
}

func fakePort(ts *testscript.TestScript, _ bool, _ []string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Defer(func() { _ = l.Close() })
	_, port, err := net.SplitHostPort(l.Addr().String())
	ts.Check(err)
	ts.Setenv("PORT", port)
}

func scrape(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 || len(args) > 2 {
		ts.Fatalf("usage: scrape DIR [PATH]")
	}
	args = append(args, "/metrics")
	file, err := api.ReadNodeFile(ts.MkAbs(args[0]))
	ts.Check(err)
	r, err := http.Get("http://" + file.API + args[1])
	ts.Check(err)
	defer r.Body.Close()
	_, err = io.Copy(ts.Stdout(), r.Body)
	ts.Check(err)
}

func ready(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: ready DIR")
	}
	poll(ts, func() (bool, string) {
		_, err := api.ReadNodeFile(ts.MkAbs(args[0]))
		return err == nil, fmt.Sprint(err)
	})
}

func until(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: until DIR TEMPLATE REGEXP")
	}
	want, err := regexp.Compile("^(?:" + args[2] + ")$")
	ts.Check(err)
	show, err := templatePrinter(args[1])
	ts.Check(err)
	poll(ts, func() (bool, string) {
		var out strings.Builder
		a := &app{out: &out, data: ts.MkAbs(args[0]), timeout: 5 * time.Second}
		if err := a.status(context.Background(), show); err != nil {
			return false, err.Error()
		}
		got := strings.TrimSpace(out.String())
		return want.MatchString(got), got
	})
}

func says(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: says FILE REGEXP")
	}
	want, err := regexp.Compile("(?m)" + args[1])
	ts.Check(err)
	poll(ts, func() (bool, string) {
		text, err := os.ReadFile(ts.MkAbs(args[0]))
		return err == nil && want.Match(text), string(text)
	})
}

// poll calls ask until it reports true. A failure shows the last text of ask.
func poll(ts *testscript.TestScript, ask func() (bool, string)) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(longtest.Patience)
	for {
		yes, saw := ask()
		if yes {
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			ts.Fatalf("waited in vain; the last was: %s", saw)
		}
	}
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits STATUS CMD…")
	}
	err := ts.Exec(args[1], args[2:]...)
	got := 0
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		got = exit.ExitCode()
	}
	if fmt.Sprint(got) != args[0] {
		ts.Fatalf("exit status %d, want %s", got, args[0])
	}
}

func newFile(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: newfile FILE SIZE")
	}
	var size byteRate
	ts.Check(size.Set(args[1]))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.Repeat("x", int(size))), 0o600))
}

// fakeNetwork returns a node that produces two prices for the first consumer, and serves quotes.
func fakeNetwork(ts *testscript.TestScript) mesh.Host {
	node := new(meshtest.Network).Node(mesh.Peer{ID: "12D3KooWA", Tags: []string{"eu"}})
	ctx, cancel := context.WithCancel(context.Background())
	ts.Defer(cancel)
	p, err := mesh.Stream[any]{Name: "prices"}.Produce(node)
	ts.Check(err)
	go func() {
		if _, err := p.Consumers(ctx, 1); err != nil {
			return
		}
		_ = p.Send(map[string]any{"Name": "tea", "Cents": 250})
		_ = p.Send("\x1b[31mred")
	}()
	go func() {
		_ = mesh.Function[string, int]{Name: "quote"}.Serve(ctx, node, func(_ context.Context, name string) (int, error) {
			if name != "tea" {
				return 0, fmt.Errorf("no price for %s", name)
			}
			return 250, nil
		})
	}()
	return node
}
