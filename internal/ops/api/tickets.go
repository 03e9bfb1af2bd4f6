package api

import (
	"crypto/rand"
	"maps"
	"net/http"
	"sync"
	"time"
)

// tickets let a browser's EventSource open a stream. It cannot send a token in a header, and a token in an address would
// stay in logs and histories. A ticket works once, on this node, and for a short time.
type tickets struct {
	mu  sync.Mutex
	all map[string]ticket
}

type ticket struct {
	authorization string // the header of the request for the ticket
	until         time.Time
}

const (
	ticketTime = 30 * time.Second
	maxTickets = 1000
)

// add returns a new ticket, or false if there are too many.
func (t *tickets) add(authorization string, now time.Time) (text string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.all, func(_ string, old ticket) bool { return now.After(old.until) })
	if len(t.all) >= maxTickets {
		return "", false
	}
	text = rand.Text()
	t.all[text] = ticket{authorization, now.Add(ticketTime)}
	return text, true
}

// take uses a ticket. It returns the authorization of the client that got it.
func (t *tickets) take(text string, now time.Time) (authorization string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	found, ok := t.all[text]
	delete(t.all, text)
	return found.authorization, ok && !now.After(found.until)
}

// WatchTicket opens one stream of GET /v1/watch.
type WatchTicket struct {
	Ticket string `json:"ticket"`
}

func (s *Server) newTicket(w http.ResponseWriter, r *http.Request, _ []byte) error {
	text, ok := s.tickets.add(r.Header.Get("Authorization"), time.Now())
	if !ok {
		w.Header().Set("Retry-After", "30")
		return fail(CodeBusy, "use those, or try again later", "%d tickets are unused", maxTickets)
	}
	return writeJSON(w, http.StatusCreated, WatchTicket{text})
}
