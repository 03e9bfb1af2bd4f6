package state

import "time"

// A round is the way of a batch through the log, until the leader has applied it. It costs a group as much processor time
// as twenty writes in it.
const (
	// A batch of this size does not wait: it is worth its round, and further ones should overlap with it.
	fullRequests = 64
	fullBytes    = 128 << 10
	// stages is how many batches of many writers should be on their way: in execution, in the log, in replay, and answered.
	stages = 4

	// roundTime is the longest wait for the end of a round, from its start.
	roundTime = 10 * time.Millisecond
	// The longest wait for the writers of the last round is gatherTime, and gatherEach for each of them.
	gatherTime = time.Millisecond
	gatherEach = 10 * time.Microsecond
	// gatherBackoff is how long no batch waits for writers after most of them have twice stayed away.
	gatherBackoff = 100 * time.Millisecond
)

// Load is an amount of requests.
type Load struct{ Requests, Bytes int }

// Rounds tells a leader with near voters when to begin its next batch. A small batch waits for the end of the last round.
// Then it waits briefly for the writers of that round, which usually come again at once. The zero value is ready.
type Rounds struct {
	flying int       // requests in the rounds that have not ended
	began  time.Time // of the newest round

	ended    time.Time // when the last round ended
	queued   int       // requests that waited then
	expected int       // further ones that the next batch waits for
	misses   int       // batches in a row that have waited in vain
	resume   time.Time // no batch waits for writers earlier
}

// Wait returns how long the next batch should wait at most. Ask again when a request arrives or a round ends.
func (r *Rounds) Wait(now time.Time, queued Load) time.Duration {
	switch {
	case queued.Requests >= fullRequests || queued.Bytes >= fullBytes:
		return 0
	case r.flying > 0:
		return max(0, roundTime-now.Sub(r.began))
	case queued.Requests < r.queued+r.expected:
		return max(0, gatherTime+time.Duration(r.expected)*gatherEach-now.Sub(r.ended))
	}
	return 0
}

// Began records the start of a round.
func (r *Rounds) Began(now time.Time, requests int) {
	if r.queued+r.expected > 1 && r.expected > 0 {
		if r.misses++; 2*(requests-r.queued) >= r.expected {
			r.misses = 0
		} else if r.misses >= 2 {
			r.resume = now.Add(gatherBackoff)
		}
	}
	r.queued, r.expected = 0, 0
	r.flying, r.began = r.flying+requests, now
}

// Ended records that no round is left.
func (r *Rounds) Ended(now time.Time, queued Load) {
	if r.flying > 0 && !now.Before(r.resume) {
		r.ended, r.queued = now, min(queued.Requests, fullRequests)
		r.expected = min(r.flying-r.flying/10, fullRequests-r.queued)
	}
	r.flying = 0
}

// Share returns how many of the waiting requests the next batch should run. If one batch had all writers, each stage of
// its round would wait for the one before, and processors would be idle.
func Share(requests int) int {
	if requests < fullRequests+fullRequests/2 {
		return requests
	}
	return max(fullRequests, requests/stages)
}
