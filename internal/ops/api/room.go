package api

import (
	"context"
	"net/http"
	"runtime/debug"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	maxRoom    = 256 << 20   // bytes
	rowBytes   = 1 << 10     // that a written row takes on its way into the log, besides its key and value
	urgentTime = time.Second // for which a client that has room may delay the node while others wait for room
)

// room limits the memory of large requests together.
type room struct {
	size int64 // bytes
	free *semaphore.Weighted
}

// newRoom returns a room with a quarter of GOMEMLIMIT.
func newRoom() room { return roomOf(min(debug.SetMemoryLimit(-1)/4, maxRoom)) }

func roomOf(size int64) room { return room{size, semaphore.NewWeighted(size)} }

// lease is the part of a room that a request has. It may be empty.
type lease struct {
	room  room
	place *place // is disconnected if its client delays the node, and others need the room
	size  int64
}

func (m room) lease(r *http.Request) lease { return lease{room: m, place: placeOf(r)} }

// try fills an empty lease if there is room now. Up to chunkBytes need none. A request that needs more than the room has
// gets all of it.
func (l *lease) try(size int64) bool {
	if size <= chunkBytes {
		return true
	}
	size = min(size, l.room.size)
	ok := l.room.free.TryAcquire(size)
	if ok {
		l.set(size)
	}
	return ok
}

// wait is like try, but waits for room. It disconnects clients that have room and are slow, so that a few of them cannot
// keep out all others.
func (l *lease) wait(ctx context.Context, size int64) error {
	if l.try(size) {
		return nil
	}
	size = min(size, l.room.size)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for tick := time.Tick(urgentTime); ; {
			select {
			case <-tick:
				l.place.of.closeSlow()
			case <-ctx.Done():
				return
			}
		}
	}()
	if err := l.room.free.Acquire(ctx, size); err != nil {
		return err
	}
	l.set(size)
	return nil
}

// shrink gives back what the lease has above a size.
func (l *lease) shrink(size int64) {
	if size < l.size {
		l.room.free.Release(l.size - size)
		l.set(size)
	}
}

func (l *lease) release() { l.shrink(0) }

func (l *lease) set(size int64) {
	l.size = size
	l.place.setLarge(size > 0)
}

// noRoomError says that there is no room for an answer of this size now.
type noRoomError int64

func (noRoomError) Error() string { return "there is no room for the answer" }

// reserve takes room for a large answer to a read, which a slow client may hold for long. If there is none, the handler
// returns the error, and so drops the answer. Server.limited calls it again when there is room.
func reserve(w http.ResponseWriter, size int) error {
	if a, ok := w.(*answerWriter); ok && a.repeats && a.answer.size == 0 && !a.answer.try(int64(size)) {
		return noRoomError(size)
	}
	return nil
}
