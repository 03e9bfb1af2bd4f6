package collections

import (
	"fmt"
	"reflect"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

func fail(tx *state.Tx, format string, args ...any) { tx.Fail(fmt.Errorf(format, args...)) }

// failOlder is like fail, if another version of the program may be able to do it. A procedure then runs on its
// caller's node.
func failOlder(tx *state.Tx, format string, args ...any) {
	if tx.Exact {
		format, args = format+": %w", append(args, state.ErrOlder)
	}
	fail(tx, format, args...)
}

// table is the location of a collection's rows. A key has the machine and the name, the
// part, the collection's own keys, and then the row's key.
type table struct {
	owner string // the machine; empty: in a procedure of this package
	name  string
	base  string
	of    string
}

func newTable(m *machine.Machine, name string, of []any) table {
	if name == "" {
		panic("collections: a collection needs a name")
	}
	if len(of) == 0 {
		m.AddTable(name)
	}
	key := []byte{byte(len(of))}
	for _, k := range of {
		checkKey(name, reflect.TypeOf(k))
		key = state.AppendKey(key, reflect.ValueOf(k))
	}
	return table{owner: m.Name(), name: m.Name() + "." + name, base: state.Prefix(m.Name(), name), of: string(key)}
}

func checkKey(collection string, t reflect.Type) {
	if err := state.CheckKey(t); err != nil {
		panic("collections: " + collection + ": " + err.Error())
	}
}

func checkValue[V any](collection string) {
	if err := value.CheckType(reflect.TypeFor[V]()); err != nil {
		panic("collections: " + collection + ": " + err.Error())
	}
}

// The parts of a collection. Most have only the first.
const (
	mainPart   = 0
	secondPart = 1
	thirdPart  = 2
	indexPart  = state.IndexPart // of a Map: its indexes, by name
)

func (t table) part(p byte) string { return t.base + string([]byte{p}) + t.of }

// tx returns the transaction. It ends the caller's function if the group does not run the
// table's machine.
func (t table) tx(v machine.View) *state.Tx {
	tx := machine.StateTx(v)
	if t.owner != "" && tx.Machines != nil && !tx.Machines[t.owner] {
		tx.Fail(state.TableError(t.name))
	}
	return tx
}
