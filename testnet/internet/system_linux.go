package internet

import (
	"bytes"
	"errors"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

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

// carry creates a TUN device, and returns each packet to it when the shaper says so. stop removes the device.
func carry(name string, s *shaper) (stop func(), err error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	device, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: "/dev/net/tun", Err: err}
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(device, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(os.NewSyscallError("ioctl", err), unix.Close(device))
	}
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() { pump(device, s, &stopped) })
	return func() {
		stopped.Store(true)
		running.Wait()
		_ = unix.Close(device) // nothing is left to write
	}, nil
}

// pump moves packets between a device and a shaper. It has a thread of its own with a high priority, so that the links
// are on time while the nodes keep the processors busy. The thread ends with the goroutine.
func pump(device int, s *shaper, stopped *atomic.Bool) {
	const batch, longestWait = 64, 100 * time.Millisecond
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), -20) // a container may refuse it
	began, buffer := time.Now(), make([]byte, 1500)
	for !stopped.Load() {
		for range batch {
			n, err := unix.Read(device, buffer)
			if err != nil {
				break
			}
			s.take(time.Since(began), bytes.Clone(buffer[:n]))
		}
		data, wait := s.next(time.Since(began), longestWait)
		for ; data != nil; data, wait = s.next(time.Since(began), longestWait) {
			_, _ = unix.Write(device, data) // an internet may lose a packet
		}
		timeout := unix.NsecToTimespec(int64(wait))
		_, _ = unix.Ppoll([]unix.PollFd{{Fd: int32(device), Events: unix.POLLIN}}, &timeout, nil) // a signal only ends the wait early
	}
}
