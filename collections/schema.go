package collections

import (
	"reflect"
	"sync"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// rowType is the type of a table's rows in this program.
type rowType struct {
	schema   *value.Schema
	text     string   // the encoded schema
	compared sync.Map // the *comparison with the last stored schema of a table, by its key
}

type comparison struct {
	stored string
	value.Comparison
}

// rowTypes has the types of all rows of the program, because it creates collections all the time.
var rowTypes sync.Map

func rowTypeOf(of reflect.Type, keys []reflect.Type) *rowType {
	id := struct {
		of   reflect.Type
		keys [6]reflect.Type
	}{of: of}
	if copy(id.keys[:], keys) == len(keys) {
		if known, ok := rowTypes.Load(id); ok {
			return known.(*rowType)
		}
	}
	r := &rowType{schema: value.Describe(keys, of)}
	r.text = string(r.schema.Encode())
	if len(keys) <= len(id.keys) {
		known, _ := rowTypes.LoadOrStore(id, r)
		return known.(*rowType)
	}
	return r
}

// rowSchema is a range of rows with a schema. Its first write finds out the fields that have no comment here.
type rowSchema struct {
	in   table
	part byte
	own  []any          // the collection's own keys
	keys []reflect.Type // in the keys of the rows
	of   reflect.Type   // of the values
	once sync.Once

	*rowType
	row string // its row in state.SchemaTable
}

// find finds the type of the rows and the row of their schema. Programs create collections all the time, and only read
// most of them.
func (d *rowSchema) find() {
	machine, name, _, err := state.ParsePrefix(d.in.base)
	if err != nil {
		panic("collections: " + err.Error()) // it was made by state.Prefix
	}
	types := make([]reflect.Type, 0, len(d.own)+len(d.keys))
	for _, k := range d.own {
		types = append(types, reflect.TypeOf(k))
	}
	d.rowType = rowTypeOf(d.of, append(types, d.keys...))
	d.row = state.SchemaKey(machine, name, d.part, byte(len(d.own)))
}

// reconcile makes sure that the stored schema has all fields of the program, and returns whether rows may have
// others. empty reports whether there are no rows.
func (d *rowSchema) reconcile(tx *state.Tx, empty func() bool) (lacks bool) {
	d.once.Do(d.find)
	stored, ok := tx.Schema(d.row)
	if stored == d.text {
		return false
	}
	if !ok {
		tx.Set(d.row, []byte(d.text), 0)
		return false
	}
	c := d.compare(tx, stored)
	if c.Changed != "" && len(d.own) == 0 { // collections with keys of their own may have different types
		if !empty() {
			failOlder(tx, "%s: %s: give the new field another name", d.in.name, c.Changed)
		}
		tx.Set(d.row, []byte(d.text), 0)
		return false
	}
	if c.Union != nil {
		tx.Set(d.row, c.Union.Encode(), 0)
	}
	return c.Lacks || c.Changed != ""
}

func (d *rowSchema) compare(tx *state.Tx, stored string) *comparison {
	if known, ok := d.compared.Load(d.row); ok && known.(*comparison).stored == stored {
		return known.(*comparison)
	}
	schema, err := value.ParseSchema([]byte(stored))
	if err != nil {
		fail(tx, "%s: the description of its rows cannot be read: %w", d.in.name, err)
	}
	c := &comparison{stored, schema.Compare(d.schema)}
	d.compared.Store(d.row, c)
	return c
}

// keep returns the encoded value now with the fields that the row under key has and the program lacks.
func (d *rowSchema) keep(tx *state.Tx, key string, now []byte) []byte {
	before, ok := tx.Get(key)
	if !ok {
		return now
	}
	if tx.Exact && value.HasUnknown(d.of, before) {
		failOlder(tx, "%s: a row has fields that this program lacks", d.in.name)
	}
	data, err := value.Keep(d.of, before, now)
	if err != nil {
		fail(tx, "%s: cannot keep the fields that this program lacks: %w", d.in.name, err)
	}
	return data
}
