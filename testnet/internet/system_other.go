//go:build !linux

package internet

// Do calls f in the host. It needs Linux.
func (*Host) Do(func() error) error { return ErrUnavailable }

func carry(string, *shaper) (stop func(), err error) { return nil, ErrUnavailable }
