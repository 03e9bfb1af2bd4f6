package doctor

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPacketLoss(t *testing.T) {
	refused := errors.New("the kernel does not allow this user BBR")
	for _, c := range []struct {
		name      string
		err       error
		trip      time.Duration
		transport string
		punched   bool
		want      string
	}{
		{"bbr", nil, time.Second, "tcp", false, "^ok far TCP connections of this user get bbr\n$"},
		{"cubic", refused, time.Millisecond, "tcp", false, "^ok TCP uses cubic: the kernel does not allow this user BBR; .*\n$"},
		{"cubic", refused, time.Second, "tcp", false, "^warning TCP uses cubic: .* BBR; .*aaaaaa.*tcp_allowed_congestion_control.*\n$"},
		{"bbr", nil, time.Second, "quic-v1", false, "^warning .*QUIC.*aaaaaa.*listen on TCP.*\nok far TCP connections of this user get bbr\n$"},
		{"bbr", nil, time.Second, "quic-v1", true, "^ok far TCP connections of this user get bbr\n$"},
		{"", errors.ErrUnsupported, time.Second, "tcp", false, "^$"},
	} {
		s, n := healthy(t)
		s.Probes.BBR = func() (string, error) { return c.name, c.err }
		n.peers[0].RTT, n.peers[0].Transport, n.peers[0].Punched = c.trip, c.transport, c.punched
		got := ""
		for _, f := range Examine(t.Context(), s) {
			if f.Check == "packet loss" {
				got += fmt.Sprintf("%s %s%s\n", f.Level, f.Text, f.Mend)
			}
		}
		require.Regexp(t, c.want, got)
	}
}

// The time that an announcement needs on a full link is no fault of a clock.
func TestSlowLinkIsNoWrongClock(t *testing.T) {
	s, n := healthy(t)
	n.peers[0].RTT, n.peers[0].ClockSkew = 2*time.Second, new(-1500*time.Millisecond)
	for _, f := range Examine(t.Context(), s) {
		require.Equal(t, OK, f.Level, "%v", f)
	}
}
