package p2p

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	p2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

// timelessCertificate returns the template of a node's certificates, which are valid at
// any time. libp2p's own template is valid from an hour before the node's start, so a
// peer whose clock is further behind would refuse it.
func timelessCertificate() *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{SerialNumber: "1"}, // RFC 5280 requires an issuer; the certificate is self-signed
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // RFC 5280: no end
	}
}

// tlsTransport speaks libp2p's TLS protocol. Its cipher, AES-GCM, takes a fraction of the processor time of Noise's. Unlike
// libp2p's own transport, it needs no clock on either side, and sends the records of one write together.
type tlsTransport struct {
	self     peer.ID
	identity *p2ptls.Identity
	offers   []string // the multiplexers of a dial
}

func newTLS(key crypto.PrivKey) (*tlsTransport, error) {
	self, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, err
	}
	identity, err := p2ptls.NewIdentity(key, p2ptls.WithCertTemplate(timelessCertificate()))
	return &tlsTransport{self, identity, []string{yamux.ID}}, err
}

func (*tlsTransport) ID() protocol.ID { return p2ptls.ID }

func (t *tlsTransport) SecureInbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, tls.Server, c, p, []string{quietYamux, yamux.ID})
}

func (t *tlsTransport) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, tls.Client, c, p, t.offers)
}

// secure makes the handshake. If want is not empty, the other end must prove that it is this peer.
func (t *tlsTransport) secure(ctx context.Context, side func(net.Conn, *tls.Config) *tls.Conn, raw net.Conn, want peer.ID,
	muxers []string,
) (_ sec.SecureConn, err error) {
	defer func() {
		if v := recover(); v != nil { // the handshake parses a stranger's certificate and key
			_ = raw.Close()
			err = fmt.Errorf("panic in the TLS handshake: %v", v)
		}
	}()
	c := &tlsConn{self: t.self, below: &joiningConn{Conn: raw}}
	config, _ := t.identity.ConfigForPeer(want)
	config.NextProtos = slices.Concat(muxers, config.NextProtos)       // this saves the round trip that chooses the multiplexer
	config.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256} // as in Noise; the default adds 2 KB to the handshake
	config.DynamicRecordSizingDisabled = true                          // yamux has no use for a part of a frame
	config.VerifyPeerCertificate = func(chain [][]byte, _ [][]*x509.Certificate) (err error) {
		if c.key, err = provedKey(chain); err != nil {
			return err
		}
		if c.peer, err = peer.IDFromPublicKey(c.key); err == nil && want != "" && c.peer != want {
			err = sec.ErrPeerIDMismatch{Expected: want, Actual: c.peer}
		}
		return err
	}
	c.Conn = side(c.below, config)
	err = c.HandshakeContext(ctx)
	if err == nil && c.peer == "" {
		err = errNoCertificate
	}
	if err != nil {
		_ = raw.Close() // the handshake's error says more
		return nil, err
	}
	return c, nil
}

var errNoCertificate = errors.New("the peer must show exactly one certificate")

// provedKey returns the key of the peer that has signed a certificate. It ignores the certificate's dates: the peer has
// chosen them itself, by its own clock.
func provedKey(chain [][]byte) (crypto.PubKey, error) {
	if len(chain) != 1 {
		return nil, errNoCertificate
	}
	cert, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, err
	}
	always := timelessCertificate()
	cert.NotBefore, cert.NotAfter = always.NotBefore, always.NotAfter
	return p2ptls.PubKeyFromCertChain([]*x509.Certificate{cert})
}

// tlsConn is a connection of a tlsTransport.
type tlsConn struct {
	*tls.Conn
	below      *joiningConn
	self, peer peer.ID
	key        crypto.PubKey // of peer
}

func (c *tlsConn) LocalPeer() peer.ID             { return c.self }
func (c *tlsConn) RemotePeer() peer.ID            { return c.peer }
func (c *tlsConn) RemotePublicKey() crypto.PubKey { return c.key }

func (c *tlsConn) ConnState() (s network.ConnectionState) {
	if id := c.ConnectionState().NegotiatedProtocol; id == yamux.ID || id == quietYamux {
		s.StreamMultiplexer, s.UsedEarlyMuxerNegotiation = protocol.ID(id), true
	}
	return s
}

// Close sends no alert, for which TLS would wait on a full link. yamux marks the end of each stream.
func (c *tlsConn) Close() error { return c.below.Close() }

// maxRecord is the greatest number of bytes that one record of TLS carries.
const maxRecord = 16 << 10

// Write sends b with one write to the socket, before it returns.
func (c *tlsConn) Write(b []byte) (int, error) {
	if len(b) <= maxRecord {
		return c.Conn.Write(b)
	}
	c.below.hold()
	n, err := c.Conn.Write(b)
	if sendErr := c.below.send(); sendErr != nil {
		return 0, sendErr
	}
	return n, err
}

// joiningConn joins the writes between hold and send. After a failed send all writes fail: TLS assumes that the lost records were sent.
type joiningConn struct {
	net.Conn

	mu     sync.Mutex // a reader of TLS may write too
	held   *[]byte    // nil: writes pass
	failed error      // of a send
}

var joinBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (c *joiningConn) hold() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held == nil {
		c.held = joinBuffers.Get().(*[]byte)
	}
}

func (c *joiningConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed != nil {
		return 0, c.failed
	}
	if c.held == nil {
		return c.Conn.Write(b)
	}
	*c.held = append(*c.held, b...)
	return len(b), nil
}

func (c *joiningConn) send() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held
	if c.held = nil; held == nil {
		return nil
	}
	if c.failed == nil {
		_, c.failed = c.Conn.Write(*held)
	}
	*held = (*held)[:0]
	joinBuffers.Put(held)
	return c.failed
}
