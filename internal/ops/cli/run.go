package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/errno"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/ops/logging"
	"github.com/logmesh/logmesh/internal/ops/metrics"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/internal/ops/shell"
	"github.com/logmesh/logmesh/internal/ops/web"
	"github.com/logmesh/logmesh/p2p"
)

const (
	defaultAPI = "127.0.0.1:6171"
	// A clean stop takes at most 5 s. The API first finishes its requests, and
	// then the node stops.
	drainTimeout = time.Second
	stopTimeout  = 4 * time.Second
)

// runFlags are the settings of `run`.
type runFlags struct {
	priority                             string
	node                                 logmesh.Config
	member                               logmesh.GroupConfig
	network, group, groupKey, role, http string
	logFormat                            string
	logLevels                            logging.Levels
	join, dht                            []string
	joinFile, credentialFile             string
	pprof                                bool
	httpToken, httpCert, httpKey         string // files
	httpPrefix                           string
	httpHosts, httpOrigins               []string
	chaos                                chaosFlags
	passes                               []string // of `relay`, which shares some of the others
	passFile                             string
}

func (a *app) runCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run a node: found a group, join one, or return to one",
		Long: `Run a node until it is interrupted. The first start founds a group (--found) or joins one
(--join). Later starts need only --data. The directory has the names and the key of the group, and the
settings of the last start: its addresses, the token file of the API and more. A start with any other
setting takes the defaults for the rest, and warns of what it drops.

The node prints its id, its addresses, and a command with which other nodes can join. While it is
ready, node.json in its directory has its addresses. Ctrl-C, SIGTERM and a closed terminal stop it
cleanly within 5 seconds, a second Ctrl-C at once. It also ends when the node leaves the group (exit
status 0) or is removed from it (exit status 3).`,
		Example: `  logmesh run --found
  logmesh run --data node2 --group-key group.key --join logmesh1:…
  logmesh run --data node2 --join-file secret.ticket
  logmesh run --data shop --role replica --join-file shops.ticket
  logmesh run --data node3 --group-key group.key --join /ip4/192.0.2.7/tcp/4001/p2p/12D3KooW…
  logmesh run --network prod --listen /ip4/0.0.0.0/tcp/4001 --group-key group.key --found --voters 5`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.completeJoin(); err != nil {
				return err
			}
			a.hideArgs()
			return a.run(cmd.Context(), a.flags)
		},
	}
	a.withSettings(cmd, forRun)
	a.flags.chaos.add(cmd.Flags())
	return cmd
}

func (a *app) run(ctx context.Context, f runFlags) error {
	p, err := a.plan(f)
	if err != nil {
		return err
	}
	var flush func()
	p.node.Logger, p.recent, flush = a.startLog(f)
	defer flush()
	if memoryLimitErr != nil {
		p.node.Logger.Debug("no memory limit is known; GOMEMLIMIT sets one", "err", memoryLimitErr)
	}
	if a.noGroup(p.node.Data) {
		return a.nothingToRun(p.node.Data)
	}
	dir, err := openDir(p.node.Data)
	if err != nil {
		return err
	}
	defer dir.close()
	if err := a.loadKeys(p); err != nil {
		return err
	}
	if p.keys.made && p.node.DHT != nil {
		p.node.DHT = &newKeyDHT{DHT: p.node.DHT}
	}
	err = a.serve(ctx, p)
	if err != nil && p.keys.made && !holdsGroup(p.node.Data, p.group.Name) {
		_ = os.Remove(p.keys.kept()) // no group has it, and it would keep this node out of another one
	}
	return err
}

// maxRepairs is how often a running node repairs damage before it gives up. After
// repeated damage the disk must be replaced.
const maxRepairs = 3

// serve runs the node of a plan until ctx ends or the group stops.
func (a *app) serve(ctx context.Context, p plan) (err error) {
	l, err := a.listenAPI(p)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }() // the server closes it first
	ctx, stopChaos, err := p.flags.chaos.serve(ctx)
	if err != nil {
		return err
	}
	defer stopChaos()
	node, err := p.open(ctx)
	if err != nil {
		return p.explain(err)
	}
	defer func() { err = errors.Join(err, a.stop(node)) }()
	p.requests = metrics.NewHTTP()
	registry, err := metrics.NewRegistry(node.Collector(), p.requests)
	if err != nil {
		return err
	}
	p.scrapes = metrics.Handler(registry)
	p.notify = newNotifier()
	defer p.notify.stopping()
	addr := apiAddress(l)
	ready := func(g *logmesh.Group) error { return a.announce(p, node, g, p.scheme()+addr) }
	var stopped error // the group has removed this node
	for repairs := 0; ; {
		err := a.runGroup(ctx, p, node, l, ready)
		if err == nil {
			return nil
		}
		var damaged *logmesh.DamagedError
		switch {
		case errors.Is(err, errGroupStopped) && errors.Is(err, logmesh.ErrRemoved) && !p.node.Replica: // the leader has refused a replica already
			stopped = err
		case stopped != nil && errors.Is(err, logmesh.ErrNoLeader): // supervisors do not start a removed node again
			a.say("this node was removed, and waits for a leader that says whether it may return")
		case stopped != nil && errors.Is(err, logmesh.ErrRemoved):
			return p.explain(stopped) // Join says that the node may not return
		case errors.Is(err, errGroupStopped) && errors.Is(err, logmesh.ErrLogEnded):
			a.say("the group was recovered or restored: this replica goes on with its new log")
		case errors.As(err, &damaged) && damaged.Repairable && repairs < maxRepairs:
			repairs++
			a.say("%v", damaged.Cause)
			a.say("  repairing it")
		default:
			return p.explain(err)
		}
		p.flags.http, p.httpAny = addr, false // keep the address after a repair
		_ = l.Close()                         // a server that is closed before it serves leaves it open
		next, err := a.listenAPI(p)
		if err != nil {
			return err
		}
		l = next
		ready = func(*logmesh.Group) error { return nil }
	}
}

