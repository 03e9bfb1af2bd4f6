package arch

import (
	"slices"
	"strings"
)

// layer has the packages of this module that the packages of a directory may
// import. "x/..." stands for x and all packages below it.
type layer struct {
	dir string
	may []string
}

// layers is the import direction, from the bottom up; the first that fits a
// directory holds. Siblings (ledger, consensus, catchup, state; actors, p2p)
// do not know each other.
var layers = []layer{
	{"codec", nil},
	{"status", []string{"codec"}},
	{"internal/ops/shell", nil},
	{"internal/engine/text", nil},
	{"internal/engine/errno", nil},
	{"internal/engine/version", nil},
	{"deploy/release", []string{"internal/engine/version"}},
	{"internal/ops/secret", []string{"internal/engine/database", "internal/ops/shell", "internal/engine/text"}},
	{"internal/engine/database", []string{"internal/engine/errno"}},
	{"internal/engine/datadir", []string{"internal/engine/database", "internal/engine/errno"}},
	{"internal/engine/value", []string{"codec"}},
	{"internal/engine/lanes", nil},
	{"internal/engine/state", []string{"codec", "internal/engine/lanes", "internal/engine/value"}},
	{"internal/engine/diff", []string{"codec", "internal/engine/state"}},
	{"internal/engine/access", []string{"codec", "status", "internal/engine/state", "internal/engine/text", "internal/engine/value"}},
	{"internal/engine/state/disk", []string{"codec", "internal/engine/database", "internal/engine/memory", "internal/engine/state"}},
	{"internal/engine/state/disk/disktest", []string{"internal/engine/database"}},
	{"machine", []string{"codec", "internal/engine/state", "internal/engine/value"}},
	{"machine/...", []string{"codec", "internal/engine/state", "machine"}},
	{"internal/testing/golden", nil},
	{"internal/testing/dhttest", nil},
	{"internal/engine/memory", nil},
	{"internal/engine/pipe", nil},
	{"mesh", []string{"codec", "status", "internal/engine/value"}},
	{"mesh/meshtest", []string{"codec", "internal/engine/pipe", "mesh"}},
	{"collections", []string{"codec", "internal/engine/state", "internal/engine/value", "machine"}},
	{"internal/ops/kv", []string{"codec", "collections", "machine", "internal/engine/state", "internal/engine/value"}},
	{"internal/ops/tables", []string{"codec", "internal/engine/state", "internal/engine/value", "machine"}},
	{"internal/engine/openfiles", nil},
	{"internal/engine/socket", nil},
	{"internal/engine/ledger", []string{"codec", "internal/engine/database", "internal/engine/memory", "internal/engine/openfiles"}},
	{"internal/engine/ledger/ledgertest", []string{"internal/engine/database"}},
	{"internal/engine/consensus", []string{"codec"}},
	{"internal/engine/catchup", []string{"codec", "status"}},
	{"internal/engine/groupdir", []string{
		"codec", "internal/engine/access", "internal/engine/database", "internal/engine/datadir",
		"internal/engine/consensus", "internal/engine/ledger", "internal/engine/openfiles", "internal/engine/state/...",
	}},
	{"internal/engine/membership", []string{"codec", "internal/engine/access", "internal/engine/consensus", "internal/engine/state"}},
	{"internal/engine/replica", []string{"codec", "status"}},
	{"internal/engine/placement", []string{"codec"}},
	{"internal/engine/clientsession", []string{"codec", "internal/engine/memory", "internal/engine/state"}},
	{"actors/internal/stream", []string{"codec"}},
	{"actors/internal/actor", actorMay()},
	{"actors/internal/actortest", actorMay()},
	{"actors/fetch", actorMay()},
	{"actors/provider", actorMay()},
	{"actors/replay", actorMay("actors/provider")},
	{"actors/storer", actorMay("actors/replay")},
	{"actors/coordinator", actorMay("actors/fetch", "actors/replay", "actors/storer")},
	{"actors/raft/saver", actorMay()},
	{"actors/raft", actorMay("actors/coordinator", "actors/provider", "actors/raft/saver", "actors/replay", "internal/engine/membership", "internal/engine/placement")},
	{"actors/feed", actorMay("actors/provider", "actors/raft", "actors/replay", "internal/engine/replica")},
	{"actors/follower", actorMay("actors/coordinator", "actors/feed", "actors/provider", "actors/raft", "actors/replay", "internal/engine/replica")},
	{"actors", actorMay("actors/...", "internal/engine/membership", "internal/engine/replica")},
	{"p2p", []string{
		"internal/engine/version", "codec", "status", "mesh", "internal/engine/errno", "internal/engine/openfiles", "internal/engine/pipe",
		"internal/engine/socket", "internal/engine/text",
	}},
	{"p2p/p2ptest", []string{"codec", "p2p"}},
	{"p2p/p2ptest/plain", []string{"codec", "p2p/p2ptest"}},
	{"dht", []string{"p2p"}},
	{"internal/ops/metrics", []string{"internal/engine/version", "codec", "status", "internal/engine/catchup", "internal/engine/ledger", "actors/...", "p2p"}},
	{"internal/ops/admission", []string{"codec", "status", "machine", "p2p", "internal/engine/access", "internal/engine/state", "internal/engine/text", "internal/ops/secret"}},
	{"internal/ops/admission/issuertest", nil},
	{"internal/ops/addrs", []string{"codec", "status"}},
	{"internal/ops/names", []string{"codec", "status", "internal/engine/datadir", "internal/engine/text"}},
	{"internal/ops/alerts", []string{"codec", "status", "p2p", "internal/ops/addrs", "internal/ops/names"}},
	{"internal/ops/backups", []string{"codec", "status", "internal/engine/database", "internal/engine/groupdir"}},
	{"internal/testing/seam", []string{"internal/engine/ledger", "internal/engine/state", "p2p"}},
	{".", []string{
		"codec", "status", "machine", "mesh", "internal/engine/access", "internal/engine/state", "internal/engine/groupdir",
		"internal/engine/ledger", "internal/engine/consensus", "actors/...", "p2p",
		"internal/ops/alerts", "internal/ops/backups", "internal/ops/tables", "internal/testing/seam",
		"internal/ops/metrics", "internal/ops/secret", "internal/engine/text", "internal/engine/database",
		"internal/engine/datadir", "internal/engine/version", "internal/ops/admission", "internal/ops/names",
	}},
	{"internal/ops/api/transport", nil},
	{"client", []string{"internal/engine/value", "internal/ops/api/transport"}}, // nothing of a node
	{"internal/ops/api/...", []string{
		"client", "codec", "status", "internal/engine/access", "internal/engine/groupdir", "internal/engine/state", "internal/engine/value",
		"machine/...", "mesh", "internal/ops/kv", "internal/ops/tables", ".", "internal/engine/memory",
		"internal/engine/openfiles", "internal/ops/secret", "internal/engine/text", "internal/ops/api/...", "internal/ops/names",
	}},
	{"internal/ops/web/webtest", nil},
	{"internal/ops/web", []string{"docs", "codec", ".", "internal/ops/api"}}, // its tests make pictures; the page is files alone
	{"internal/ops/support", nil},
	{"internal/ops/doctor", []string{
		"codec", "status", "internal/engine/datadir", "internal/engine/groupdir", "internal/engine/openfiles", "internal/engine/socket",
		"internal/engine/ledger", "internal/ops/addrs", "internal/ops/alerts", "internal/ops/shell", "p2p", ".", "internal/ops/names",
	}},
	{"internal/testing/sim", []string{
		"codec", "internal/engine/access", "internal/engine/state", "internal/engine/consensus", "internal/engine/catchup",
		"internal/engine/groupdir", "internal/engine/ledger", "internal/engine/replica", "internal/testing/sim/disk", "actors/...",
	}},
	{"internal/testing/sim/disk", []string{"codec", "internal/engine/ledger"}},
	{"internal/ops/bench/stage", nil},
	{"internal/ops/bench", []string{
		"internal/ops/bench/stage", "codec", "internal/ops/kv", "internal/engine/openfiles", "internal/engine/state/...",
		"internal/engine/consensus", "internal/engine/groupdir", "internal/engine/ledger", "p2p", ".",
	}},
	{"internal/ops/config", []string{"internal/engine/text"}},
	{"internal/ops/logging", nil},
	{"internal/testing/arch", nil},
	{"internal/testing/longtest", nil},
	{"internal/testing/built", []string{"internal/ops/cli"}},
	{"docs", []string{"internal/testing/built"}}, // its tests know the documents, the built program and libp2p only
	{"internal/testing/integration", []string{"..."}},
	{"internal/testing/programs", []string{"..."}},
	{"logmeshtest", []string{"codec", "machine", "internal/testing/seam", "p2p", "p2p/p2ptest", "."}},
	{"admin", []string{"internal/ops/api", "internal/ops/metrics", "internal/ops/web", "."}},
	{"examples/python", []string{"admin", "client"}},
	{"examples/shop", []string{"admin", "machine", "collections", "."}},
	{"examples/...", []string{"machine", "mesh", "collections", "."}},
	{"internal/testing/promises/member", []string{"client", "codec", "machine", "mesh", "collections", "."}}, // a program of a user
	{"internal/testing/promises", []string{"..."}},
	{"internal/testing/virtual", []string{"..."}},
	{"internal/ops/cli/...", []string{"..."}},
	{"cmd/...", []string{"internal/ops/cli"}},
	{"testnet/...", []string{"..."}},
	{"bench/...", []string{"..."}},
}

