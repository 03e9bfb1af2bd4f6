package p2p

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// admitter starts a member that accepts each credential after it has called check.
func admitter(t *testing.T, check func(context.Context)) *member {
	return open(t, startNet(t, config(1)), func(c *GroupConfig) {
		c.Admit = func(ctx context.Context, from codec.PeerID, _ *codec.Credential) codec.Admission {
			check(ctx)
			return codec.Admission{Status: codec.AdmissionOK, Reason: string(from)}
		}
	})
}

func askAdmission(t *testing.T, n *Net, m *member) (codec.Admission, error) {
	return n.AskAdmission(t.Context(), m.net.ID(), m.net.Addrs(), &codec.Credential{Group: m.group.id, Secret: []byte("token")})
}

func TestCredentialGoesToTheNamedPeer(t *testing.T) {
	t.Parallel()
	var checks atomic.Int32
	m, n := admitter(t, func(context.Context) { checks.Add(1) }), startNet(t, config(2))
	bare, _, _ := strings.Cut(m.net.Addrs()[0], "/p2p/")
	require.Equal(t, []codec.PeerID{m.net.ID()}, n.Named([]string{bare, n.Addrs()[0], m.net.Addrs()[0], m.net.Addrs()[0]}))

	meant := startNet(t, config(3)).ID()
	_, err := n.AskAdmission(t.Context(), meant, []string{bare + "/p2p/" + string(meant)}, &codec.Credential{Group: m.group.id})
	require.Error(t, err)
	_, err = n.AskAdmission(t.Context(), m.net.ID(), m.net.Addrs(), &codec.Credential{})
	require.ErrorIs(t, err, ErrNoGroup)
	require.Zero(t, checks.Load())

	a, err := askAdmission(t, n, m)
	require.NoError(t, err)
	require.EqualValues(t, n.ID(), a.Reason)
}

func TestAdmissionRate(t *testing.T) {
	t.Parallel()
	m, n := admitter(t, func(context.Context) {}), startNet(t, config(2))
	began, answered := time.Now(), 0
	for range 10 * peerAdmissionsAtOnce {
		if _, err := askAdmission(t, n, m); !errors.Is(err, ErrBusy) {
			require.NoError(t, err)
			answered++
		}
	}
	require.LessOrEqual(t, float64(answered), peerAdmissionsAtOnce+peerAdmissionsPerSec*time.Since(began).Seconds())
	_, err := askAdmission(t, startNet(t, config(3)), m)
	require.NoError(t, err, "another peer has its own rate")
}

func TestAdmissionsAtATime(t *testing.T) {
	t.Parallel()
	entered, release := make(chan bool, admissionChecks+1), make(chan struct{})
	m := admitter(t, func(ctx context.Context) {
		_, limited := ctx.Deadline()
		entered <- limited
		<-release
	})
	var askers sync.WaitGroup
	var nets []*Net
	for i := range admissionChecks/admissionsOfPeer + 1 {
		nets = append(nets, startNet(t, config(byte(2+i))))
	}
	for _, n := range nets[1:] {
		for range admissionsOfPeer {
			askers.Go(func() { _, err := askAdmission(t, n, m); assert.NoError(t, err) })
			assert.True(t, <-entered)
		}
		_, err := askAdmission(t, n, m)
		assert.ErrorIs(t, err, ErrBusy)
	}
	_, err := askAdmission(t, nets[0], m)
	assert.ErrorIs(t, err, ErrBusy)
	close(release)
	askers.Wait()
}

func TestLargeAndSlowCredentials(t *testing.T) {
	t.Parallel()
	m, n := admitter(t, func(context.Context) { t.Error("a bad request is checked") }), startNet(t, config(2))
	require.NoError(t, n.connectNamed(t.Context(), m.net.id, m.net.Addrs()))
	for _, size := range []int{codec.TypeCredential.Limit() + 1, 100} {
		s, err := n.host.NewStream(t.Context(), m.net.id, protoAdmission)
		require.NoError(t, err)
		require.NoError(t, s.SetDeadline(time.Now().Add(patience)))
		_, err = s.Write(binary.BigEndian.AppendUint32([]byte{byte(codec.TypeCredential)}, uint32(size))) // and no body
		require.NoError(t, err)
		_, err = io.ReadAll(s)
		require.Equal(t, codeProtocol, remoteCode(err), err)
	}
}
