package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
)

const (
	backupType = "application/octet-stream"
	// confirmedHeader is true or false, as logmesh.Backup.Confirmed.
	confirmedHeader = "Logmesh-Confirmed"
	// lastWriteHeader has logmesh.Backup.LastWrite in RFC 3339, unless it is zero.
	lastWriteHeader = "Logmesh-Last-Write"
)

// backup sends a backup of the group. If it fails after the beginning, the connection breaks.
func (s *Server) backup(w http.ResponseWriter, r *http.Request, _ []byte) error {
	write, timeout, err := s.backupOf(r)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", backupType)
	if r.Method == http.MethodHead {
		return nil // without the work for a body that is not sent
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	out := &backupWriter{ResponseWriter: w, rc: http.NewResponseController(w), revoked: func() bool { return s.revoked(r) }}
	_, err = write(ctx, out)
	if err != nil && out.begun {
		s.node.Logger.Warn("a backup was not sent", "err", err)
		panic(http.ErrAbortHandler)
	}
	if errors.Is(err, context.DeadlineExceeded) && asError(err).Code == CodeTimeout { // the text says how far behind the node is
		return fail(CodeTimeout, "ask another member, or wait longer with --timeout", "%s", strings.TrimSuffix(err.Error(), ": "+context.DeadlineExceeded.Error()))
	}
	return err
}

// backupOf returns the kind of backup that a request asks for, and how long the node may wait before it begins.
func (s *Server) backupOf(r *http.Request) (write func(context.Context, io.Writer) (logmesh.Backup, error), timeout time.Duration, err error) {
	confirm, err := boolOf(r, "confirm")
	if err != nil {
		return nil, 0, err
	}
	if write = s.node.Backup; confirm {
		write = s.node.BackupConfirmed
	}
	timeout, err = durationOf(r, "timeout", defaultTimeout, 1, maxTimeout)
	return write, timeout, err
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
	if !w.begun {
		var b logmesh.Backup
		_ = groupdir.Describe(p, &b) // the first write has the description; without one, nothing is confirmed
		w.Header().Set(confirmedHeader, strconv.FormatBool(b.Confirmed))
		if !b.LastWrite.IsZero() {
			w.Header().Set(lastWriteHeader, b.LastWrite.Format(time.RFC3339))
		}
	}
	w.begun = true
	_ = w.rc.SetWriteDeadline(time.Now().Add(bodyTimeout)) // a test's connection may have none
	return w.ResponseWriter.Write(p)
}

// Backup writes a backup of the group to w. With confirm it asks for a confirmed one, which older nodes ignore: check
// the backup. timeout limits the wait for its beginning and for each further part; 0: there is no limit.
func (c *Client) Backup(ctx context.Context, w io.Writer, confirm bool, timeout time.Duration) error {
	wait := maxTimeout
	if timeout > 0 {
		wait = min(timeout, wait)
	}
	r := request{path: "/v1/backup", query: url.Values{"timeout": {wait.String()}}}
	if confirm {
		r.query.Set("confirm", "true")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := &stall{limit: wait + stallMargin}
	silence.timer = time.AfterFunc(silence.limit, func() { cancel(errStalled) })
	defer silence.timer.Stop()
	in, err := c.open(ctx, r, backupType)
	if err == nil {
		defer in.Close() //nolint:errcheck // it is only read
		silence.from = in
		_, err = io.Copy(w, silence)
	}
	switch {
	case errors.Is(context.Cause(ctx), errStalled):
		return fail(CodeTimeout, "see whether it still runs, or wait longer with --timeout", "the node at %s has sent nothing for %v", c.addr.Name, wait)
	case silence.failed != nil && ctx.Err() == nil:
		return fail(CodeUnreachable, "its log says why", "the node at %s has broken off the backup", c.addr.Name)
	}
	return err
}

// stallMargin lets the node's own error arrive first.
const stallMargin = time.Second

var errStalled = errors.New("stalled")

// stall is a reader whose timer runs only during a read. So a slow writer behind it does not count.
type stall struct {
	from   io.Reader
	timer  *time.Timer
	limit  time.Duration
	failed error // of a read
}

func (s *stall) Read(p []byte) (int, error) {
	s.timer.Reset(s.limit)
	defer s.timer.Stop()
	n, err := s.from.Read(p)
	if !errors.Is(err, io.EOF) {
		s.failed = err
	}
	return n, err
}

// verify compares the states of all members.
func (s *Server) verify(r *http.Request, _ []byte) (any, error) {
	c, err := s.node.Verify(r.Context())
	if errors.Is(err, logmesh.ErrAlone) {
		return nil, fail(CodeRefused, "`logmesh doctor` says why the other members are not connected", "%v", err)
	}
	return c, err
}

// Verify compares the states of all members at one index.
func (c *Client) Verify(ctx context.Context) (logmesh.Comparison, error) {
	return call[logmesh.Comparison](ctx, c, post("/v1/verify", struct{}{}))
}
