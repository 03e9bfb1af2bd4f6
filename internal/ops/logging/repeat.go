package logging

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

const (
	repeatEvery   = time.Minute // interval at which a repeated record is written again, with a count
	maxRepeatKeys = 256         // limit of the different records that are remembered
)

// repeatKey identifies a warning or an error: its message, peer and error, and the
// attributes of the logger.
type repeatKey struct{ from, message, peer, err string }

// repeats writes a warning or an error at once. Equal records are then counted, and
// written once in repeatEvery with their count.
type repeats struct {
	slog.Handler
	from  string // attributes of the logger
	state *repeatState
}

// repeatState is shared by a logger and the loggers derived from it.
type repeatState struct {
	mu sync.Mutex
	of map[repeatKey]*repeated
}

// repeated is a record that was written less than repeatEvery ago.
type repeated struct {
	timer *time.Timer
	count int         // equal records since then
	last  slog.Record // the newest of them
	to    slog.Handler
}

// WithAttrs implements slog.Handler.
func (h repeats) WithAttrs(attrs []slog.Attr) slog.Handler {
	var b strings.Builder
	b.WriteString(h.from)
	for _, a := range attrs {
		b.WriteString(a.String() + " ")
	}
	return repeats{h.Handler.WithAttrs(attrs), b.String(), h.state}
}

// WithGroup implements slog.Handler.
func (h repeats) WithGroup(name string) slog.Handler {
	return repeats{h.Handler.WithGroup(name), h.from + name + ".", h.state}
}

// Handle implements slog.Handler.
func (h repeats) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		k := repeatKey{from: h.from, message: r.Message}
		r.Attrs(func(a slog.Attr) bool {
			switch a.Key {
			case "peer":
				k.peer = a.Value.String()
			case "err":
				k.err = a.Value.String()
			}
			return true
		})
		if h.state.counts(k, r, h.Handler) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

// counts reports whether an equal record was written recently, so that r is only counted.
func (s *repeatState) counts(k repeatKey, r slog.Record, to slog.Handler) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.of[k]; t != nil {
		t.count++
		t.last, t.to = r.Clone(), to
		return true
	}
	if len(s.of) < maxRepeatKeys {
		s.of[k] = &repeated{timer: time.AfterFunc(repeatEvery, func() { s.summarize(k) })}
	}
	return false
}

// summarize writes the count of a record and starts to count again. It forgets a record
// that was not repeated.
func (s *repeatState) summarize(k repeatKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.of[k]; t != nil && t.write() {
		t.timer.Reset(repeatEvery)
	} else {
		delete(s.of, k)
	}
}

// write writes the newest record with the count, if there is any.
func (t *repeated) write() bool {
	if t.count == 0 {
		return false
	}
	t.last.AddAttrs(slog.Int("repeated", t.count))
	_ = t.to.Handle(context.Background(), t.last) // there is no place to report this error
	t.count = 0
	return true
}

// flush writes all counts.
func (s *repeatState) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.of {
		t.timer.Stop()
		t.write()
	}
	clear(s.of)
}
