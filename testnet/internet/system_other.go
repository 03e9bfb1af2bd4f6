//go:build !linux

package internet

import "os"

// Do calls f in the host. It needs Linux.
func (*Host) Do(func() error) error { return ErrUnavailable }

func openTUN(string) (*os.File, error) { return nil, ErrUnavailable }
