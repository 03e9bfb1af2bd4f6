package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
)

// A stream of GET /v1/watch has these events. Each row and delete has a Record.
//
//	reset   forget all rows: they follow
//	row     a new row, or the newest value of one that has changed
//	delete  a row that is not there any more
//	ready   the client now has all rows as they were at an index, or newer
//
// Only ready and the last event of a change have an id. So a client that has lost its connection within a change gets the
// whole change again.

// Moment is the data of the events reset and ready.
type Moment struct {
	Index codec.Index `json:"index"`
}

// These limit what a watcher reads at once, and so its memory.
const (
	pageSize = 32 << 10 // bytes of values
	pageRows = 200
)

// rowEvents returns an event for each row. The last one has the id, which may be empty.
func rowEvents(rows []tables.Record, id string) (events []byte) {
	for i, r := range rows {
		rowID, name := "", "row"
		if i == len(rows)-1 {
			rowID = id
		}
		if r.Value == nil {
			name = "delete"
		}
		data, _ := json.Marshal(r) // value.Form makes valid JSON
		events = appendEvent(events, rowID, name, data)
	}
	return events
}

func momentEvent(id, name string, index codec.Index) []byte {
	data, _ := json.Marshal(Moment{index}) // a number can always be encoded
	return fmt.Appendf(nil, "id: %s\nevent: %s\ndata: %s\n\n", id, name, data)
}

// watchTable sends the rows of a table or a range, and then their changes.
func (s *Server) watchTable(w http.ResponseWriter, r *http.Request, _ []byte) error {
	c, err := collectionOf(r)
	if err != nil {
		return err
	}
	now := s.node.Status()
	log := hex.EncodeToString(now.Log[:4])
	at, err := resumeIndex(r, log)
	if err != nil {
		return err
	}
	// From now on, this node's rows are not older than those that the client got from another one.
	view := s.node.Tables.View
	if s.node.Replica && logmesh.Loaded(now) && at <= now.Applied { // a replica needs no network for that
		view = s.node.Tables.ViewLocal
	}
	ctx, cancel := context.WithTimeout(r.Context(), defaultTimeout)
	defer cancel()
	if err := view(ctx, c.check); err != nil {
		return err
	}
	return s.serveStream(w, r, s.readers, func(st *stream) {
		f, leave := s.feeds.join(&s.node, c, log)
		defer leave()
		select {
		case <-f.begun:
		case <-f.done:
		case <-st.ctx.Done():
		}
		s.sendChanges(st, f, c, at)
	})
}

// resumeIndex returns the index in the id of the client's last event, or 0 if there is none from this log.
func resumeIndex(r *http.Request, log string) (codec.Index, error) {
	text := lastEventID(r)
	if text == "" {
		return 0, nil
	}
	number, of, _ := strings.Cut(text, "-")
	index, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return 0, fail(CodeBadRequest, "send the id of the last event as it came, or none", "%.64q is no id of an event", text)
	}
	if of != log {
		return 0, nil
	}
	return codec.Index(index), nil
}

// sendChanges sends what has changed since an index, until the client disconnects or is too slow, or the server ends.
func (s *Server) sendChanges(st *stream, f *feed, c collection, at codec.Index) {
	at, err := s.catchUp(st, f, c, at)
	for err == nil {
		events, to, next, ok := f.after(at)
		switch {
		case !ok:
			at, err = s.catchUp(st, f, c, at)
		case len(events) > 0:
			at, err = to, st.send(events...)
		default:
			at = to
			select {
			case <-next:
			case <-f.done:
				return
			case <-st.ctx.Done():
				return
			}
		}
	}
}

// catchUp sends rows from the state until the client has them as they are at one index, which it returns. Before that, the
// client has some rows that are newer than the events of the feed.
func (s *Server) catchUp(st *stream, f *feed, c collection, at codec.Index) (codec.Index, error) {
	for {
		p := pass{host: s.node.Tables, st: st, c: c}
		known, err := p.sendChanged(at)
		if err == nil && !known {
			err = p.sendAll()
		}
		if at = p.first; err == nil {
			err = st.send(momentEvent(f.id(at), "ready", at))
		}
		if err != nil || p.last == at {
			return at, err
		}
		select {
		case <-f.done:
			return at, context.Canceled
		default:
		}
	}
}

// pass goes once through a range. It reads a few rows at a time, so a slow client costs little memory.
type pass struct {
	host        machine.Host
	st          *stream
	c           collection
	first, last codec.Index // of its reads
}

// send sends the rows that read returns. It does not call read if the table has no rows yet.
func (p *pass) send(read func(machine.View, *tables.Collection) ([]tables.Record, error)) error {
	if err := p.st.rows.wait(p.st.ctx, bodyCopies*MaxValue); err != nil { // one row may be that large
		return err
	}
	defer p.st.rows.release()
	var rows []tables.Record
	err := p.host.ViewLocal(p.st.ctx, func(v machine.View) error {
		p.first, p.last = cmp.Or(p.first, v.Index()), v.Index()
		found, err := tables.Open(v, p.c.table, p.c.of)
		if err == nil && found != nil {
			rows, err = read(v, found)
		}
		return err
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	events := rowEvents(rows, "")
	p.st.rows.shrink(int64(max(len(events)-2*chunkBytes, 0))) // a usual page needs no room
	return p.st.send(events)
}

// sendChanged sends the rows that have changed since an index. It returns false if this node does not remember them all.
func (p *pass) sendChanged(after codec.Index) (known bool, err error) {
	var keys []string // that are not sent yet
	behind := ""      // the last key of Changes if there may be more
	for {
		known = false
		err = p.send(func(v machine.View, found *tables.Collection) (rows []tables.Record, err error) {
			if known = after != 0 && after <= v.Index(); known && len(keys) == 0 {
				keys, known, err = found.Changes(v, p.c.rows, after, behind)
				if behind = ""; len(keys) == tables.MaxChanges {
					behind = keys[len(keys)-1]
				}
			}
			if err == nil {
				rows, keys, err = found.Read(v, p.c.rows, keys, pageSize)
			}
			return rows, err
		})
		if err != nil || !known || len(keys) == 0 && behind == "" {
			return known, err
		}
	}
}

// sendAll lets the client begin again, and sends all rows.
func (p *pass) sendAll() error {
	err := p.st.send(momentEvent("", "reset", p.last)) // it also clears the client's id
	p.first = 0
	page := tables.Page{Limit: pageRows, Bytes: pageSize}
	for more := true; more && err == nil; {
		more = false
		err = p.send(func(v machine.View, found *tables.Collection) (rows []tables.Record, err error) {
			if rows, more, err = found.Records(v, p.c.rows, page); more {
				page.After = rows[len(rows)-1].ID
			}
			return rows, err
		})
	}
	return err
}
