package transport

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
)

// Event is a server-sent event (HTML standard, section 9.2).
type Event struct {
	ID   string // of this event, or of the last one that had an id
	Name string
	Data []byte
}

// EventReader reads a stream of events.
type EventReader struct {
	lines *bufio.Scanner
	id    string
}

// NewEventReader returns a reader for a stream that continues behind the event with an id, which may be empty.
func NewEventReader(r io.Reader, id string) *EventReader {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, MaxAnswer)
	return &EventReader{lines, id}
}

// Next returns the next event that has arrived whole, or io.EOF. It ignores comments.
func (r *EventReader) Next() (e Event, err error) {
	for r.lines.Scan() {
		field, value, _ := bytes.Cut(r.lines.Bytes(), []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(field) {
		case "id":
			r.id = string(value)
		case "event":
			e.Name = string(value)
		case "data":
			e.Data = append(e.Data, value...)
		case "":
			if e.Name != "" && len(r.lines.Bytes()) == 0 {
				e.ID = r.id
				return e, nil
			}
		}
		if len(e.Data) > MaxAnswer {
			return Event{}, bufio.ErrTooLong
		}
	}
	return Event{}, cmp.Or(r.lines.Err(), io.EOF)
}