// open opens the node, on the ports of the last start if they are free.
func (p plan) open(ctx context.Context) (*logmesh.Node, error) {
	if p.lastPorts != nil {
		same := p.node
		same.Listen = p.lastPorts
		if node, err := logmesh.Open(ctx, same); !errors.Is(err, p2p.ErrPortTaken) {
			return node, err
		}
	}
	return logmesh.Open(ctx, p.node)
}

var errGroupStopped = errors.New("the group stopped")

// runGroup runs the group and the API on l until ctx ends or one of them stops.
// It calls ready when both run.
func (a *app) runGroup(ctx context.Context, p plan, node *logmesh.Node, l net.Listener, ready func(*logmesh.Group) error) (err error) {
	if err := p.getKey(ctx, node); err != nil {
		return err
	}
	p.group.Key, p.group.MoreKeys = p.keys.keys[0], p.keys.keys[1:] // they change while the node runs
	p.tuned.apply(&p.group)
	opened := p.notify.opening(database.Steps)
	group, err := node.Join(ctx, p.group, kv.Machine)
	opened()
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted before the node was ready")
	}
	if err != nil {
		return err
	}
	if err := p.recorder.opened(); err != nil {
		return err
	}
	served := api.Of(group)
	p.tuned.serve(&served, group, p.node.Logger)
	served.Metrics, served.Observe, served.Web = p.scrapes, p.requests.Answered, web.New()
	served.Logger, served.Log = p.node.Logger, p.recent.Records
	served.Token, served.AskToken, served.Instance, served.Profiles = p.token, isPublic(l), p.instance, p.flags.pprof
	served.Hosts, served.Origins, served.Prefix, served.Certificate = p.flags.httpHosts, p.flags.httpOrigins, p.flags.httpPrefix, p.certificate
	server := api.NewServer(served, apiAddress(l))
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(l) }()
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
		defer cancel()
		err = errors.Join(err, server.Close(ctx))
	}()
	if err := ready(group); err != nil {
		return err
	}
	following, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { a.follow(following, group.Status, p.node.Logger, p.notify) })
	background.Go(func() { p.saveMembership(following, group) })
	background.Go(func() { p.keys.follow(following, group, p.node.Logger) })
	defer background.Wait()
	defer stop()
	select {
	case <-ctx.Done():
		stop()
		background.Wait()
		a.say("stopping; once more to stop at once")
		return nil
	case err := <-failed:
		return fmt.Errorf("the API stopped: %w", err)
	case <-group.Done():
		if group.Err() == nil {
			stop()
			background.Wait()
			a.say("this node has left the group; to join again, start it with --join")
			return errors.Join(p.recorder.set("join"), p.recorder.set("dht")) // else the next start would undo that
		}
		return fmt.Errorf("%w: %w", errGroupStopped, group.Err())
	}
}

// isPublic reports whether other machines can reach a listener. Their requests need a token.
func isPublic(l net.Listener) bool {
	tcp, ok := l.Addr().(*net.TCPAddr)
	return ok && !tcp.IP.IsLoopback()
}

// stop closes the node, and gives up after stopTimeout.
func (a *app) stop(node *logmesh.Node) error {
	closed := make(chan error, 1)
	go func() { closed <- node.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(stopTimeout):
		return fmt.Errorf("not stopped after %v; what was acknowledged is safe", stopTimeout)
	}
}

// apiAddress returns the address of a listener in the form of --node.
func apiAddress(l net.Listener) string {
	if l.Addr().Network() == "unix" {
		return transport.UnixPrefix + l.Addr().String()
	}
	return l.Addr().String()
}

func (a *app) listenAPI(p plan) (net.Listener, error) {
	if path, ok := strings.CutPrefix(p.flags.http, transport.UnixPrefix); ok {
		l, err := transport.ListenUnix(path)
		if err != nil {
			return nil, hinted(err, "name another address with --http")
		}
		return l, nil
	}
	l, err := net.Listen("tcp", p.flags.http)
	if err != nil && p.httpAny && errno.PortTaken(err) {
		if l, err = net.Listen("tcp", "127.0.0.1:0"); err == nil {
			a.say("port %s is taken; the API is at %s", p.flags.http, shownAPI(p.scheme()+l.Addr().String()))
		}
	}
	if err != nil && errno.PortTaken(err) {
		return nil, hinted(fmt.Errorf("the API's address %s is taken", p.flags.http), "name another with --http, or --http 127.0.0.1:0 for a free port")
	}
	if err != nil {
		return nil, hinted(fmt.Errorf("the API's address %s: %w", p.flags.http, err), "an address is host:port, as in %s", defaultAPI)
	}
	return l, nil
}

