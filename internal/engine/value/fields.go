package value

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// field is a field of a struct as CBOR has it. Those of embedded structs count as the struct's own.
type field struct {
	name   string
	number bool // the name is a number in CBOR
	id     bool // it has the tag logmesh:"id"
	typ    reflect.Type
}

// key returns the field's name as it is decoded into an any.
func (f *field) key() any {
	if !f.number {
		return f.name
	}
	if n, err := strconv.ParseInt(f.name, 10, 64); err == nil {
		if n >= 0 {
			return uint64(n)
		}
		return n
	}
	return f.name
}

// field returns the field with a name in CBOR, or nil. Letter case decides only between fields, as when
// CBOR is decoded.
func (i *info) field(key any) *field {
	var similar *field
	for n := range i.fields {
		f := &i.fields[n]
		if f.key() == key {
			return f
		}
		if name, ok := key.(string); ok && !f.number && similar == nil && strings.EqualFold(f.name, name) {
			similar = f
		}
	}
	return similar
}

// indirect returns the type behind all pointers.
func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func tagOf(f reflect.StructField) string {
	if tag := f.Tag.Get("cbor"); tag != "" {
		return tag
	}
	return f.Tag.Get("json")
}

// isID reports whether a field of t identifies its struct. It fails for a tag that would have no effect.
func isID(t reflect.Type, f reflect.StructField) (bool, error) {
	switch tag := f.Tag.Get("logmesh"); {
	case tag == "":
		return false, nil
	case tag != "id":
		return false, fmt.Errorf(`the field %s of %v has the tag logmesh:%q: the only one is logmesh:"id"`, f.Name, t, tag)
	case !f.IsExported() || tagOf(f) == "-" || f.Anonymous && indirect(f.Type).Kind() == reflect.Struct:
		return false, fmt.Errorf(`the field %s of %v has the tag logmesh:"id": give it to a field that is stored, and is no embedded struct`, f.Name, t)
	}
	return true, nil
}

// isArray reports whether CBOR encodes the fields of a struct without their names.
func isArray(t reflect.Type) bool {
	f, _ := t.FieldByName("_")
	return strings.Contains(f.Tag.Get("cbor"), "array")
}

// fieldsOf returns the fields of a struct that CBOR encodes. It fails if an exported field would be lost.
func fieldsOf(t reflect.Type) ([]field, error) {
	c := fieldCollector{of: t, fields: []field{}, from: map[string]string{}, inside: map[reflect.Type]bool{}}
	err := c.add(t, "")
	if err == nil && len(c.fields) == 0 && !c.left && t.NumField() > 0 {
		err = fmt.Errorf("%v has no exported fields, so CBOR encodes nothing of it", t)
	}
	return c.fields, err
}

// fieldCollector collects the fields of a struct.
type fieldCollector struct {
	of     reflect.Type
	fields []field
	from   map[string]string     // the Go names of the fields, by their names in CBOR
	inside map[reflect.Type]bool // embedded structs
	left   bool                  // a field is left out by its tag
}

func (c *fieldCollector) add(t reflect.Type, path string) error {
	if c.inside[t] {
		return fmt.Errorf("%v embeds %v twice, so that CBOR leaves out its fields: make it a field with a name of its own", c.of, t)
	}
	c.inside[t] = true
	for f := range t.Fields() {
		id, err := isID(t, f)
		if err != nil {
			return err
		}
		if !f.IsExported() && !f.Anonymous {
			continue
		}
		tag := tagOf(f)
		if tag == "-" {
			if f.Tag.Get("cbor") == "" {
				return fmt.Errorf(`the field %s of %v has the tag json:"-", which CBOR obeys, too: add a cbor tag with a name, or with "-"`, f.Name, t)
			}
			c.left = true
			continue
		}
		name, options, _ := strings.Cut(tag, ",")
		elem := indirect(f.Type)
		if f.Anonymous && !f.IsExported() {
			if elem.Kind() != reflect.Struct {
				continue // it is a field that is not exported
			}
			if f.Type.Kind() == reflect.Pointer {
				return fmt.Errorf("%v embeds %v, which cannot be decoded, because the type is not exported: embed the struct itself", t, f.Type)
			}
		}
		if f.Anonymous && elem.Kind() == reflect.Struct && name == "" {
			if elem == timeType || selfEncoded(elem) {
				return fmt.Errorf("%v embeds %v, of which CBOR would encode nothing: make it a field with a name of its own", t, f.Type)
			}
			if err := c.add(elem, path+f.Name+"."); err != nil {
				return err
			}
			continue
		}
		name = cmp.Or(name, f.Name)
		if other, taken := c.from[name]; taken {
			return fmt.Errorf("the fields %s and %s of %v have one name in CBOR, %s, so that one would be lost: give one another cbor tag", other, path+f.Name, c.of, name)
		}
		c.from[name] = path + f.Name
		c.fields = append(c.fields, field{name, strings.Contains(","+options+",", ",keyasint,"), id, f.Type})
	}
	return nil
}
