package arch

import (
	"go/ast"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each message that a node accepts has a row in docs/trust.md, which says who may send
// it, what is checked, and the worst that a wrong one can cause. No other row is there.
func TestTrustTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/trust.md")
	if err != nil {
		t.Fatal(err)
	}
	rows, rights := map[string]bool{}, map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^\| (\w+) \| (\w[^|]*) \|(?: (\w*) ?\|)? ([^|]*) \| (\w[^|]*) \|$`).FindAllStringSubmatch(string(page), -1) {
		rows[m[1]] = true
		if m[3] != "" && m[1] != "message" {
			rights[m[1]] = m[3]
		}
	}
	delete(rows, "message")
	var messages []string
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		switch s.dir() {
		case "codec":
			messages = append(messages, frameMessages(s.file)...)
		case "internal/engine/consensus":
			messages = append(messages, admittedMessages(s.file)...)
		case "internal/engine/membership":
			for message, right := range neededRights(s.file) {
				if rights[message] != right {
					t.Errorf("docs/trust.md says that %s needs the right %q, and the code says %q", message, rights[message], right)
				}
				delete(rights, message)
			}
		}
	}
	if len(messages) < 30 {
		t.Fatalf("only %d messages found in the code: %v", len(messages), messages)
	}
	for _, m := range messages {
		if !rows[m] {
			t.Errorf("docs/trust.md has no row for %s: who may send it, what is checked, and what can a wrong one cause?", m)
		}
		delete(rows, m)
	}
	for message, right := range rights {
		t.Errorf("docs/trust.md says that %s needs the right %q, and the code does not ask for it", message, right)
	}
	for row := range rows {
		t.Errorf("docs/trust.md has a row for %s, which the code does not accept", row)
	}
}

// frameMessages are the types with a method frameType.
func frameMessages(f *ast.File) (out []string) {
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Name.Name == "frameType" && fn.Recv != nil {
			if star, ok := fn.Recv.List[0].Type.(*ast.StarExpr); ok {
				out = append(out, star.X.(*ast.Ident).Name)
			}
		}
	}
	return out
}

// admittedMessages are the elements of the list admitted.
func admittedMessages(f *ast.File) (out []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || !slices.ContainsFunc(spec.Names, func(i *ast.Ident) bool { return i.Name == "admitted" }) {
			return true
		}
		for _, e := range spec.Values[0].(*ast.CompositeLit).Elts {
			if name := e.(*ast.SelectorExpr).Sel.Name; strings.HasPrefix(name, "Msg") {
				out = append(out, name)
			}
		}
		return false
	})
	return out
}

// neededRights has the elements of the map needs: messages and their rights.
func neededRights(f *ast.File) map[string]string {
	out := map[string]string{}
	ast.Inspect(f, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Names) != 1 || spec.Names[0].Name != "needs" {
			return true
		}
		for _, e := range spec.Values[0].(*ast.CompositeLit).Elts {
			pair := e.(*ast.KeyValueExpr)
			message, right := pair.Key.(*ast.SelectorExpr).Sel.Name, pair.Value.(*ast.SelectorExpr).Sel.Name
			out[strings.TrimPrefix(message, "Type")] = strings.ToLower(strings.TrimPrefix(right, "Right"))
		}
		return false
	})
	return out
}
