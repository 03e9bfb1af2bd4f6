package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/logmesh/logmesh"
)

const backupType = "application/octet-stream"

// backup sends a backup of the group. If it fails after the beginning, the connection breaks.
func (s *Server) backup(w http.ResponseWriter, r *http.Request, _ []byte) error {
	w.Header().Set("Content-Type", backupType)
	if r.Method == http.MethodHead {
		return nil // without the work for a body that is not sent
	}
	out := &backupWriter{ResponseWriter: w, rc: http.NewResponseController(w), revoked: func() bool { return s.revoked(r) }}
	_, err := s.node.Backup(r.Context(), out)
	if err != nil && out.begun {
		s.node.Logger.Warn("a backup was not sent", "err", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// backupWriter waits for the client at each write, but not for longer than bodyTimeout.
type backupWriter struct {
	http.ResponseWriter
	rc      *http.ResponseController
	revoked func() bool // the client's token has ended
	begun   bool
}

func (w *backupWriter) Write(p []byte) (int, error) {
	if w.revoked() {
		return 0, errRevoked
	}
	w.begun = true
	_ = w.rc.SetWriteDeadline(time.Now().Add(bodyTimeout)) // a test's connection may have none
	return w.ResponseWriter.Write(p)
}

// Backup writes a backup of the group to w.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	r := request{path: "/v1/backup"}
	in, err := c.open(ctx, r, backupType)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // it is only read
	if _, err = io.Copy(w, in); errors.Is(err, io.ErrUnexpectedEOF) {
		err = fail(CodeUnreachable, "its log says why", "the node at %s has broken off the backup", c.addr.Name)
	}
	return err
}

// verify compares the states of all members.
func (s *Server) verify(r *http.Request, _ []byte) (any, error) {
	c, err := s.node.Verify(r.Context())
	if errors.Is(err, logmesh.ErrAlone) {
		return nil, fail(CodeRefused, "start the other members", "%v", err)
	}
	return c, err
}

// Verify compares the states of all members at one index.
func (c *Client) Verify(ctx context.Context) (logmesh.Comparison, error) {
	return call[logmesh.Comparison](ctx, c, post("/v1/verify", struct{}{}))
}