// shownAddrs is the number of addresses that a node prints at its start.
const shownAddrs = 4

// announce writes node.json and prints the banner.
func (a *app) announce(p plan, node *logmesh.Node, group *logmesh.Group, apiAddr string) error {
	t := logmesh.Ticket{Network: p.node.Network, Group: p.group.Name, Peers: node.Addrs()}
	file := api.NodeFile{
		ID: string(node.ID()), Network: t.Network, Group: t.Group, Addrs: node.Addrs(),
		API: apiAddr, Instance: p.instance, Owner: true, Token: p.tokenFile, PID: os.Getpid(), Ticket: t.String(),
	}
	if err := writeNodeFile(p.node.Data, file); err != nil {
		return err
	}
	key := cmp.Or(p.keys.file, filepath.Join(p.node.Data, keyFileName))
	var lines []string
	line := func(format string, args ...any) { lines = append(lines, secret.Redact(fmt.Sprintf(format, args...))) }
	line("logmesh %s", readBuildInfo().Version)
	line("  node       %s", node.ID())
	if name := group.Status().Name; name != "" {
		line("  name       %s", name)
	}
	line("  group      %s in network %s", codec.Printable(t.Group), codec.Printable(t.Network)) // they may come from a ticket
	for i, addr := range file.Addrs[:min(len(file.Addrs), shownAddrs)] {
		line("  %-9s  %s", []string{"addresses", ""}[min(i, 1)], addr)
	}
	if more := len(file.Addrs) - shownAddrs; more > 0 {
		line("  %-9s  and %d more: `logmesh status --json` lists all", "", more)
	}
	line("  API        %s", shownAPI(apiAddr))
	line("  data       %s", p.node.Data)
	if p.node.Replica {
		line("  role       replica")
	} else if group.Status().Restricted || p.invited {
		line("  the group is restricted: `logmesh ticket --right read` invites nodes, and `--right operate` voters")
	} else {
		line("  join with  %s", shell.Line(programName(), "run", "--data", nextDirName(p.node.Data), "--group-key", key, "--join"))
		lines[len(lines)-1] += " " + t.String() // it has no secret
		if joinsFromAfar(group.Status(), t.Peers, p.node.Peers) {
			line("  %-9s  other networks may not reach these addresses: `logmesh ticket` names all members and relays", "")
		}
	}
	a.tell(strings.Join(lines, "\n")) // in one write, so that no log record comes between them
	return nil
}

// shownAPI is an API's address for people.
func shownAPI(addr string) string {
	if strings.HasPrefix(addr, transport.UnixPrefix) || strings.HasPrefix(addr, httpsPrefix) {
		return addr
	}
	return "http://" + addr
}

// programName returns the name with which a shell can start this program again.
func programName() string {
	if filepath.Base(os.Args[0]) != os.Args[0] {
		return os.Args[0]
	}
	return "logmesh"
}

// nextDirName returns the name of a data directory for the next node: node2 after node1. There is
// nothing with this name beside dir.
func nextDirName(dir string) string {
	name := filepath.Base(dir)
	stem := strings.TrimRight(name, "0123456789")
	n, err := strconv.ParseUint(name[len(stem):], 10, 32)
	if stem == "" || err != nil {
		stem, n = "node", 1
	}
	for {
		n++
		if next := fmt.Sprint(stem, n); !exists(filepath.Join(filepath.Dir(dir), next)) {
			return next
		}
	}
}

// recentLog is how much of its log a node keeps in memory, in bytes, for `support`.
const recentLog = 512 << 10

// flushTimeout bounds how long the end of the process waits for output that nobody reads.
const flushTimeout = time.Second

// startLog makes the logger of a running node. Afterwards, output can no longer block the
// process, fail, or end it by SIGPIPE. flush writes the repeated records that the logger
// holds back.
func (a *app) startLog(f runFlags) (log *slog.Logger, recent *logging.Recent, flush func()) {
	onTerminal := terminal(a.err)
	out := logging.NewAsyncWriter(a.err, func(total int) {
		log.Warn("lines of output were dropped: nobody read them", "lines", total)
	})
	a.err, a.flush = out, out.Flush
	signal.Ignore(syscall.SIGPIPE)
	recent = logging.NewRecent(recentLog)
	log, flush = logging.New(out, logging.Options{
		JSON: f.logFormat == "json", Levels: f.logLevels, Terminal: onTerminal, Recent: recent, Redact: secret.Redact,
	})
	slog.SetDefault(log.With("subsystem", "libp2p")) // its QUIC library writes to package log
	return log, recent, flush
}
