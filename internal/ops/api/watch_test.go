package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// follower is a client of GET /v1/watch that keeps the rows.
type follower struct {
	rows   map[string]string
	last   string // id of the last event
	resets int

	reads   chan struct{} // has a token while nothing is written
	stallAt string        // a write with this text waits until the test takes a token from reads
	header  http.Header
	code    int
	sent    bytes.Buffer
	stop    func()
}

func newFollower() *follower { return &follower{reads: make(chan struct{}, 1)} }

func (f *follower) Header() http.Header  { return f.header }
func (f *follower) WriteHeader(code int) { f.code = code }
func (f *follower) Flush()               {}

func (f *follower) Write(p []byte) (int, error) {
	f.reads <- struct{}{}
	if f.stallAt != "" && bytes.Contains(p, []byte(f.stallAt)) {
		f.reads <- struct{}{}
	}
	defer func() { <-f.reads }()
	return f.sent.Write(p)
}

// connect goes on after the last event.
func (f *follower) connect(t *testing.T, s *Server, query string) {
	ctx, cancel := context.WithCancel(t.Context())
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:1/v1/watch?"+query, http.NoBody)
	if f.last != "" {
		r.Header.Set("Last-Event-ID", f.last)
	}
	f.header = http.Header{}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.ServeHTTP(f, r)
	}()
	f.stop = func() { cancel(); <-ended }
}

// take applies the events that have arrived whole, but at most a number of them.
func (f *follower) take(t require.TestingT, most int) {
	for range most {
		end := bytes.Index(f.sent.Bytes(), []byte("\n\n"))
		if end < 0 {
			return
		}
		event := string(f.sent.Next(end + 2)[:end])
		var name string
		row := tables.Record{}
		for line := range strings.SplitSeq(event, "\n") {
			switch field, value, _ := strings.Cut(line, ": "); field {
			case "id":
				f.last = value
			case "event":
				name = value
			case "data":
				require.NoError(t, json.Unmarshal([]byte(value), &row))
			}
		}
		switch name {
		case "reset":
			f.rows = map[string]string{}
			f.resets++
		case "row":
			f.rows[string(row.Key)] = string(row.Value)
		case "delete":
			delete(f.rows, string(row.Key))
		}
	}
}

const keyValues = "machine=logmesh&table=kv"

func watchNode(h machine.Host) Node {
	return Node{Tables: h, Status: func() logmesh.Status {
		return logmesh.Status{Log: [32]byte{1}, Phase: logmesh.PhaseOnline, Leader: "a"}
	}}
}

// Clients that lose their connections, read slowly and change the node end with the right rows.
func TestWatchersEndWithTheRows(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 5))
			h := machinetest.New()
			servers := []*Server{NewServer(watchNode(h), "127.0.0.1:1"), NewServer(watchNode(h), "127.0.0.1:1")}
			all := make([]*follower, 6)
			query := func(i int) string { return keyValues + []string{"", "&from=3&to=7", "&key=5"}[i%3] }
			for i := range all {
				all[i] = newFollower()
				all[i].connect(t, servers[i%2], query(i))
			}
			for range 100 {
				key := fmt.Sprint(r.IntN(10))
				switch f := all[r.IntN(len(all))]; r.IntN(12) {
				case 0:
					f.stop()
					f.take(t, r.IntN(5)) // the rest is lost
					f.sent.Reset()
					i := 0
					for all[i] != f {
						i++
					}
					f.connect(t, servers[r.IntN(2)], query(i))
				case 1:
					select {
					case f.reads <- struct{}{}: // it stops reading for a while
						time.AfterFunc(time.Duration(r.IntN(100)), func() { <-f.reads })
					default:
					}
				case 2:
					time.Sleep(time.Duration(r.IntN(100)))
				case 3, 4:
					_, err := kv.Delete(t.Context(), h, key)
					require.NoError(t, err)
				case 5:
					switch r.IntN(20) {
					case 0, 1:
						require.NoError(t, h.Update(t.Context(), func(tx *machine.Tx) error {
							machine.StateTx(tx).Clear(state.Prefix("logmesh", "kv"), state.End(state.Prefix("logmesh", "kv")))
							return nil
						}))
					case 2:
						pairs := make([]kv.Pair, 6000)
						for i := range pairs {
							pairs[i].Key = fmt.Sprint(i)
						}
						require.NoError(t, kv.PutAll(t.Context(), h, pairs))
					}
				default:
					_, err := kv.Put(t.Context(), h, key, fmt.Append(nil, r.IntN(100)))
					require.NoError(t, err)
				}
			}
			time.Sleep(time.Second)
			synctest.Wait()
			for i, f := range all {
				f.take(t, 1<<20)
				want := map[string]string{}
				require.NoError(t, h.ViewLocal(t.Context(), func(v machine.View) error {
					q := httptest.NewRequest(http.MethodGet, "/?"+query(i), http.NoBody)
					require.NoError(t, q.ParseForm())
					c, err := collectionOf(q)
					require.NoError(t, err)
					rows, _, err := c.read(v, tables.Page{Limit: 1 << 20, Bytes: 1 << 30})
					for _, row := range rows {
						want[string(row.Key)] = string(row.Value)
					}
					return err
				}))
				require.True(t, maps.Equal(want, f.rows), "seed %d: watcher %d has %d rows, not %d, after %d resets", seed, i, len(f.rows), len(want), f.resets)
				f.stop()
			}
			synctest.Wait()
			for _, s := range servers {
				require.Empty(t, s.feeds.all)
				s.end()
			}
		})
	}
}

