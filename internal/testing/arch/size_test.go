package arch

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// A struct of the actors that outgrows these limits has more than one job.
const (
	maxFields      = 30
	maxMethodFiles = 4
)

// TestActorsStaySmall: a new feature gets its own type, and no more fields and methods of a large one.
func TestActorsStaySmall(t *testing.T) {
	files := map[string]map[string]bool{} // by directory and type
	for _, s := range sources(t) {
		if s.isTest() || !within(s.dir(), "actors/...") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.StructType:
				if count := n.Fields.NumFields(); count > maxFields {
					t.Error(s.at(n.Pos(), "%d fields: give those of one job a type of their own", count))
				}
			case *ast.FuncDecl:
				if n.Recv != nil {
					name := s.dir() + "." + strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*")
					if files[name] == nil {
						files[name] = map[string]bool{}
					}
					files[name][s.path] = true
				}
			}
			return true
		})
	}
	if len(files["actors.Group"]) == 0 {
		t.Error("no methods of actors.Group were found")
	}
	for name, in := range files {
		if len(in) > maxMethodFiles {
			t.Errorf("%s has methods in %d files: give those of one file a type of their own", name, len(in))
		}
	}
}
