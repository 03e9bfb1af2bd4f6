package tables

import (
	"reflect"
	"sync"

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
var descriptions struct {
	sync.Mutex
	all map[string]*description
}

func parseDescription(text string) (*description, error) {
	descriptions.Lock()
	defer descriptions.Unlock()
	if d := descriptions.all[text]; d != nil {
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
	if len(descriptions.all) >= maxDescriptions || descriptions.all == nil {
		descriptions.all = map[string]*description{}
	}
	descriptions.all[text] = d
	return d, nil
}
