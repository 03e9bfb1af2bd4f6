package transport

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// UnixPrefix is the prefix of a Unix socket's address.
const UnixPrefix = "unix:"

// MaxSocketPath is the length that a socket's path has in every system's addresses. See
// shortPath for longer ones.
const MaxSocketPath = 100

// dialUnix connects to a Unix socket.
func dialUnix(ctx context.Context, path string) (net.Conn, error) {
	short, done, err := shortPath(path)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "unix", Addr: &net.UnixAddr{Name: path, Net: "unix"}, Err: err}
	}
	defer done()
	return (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "unix", short)
}

// ListenUnix listens on a Unix socket that only its owner can use. It replaces a socket
// that an earlier process left behind, but not one that is in use.
func ListenUnix(path string) (net.Listener, error) {
	path, err := filepath.Abs(path) // clients find it from every directory
	if err != nil {
		return nil, fmt.Errorf("the socket %s: %w", path, err)
	}
	conn, err := dialUnix(context.Background(), path)
	switch {
	case err == nil:
		_ = conn.Close()
		return nil, fmt.Errorf("the socket %s is in use by another process", path)
	case errors.Is(err, syscall.EAGAIN): // too many clients wait for its process
		return nil, fmt.Errorf("the socket %s is in use by another process", path)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("the socket %s may be in use by another user: %w", path, err)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != os.ModeSocket {
		return nil, fmt.Errorf("%s is there and no socket", path)
	}
	l, err := bindUnix(path)
	if err != nil {
		return nil, fmt.Errorf("the socket %s: %w", path, err)
	}
	return l, nil
}

// bindUnix creates the socket in a private directory, so that no client can connect before
// its mode is set.
func bindUnix(path string) (net.Listener, error) {
	dir, err := os.MkdirTemp(filepath.Dir(path), ".api")
	if err != nil {
		return nil, err
	}
	defer os.Remove(dir) //nolint:errcheck // the directory is empty, or the error below says more
	short, done, err := shortPath(dir)
	if err != nil {
		return nil, err
	}
	defer done()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(short, "s"), Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	made := filepath.Join(dir, "s")
	if err = os.Chmod(made, 0o600); err == nil {
		err = os.Rename(made, path)
	}
	if err != nil {
		_, _ = l.Close(), os.Remove(made)
		return nil, err
	}
	return &unixListener{Listener: l, path: path}, nil
}

// unixListener remembers the path to which its socket was moved.
type unixListener struct {
	net.Listener
	path   string
	remove sync.Once
}

func (l *unixListener) Addr() net.Addr { return &net.UnixAddr{Name: l.path, Net: "unix"} }

// Close removes the socket while it is still in use. Later, the path can have the socket of
// another process.
func (l *unixListener) Close() error {
	l.remove.Do(func() { _ = os.Remove(l.path) }) // the socket may be deleted already
	return l.Listener.Close()
}
