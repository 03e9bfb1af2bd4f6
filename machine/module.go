package machine

import (
	"cmp"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// builtin has the machines that NewBuiltin returned.
var builtin []*Machine

// NewBuiltin returns a machine that every group runs. A package calls it when it is initialized.
//
// Deprecated: Only logmesh itself calls this. Use New.
func NewBuiltin(name string) *Machine {
	m := New(name)
	builtin = append(builtin, m)
	return m
}

// Name returns the name that was passed to New.
func (m *Machine) Name() string { return m.name }

// AddTable adds a table, and panics if the machine has it already.
//
// Deprecated: Only logmesh itself calls this. Use a constructor of package collections.
func (m *Machine) AddTable(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tables[name] {
		panic(fmt.Sprintf("machine %s: table %s is defined twice", m.name, name))
	}
	m.tables[name] = true
}

// StateTx returns the transaction below v.
//
// Deprecated: Only logmesh itself calls this. Use package collections.
func StateTx(v View) *state.Tx { return v.tx() }

// NewHost returns a Host that runs machines on a replicated state.
//
// Deprecated: Only logmesh itself calls this. Use logmesh.Node.Join or machinetest.New.
func NewHost(b state.Backend) Host { return &host{Backend: b, turns: map[string]*turn{}} }

// Collect returns what a state needs to run the machines and the built-in ones.
//
// Deprecated: Only logmesh itself calls this. Use logmesh.Node.Join or machinetest.New.
func Collect(machines []*Machine) (*state.Machines, error) {
	all := &state.Machines{
		Names: map[string]bool{}, Procedures: map[string]state.Procedure{}, Types: map[string][2]reflect.Type{}, Rights: map[string]codec.Right{},
	}
	for _, m := range machines {
		all.Own = append(all.Own, m.name)
	}
	machines = slices.Clip(machines)
	for _, m := range builtin {
		if !slices.Contains(machines, m) {
			machines = append(machines, m)
		}
	}
	for _, m := range machines {
		if all.Names[m.name] {
			return nil, fmt.Errorf("two machines have the name %q", m.name)
		}
		all.Names[m.name] = true
		for name, p := range m.procedures {
			all.Procedures[m.name+"."+name] = guard(all, m.name+"."+name, p)
			all.Types[m.name+"."+name] = m.types[name]
			all.Rights[m.name+"."+name] = *m.rights[name]
		}
	}
	machines = slices.Clone(machines)
	all.Index = func(prefix string) (x *state.Index) {
		for _, m := range machines {
			x = cmp.Or(x, state.FindIndex(m, prefix))
		}
		return x
	}
	return all, nil
}

// guard returns a procedure that logs a panic of p and rejects the call.
func guard(all *state.Machines, name string, p state.Procedure) state.Procedure {
	return func(tx *state.Tx, data []byte) (result state.Result, answer []byte) {
		defer func() {
			if v := recover(); v != nil { // also if the error is a nil pointer
				all.Logger().Error("a procedure panicked", "procedure", name, "err", v, "stack", string(debug.Stack()))
				result, answer = state.ResultRejected, value.EncodeError(fmt.Errorf("the procedure panicked: %v", v))
			}
		}()
		return p(tx, data)
	}
}
