package api

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/secret"
)

// rereadEvery is the least time between two reads of a certificate's files.
const rereadEvery = time.Second

// Certificate is a certificate for TLS with its key. It follows the content of its files, whatever their dates and links are.
type Certificate struct {
	certFile, keyFile string
	current           atomic.Pointer[tls.Certificate]

	mu        sync.Mutex // held while the files are read
	read      time.Time
	cert, key string // the texts of current
	failure   string // the last one that was logged
}

// ReadCertificate reads a chain of certificates and its key from files in PEM, which may be the same file. It returns an
// error if other users can read the key.
func ReadCertificate(certFile, keyFile string) (*Certificate, error) {
	c := &Certificate{certFile: certFile, keyFile: keyFile}
	if _, err := c.load(); err != nil {
		return nil, err
	}
	return c, nil
}

// load reads the files, and reports whether they have a new pair. After an error the old pair stays.
func (c *Certificate) load() (changed bool, err error) {
	c.read = time.Now()
	cert, err := transport.ReadPEM(c.certFile)
	if err != nil {
		return false, fmt.Errorf("the API's certificate: %w", err)
	}
	key, err := secret.ReadFile(c.keyFile, transport.MaxPEM)
	if err != nil {
		return false, fmt.Errorf("the key of the API's certificate: %w", err)
	}
	if c.current.Load() != nil && string(cert) == c.cert && key == c.key {
		return false, nil
	}
	if endsInBlock(cert) { // package tls would take the first certificates of the chain
		return false, fmt.Errorf("the API's certificate: %s is cut off: copy the whole file", c.certFile)
	}
	pair, err := tls.X509KeyPair(cert, []byte(key))
	if err != nil {
		return false, fmt.Errorf("%s and %s are not a certificate and its key, in PEM and without a passphrase: %w", c.certFile, c.keyFile, err)
	}
	c.cert, c.key = string(cert), key
	c.current.Store(&pair)
	return true, nil
}

// endsInBlock reports whether the last block of a text in PEM has no end.
func endsInBlock(text []byte) bool {
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return strings.Contains("\n"+string(rest), "\n-")
		}
		text = rest
	}
}

// get returns the pair for a new connection. Other connections do not wait while it reads the files.
func (c *Certificate) get(log *slog.Logger) *tls.Certificate {
	if c.mu.TryLock() {
		defer c.mu.Unlock()
		if time.Since(c.read) >= rereadEvery {
			c.reload(log)
		}
	}
	return c.current.Load()
}

// reload reads the files again. It logs each change and each failure once.
func (c *Certificate) reload(log *slog.Logger) {
	changed, err := c.load()
	if err != nil {
		if err.Error() != c.failure {
			log.Warn("the API keeps its old certificate", "err", err)
		}
		c.failure = err.Error()
		return
	}
	if c.failure = ""; !changed {
		return
	}
	if leaf := c.current.Load().Leaf; leaf != nil && time.Now().After(leaf.NotAfter) {
		log.Warn("the API has a new certificate, which has ended: clients refuse it")
	} else {
		log.Info("the API has a new certificate")
	}
}

// serveTLS handles requests with TLS on l.
func (s *Server) serveTLS(l net.Listener) error {
	s.http.TLSConfig = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return s.node.Certificate.get(s.node.Logger), nil
	}}
	return s.http.ServeTLS(newConnections(onlyTLS{l}, s.most), "", "")
}

// onlyTLS is a listener that tells clients without TLS what to do. Package http does so only for some methods, and
// its answer is lost if the request has a large body.
type onlyTLS struct{ net.Listener }

// Accept implements net.Listener.
func (l onlyTLS) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &onlyTLSConn{Conn: conn}, nil
}

type onlyTLSConn struct {
	net.Conn
	begun bool
}

// Read fails if the client begins with a letter, as a method of HTTP does, and no record of TLS.
func (c *onlyTLSConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.begun || n == 0 {
		return n, err
	}
	if c.begun = true; p[0] < 'A' || p[0] > 'Z' {
		return n, err
	}
	e := fail(CodeForbidden, "begin the address with https://", "this port is for HTTPS")
	body, _ := json.Marshal(e) // three strings can always be encoded
	_, _ = fmt.Fprintf(c.Conn, "HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s\n",
		httpStatus(e), http.StatusText(httpStatus(e)), len(body)+1, body) // on an error the client has disconnected
	_, _ = io.CopyN(io.Discard, c.Conn, 4*MaxBatch) // until the client closes, or the time for the handshake ends
	return 0, errors.New("the client sent HTTP without TLS")
}
