package tables

import (
	"reflect"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/logmesh/logmesh/internal/engine/value"
)

// description has the types of rows, as programs store them in state.SchemaTable.
type description struct {
	keys  []keyKind
	value *value.Form
}

// keyKind is the type of a key.
type keyKind struct {
	reflect.Type
	form *value.Form
}

// maxDescriptions limits the descriptions that are remembered.
const maxDescriptions = 1000

// descriptions remembers descriptions by their texts, because each request needs one.
var descriptions, _ = lru.New[string, *description](maxDescriptions) // it fails only for a size below 1

func parseDescription(text string) (*description, error) {
	if d, ok := descriptions.Get(text); ok {
		return d, nil
	}
	schema, err := value.ParseSchema([]byte(text))
	if err != nil {
		return nil, err
	}
	d := &description{value: schema.Form()}
	for _, text := range schema.Keys {
		t, err := value.KeyType(text)
		if err != nil {
			return nil, err
		}
		d.keys = append(d.keys, keyKind{t, value.FormOf(t)})
	}
	descriptions.Add(text, d)
	return d, nil
}
