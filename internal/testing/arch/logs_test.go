package arch

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// logKeys: the keys of log records are string literals, and docs/logs.md lists them.
// So each fact has the same key in all records.
func logKeys(known map[string]bool) func(source) []string {
	return func(s source) (out []string) {
		if s.isTest() || within(s.dir(), "internal/ops/bench", "bench/...", "testnet/...", "internal/testing/virtual", "p2p/p2ptest") {
			return nil
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			args, ok := logArgs(call)
			if !ok || call.Ellipsis != token.NoPos {
				return true
			}
			for i := 0; i < len(args); i += 2 {
				if key, ok := literal(args[i]); ok && !known[key] {
					out = append(out, s.at(args[i].Pos(), "the log's key %q is not in docs/logs.md: use one that is there, or add it there", key))
				}
			}
			return true
		})
		return out
	}
}

// logArgs are the keys and values of a call of a logger.
func logArgs(call *ast.CallExpr) ([]ast.Expr, bool) {
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !isLogger(sel.X) {
		return nil, false
	}
	switch sel.Sel.Name {
	case "Debug", "Info", "Warn", "Error":
		return call.Args[min(1, len(call.Args)):], true
	case "With":
		return call.Args, true
	}
	return nil, false
}

// isLogger goes by the name: log, Logger, logger.
func isLogger(x ast.Expr) bool {
	name := ""
	switch x := x.(type) {
	case *ast.Ident:
		name = x.Name
	case *ast.SelectorExpr:
		name = x.Sel.Name
	}
	return name == "log" || strings.EqualFold(name, "logger")
}

func literal(x ast.Expr) (string, bool) {
	lit, ok := x.(*ast.BasicLit)
	if !ok || lit.Kind != token.STRING {
		return "", false
	}
	s, err := strconv.Unquote(lit.Value)
	return s, err == nil
}

var keyRow = regexp.MustCompile("(?m)^\\| `([a-z0-9_]+)` \\|")

func knownLogKeys(t *testing.T) map[string]bool {
	text, err := os.ReadFile(filepath.Join(moduleRoot(t), "docs", "logs.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, keys, _ := strings.Cut(string(text), "## Keys")
	known := map[string]bool{}
	for _, row := range keyRow.FindAllStringSubmatch(keys, -1) {
		known[row[1]] = true
	}
	if len(known) < 8 {
		t.Fatalf("docs/logs.md lists only %v", known)
	}
	return known
}

func TestLogKeys(t *testing.T) {
	rule := logKeys(knownLogKeys(t))
	for _, s := range sources(t) {
		for _, finding := range rule(s) {
			t.Error(finding)
		}
	}
}

func TestLogKeysBites(t *testing.T) {
	s, err := parse("actors/x.go", `package actors
func (x *y) f() {
	x.log.Info("fine", "peer", 1)
	x.log.With("wrong").Warn("also", "err", 2)
	g.cfg.Logger.Debug("so", "peer", 1, "strange", 3)
}`)
	if err != nil {
		t.Fatal(err)
	}
	found := logKeys(map[string]bool{"peer": true, "err": true})(s)
	if len(found) != 2 || !strings.Contains(found[0]+found[1], `"wrong"`) || !strings.Contains(found[0]+found[1], `"strange"`) {
		t.Fatal(found)
	}
}
