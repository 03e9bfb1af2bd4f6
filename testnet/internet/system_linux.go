package internet

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Do calls f in the host. The sockets that f opens belong to the host, also after Do has returned.
// Other goroutines are not in the host, so f must dial a single IP address, and not a name.
func (h *Host) Do(f func() error) error {
	there, err := os.Open(h.path())
	if err != nil {
		return err
	}
	defer there.Close()
	result := make(chan error)
	go func() { result <- inNamespace(there, f) }()
	return <-result
}

// inNamespace needs a goroutine of its own: if the thread cannot return, it ends with the goroutine.
func inNamespace(there *os.File, f func() error) error {
	runtime.LockOSThread()
	here, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer here.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return os.NewSyscallError("setns", err)
	}
	err = f()
	if back := unix.Setns(int(here.Fd()), unix.CLONE_NEWNET); back != nil {
		return errors.Join(err, os.NewSyscallError("setns", back))
	}
	runtime.UnlockOSThread()
	return err
}

// openTUN creates a device whose IP packets are read from the file, and written to it.
func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: "/dev/net/tun", Err: err}
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(os.NewSyscallError("ioctl", err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}
