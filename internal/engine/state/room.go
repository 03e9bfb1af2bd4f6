package state

import (
	"maps"
	"slices"
	"strings"
)

// Room says which requests a leader executes. It depends on the free space of the voters' disks.
type Room byte

const (
	// RoomForAll admits all requests.
	RoomForAll Room = iota
	// RoomForDeletes admits requests that delete at least as much as they write, and requests that change nothing. Small
	// records of the group itself are free.
	RoomForDeletes
	// RoomForLast admits only requests that make the rows smaller. It keeps the last free space for them.
	RoomForLast
)

// smallWrites limits what a request may write besides its deletes, in bytes. The log needs room for it at once, but the
// space of deleted rows comes back later.
const smallWrites = 4 << 10

// answerRows begins the keys of the rows in which the HTTP API keeps its answers to requests with an id.
var answerRows = Prefix("logmesh", "answers")

// isRecord reports whether a write is the group's own bookkeeping, which a delete may bring with it.
func isRecord(w *Write) bool {
	return strings.HasPrefix(string(w.Key), answerRows) || describes(w) || own(*w)
}

// admits reports whether there is room for an entry that changes rows.
func (r Room) admits(e *Entry, rows Rows) bool {
	added, records := 0, len(e.Answer)
	for i := range e.Writes {
		switch w := &e.Writes[i]; {
		case w.Op != OpSet:
		case isRecord(w):
			records += len(w.Key) + len(w.Value)
		default:
			added += len(w.Key) + len(w.Value)
		}
	}
	if added > smallWrites {
		return false
	}
	if r == RoomForLast || records > smallWrites {
		added += records
	} else if added == 0 {
		return true
	}
	return frees(e.Writes, rows, added)
}

// frees reports whether writes delete a row, and delete or replace at least n bytes in all.
func frees(writes []Write, rows Rows, n int) bool {
	deletes := false
	return slices.ContainsFunc(writes, func(w Write) bool {
		if w.Op == OpClear {
			rows.Scan(string(w.Key), string(w.Value), false, func(key string, value []byte) bool {
				n, deletes = n-len(key)-len(value), true
				return n > 0
			})
		} else if value, ok := rows.Get(string(w.Key)); ok {
			n, deletes = n-len(w.Key)-len(value), deletes || w.Op == OpDelete
		}
		return deletes && n <= 0
	})
}

// lacksRoom marks a job whose entry its Room does not admit, and reports that. The job then leaves nothing in the log.
func (b *Batch) lacksRoom(j *job, e Entry) bool {
	if j.room == RoomForAll {
		return false
	}
	b.sweep.due = b.now + int64(sweepRetry) // the room is for the deletes of users
	j.noRoom = true                         // also if a row cannot be read
	_ = Protect(func() error {
		j.noRoom = !j.room.admits(&e, b.ahead.over(b.view))
		return nil
	})
	return j.noRoom
}

// Limit makes the request that was added last depend on the room. Call it before Run.
func (b *Batch) Limit(room Room) { b.jobs[len(b.jobs)-1].room = room }

// LackedRoom reports whether there was no room for the last request. Call it when Remaining is 0.
func (b *Batch) LackedRoom() bool { return b.jobs[len(b.jobs)-1].noRoom }

// Pending returns the size of the entries that are not applied yet, in bytes.
func (x *Executor) Pending() int { return x.size }

// Reclaim gives the space of deleted and overwritten rows back, in the background; see Store. It wakes the watches whose
// old views hold that space, and they go on with the present one. Any goroutine may call it.
func (s *State) Reclaim(full bool) (rewrote bool) {
	rewrote, pinned := s.present().Reclaim(full)
	if !pinned {
		return rewrote
	}
	s.mu.Lock()
	holders := maps.Clone(s.waits.all)
	maps.DeleteFunc(holders, func(_ uint64, w *wait) bool { return w.reads.compared == nil || len(*w.reads.compared) == 0 })
	wake := s.waits.take(holders)
	s.mu.Unlock()
	for _, f := range wake {
		f()
	}
	return rewrote
}

// Compacting reports whether the files of the rows are being replaced. Any goroutine may call it.
func (s *State) Compacting() bool { return s.present().Compacting() }
