package socket

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// elsewhere is a connection over loopback that names another address.
type elsewhere struct{ *net.TCPConn }

func (elsewhere) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 4001} }

func TestTune(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer l.Close()
	c, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	defer c.Close()
	raw, err := c.SyscallConn()
	require.NoError(t, err)
	set := func(name string) (err error) {
		require.NoError(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, name) }))
		return err
	}
	get := func() (name string) {
		require.NoError(t, raw.Control(func(fd uintptr) { name, err = congestionControl(int(fd)) }))
		require.NoError(t, err)
		return name
	}
	want := "bbr"
	if set(want) != nil {
		want = "reno" // which every user may choose
	}
	require.NoError(t, set("reno"))

	Tune(c)
	require.Equal(t, "reno", get())
	for trip, name := range []string{"reno", want} {
		require.NoError(t, raw.Control(func(fd uintptr) { tuneForTrip(int(fd), bbrTrip-1+time.Duration(trip)) }))
		require.Equal(t, name, get())
	}
	unsent := func() (limit int) {
		require.NoError(t, raw.Control(func(fd uintptr) { limit, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) }))
		require.NoError(t, err)
		return limit
	}
	require.NotEqual(t, maxUnsent, unsent())
	Tune(elsewhere{c})
	require.Equal(t, maxUnsent, unsent())

	require.NoError(t, c.Close())
	Tune(elsewhere{c})
	pipe, _ := net.Pipe()
	Tune(pipe)
}

func TestCheckBBRNamesAControlOrAReason(t *testing.T) {
	name, err := CheckBBR()
	require.NotEmpty(t, name)
	require.Equal(t, name == "cubic" || name == "reno", err != nil, "%s, %v", name, err)
}