// All watchers of a range share one reader, and a client that returns soon gets only what has changed.
func TestWatchersShareAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := machinetest.New()
		s := NewServer(watchNode(h), "127.0.0.1:1")
		all := make([]*follower, 50)
		for i := range all {
			all[i] = newFollower()
			all[i].connect(t, s, keyValues)
		}
		synctest.Wait()
		require.Len(t, s.feeds.all, 1)
		_, err := kv.Put(t.Context(), h, "a", []byte("1"))
		require.NoError(t, err)
		synctest.Wait()
		f := all[0]
		f.take(t, 100)
		require.Equal(t, map[string]string{`"a"`: `"MQ=="`}, f.rows)
		f.stop()
		_, err = kv.Put(t.Context(), h, "b", nil)
		require.NoError(t, err)
		f.connect(t, s, keyValues)
		synctest.Wait()
		require.NotContains(t, f.sent.String(), "reset")
		require.Equal(t, 1, strings.Count(f.sent.String(), "event: row"))
		f.last = strings.Replace(f.last, "-01", "-02", 1) // of another log
		f.stop()
		f.sent.Reset()
		f.connect(t, s, keyValues)
		synctest.Wait()
		require.Contains(t, f.sent.String(), "event: reset")
		require.True(t, maps.Equal(map[string]string{`"a"`: `"MQ=="`}, f.rows))
		for _, f := range all {
			f.stop()
		}
		s.end()
	})
}

// A table can be watched before it has rows. The stream ends if the first row shows that the client's key has another type.
func TestWatchBeforeTheFirstRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		rows := collections.NewMap[int, string](m, "t")
		h := machinetest.New(m)
		s := NewServer(watchNode(h), "127.0.0.1:1")
		f, wrong := newFollower(), newFollower()
		f.connect(t, s, "machine=m&table=t")
		wrong.connect(t, s, "machine=m&table=t&key=x")
		synctest.Wait()
		require.Len(t, s.readers, 2)
		require.NoError(t, h.Update(t.Context(), func(tx *machine.Tx) error {
			rows.Set(tx, 5, "x")
			return nil
		}))
		synctest.Wait()
		f.take(t, 10)
		require.Equal(t, map[string]string{"5": `"x"`}, f.rows)
		require.Len(t, s.readers, 1, "x is no key of the table")
		f.stop()
		wrong.stop()
		s.end()
	})
}

