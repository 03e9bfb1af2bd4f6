package cli

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/metrics"
	"github.com/logmesh/logmesh/internal/ops/secret"
	"github.com/logmesh/logmesh/internal/ops/shell"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// relayHelp has the help of the flags that mean something else for a relay than for a node.
var relayHelp = map[string]string{
	"data":   "`directory` with the identity and the passes of the relay (default: logmesh-relay in the XDG data directory)",
	"listen": "`multiaddr` to listen on; can be repeated (default: port 4001 of all interfaces, with TCP and QUIC)",
	"http":   "`address` at which everybody can read /metrics, /livez and /readyz, host:port or unix:PATH (default: none)",
}

func (a *app) relayCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "relay",
		Short: "Run a relay, through which nodes behind NAT form a group",
		Long: `Run a relay until it is interrupted. It needs a server that all nodes can dial, and holds neither their
data nor their group key. It connects only nodes of the groups whose passes it has: ` + "`logmesh relay pass`" + `
prints one. The relay prints the address that the nodes give to --join.

Later starts need only --data. The relay reads its file of passes again when that changes. See
docs/relay.md.`,
		Example: `  LOGMESH_PASS=lmpass_… logmesh relay
  logmesh relay --pass-file passes --announce /dns4/relay.example.org`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.runRelay(cmd.Context()) },
	}
	a.withSettings(cmd, forRelay)
	for name, help := range relayHelp {
		f := cmd.Flags().Lookup(name)
		f.Usage = help
		if name == "http" {
			f.DefValue = ""
		}
	}
	cmd.AddCommand(a.relayPass())
	return cmd
}

// relayData returns the directory of a relay.
func (a *app) relayData() (dir string, err error) {
	if dir = a.data; dir == "" {
		if dir, err = defaultData(); err != nil {
			return "", err
		}
		dir += "-relay"
	}
	return filepath.Abs(dir)
}

func (a *app) runRelay(ctx context.Context) error {
	path, err := a.relayData()
	if err != nil {
		return err
	}
	if groupdir.HasGroups(path) {
		return hinted(usagef("%s is the directory of a node", path), "give the relay a directory of its own with --data DIR")
	}
	a.reportRestart()
	log, _, flush := a.startLog(a.flags)
	defer flush()
	dir, err := openDir(path)
	if err != nil {
		return err
	}
	defer dir.close()
	file, err := a.openPasses(path)
	if err != nil {
		return err
	}
	seed, err := relayIdentity(filepath.Join(path, "identity.key"))
	if err != nil {
		return fmt.Errorf("the relay's identity: %w", err)
	}
	library := prometheus.NewRegistry()
	cfg := p2p.Config{Key: seed, Listen: a.flags.node.Listen, Announce: a.flags.node.Announce, Logger: log, Metrics: library}
	if len(cfg.Listen) == 0 {
		cfg.Listen = relayPorts()
	}
	relay, err := p2p.NewRelay(ctx, cfg, file.passes)
	if err != nil {
		return hinted(err, "name another address with --listen, as in /ip4/0.0.0.0/tcp/4002")
	}
	defer func() { _ = relay.Close() }() // a relay has nothing to lose
	web, stop, err := a.serveRelayMetrics(relay, library, log)
	if err != nil {
		return err
	}
	defer stop()
	if err := a.newStartRecorder(path, "").update(func(*startFile) {}); err != nil {
		return err
	}
	a.announceRelay(relay, file, web)
	file.follow(ctx, relay, log)
	a.say("stopping; once more to stop at once")
	return nil
}

// relayIdentity reads the seed in a file, or makes the file.
func relayIdentity(path string) ([]byte, error) {
	if err := secret.Tighten(path); err != nil {
		return nil, err
	}
	line, err := secret.ReadFile(path, maxKeyFile)
	if errors.Is(err, fs.ErrNotExist) {
		seed := logmesh.NewKey()
		return seed, secret.WriteNewFile(path, []byte(hex.EncodeToString(seed)+"\n"))
	}
	if err != nil {
		return nil, err
	}
	seed, why := parseKey(line)
	if why != "" {
		return nil, hinted(fmt.Errorf("%s is damaged", path), "put a copy back; or delete it, and give the relay's new address to all nodes")
	}
	return seed, nil
}

