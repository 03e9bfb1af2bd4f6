//go:build !unix

package stage

import (
	"os/exec"
	"time"
)

func ownProcessGroup(*exec.Cmd) {}

// Usage returns 0: the usage is unknown on this system.
func Usage() (cpu time.Duration, peak int64) { return 0, 0 }
