package api

import (
	"encoding/json"
	"fmt"
	"net/url"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/status"
)

// journal is a list of events made by the test. The events up to lost are missing.
type journal struct {
	mu     sync.Mutex
	events []logmesh.Event
	lost   uint64
	more   chan struct{}
}

func (j *journal) add(n int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for range n {
		id := uint64(len(j.events) + 1)
		j.events = append(j.events, logmesh.Event{ID: id, Type: status.EventLeader, Text: fmt.Sprintf("event %d", id), Term: 3})
	}
	if j.more != nil {
		close(j.more)
		j.more = nil
	}
}

func (j *journal) EventsAfter(id uint64) (out []logmesh.Event, more <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if id < j.lost {
		out = append(out, logmesh.Event{ID: j.lost, Type: status.EventGap})
		id = j.lost
	}
	if j.more == nil {
		j.more = make(chan struct{})
	}
	return append(out, j.events[id:]...), j.more
}

func (j *journal) LastEvent() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return uint64(len(j.events))
}

// sentEvent is an event with the id that the stream gives it.
type sentEvent struct {
	logmesh.Event
	Cursor string
}

// read returns n events after a cursor.
func read(t *testing.T, c *Client, after string, n int) []sentEvent {
	in, err := c.open(t.Context(), request{path: "/v1/events", query: url.Values{"after": {after}}}, "text/event-stream")
	require.NoError(t, err)
	defer in.Close()
	events, out := transport.NewEventReader(in, ""), make([]sentEvent, n)
	for i := range out {
		e, err := events.Next()
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(e.Data, &out[i].Event))
		out[i].Cursor = e.ID
	}
	return out
}

// A client can continue reading events on another connection. An event gap stands for
// events that it missed.
func TestEventsAreResumed(t *testing.T) {
	j := &journal{}
	w := newWatched(t, func(s *Server) { s.node.Events = j })
	j.add(3)
	first := read(t, w.client, "0", 3)
	require.Equal(t, "b00t-3", first[2].Cursor)
	require.Equal(t, j.events[2], first[2].Event)

	j.add(2)
	rest := read(t, w.client, first[2].Cursor, 2)
	require.EqualValues(t, 4, rest[0].ID)

	j.lost = 4
	late := read(t, w.client, first[2].Cursor, 2)
	require.Equal(t, status.EventGap, late[0].Type)
	require.EqualValues(t, 5, late[1].ID)
	require.Equal(t, "b00t-4", late[0].Cursor, "it can be gone on from")
	j.lost = 0

	other := read(t, w.client, "0ther-77", 3)
	require.Equal(t, status.EventGap, other[0].Type)
	require.Contains(t, other[0].Text, "0ther-77")
	require.EqualValues(t, 1, other[1].ID)
}

// Without a cursor, only new events are sent, at once.
func TestEventsFromNowOn(t *testing.T) {
	j := &journal{}
	j.add(5)
	w := newWatched(t, func(s *Server) { s.node.Events = j })
	_, r := w.dial(t, "/v1/events")
	for line := ""; line != "\r\n"; {
		var err error
		line, err = r.ReadString('\n')
		require.NoError(t, err)
	}
	j.add(1)
	got := ""
	for range 4 { // including the length of the chunk
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		got += line
	}
	require.Contains(t, got, "id: b00t-6\nevent: leader\ndata: {\"id\":6,")
}

func TestBadCursor(t *testing.T) {
	w := newWatched(t, func(s *Server) { s.node.Events = &journal{} })
	for _, bad := range []string{"x", "b00t-", "b00t-x", "b00t--1", "1e3"} {
		_, err := w.client.open(t.Context(), request{path: "/v1/events", query: url.Values{"after": {bad}}}, "text/event-stream")
		require.ErrorIs(t, err, &Error{Code: CodeBadRequest}, bad)
	}
}
