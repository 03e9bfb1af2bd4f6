package p2p

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	p2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	"github.com/stretchr/testify/require"
)

// tlsEnd is one end of a handshake.
type tlsEnd struct {
	sec.SecureTransport
	id  peer.ID
	key crypto.PrivKey
}

func ownTLS(t *testing.T, n byte) tlsEnd {
	t.Helper()
	key, id, err := identity(seed(n))
	require.NoError(t, err)
	own, err := newTLS(key)
	require.NoError(t, err)
	return tlsEnd{own, id, key}
}

// sockets returns both ends of a connection on loopback.
func sockets(t *testing.T) (dialed, accepted net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	dialed, err = net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	accepted, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = dialed.Close(), accepted.Close() })
	return dialed, accepted
}

type secured struct {
	sec.SecureConn
	err error
}

func shakeHands(t *testing.T, dialer, listener tlsEnd, want peer.ID, dialed, accepted net.Conn) (out, in secured) {
	done := make(chan secured)
	go func() {
		c, err := listener.SecureInbound(t.Context(), accepted, "")
		done <- secured{c, err}
	}()
	out.SecureConn, out.err = dialer.SecureOutbound(t.Context(), dialed, want)
	return out, <-done
}

// A node connects in both directions to libp2p's own transport, which the releases have, and to peers whose clocks are wrong.
func TestTLSPeers(t *testing.T) {
	library := ownTLS(t, 2)
	var err error
	library.SecureTransport, err = p2ptls.New(p2ptls.ID, library.key, []upgrader.StreamMuxer{{ID: yamux.ID}})
	require.NoError(t, err)
	dated := func(from time.Time) tlsEnd {
		end, template := ownTLS(t, 2), timelessCertificate()
		template.NotBefore, template.NotAfter = from, from.Add(time.Hour)
		end.SecureTransport.(*tlsTransport).identity, err = p2ptls.NewIdentity(end.key, p2ptls.WithCertTemplate(template))
		require.NoError(t, err)
		return end
	}
	node := ownTLS(t, 1)
	for name, other := range map[string]tlsEnd{
		"a node": ownTLS(t, 2), "libp2p": library, "ahead": dated(time.Now().AddDate(1, 0, 0)), "behind": dated(time.Unix(0, 0)),
	} {
		for _, ends := range [][2]tlsEnd{{node, other}, {other, node}} {
			dialed, accepted := sockets(t)
			out, in := shakeHands(t, ends[0], ends[1], ends[1].id, dialed, accepted)
			for i, c := range []secured{out, in} {
				require.NoError(t, c.err, name)
				require.Equal(t, [2]peer.ID{ends[i].id, ends[1-i].id}, [2]peer.ID{c.LocalPeer(), c.RemotePeer()}, name)
				require.True(t, ends[1-i].key.GetPublic().Equals(c.RemotePublicKey()), name)
				require.EqualValues(t, yamux.ID, c.ConnState().StreamMultiplexer, name)
			}
			sent := bytes.Repeat([]byte("0123456789"), 7000)
			go func() { _, _ = out.Write(sent); _ = out.Close() }()
			got, err := io.ReadAll(in)
			require.NoError(t, err, name)
			require.Equal(t, sent, got, name)
		}
	}
}

// The own certificate is valid for a peer that checks the dates, whatever its clock says.
func TestTLSCertificateIsTimeless(t *testing.T) {
	config, _ := ownTLS(t, 1).SecureTransport.(*tlsTransport).identity.ConfigForPeer("")
	cert, err := x509.ParseCertificate(config.Certificates[0].Certificate[0])
	require.NoError(t, err)
	require.Equal(t, [2]int{1970, 9999}, [2]int{cert.NotBefore.Year(), cert.NotAfter.Year()})
}

func TestTLSRefusesAnotherPeer(t *testing.T) {
	node, other, wanted := ownTLS(t, 1), ownTLS(t, 2), ownTLS(t, 3)
	dialed, accepted := sockets(t)
	out, in := shakeHands(t, node, other, wanted.id, dialed, accepted)
	require.ErrorIs(t, out.err, sec.ErrPeerIDMismatch{Expected: wanted.id, Actual: other.id})
	require.Error(t, in.err)
}

// A peer is who has signed the key of the certificate, and only if it has that key.
func TestTLSRefusesUnprovedKeys(t *testing.T) {
	certificate := func(n byte) tls.Certificate {
		config, _ := ownTLS(t, n).SecureTransport.(*tlsTransport).identity.ConfigForPeer("")
		return config.Certificates[0]
	}
	own, others := certificate(2), certificate(3)
	withExtensions := func(of tls.Certificate) tls.Certificate {
		template := timelessCertificate()
		if len(of.Certificate) > 0 {
			parsed, err := x509.ParseCertificate(of.Certificate[0])
			require.NoError(t, err)
			template.ExtraExtensions = parsed.Extensions
		}
		key := own.PrivateKey.(*ecdsa.PrivateKey)
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		require.NoError(t, err)
		return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	}
	for name, shown := range map[string]tls.Certificate{
		"good":                 withExtensions(own),
		"none":                 {},
		"two":                  {Certificate: append(own.Certificate[:1:1], others.Certificate...), PrivateKey: own.PrivateKey},
		"of another peer":      {Certificate: others.Certificate, PrivateKey: own.PrivateKey},
		"a signature of other": withExtensions(others),
		"without a signature":  withExtensions(tls.Certificate{}),
	} {
		dialed, accepted := sockets(t)
		config := &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &shown, nil }}
		go func() { _ = tls.Client(dialed, config).Handshake() }()
		_, err := ownTLS(t, 1).SecureInbound(t.Context(), accepted, "")
		require.Equal(t, name == "good", err == nil, "%s: %v", name, err)
	}
}

// A frame takes one write to the socket, and its failure is the frame's.
func TestTLSJoinsRecords(t *testing.T) {
	node, other := ownTLS(t, 1), ownTLS(t, 2)
	dialed, accepted := sockets(t)
	counted := &countingConn{Conn: dialed}
	out, in := shakeHands(t, node, other, other.id, counted, accepted)
	require.NoError(t, errors.Join(out.err, in.err))
	go func() { _, _ = io.Copy(io.Discard, in) }()
	for _, size := range []int{12, maxRecord, maxRecord + 1, 64 << 10} {
		before := counted.writes.Load()
		n, err := out.Write(make([]byte, size))
		require.NoError(t, err)
		require.Equal(t, size, n)
		require.Equal(t, before+2, counted.writes.Load(), "it counts the beginning and the end of a write")
	}
	require.NoError(t, out.Close())
	_, err := out.Write(make([]byte, 64<<10))
	require.ErrorIs(t, err, net.ErrClosed)
}

// A failed write may have sent a part of a record, so no record may follow it.
func TestTLSWritesNothingAfterAFailure(t *testing.T) {
	for _, size := range []int{12, 64 << 10} {
		node, other := ownTLS(t, 1), ownTLS(t, 2)
		dialed, accepted := sockets(t)
		out, in := shakeHands(t, node, other, other.id, dialed, accepted)
		require.NoError(t, errors.Join(out.err, in.err))
		go func() { _, _ = io.Copy(io.Discard, accepted) }()
		require.NoError(t, out.SetWriteDeadline(time.Unix(1, 0)))
		_, err := out.Write(make([]byte, 64<<10))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.NoError(t, out.SetWriteDeadline(time.Time{}))
		_, err = out.Write(make([]byte, size))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "%d bytes", size)
	}
}
