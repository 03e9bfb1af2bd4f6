//go:build unix

package stage

import (
	"os/exec"
	"syscall"
	"time"
)

// ownProcessGroup protects the process from a terminal's interrupt. Its parent ends it.
func ownProcessGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// Usage returns the CPU time that this process has used, and the maximum of its resident
// memory in bytes.
func Usage() (cpu time.Duration, peak int64) {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)                               // it fails only on bad arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), int64(u.Maxrss) << 10 //nolint:unconvert // Linux counts in KiB; 32-bit systems have another type
}
