package p2p

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/stretchr/testify/require"
)

// Each cause of a failed connection has its own text.
func TestWhyAPeerIsNotReached(t *testing.T) {
	cfg := config(1)
	cfg.Listen = append(cfg.Listen, "/ip4/127.0.0.1/udp/0/quic-v1")
	other := startNet(t, cfg)
	web, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{}
	go func() { _ = server.Serve(web) }()
	t.Cleanup(func() { _ = server.Close() })
	port := web.Addr().(*net.TCPAddr).Port
	for _, addrs := range [][2]string{ // where a peer is looked for, and what is said
		{other.Listening()[0], "another node (" + other.ID().Short() + ") answers at " + other.Listening()[0]},
		{other.Listening()[1], "another node (" + other.ID().Short() + ") answers at " + other.Listening()[1]},
		{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", port), fmt.Sprintf("/ip4/127.0.0.1/tcp/%d accepts connections, but no node of this network answers there", port)},
		{"/ip4/127.0.0.1/tcp/1", "connection refused at /ip4/127.0.0.1/tcp/1"},
		{"/dns4/nowhere.invalid/tcp/4001", "the name nowhere.invalid does not resolve"},
	} {
		peer := idOf(t, 9).String()
		m := open(t, startNet(t, config(2, addrs[0]+"/p2p/"+peer)), nil)
		require.Eventually(t, func() bool { return len(m.group.Unreachable()) > 0 }, patience, tick, addrs[0])
		why := m.group.Unreachable()[0]
		require.Equal(t, addrs[1], why.Reason)
		require.Equal(t, peer, string(why.Peer))
		require.NoError(t, m.net.Close())
	}
}

// The most specific cause comes first, and equal ones are merged.
func TestSummaryOfFailures(t *testing.T) {
	_, line := summary([]attemptFailure{
		{causeSilent, "/ip4/10.0.0.2/tcp/1", "x"},
		{causeNone, "", ""},
		{causeRefused, "/ip4/10.0.0.1/tcp/1", ""},
		{causeSilent, "/ip4/10.0.0.3/tcp/1", "x"},
		{causeOtherNode, "/ip4/10.0.0.4/tcp/1", "abc"},
	})
	require.Equal(t, "another node (abc) answers at /ip4/10.0.0.4/tcp/1; connection refused at /ip4/10.0.0.1/tcp/1; no answer from /ip4/10.0.0.2/tcp/1 and 1 more", line)
	first, line := summary([]attemptFailure{{cause: causeNone}})
	require.Empty(t, line)
	require.Equal(t, causeNone, first)
}

// The reason with which a peer closes a connection is its own text.
func TestReasonsOfPeersArePrintable(t *testing.T) {
	f := failureAt(nil, &quic.ApplicationError{Remote: true, ErrorMessage: "\x1b]0;title\a\u202egone"})
	require.Equal(t, "Application error 0x0 (remote):  ]0;title gone", f.String())
}

// The log has one line for each cause, and only after a while.
func TestUnreachablePeerIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	cfg := config(1)
	cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	m := open(t, startNet(t, cfg), nil)
	l := &link{peer: idOf(t, 9), member: true}
	refused, silent := errors.New("a"), ErrNoGroup
	m.group.recordFailure(l, refused)
	require.Empty(t, log.String())
	l.failing.since = time.Now().Add(-logAfter)
	for range 3 {
		m.group.recordFailure(l, refused)
		m.group.recordFailure(l, silent)
	}
	require.Equal(t, 2, strings.Count(log.String(), "\n"), log.String())
	m.group.recordFailure(l, ErrWrongKey) // Handler.Refused has it
	require.Equal(t, "the peer takes no part in the group", l.failing.reason)
}

func TestKindsOfReasons(t *testing.T) {
	_, several := summary([]attemptFailure{{cause: causeNoGroup}, {cause: causeNoPass}})
	_, dial := summary([]attemptFailure{{cause: causeSilent, addr: "/ip4/192.0.2.1/tcp/4001"}})
	require.Equal(t, ReasonSilent, KindOf(errSilent.Error()))
	require.Equal(t, ReasonNoPass, KindOf(errNoPass.Error()))
	require.Equal(t, ReasonNoPass, KindOf(several))
	require.Equal(t, ReasonOther, KindOf(dial))
}