// relayPorts returns the addresses on which a relay listens by default. Over QUIC, nodes learn the outer addresses that
// they need for a direct connection.
func relayPorts() []string {
	addrs := []string{"/ip4/0.0.0.0/tcp/4001", "/ip4/0.0.0.0/udp/4001/quic-v1"}
	if l, err := net.ListenPacket("udp6", "[::1]:0"); err == nil && l.Close() == nil {
		addrs = append(addrs, "/ip6/::/tcp/4001", "/ip6/::/udp/4001/quic-v1")
	}
	return addrs
}

// serveRelayMetrics serves the metrics if --http is given, and returns their address.
func (a *app) serveRelayMetrics(relay *p2p.Relay, library prometheus.Collector, log *slog.Logger) (addr string, stop func(), err error) {
	if !a.table().Lookup("http").Given() {
		return "", func() {}, nil
	}
	registry, err := metrics.NewRegistry(metrics.NewNode(metrics.Source{
		Peer: string(relay.ID()), Net: relay.Counts, Library: library,
		Groups: func() []metrics.Group { return nil }, Mesh: func() []status.MeshService { return nil },
	}))
	if err != nil {
		return "", nil, err
	}
	l, err := a.listenAPI(plan{flags: a.flags})
	if err != nil {
		return "", nil, err
	}
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", metrics.Handler(registry))
	for _, path := range []string{"/livez", "/readyz"} { // a relay is ready as soon as it listens
		routes.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") })
	}
	server := &http.Server{
		Handler: routes, ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute,
		ErrorLog: slog.NewLogLogger(log.With("subsystem", "api").Handler(), slog.LevelDebug),
	}
	go func() { _ = server.Serve(l) }() // it ends with Close
	return shownAPI(apiAddress(l)), func() { _ = server.Close() }, nil
}

// announceRelay prints the banner of a relay.
func (a *app) announceRelay(relay *p2p.Relay, file *passFile, web string) {
	own := relay.OwnAddrs()
	slices.SortStableFunc(own, func(x, y status.OwnAddress) int { // most networks let TCP over IPv4 pass
		late := func(a status.OwnAddress) string {
			return fmt.Sprint(a.Source != p2p.AddrAnnounced, !p2p.IsPublic(a.Addr), strings.HasPrefix(a.Addr, "/ip6/"), strings.Contains(a.Addr, "/udp/"))
		}
		return cmp.Compare(late(x), late(y))
	})
	addrs := p2p.PeerAddrs(own, relay.ID())
	var lines []string
	line := func(name, format string, args ...any) {
		lines = append(lines, fmt.Sprintf("  %-9s  ", name)+fmt.Sprintf(format, args...))
	}
	line("relay", "%s", relay.ID())
	for i, addr := range addrs[:min(len(addrs), shownAddrs)] {
		line([]string{"addresses", ""}[min(i, 1)], "%s", addr)
	}
	if web != "" {
		line("metrics", "%s", web)
	}
	line("passes", "%d, in %s", len(file.passes), file.path)
	if len(addrs) > 0 {
		line("join with", "%s", shell.Line("logmesh", "run", "--group-key", keyFileName, "--join", addrs[0]))
		line("", "and --found on the first node")
	}
	if len(own) == 0 || own[0].Source != p2p.AddrAnnounced && !p2p.IsPublic(own[0].Addr) {
		lines = append(lines, "warning: the relay knows no public address; if nodes dial another one than these, name it with --announce")
	}
	if len(file.passes) == 0 {
		lines = append(lines, "warning: the relay refuses all nodes until that file has the line that `logmesh relay pass` prints on one of them")
	}
	a.tell(secret.Redact("logmesh " + readBuildInfo().Version + "\n" + strings.Join(lines, "\n")))
}
