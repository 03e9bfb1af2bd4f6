// Command logmesh runs a node, and sends requests to running nodes.
package main

import (
	"os"

	"github.com/logmesh/logmesh/internal/ops/cli"
)

// version replaces the number of the sources: -ldflags '-X main.version=v1.2.3'.
var version string

func main() { os.Exit(cli.Main(version)) }
