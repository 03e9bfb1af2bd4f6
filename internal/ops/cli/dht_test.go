package cli

import (
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/logmesh/logmesh/internal/testing/dhttest"
)

// dhtNode starts a node of a DHT, and sets a variable to its address: dhtnode VARIABLE.
func dhtNode(ts *testscript.TestScript, _ bool, args []string) {
	s, err := dhttest.Listen(dhttest.Loopback, nil)
	ts.Check(err)
	ts.Defer(s.Stop)
	ts.Setenv(args[0], s.Bare())
}
