// Package socket sets the options of a node's TCP connections to its peers.
package socket

import (
	"net"
	"syscall"
)

// Tune sets the options of a connection that was dialled or accepted. It leaves connections over loopback alone, and all that are
// not TCP. If the system refuses an option, the connection works without it.
//
// Call Tune after the connection is made: until then a route can still set the congestion control.
func Tune(c net.Conn) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if remote, overTCP := c.RemoteAddr().(*net.TCPAddr); !overTCP || remote.IP.IsLoopback() {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(tune) // it fails if the connection has closed
	}
}
