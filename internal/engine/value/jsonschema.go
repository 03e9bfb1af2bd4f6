package value

import (
	"math"
	"reflect"
)

// A JSONSchema is a schema of JSON Schema 2020-12, as OpenAPI 3.1 has them.
type JSONSchema = map[string]any

// A Describer makes the schemas of the JSON that Form has for Go types. No field is required: a missing one is zero.
type Describer struct {
	// Output says that the JSON is that of AppendJSON. Otherwise it is for the method CBOR. The schema then leaves out
	// the spellings that a client does not need, such as a string for a number.
	Output bool
	// Define keeps the schema of a named type, and returns the reference to it. The schema is filled afterwards, because
	// a type may contain itself.
	Define func(t reflect.Type, schema JSONSchema) (reference string)

	references map[reflect.Type]string
}

// Describe returns the schema of a type that CheckType accepts.
func (d *Describer) Describe(t reflect.Type) JSONSchema {
	pointer := t.Kind() == reflect.Pointer
	t = indirect(t)
	kind := withoutLength(kindText(t))
	if kind == "any" || kind == "map" && kindText(indirect(t.Key())) == "any" {
		return JSONSchema{}
	}
	choices := d.choices(t, kind)
	if pointer || d.Output && (kind == "time" || t.Kind() == reflect.Slice || t.Kind() == reflect.Map) {
		choices = append(choices, JSONSchema{"type": "null"})
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return JSONSchema{"anyOf": choices}
}

// choices returns a schema for each spelling of a type's values, except for null.
func (d *Describer) choices(t reflect.Type, kind string) []JSONSchema {
	switch kind {
	case "bool":
		return []JSONSchema{{"type": "boolean"}}
	case "text":
		return []JSONSchema{{"type": "string"}}
	case "time":
		return []JSONSchema{{"type": "string", "format": "date-time"}}
	case "bytes":
		return []JSONSchema{{"type": "string", "format": "byte", "contentEncoding": "base64"}}
	case "int", "uint":
		return d.integer(t)
	case "float":
		number := JSONSchema{"type": "number", "format": "double"}
		if t.Kind() == reflect.Float32 && !d.Output {
			number["format"] = "float"
		}
		if d.Output {
			return []JSONSchema{number, {"type": "string", "pattern": `^(NaN|[+-]Inf)$`}}
		}
		return []JSONSchema{number}
	}
	if t.Name() == "" {
		return []JSONSchema{d.fill(JSONSchema{}, t, kind)}
	}
	if d.references[t] == "" {
		if d.references == nil {
			d.references = map[reflect.Type]string{}
		}
		schema := JSONSchema{}
		d.references[t] = d.Define(t, schema)
		d.fill(schema, t, kind)
	}
	return []JSONSchema{{"$ref": d.references[t]}}
}

func (d *Describer) integer(t reflect.Type) []JSONSchema {
	number, bits := JSONSchema{"type": "integer"}, math.MaxInt // of a big.Int
	if t.Kind() != reflect.Struct {
		bits, number["format"] = t.Bits(), "int64"
	}
	switch unsigned := basicText(t.Kind()) == "uint"; {
	case unsigned && bits == 64:
		number["format"], number["minimum"] = "uint64", 0
	case unsigned:
		number["minimum"], number["maximum"] = 0, int64(1)<<bits-1
	case bits < 64:
		number["format"], number["minimum"], number["maximum"] = "int32", int64(-1)<<(bits-1), int64(1)<<(bits-1)-1
	}
	if d.Output && bits >= 64 {
		return []JSONSchema{number, {"type": "string", "pattern": `^-?[0-9]+$`, "description": "an integer beyond ±2⁵³"}}
	}
	return []JSONSchema{number}
}

// fill describes a list, a map, a tuple or a struct in a schema, and returns that.
func (d *Describer) fill(s JSONSchema, t reflect.Type, kind string) JSONSchema {
	switch kind {
	case "list":
		s["type"], s["items"] = "array", d.Describe(t.Elem())
		if t.Kind() == reflect.Array {
			s["minItems"], s["maxItems"] = t.Len(), t.Len()
		}
	case "map":
		s["type"], s["additionalProperties"] = "object", d.Describe(t.Elem())
	case "tuple":
		var items []JSONSchema
		for _, f := range infoOf(t).fields {
			items = append(items, d.Describe(f.typ))
		}
		if s["type"], s["minItems"], s["maxItems"] = "array", len(items), len(items); len(items) > 0 {
			s["prefixItems"] = items
		}
	case "struct":
		properties := JSONSchema{}
		for _, f := range infoOf(t).fields {
			properties[f.name] = d.Describe(f.typ)
		}
		if s["type"], s["properties"] = "object", properties; !d.Output { // a leader with a newer program may return more
			s["additionalProperties"] = false
		}
	}
	return s
}
