package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// openapi answers with the document, and a path in it for each procedure that the client may name.
func (s *Server) openapi(w http.ResponseWriter, r *http.Request, _ []byte) error {
	types := map[string][2]reflect.Type{}
	if err := s.node.Tables.ViewLocal(r.Context(), func(v machine.View) error {
		maps.Copy(types, machine.StateTx(v).Local().Types)
		return nil
	}); err != nil {
		return err
	}
	maps.DeleteFunc(types, func(name string, _ [2]reflect.Type) bool {
		return strings.HasPrefix(name, "collections.") || !scopeOf(r).hasCall(name) // call refuses them
	})
	s.slots.pages <- struct{}{}
	text, err := documentWith(types)
	<-s.slots.pages
	if err != nil {
		return err
	}
	w.Header()["Content-Type"] = jsonType
	_, _ = w.Write(append(text, '\n')) // on an error the client has disconnected
	return nil
}

type object = map[string]any

// documentWith returns the document with procedures, by the types of their arguments and results.
func documentWith(procedures map[string][2]reflect.Type) ([]byte, error) {
	var doc object
	if err := json.Unmarshal(document, &doc); err != nil {
		return nil, err
	}
	paths, schemas := doc["paths"].(object), doc["components"].(object)["schemas"].(object)
	taken := identifiers{}
	for name := range schemas {
		taken.add(name)
	}
	// A type has a schema for each machine and direction. So its name does not depend on the other machines.
	describers := map[string]*value.Describer{}
	describe := func(t reflect.Type, machine, direction string) object {
		key := machine + "." + direction
		if describers[key] == nil {
			describers[key] = &value.Describer{Output: direction == "Output", Define: func(t reflect.Type, schema object) string {
				name := taken.add(machine, qualifier.ReplaceAllString(t.Name(), ""), direction)
				schemas[name] = schema
				return "#/components/schemas/" + name
			}}
		}
		return describers[key].Describe(t)
	}
	general := paths[callPath+"{procedure}"].(object)["post"].(object)
	for _, name := range slices.Sorted(maps.Keys(procedures)) {
		machine, _, _ := strings.Cut(name, ".")
		argument, result := describe(procedures[name][0], machine, "Input"), describe(procedures[name][1], machine, "Output")
		paths[callPath+url.PathEscape(name)] = object{"post": callOperation(general, name, "call"+taken.add(name), argument, result)}
	}
	return json.MarshalIndent(doc, "", "  ")
}

// callOperation returns the general operation for calls with the types of one procedure.
func callOperation(general object, procedure, id string, argument, result object) object {
	content := func(schema object) object { return object{"application/json": object{"schema": schema}} }
	responses := maps.Clone(general["responses"].(object))
	responses["200"] = object{"description": "the result", "content": content(object{
		"type": "object", "required": []string{"result", "index"},
		"properties": object{"result": result, "index": object{"type": "integer", "minimum": 0}},
	})}
	return object{
		"operationId": id, "summary": "Call the procedure " + procedure, "responses": responses,
		"requestBody": object{"description": "the argument", "required": true, "content": content(argument)},
		"parameters": slices.DeleteFunc(slices.Clone(general["parameters"].([]any)), func(p any) bool {
			return p.(object)["$ref"] == "#/components/parameters/procedure"
		}),
	}
}

var (
	qualifier = regexp.MustCompile(`[^\[\],*\s]*\.`) // the package of a type's argument, as in Page[example.org/shop.Item]
	word      = regexp.MustCompile(`[A-Za-z0-9]+`)
)

// identifiers has the names in a document, in lower case. Generators make names of files from them, and drop punctuation.
type identifiers map[string]bool

// add returns a new name of ASCII letters and digits, with the words of some texts: ShopReport for shop.report. It ends
// with a number if another one has the same words.
func (taken identifiers) add(texts ...string) string {
	stem := ""
	for _, w := range word.FindAllString(strings.Join(texts, " "), -1) {
		stem += strings.ToUpper(w[:1]) + w[1:]
	}
	if stem == "" || stem[0] <= '9' {
		stem = "X" + stem
	}
	name := stem
	for n := 2; taken[strings.ToLower(name)]; n++ {
		name = stem + strconv.Itoa(n)
	}
	taken[strings.ToLower(name)] = true
	return name
}
