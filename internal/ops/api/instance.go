package api

import (
	"bufio"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// After a crash, another process can get a node's port, while the node's directory
// still has that address. So each run of a node has a random secret, its instance, in
// its directory. A client first sends a random challenge to /livez on each connection,
// and the server proves that it knows the instance. The instance itself is never sent,
// and the token only after the proof.
//
// With TLS, the proof takes the place of a CA. It holds only for its own connection, so a process
// in the middle cannot pass it on.
const (
	challengeHeader = "Logmesh-Challenge"
	proofHeader     = "Logmesh-Proof"
)

// NewInstance returns a random secret for one run of a node.
func NewInstance() string { return rand.Text() }

// proofOf returns the answer to a challenge on a connection. secure is nil without TLS. The answer is empty if the
// connection has no secret of its own (RFC 5705).
func proofOf(instance, challenge string, secure *tls.ConnectionState) string {
	if secure == nil {
		return hexMAC(instance, "logmesh api\n"+challenge)
	}
	binding, err := secure.ExportKeyingMaterial("EXPERIMENTAL logmesh proof", nil, sha256.Size)
	if err != nil {
		return ""
	}
	return hexMAC(instance, "logmesh tls\n"+string(binding)+challenge)
}

// hexMAC returns the HMAC-SHA-256 of a message in hexadecimal.
func hexMAC(key, message string) string {
	mac := hmac.New(sha256.New, []byte(key))
	_, _ = io.WriteString(mac, message) // a hash never fails
	return hex.EncodeToString(mac.Sum(nil))
}

// Expect lets the client send requests only to the run of a node with this instance.
// Empty means any. Call it before the first request.
func (c *Client) Expect(instance string) {
	if c.instance = instance; instance != "" {
		c.transport.DialTLSContext = c.dial
	}
}

// prove returns an error unless the server on a new connection proves the expected
// instance.
func (c *Client) prove(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(defaultTimeout))
	proved, err := c.challenge(conn)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return asError(context.DeadlineExceeded)
	}
	if !proved {
		return fail(CodeUnreachable, "start the node again with `logmesh run`, or name another with --node ADDR",
			"the node is not running: another process answers at its address %s", c.addr.Name)
	}
	return conn.SetDeadline(time.Time{})
}

// challenge sends a challenge, and reports whether the answer has the proof.
func (c *Client) challenge(conn net.Conn) (proved bool, err error) {
	r, err := http.NewRequest(http.MethodHead, c.addr.Base+"/livez", http.NoBody)
	if err != nil {
		return false, err
	}
	challenge := rand.Text()
	r.Header.Set(challengeHeader, challenge)
	if err := r.Write(conn); err != nil {
		return false, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHeader)), r)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close() //nolint:errcheck // the answer to HEAD has no body
	var state *tls.ConnectionState
	if secure, ok := conn.(*tls.Conn); ok {
		state = new(secure.ConnectionState())
	}
	want := proofOf(c.instance, challenge, state)
	return want != "" && hmac.Equal([]byte(resp.Header.Get(proofHeader)), []byte(want)), nil
}

// dial connects to the node and verifies its instance, if one is expected.
func (c *Client) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := c.addr.Dial(ctx, network, addr)
	if err != nil || c.instance == "" {
		return conn, err
	}
	if c.addr.Secure() {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}) // prove verifies the server
	}
	if err := c.prove(conn); err != nil {
		_ = conn.Close() // no request was sent
		return nil, err
	}
	return conn, nil
}
