package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/status"
)

// These limit a scope, which a node decodes for each request with its token.
const (
	maxScopeNames = 64  // tables and procedures together
	maxScopeText  = 256 // bytes of a name or of the prefix
)

// keyValueTable is the only table of the group itself that a scope may have.
const keyValueTable = "logmesh.kv"

// CheckScope returns an error if a scope would allow nothing, or more than it says.
func CheckScope(s status.Scope) error {
	switch n := len(s.Tables) + len(s.Calls); {
	case s.Prefix != "" && len(s.Tables) == 0:
		return errors.New("a prefix needs a table: the key-value map is " + keyValueTable)
	case n == 0:
		return errors.New("the scope is empty: name a table or a procedure")
	case n > maxScopeNames:
		return fmt.Errorf("the scope has %d tables and procedures: at most %d are allowed", n, maxScopeNames)
	}
	if s.Prefix != "" {
		if err := checkScopeText(s.Prefix); err != nil {
			return fmt.Errorf("the prefix %.100q: %w", s.Prefix, err)
		}
	}
	for _, table := range s.Tables {
		if err := checkScopeName(table, "machine.table"); err != nil && table != keyValueTable {
			return fmt.Errorf("the table %.100q: %w", table, err)
		}
	}
	for _, procedure := range s.Calls {
		if err := checkScopeName(procedure, "machine.procedure"); err != nil {
			return fmt.Errorf("the procedure %.100q: %w", procedure, err)
		}
	}
	return nil
}

func checkScopeName(name, form string) error {
	if err := checkScopeText(name); err != nil {
		return err
	}
	switch machine, rest, _ := strings.Cut(name, "."); {
	case strings.Contains(name, ","):
		return errors.New("name each one by itself, without commas")
	case machine == "" || rest == "":
		return errors.New("write it as " + form)
	case slices.Contains([]string{"logmesh", "collections"}, machine): // they have the answers of other clients, and write any key
		return errors.New("it belongs to logmesh itself, and reaches beyond a scope: for keys, name the table " + keyValueTable)
	}
	return nil
}

func checkScopeText(s string) error {
	switch {
	case s == "" || len(s) > maxScopeText || codec.Printable(s) != s:
		return fmt.Errorf("1 to %d bytes of printable text are allowed", maxScopeText)
	case strings.HasSuffix(s, "*"):
		return errors.New("a scope has no wildcards: write names in full, and a prefix without *")
	}
	return text.Slip(s)
}