// actorMay returns what the package of an actor may import: the packages of the actors whose messages it sends or
// receives, and what all actors may.
func actorMay(more ...string) []string {
	return append(more, "codec", "status", "actors/internal/...", "internal/engine/catchup", "internal/engine/clientsession", "internal/engine/diff",
		"internal/engine/consensus", "internal/engine/groupdir", "internal/engine/ledger", "internal/engine/memory", "internal/engine/state")
}

// testsMay has more packages that test files may import: machines for tests, and
// packages that run nodes, damage a ledger, attack a node or measure a disk. They may also
// import their own package and those below it.
var testsMay = []string{
	"codec", "status", "machine/...", "mesh/...", "collections", "internal/engine/state", "internal/engine/value",
	"internal/engine/pipe", "internal/engine/ledger/ledgertest", "p2p/p2ptest", "internal/ops/bench",
	"internal/testing/golden", "internal/testing/longtest", "logmeshtest",
}

// clientTestsMay has the packages with which the tests of the client serve the API.
var clientTestsMay = []string{".", "internal/ops/api"}

// dhtTestsMay has the packages with which the tests of dht run nodes and a DHT.
var dhtTestsMay = []string{".", "internal/testing/dhttest"}

func within(dir string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		below, tree := strings.CutSuffix(p, "/...")
		return p == "..." || dir == p || tree && (dir == below || strings.HasPrefix(dir, below+"/"))
	})
}

