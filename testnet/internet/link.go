package internet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Link describes how a public host or a router is connected to the internet. The zero value has no limit, delay or loss.
// Delay, Jitter and Loss apply to the packets that the host sends. So a round trip takes the sum of the delays of two hosts.
type Link struct {
	Up, Down float64       // rates in bits of IP packets per second; 0: no limit
	Queue    time.Duration // with a rate, a packet is dropped if it would have to wait longer
	Delay    time.Duration
	Jitter   time.Duration // the delay varies by up to this in both directions; packets keep their order
	Loss     float64       // share of the packets that are dropped, from 0 to 1
}

// Traffic counts the bytes of IP packets, with their headers.
type Traffic struct {
	Sent     uint64 // also those that were dropped later
	Received uint64
}

// SetLink changes the link of a public host or a router. From the first call on, this process carries all packets
// of the internet, at some tens of MB a second, and counts them.
func (h *Host) SetLink(l Link) error {
	if h.link == 0 {
		return fmt.Errorf("%s has no link of its own to the internet", h.Name)
	}
	if !(l.Up >= 0 && l.Down >= 0 && l.Loss >= 0 && l.Loss <= 1) || min(l.Queue, l.Delay, l.Jitter) < 0 {
		return fmt.Errorf("the link of %s has a negative figure, or a loss above 1: %+v", h.Name, l)
	}
	return h.in.shape(func(s *shaper) { s.links[h.link].Link = l })
}

// Traffic returns the bytes on the link of a public host or a router, since the first SetLink in its internet.
func (h *Host) Traffic() Traffic {
	h.in.shaper.mu.Lock()
	defer h.in.shaper.mu.Unlock()
	return h.in.shaper.links[h.link].Traffic
}

// Delay adds d to the time of each packet that crosses the internet, so a round trip needs twice d more. Packets inside
// a home are not delayed. As with SetLink, this process carries the packets.
func (in *Internet) Delay(d time.Duration) error { return in.shape(func(s *shaper) { s.delay = d }) }

// shape changes the shaper, and leads the packets through it if they do not pass it yet.
func (in *Internet) shape(change func(*shaper)) error {
	in.shaper.mu.Lock()
	change(&in.shaper)
	in.shaper.mu.Unlock()

	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopShaper != nil {
		return nil
	}
	if err := in.core.Do(func() (err error) { in.stopShaper, err = carry("slow", &in.shaper); return err }); err != nil {
		return fmt.Errorf("%w: slow links need a TUN device: %w", ErrUnavailable, err)
	}
	if err := in.core.ip("link set slow txqueuelen 10000 up", "route add 0.0.0.0/0 dev slow table 100", "route add ::/0 dev slow table 100"); err != nil {
		return err
	}
	const rules = "rule add pref 10 iif slow lookup main\nrule add pref 20 lookup 100"
	return errors.Join(in.core.run(rules, "ip", "-4", "-batch", "-"), in.core.run(rules, "ip", "-6", "-batch", "-"))
}

// link is the state of a Link. Its times are those of the shaper.
type link struct {
	Link
	Traffic
	upFree, downFree time.Duration // when each queue is empty
	lastArrival      time.Duration // of the packets that were sent
}

// send returns when a packet of size bytes arrives at the link of its receiver, or false if it is dropped.
func (l *link) send(now time.Duration, size int, dice *rand.Rand) (time.Duration, bool) {
	l.Sent += uint64(size)
	left, ok := l.enqueue(&l.upFree, l.Up, now, size)
	if !ok || dice.Float64() < l.Loss {
		return 0, false
	}
	jitter := time.Duration(dice.Int64N(int64(2*l.Jitter)+1)) - l.Jitter
	l.lastArrival = max(l.lastArrival, left+max(0, l.Delay+jitter))
	return l.lastArrival, true
}

// enqueue returns when a packet has left a queue that is empty at free, or false if the queue is full.
func (l *link) enqueue(free *time.Duration, rate float64, now time.Duration, size int) (time.Duration, bool) {
	at := max(*free, now)
	if rate > 0 {
		if at-now > l.Queue {
			return 0, false
		}
		at += time.Duration(float64(8*size) / rate * float64(time.Second))
	}
	*free = at
	return at, true
}
