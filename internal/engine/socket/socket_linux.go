package socket

import (
	"errors"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// maxUnsent limits the bytes that wait in a socket, because a heartbeat has to wait behind them. The kernel would take megabytes.
const maxUnsent = 32 << 10

func tune(fd uintptr) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
	if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
		tuneForTrip(int(fd), time.Duration(info.Rtt)*time.Microsecond)
	}
}

// bbrTrip is the round trip of a handshake from which on a connection gets BBR. A nearer peer repairs a loss quickly. And if its
// link becomes slow, BBR would go on at the old rate for seconds, and send much twice.
const bbrTrip = 5 * time.Millisecond

func tuneForTrip(fd int, trip time.Duration) {
	if trip >= bbrTrip {
		_ = preferBBR(fd) // CheckBBR tells the reason
	}
}

// preferBBR replaces the usual congestion controls, which take each lost packet for a full link. Any other one is a choice of
// the machine's operator, and stays.
func preferBBR(fd int) error {
	name, err := congestionControl(fd)
	if err != nil || name != "cubic" && name != "reno" {
		return err
	}
	return unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
}

func congestionControl(fd int) (string, error) {
	name, err := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
	return strings.TrimRight(name, "\x00"), err
}

// CheckBBR returns the congestion control that Tune gives the far connections of this process, and why it cannot be BBR. The error
// is errors.ErrUnsupported on systems other than Linux. CheckBBR sends nothing.
func CheckBBR() (name string, err error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	defer unix.Close(fd) //nolint:errcheck // nothing was written
	switch err = preferBBR(fd); {
	case errors.Is(err, unix.ENOENT):
		err = errors.New("the kernel has no BBR, or its module is not loaded")
	case errors.Is(err, unix.EPERM):
		err = errors.New("the kernel does not allow this user BBR")
	}
	name, _ = congestionControl(fd) // preferBBR has returned its error
	return name, err
}