// A ticket opens one stream, for a short time, and ends with the token that it stands for.
func TestTicket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens, node := &revocable{}, watchNode(machinetest.New())
		node.Access, node.AskToken = tokens, true
		s := NewServer(node, "127.0.0.1:1")
		ticket := func(token string) (code int, ticket string) {
			r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1:1/v1/watch/ticket", http.NoBody)
			r.Header.Set("Content-Type", "application/json")
			bearer(token)(r)
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			var out WatchTicket
			require.NoError(t, json.Unmarshal(w.Body.Bytes(), &out))
			return w.Code, out.Ticket
		}
		code, _ := ticket("lmtok_unknown")
		require.Equal(t, http.StatusUnauthorized, code)
		open := func(ticket string) *follower {
			f := newFollower()
			f.connect(t, s, keyValues+"&ticket="+ticket)
			synctest.Wait()
			return f
		}
		code, first := ticket("lmtok_read")
		require.Equal(t, http.StatusCreated, code)
		f := open(first)
		require.Equal(t, http.StatusOK, f.code)
		for _, wrong := range []string{first, "x"} {
			again := open(wrong)
			require.Equal(t, http.StatusUnauthorized, again.code)
			again.stop()
		}
		_, late := ticket("lmtok_read")
		time.Sleep(ticketTime + 1)
		again := open(late)
		require.Equal(t, http.StatusUnauthorized, again.code)
		again.stop()
		tokens.gone.Store(true)
		time.Sleep(transport.AliveEvery + 1)
		synctest.Wait()
		require.Empty(t, s.readers, "the stream has ended")
		f.stop()
		s.end()
		for range maxTickets {
			_, ok := s.tickets.add("", time.Now())
			require.True(t, ok)
		}
		_, ok := s.tickets.add("", time.Now())
		require.False(t, ok)
	})
}

func putText(t *testing.T, h machine.Host, key, value string) {
	t.Helper()
	_, err := kv.Put(t.Context(), h, key, []byte(value))
	require.NoError(t, err)
	synctest.Wait()
}

// A row that changes while a slow client gets the first rows never returns to an older value.
func TestWatchNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := machinetest.New()
		s := NewServer(watchNode(h), "127.0.0.1:1")
		putText(t, h, "a", strings.Repeat("x", pageSize))
		putText(t, h, "z", "0")
		f := newFollower()
		f.stallAt = `"key":"a"`
		f.connect(t, s, keyValues)
		synctest.Wait()
		for _, value := range []string{"1", "2", "3"} {
			putText(t, h, "z", value)
		}
		<-f.reads
		synctest.Wait()
		require.Contains(t, f.sent.String(), `"Mw=="`)
		require.NotContains(t, f.sent.String(), `"MQ=="`)
		f.stop()
	})
}

// A client that returns after many changes gets these, and not the whole table.
func TestWatchResumesAfterManyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := machinetest.New()
		s := NewServer(watchNode(h), "127.0.0.1:1")
		putText(t, h, "old", "")
		f := newFollower()
		f.connect(t, s, keyValues)
		synctest.Wait()
		f.stop()
		f.take(t, 10)
		const n = 6 * tables.MaxChanges
		for part := range slices.Chunk(rand.New(rand.NewPCG(1, 2)).Perm(n), 700) {
			var pairs []kv.Pair
			for _, i := range part {
				pairs = append(pairs, kv.Pair{Key: fmt.Sprint(i)})
			}
			require.NoError(t, kv.PutAll(t.Context(), h, pairs))
		}
		f.connect(t, s, keyValues)
		synctest.Wait()
		f.take(t, 2*n)
		require.Equal(t, []int{1, n + 1}, []int{f.resets, len(f.rows)})
		f.stop()
	})
}

// A feed keeps little for one watcher, follows the index of a busy group, and ends when its node has lost the group.
func TestFeedOverTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := machinetest.New()
		node, lost := watchNode(h), atomic.Bool{}
		node.Status = func() logmesh.Status {
			st := watchNode(h).Status()
			if lost.Load() {
				st.Leader = ""
			}
			return st
		}
		s, f := NewServer(node, "127.0.0.1:1"), newFollower()
		f.connect(t, s, keyValues+"&key=a")
		for range 20 {
			putText(t, h, "a", strings.Repeat("x", 4<<10))
		}
		putText(t, h, "other", "")
		time.Sleep(10*checkEvery + 1)
		index, err := kv.Index(t.Context(), h)
		require.NoError(t, err)
		synctest.Wait()
		feed := slices.Collect(maps.Values(s.feeds.all))[0]
		feed.mu.Lock()
		require.LessOrEqual(t, feed.size, userShare)
		require.Equal(t, index, feed.at)
		feed.mu.Unlock()
		lost.Store(true)
		time.Sleep(checkEvery)
		require.Len(t, s.readers, 1, "an election ends no stream")
		time.Sleep(checkEvery)
		require.Empty(t, s.readers)
		f.stop()
	})
}
