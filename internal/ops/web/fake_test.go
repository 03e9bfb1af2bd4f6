package web_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/web"
)

// fake is a node that shows what a test wants.
type fake struct {
	*httptest.Server
	mu      sync.Mutex
	now     api.Picture
	last    []logmesh.SyncStatus
	fleet   logmesh.Replicas
	events  []event
	token   string        // asked for, if it is not empty
	changed chan struct{} // closed at each change
	gone    bool          // connections are closed at once
	hung    chan struct{} // not nil: requests wait until it is closed
}

// event is one as it is told.
type event struct{ Type, Text string }

func newFake(t *testing.T, p api.Picture) *fake {
	f := &fake{now: p, changed: make(chan struct{}), fleet: logmesh.Replicas{List: []logmesh.ReplicaStatus{}}}
	mux := http.NewServeMux()
	page := web.New()
	mux.Handle("/", page)
	mux.HandleFunc("/livez", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/v1/live", f.live)
	mux.HandleFunc("/v1/events", f.eventStream)
	mux.HandleFunc("/v1/sync", f.sync)
	mux.HandleFunc("/v1/replicas", func(w http.ResponseWriter, _ *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		_ = json.NewEncoder(w).Encode(f.fleet)
	})
	mux.HandleFunc("/v1/tables", tables)
	mux.HandleFunc("/v1/rows", rows)
	f.Server = httptest.NewServer(f.guard(mux))
	t.Cleanup(func() {
		f.CloseClientConnections()
		f.Close()
	})
	return f
}

func tables(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, `{"tables":[{"machine":"bank","name":"accounts"},{"machine":"bank","name":"<b>notes"}],"index":9}`)
}

// rows answers with two pages.
func rows(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	first := q.Get("after") == ""
	_, _ = fmt.Fprintf(w, `{"rows":[{"id":"+/8=","key":"<i>%s %v","value":"{\"Balance\": 5}"}],"more":%v,"index":9}`, q.Get("table"), q.Get("after"), first)
}

func (f *fake) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		token, gone, hung := f.token, f.gone, f.hung
		f.mu.Unlock()
		if gone {
			panic(http.ErrAbortHandler)
		}
		if hung != nil {
			select {
			case <-hung:
			case <-r.Context().Done():
				return
			}
		}
		if token != "" && strings.HasPrefix(r.URL.Path, "/v1/") && r.Header.Get("Authorization") != "Bearer "+token {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "a token is needed", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// set makes p what is shown.
func (f *fake) set(p api.Picture) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.now = p
	close(f.changed)
	f.changed = make(chan struct{})
}

// away makes the node refuse everything, or not any more.
func (f *fake) away(yes bool) {
	f.mu.Lock()
	f.gone = yes
	f.mu.Unlock()
	if yes {
		f.CloseClientConnections()
	}
}

// hang makes the node take requests and leave them, or not any more. Streams that are
// open stay silent.
func (f *fake) hang(yes bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if yes {
		f.hung = make(chan struct{})
		return
	}
	close(f.hung)
	f.hung = nil
}

func (f *fake) live(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for {
		f.mu.Lock()
		p, changed := f.now, f.changed
		f.mu.Unlock()
		p.Time = time.Now()
		if !send(w, "picture", p) {
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

func (f *fake) eventStream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	past := f.events
	if r.URL.Query().Get("after") != "0" { // only what comes from now on
		past = nil
	}
	for i, e := range past {
		out := map[string]any{"id": i + 1, "time": noon.Add(time.Duration(i) * 9 * time.Second), "type": e.Type, "text": e.Text}
		if !send(w, "some", out) {
			return
		}
	}
	w.(http.Flusher).Flush()
	<-r.Context().Done()
}

func (f *fake) sync(w http.ResponseWriter, _ *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = json.NewEncoder(w).Encode(map[string]any{"live": nil, "last": append([]logmesh.SyncStatus{}, f.last...)})
}

func send(w http.ResponseWriter, event string, v any) bool {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	_, err = fmt.Fprintf(w, "event: %s\ndata: %s\n\n", event, data)
	w.(http.Flusher).Flush()
	return err == nil
}
