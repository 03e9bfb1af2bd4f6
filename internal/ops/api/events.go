package api

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/status"
)

// Events provides the events of a group. It is implemented by *logmesh.Group.
type Events interface {
	EventsAfter(id uint64) (events []logmesh.Event, more <-chan struct{})
	LastEvent() uint64
}

// events sends the events from the client's cursor on.
func (s *Server) events(w http.ResponseWriter, r *http.Request, _ []byte) error {
	after, foreign, err := s.cursorOf(r)
	if err != nil {
		return err
	}
	return s.serveStream(w, r, s.watchers, func(st *stream) {
		if foreign != "" {
			gap := logmesh.Event{Time: time.Now(), Type: status.EventGap, Text: "the node or its group was started anew since " + foreign}
			if s.sendEvent(st, gap) != nil {
				return
			}
		}
		s.follow(st, after)
	})
}

// follow sends events until the client disconnects or is too slow, or the server ends.
func (s *Server) follow(st *stream, after uint64) {
	for {
		events, more := s.node.Events.EventsAfter(after)
		for _, e := range events {
			if s.sendEvent(st, e) != nil {
				return
			}
			after = e.ID
		}
		select {
		case <-more:
		case <-st.ctx.Done():
			return
		}
	}
}

func (s *Server) sendEvent(st *stream, e logmesh.Event) error {
	return st.eventJSON(s.node.Boot+"-"+strconv.FormatUint(e.ID, 10), string(e.Type), e)
}

// cursorOf returns the event after which to continue: that of Last-Event-ID or after,
// or otherwise the newest. foreign is a cursor from another start of the node. All
// stored events are then new.
func (s *Server) cursorOf(r *http.Request) (after uint64, foreign string, err error) {
	text := lastEventID(r)
	if text == "" {
		return s.node.Events.LastEvent(), "", nil
	}
	boot, number, ok := strings.Cut(text, "-")
	if !ok {
		boot, number = s.node.Boot, text
	}
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil || len(text) > 64 {
		return 0, "", fail(CodeBadRequest, "send the id of the last event as it came, or 0 for all that are kept", "after %.64q is no id of an event", text)
	}
	if boot != s.node.Boot {
		return 0, text, nil
	}
	return n, "", nil
}