// importDirection: imports run downwards only.
func importDirection(s source) []string {
	i := slices.IndexFunc(layers, func(l layer) bool { return within(s.dir(), l.dir) })
	if i < 0 {
		return []string{s.at(s.file.Package, "package %s is in no layer: say in internal/testing/arch/imports_test.go what it may import", s.dir())}
	}
	var out []string
	for _, spec := range s.file.Imports {
		p := strings.Trim(spec.Path.Value, `"`)
		if p != module && !strings.HasPrefix(p, module+"/") {
			continue
		}
		dir := strings.TrimPrefix(strings.TrimPrefix(p, module), "/")
		if dir == "" {
			dir = "."
		}
		if within(dir, layers[i].may...) || s.isTest() && within(dir, append(testsMay, s.dir()+"/...")...) {
			continue
		}
		if s.isTest() && within(s.dir(), "actors/...") && within(dir, "actors/...", "internal/engine/access") {
			continue
		}
		if s.isTest() && s.dir() == "dht" && within(dir, dhtTestsMay...) {
			continue
		}
		if s.isTest() && s.dir() == "client" && within(dir, clientTestsMay...) {
			continue
		}
		out = append(out, s.at(spec.Pos(), "%s must not import %s: imports run downwards (may: %s). "+
			"Move what both need to a lower package, or state what is needed as an interface here and let the root package introduce the two",
			s.dir(), dir, strings.Join(layers[i].may, ", ")))
	}
	return out
}

// room is the only directory that may use a library.
type room struct {
	library string // import path prefix
	dir     string
	instead string

	// part is a package of the library that the programs, which choose it, and
	// tests may import, too.
	part string

	also []string // other directories that may use the library
}

// dhtDirs speak the protocol of libp2p's DHT.
var dhtDirs = []string{"dht", "internal/testing/dhttest"}

var rooms = []room{
	{library: "github.com/libp2p/go-libp2p-kad-dht", dir: "dht", also: dhtDirs, instead: "set Config.DHT; tests get a DHT from package dhttest"},
	{library: "github.com/libp2p/", dir: "p2p", also: append([]string{"docs"}, dhtDirs...), instead: "use what package p2p offers; addresses and peer ids are strings elsewhere"},
	{library: "github.com/multiformats/", dir: "p2p", also: dhtDirs, instead: "let package p2p parse addresses; they are strings elsewhere"},
	{library: "github.com/go-jose/", dir: "internal/ops/admission", instead: "let package admission check tokens; tests get them from package issuertest"},
	{library: "github.com/chromedp/", dir: "internal/ops/web/webtest", instead: "drive the browser by package webtest"},
	{library: "github.com/asynkron/protoactor-go", dir: "actors/internal/actor", instead: "send through what package actor offers"},
	{library: "go.etcd.io/raft/", dir: "internal/engine/consensus", instead: "use codec's entries, cursors and hard state, and bytes for messages"},
	{
		library: "github.com/cockroachdb/pebble", dir: "internal/engine/ledger", instead: "use the ledger's methods",
		also: []string{"internal/engine/database", "internal/engine/state/disk/..."},
		part: "/vfs", // the file system is an argument; tests have some that crash on cue
	},
}

// libraryRooms: only one package may use each library.
func libraryRooms(s source) []string {
	if within(s.dir(), "bench/...") {
		return nil // separate modules, which measure other libraries
	}
	var out []string
	for _, spec := range s.file.Imports {
		p := strings.Trim(spec.Path.Value, `"`)
		for _, r := range rooms {
			if !strings.HasPrefix(p, r.library) || (within(s.dir(), r.dir+"/...") || within(s.dir(), r.also...)) {
				continue
			}
			if r.part != "" && strings.Contains(p, r.part) &&
				(s.isTest() || within(s.dir(), "internal/ops/cli", "internal/ops/bench", "internal/engine/datadir", "internal/engine/groupdir")) {
				continue
			}
			out = append(out, s.at(spec.Pos(), "%s is known to package %s only: %s", p, r.dir, r.instead))
		}
	}
	return out
}
