// Command node is command logmesh under the name that older scripts build.
package main

import (
	"os"

	"github.com/logmesh/logmesh/internal/ops/cli"
)

// version replaces the number of the sources: -ldflags '-X main.version=v1.2.3'.
var version string

func main() { os.Exit(cli.Main(version)) }
