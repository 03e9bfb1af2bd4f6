// Package logging makes the logger of the program. It writes text in colour on a terminal,
// and plain text or JSON elsewhere. Each subsystem has its own level. Repeated warnings and
// errors are summarized. docs/logs.md lists the subsystems and the keys of the records.
package logging

import (
	"bytes"
	"context"
	"encoding"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lmittmann/tint"
)

// Options configures a logger.
type Options struct {
	JSON     bool // one object a line, instead of text
	Levels   Levels
	Terminal bool                // the destination is a terminal
	Recent   *Recent             // gets all records too; may be nil
	Redact   func(string) string // removes secrets from a record; may be nil
}

// New returns a logger that writes to w. flush writes the summaries of repeated records
// that are still pending. Call it last.
func New(w io.Writer, o Options) (log *slog.Logger, flush func()) {
	lowest := &slog.HandlerOptions{Level: o.Levels.lowest()}
	w = redacting{w, o.Redact}
	var to slog.Handler
	switch {
	case o.JSON:
		to = slog.NewJSONHandler(w, lowest)
	case o.Terminal:
		colourless := os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" // see no-color.org
		to = tint.NewTextHandler(w, &tint.Options{Level: lowest.Level, TimeFormat: time.TimeOnly + " MST", NoColor: colourless, ReplaceAttr: asText})
	default:
		to = slog.NewTextHandler(w, lowest)
	}
	if o.Recent != nil {
		to = slog.NewMultiHandler(to, slog.NewJSONHandler(redacting{o.Recent, o.Redact}, lowest))
	}
	h := repeats{Handler: to, state: &repeatState{of: map[repeatKey]*repeated{}}}
	return slog.New(leveled{Handler: h, levels: o.Levels, from: o.Levels.rest}), h.state.flush
}

// asText keeps text from tickets, peers and users from controlling the terminal. Package tint writes messages as they
// are, and lets escape sequences in values pass. It even makes one of the four characters \x1b. It quotes bytes safely.
func asText(groups []string, a slog.Attr) slog.Attr {
	text := a.Value.String()
	if marshaler, ok := a.Value.Any().(encoding.TextMarshaler); ok && a.Value.Kind() == slog.KindAny {
		data, _ := marshaler.MarshalText() // after an error tint writes nothing
		text = string(data)
	}
	switch {
	case utf8.ValidString(text) && !strings.Contains(text, `\x1b`) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }):
		return a
	case a.Key == slog.MessageKey && len(groups) == 0:
		return slog.String(a.Key, strconv.Quote(text))
	}
	return slog.Any(a.Key, []byte(text))
}

// redacting removes secrets. Handlers write each record at once.
type redacting struct {
	to     io.Writer
	redact func(string) string
}

func (w redacting) Write(record []byte) (int, error) {
	if w.redact == nil {
		return w.to.Write(record)
	}
	_, err := io.WriteString(w.to, w.redact(string(record)))
	return len(record), err
}

// leveled drops records below the level of their subsystem.
type leveled struct {
	slog.Handler
	levels Levels
	from   slog.Level
}

// Enabled implements slog.Handler.
func (h leveled) Enabled(_ context.Context, level slog.Level) bool { return level >= h.from }

// WithAttrs implements slog.Handler.
func (h leveled) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "subsystem" {
			h.from = h.levels.Of(a.Value.String())
		}
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

// WithGroup implements slog.Handler.
func (h leveled) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}

// Subsystems lists the parts of a node with a log level of their own. docs/logs.md describes
// them.
var Subsystems = []string{
	"actors", "api", "backup", "catchup", "consensus", "gossip", "group", "ledger", "libp2p", "mesh", "p2p", "provider", "replay", "state",
}

// Levels has the minimum level of the log: a default, and exceptions by subsystem. The
// zero value is info for all. It is a pflag.Value.
type Levels struct {
	rest slog.Level
	of   map[string]slog.Level
}

// Of returns the level of a subsystem.
func (l Levels) Of(subsystem string) slog.Level {
	if level, ok := l.of[subsystem]; ok {
		return level
	}
	return l.rest
}

// lowest returns the lowest level of all subsystems.
func (l Levels) lowest() slog.Level {
	return slices.Min(append(slices.Collect(maps.Values(l.of)), l.rest))
}

// Set parses "info", "catchup=debug" or "warn,catchup=debug,p2p=info".
func (l *Levels) Set(text string) error {
	parsed := Levels{of: map[string]slog.Level{}}
	for i, part := range strings.Split(text, ",") {
		name, word, exception := strings.Cut(strings.TrimSpace(part), "=")
		if !exception {
			name, word = "", name
		}
		level, ok := map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}[word]
		switch {
		case !ok:
			return fmt.Errorf("%q is no level: it must be debug, info, warn or error", word)
		case exception && !slices.Contains(Subsystems, name):
			return fmt.Errorf("%q is no subsystem: there are %s", name, strings.Join(Subsystems, ", "))
		case exception:
			parsed.of[name] = level
		case i > 0:
			return fmt.Errorf("%q stands behind others: the level of all subsystems comes first", word)
		default:
			parsed.rest = level
		}
	}
	*l = parsed
	return nil
}

// Type implements pflag.Value.
func (l *Levels) Type() string { return "levels" }

// String formats l so that Set can parse it.
func (l *Levels) String() string {
	out := []string{strings.ToLower(l.rest.String())}
	for _, name := range slices.Sorted(maps.Keys(l.of)) {
		out = append(out, name+"="+strings.ToLower(l.of[name].String()))
	}
	return strings.Join(out, ",")
}

// Recent stores the newest records as lines of JSON. It is safe for concurrent use.
type Recent struct {
	most int // bytes

	mu   sync.Mutex
	kept []byte
}

// NewRecent returns a Recent that stores at most the given number of bytes.
func NewRecent(most int) *Recent { return &Recent{most: most} }

// Write stores a record, and drops the oldest ones if necessary.
func (r *Recent) Write(record []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.kept = append(r.kept, record...)
	if over := len(r.kept) - r.most; over > 0 {
		end := bytes.IndexByte(r.kept[over-1:], '\n') // drop whole records
		r.kept = append([]byte{}, r.kept[over+end:]...)
	}
	return len(record), nil
}

// Records returns the stored records, oldest first.
func (r *Recent) Records() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return bytes.Clone(r.kept)
}
