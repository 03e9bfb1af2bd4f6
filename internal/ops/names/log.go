package names

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/logmesh/logmesh/codec"
)

// Books has the books of a node's groups. The zero value has none. It is safe for concurrent use.
type Books struct {
	mu  sync.Mutex
	all []*Book // it is replaced, and never changed
}

// Add adds a book, until remove is called.
func (bs *Books) Add(b *Book) (remove func()) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	bs.all = append(slices.Clip(bs.all), b)
	return func() {
		bs.mu.Lock()
		defer bs.mu.Unlock()
		bs.all = slices.DeleteFunc(slices.Clone(bs.all), func(x *Book) bool { return x == b })
	}
}

func (bs *Books) name(peer codec.PeerID) string {
	bs.mu.Lock()
	all := bs.all
	bs.mu.Unlock()
	for _, b := range all {
		if name := b.Name(peer); name != "" {
			return name
		}
	}
	return ""
}

// Logger returns a logger that adds the key peer_name to each record with the key peer, if a book has that name.
func (bs *Books) Logger(to *slog.Logger) *slog.Logger {
	return slog.New(naming{Handler: to.Handler(), books: bs})
}

type naming struct {
	slog.Handler
	books *Books
	peer  codec.PeerID // of WithAttrs
}

// Handle implements slog.Handler.
func (h naming) Handle(ctx context.Context, r slog.Record) error {
	peer := h.peer
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "peer" {
			peer = codec.PeerID(a.Value.String())
		}
		return true
	})
	if name := h.books.name(peer); name != "" {
		r = r.Clone()
		r.AddAttrs(slog.String("peer_name", name))
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h naming) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "peer" {
			h.peer = codec.PeerID(a.Value.String())
		}
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

// WithGroup implements slog.Handler.
func (h naming) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}
