//go:build !linux

package transport

import "fmt"

// shortPath returns an error for a path that does not fit into a socket's address.
func shortPath(path string) (short string, done func(), err error) {
	if len(path) > MaxSocketPath {
		return "", nil, fmt.Errorf("the path has %d bytes, and at most %d are possible", len(path), MaxSocketPath)
	}
	return path, func() {}, nil
}
