package doctor

import (
	"context"
	"fmt"
	"net"
	"os"
	"syscall"
)

// otherNetwork reports whether the process behind a Unix socket is known to be in another network namespace. It asks
// the socket for the process, because the id that a node in a container knows of itself means another process here.
func otherNetwork(ctx context.Context, socket string) bool {
	c, err := (&net.Dialer{Timeout: dialTime}).DialContext(ctx, "unix", socket)
	if err != nil {
		return false
	}
	defer func() { _ = c.Close() }() // nothing was written
	conn, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	var pid int32 // 0: not known, and /proc has no such process
	_ = raw.Control(func(fd uintptr) {
		if peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
			pid = peer.Pid
		}
	})
	ours, ourErr := os.Readlink("/proc/self/ns/net")
	theirs, theirErr := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid))
	return ourErr == nil && theirErr == nil && ours != theirs
}
