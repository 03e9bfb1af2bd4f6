package arch

import (
	"go/ast"
	"slices"
)

// wallReaders has the files that may read the wall clock of a time, with the reason. All others measure durations with
// Sub, Since and Until, which use the monotonic clock.
var wallReaders = map[string]string{
	"collections/lease.go":                "it checks for a suspended machine",
	"internal/engine/state/clock.go":      "it decides how far the group follows wall clocks",
	"internal/engine/state/key.go":        "it encodes times of users",
	"internal/engine/groupdir/restore.go": "indexes jump to the date",
	"internal/engine/datadir/sweep.go":    "files have no other age",
	"internal/ops/backups/file.go":        "files have no other age",
	"internal/ops/cli/doctor.go":          "files have no other age",
	"internal/ops/api/observe.go":         "it only compares ticks for equality",
	"internal/ops/api/stream.go":          "it only aligns ticks",
	"p2p/announce.go":                     "the sequence number of an announcement begins at the date",
	"p2p/peers.go":                        "it reports the skew of clocks",
	"internal/engine/replica/trust.go":    "the age of a head includes a suspension of the machine",
	"actors/feed/signer.go":               "a head has the group's time",
	"codec/right.go":                      "it gets the group's time",
	"access.go":                           "it stores the group's time",
	"backup.go":                           "it dates a backup",
}

// noWallDurations: a step of the wall clock changes no duration. So code does not turn a time into a number, or strip its
// monotonic reading. The group's time, which is the field Now or the method Date of a transaction, has no such steps.
func noWallDurations(s source) (out []string) {
	if s.isTest() || wallReaders[s.path] != "" {
		return nil
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		receiver, method, args := methodCall(n)
		inner, before, _ := methodCall(receiver)
		strips := slices.Contains([]string{"UTC", "Local", "In", "Truncate", "AddDate", "Round"}, method) && before == "Now" && inner != nil
		switch {
		case len(args) == 0 && slices.Contains([]string{"Unix", "UnixMilli", "UnixMicro", "UnixNano", "ModTime"}, method) && !isGroupTime(receiver),
			method == "Round" && len(args) == 1 && isZero(args[0]),
			strips && !isFormatted(s.file, n):
			out = append(out, s.at(n.Pos(), "%s reads the wall clock, which can jump: keep a time.Time and use Sub or Since, or name the reason in wallReaders", method))
		}
		return true
	})
	return out
}

// methodCall takes a call x.f(args) apart. For other nodes it returns zeros.
func methodCall(n ast.Node) (receiver ast.Expr, method string, args []ast.Expr) {
	if call, ok := n.(*ast.CallExpr); ok {
		if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
			return selector.X, selector.Sel.Name, call.Args
		}
	}
	return nil, "", nil
}

func isGroupTime(e ast.Expr) bool {
	if field, ok := e.(*ast.SelectorExpr); ok {
		return field.Sel.Name == "Now"
	}
	receiver, method, _ := methodCall(e)
	return method == "Date" || method == "Add" && isGroupTime(receiver)
}

func isZero(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Value == "0"
}

// isFormatted reports whether a time is only turned into text.
func isFormatted(file *ast.File, time ast.Node) (found bool) {
	ast.Inspect(file, func(n ast.Node) bool {
		receiver, method, _ := methodCall(n)
		found = found || method == "Format" && receiver == time
		return !found
	})
	return found
}
