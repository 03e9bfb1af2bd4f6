package arch

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
)

// userPackages are the directories of the packages that users import, besides codec.
var userPackages = []string{".", "machine/...", "collections", "mesh/...", "client", "admin", "dht", "status", "logmeshtest"}

// innerNames has the exported names that only this module needs, by directory. They stay because a release has them.
// Add none.
var innerNames = map[string][]string{
	"machine": {"CallLocal", "Collect", "NewBuiltin", "NewHost", "RunLocal", "StateTx", "Types", "Machine.AddTable"},
	".": {
		"Node.Dial", "Node.Listen", "Node.Lookup", "Node.Shared",
		"Group.Dial", "Group.Listen", "Group.Lookup", "Group.Shared",
	},
}

// innerMark makes documentation and editors lead users past a name. .golangci.yml has an exception for this text.
const innerMark = "\n\nDeprecated: Only logmesh itself calls this."

var saysInner = regexp.MustCompile(`(?i)packages\s+of\s+this\s+module|only\s+logmesh\s+itself|internal\s+use`)

// noInnerNames: a package for users exports only what users can use. A name breaks the rule if its comment says
// so, or if its signature has a type of an internal package.
func noInnerNames(s source) (out []string) {
	if s.isTest() || !within(s.dir(), userPackages...) {
		return nil
	}
	check := func(receiver string, id *ast.Ident, doc string, signature ast.Expr) {
		name := receiver + id.Name
		switch {
		case !id.IsExported() || !ast.IsExported(name):
		case slices.Contains(innerNames[s.dir()], name):
			if !strings.Contains(doc, innerMark) {
				out = append(out, s.at(id.Pos(), "%s needs the paragraph %q", name, strings.TrimSpace(innerMark)))
			}
		case saysInner.MatchString(doc) || s.namesInternal(signature):
			out = append(out, s.at(id.Pos(), "%s is not for users, and a release would keep it for good: move it to an internal package", name))
		}
	}
	for _, decl := range s.file.Decls {
		switch d := decl.(type) {
		case *ast.FuncDecl:
			check(receiverOf(d), d.Name, d.Doc.Text(), d.Type)
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					check("", spec.Name, d.Doc.Text()+spec.Doc.Text(), nil)
				case *ast.ValueSpec:
					for _, id := range spec.Names {
						check("", id, d.Doc.Text()+spec.Doc.Text(), spec.Type)
					}
				}
			}
		}
	}
	return out
}

// receiverOf returns the name of a method's type with a dot, or "" for a function.
func receiverOf(f *ast.FuncDecl) string {
	if f.Recv != nil {
		for n := range ast.Preorder(f.Recv.List[0].Type) {
			if id, ok := n.(*ast.Ident); ok {
				return id.Name + "."
			}
		}
	}
	return ""
}

// namesInternal reports whether a type, which may be nil, refers to an internal package.
func (s source) namesInternal(t ast.Expr) bool {
	if t == nil {
		return false
	}
	for path, name := range s.imports() {
		if !strings.HasPrefix(path, module+"/internal/") {
			continue
		}
		for n := range ast.Preorder(t) {
			if selector, ok := n.(*ast.SelectorExpr); ok {
				if id, ok := selector.X.(*ast.Ident); ok && id.Name == name {
					return true
				}
			}
		}
	}
	return false
}
