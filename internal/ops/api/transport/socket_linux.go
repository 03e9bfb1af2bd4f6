package transport

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// shortPath returns another path of a file that fits into a socket's address. It is valid until
// done.
func shortPath(path string) (short string, done func(), err error) {
	if len(path) <= MaxSocketPath {
		return path, func() {}, nil
	}
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d", fd), func() { _ = unix.Close(fd) }, nil // it was only named
}
