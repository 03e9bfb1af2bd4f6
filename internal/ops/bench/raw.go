package bench

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/p2p"
)

// raw is one end of a plain stream.
type raw struct{ host *p2p.Bare }

func newRaw(*slog.Logger) stage.Part {
	r := &raw{}
	return stage.Part{Verbs: map[string]stage.Verb{"serve": stage.On(r.serve), "read": stage.On(r.read)}, Close: r.close}
}

// rawStep is how many bytes are written or read at once.
const rawStep = 256 << 10

// serve sends the requested number of bytes on each stream.
func (r *raw) serve(context.Context, none) (addr string, err error) {
	buf := make([]byte, rawStep)
	_, _ = rand.Read(buf) // it never fails
	return r.listen(func(s p2p.Stream) {
		var head [8]byte
		_, err := io.ReadFull(s, head[:])
		for left := binary.BigEndian.Uint64(head[:]); left > 0 && err == nil; { // the reader reports the error
			var n int
			n, err = s.Write(buf[:min(left, rawStep)])
			left -= uint64(n)
		}
	})
}

func (r *raw) listen(serve func(p2p.Stream)) (addr string, err error) {
	seed := make([]byte, p2p.SeedSize)
	_, _ = rand.Read(seed)
	if r.host, err = p2p.NewBare(seed, serve); err != nil {
		return "", err
	}
	return r.host.Addr()
}

// source is the address of a provider, and a number of bytes.
type source struct {
	Addr  string
	Bytes int64
}

// read reads the bytes into one buffer. The time does not include the connection.
func (r *raw) read(ctx context.Context, from source) (run, error) {
	if _, err := r.listen(nil); err != nil {
		return run{}, err
	}
	s, err := r.host.Open(ctx, from.Addr)
	if err != nil {
		return run{}, err
	}
	out, err := measure("", func() error {
		if _, err := s.Write(binary.BigEndian.AppendUint64(nil, uint64(from.Bytes))); err != nil {
			return err
		}
		_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, io.LimitReader(s, from.Bytes), make([]byte, rawStep))
		return err
	})
	return out, errors.Join(err, s.Close())
}

func (r *raw) close() error {
	if r.host == nil {
		return nil
	}
	return r.host.Close()
}
