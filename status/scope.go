package status

import (
	"strconv"
	"strings"
)

// Scope limits a token to a part of the data. A request for anything else is refused.
type Scope struct {
	// Tables has the tables that the token may read, as machine.table. The key-value map is logmesh.kv: a token with the
	// right to write may also change it.
	Tables []string `json:"tables,omitempty"`
	// Prefix limits each table to the rows whose key begins with this text. The first field counts in a key with several,
	// and the collection's own keys precede that of the row. Default: all rows.
	Prefix string `json:"prefix,omitempty" refuse:"null,zero"`
	// Calls has the procedures that the token may call, as machine.procedure. Tables and Prefix do not limit them.
	Calls []string `json:"calls,omitempty"`
}

// String returns the scope in words, as in: table shop.config, prefix "oslo/", call shop.report.
func (s Scope) String() string {
	var parts []string
	for _, table := range s.Tables {
		parts = append(parts, "table "+table)
	}
	if s.Prefix != "" {
		parts = append(parts, "prefix "+strconv.Quote(s.Prefix))
	}
	for _, procedure := range s.Calls {
		parts = append(parts, "call "+procedure)
	}
	return strings.Join(parts, ", ")
}
