package internet

import (
	"container/heap"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// maxLinks is the number of public hosts and homes that an internet has at most.
	maxLinks = 250
	// maxPackets limits the packets under way, and so the memory of a shaper, to about 150 MB. More are dropped.
	maxPackets = 100_000
)

// shaper holds each packet for as long as the links of its sender and its receiver say. It has no clock and no device.
// Its methods are safe for concurrent use.
type shaper struct {
	mu      sync.Mutex
	links   [maxLinks + 1]link // by number; 0 stands for all other addresses
	delay   time.Duration      // of each packet, beside that of its link
	dice    *rand.Rand
	taken   uint64 // number of packets so far
	packets packets
}

// packet is an IP packet under way.
type packet struct {
	data   []byte
	due    time.Duration // when it arrives at the receiver's queue, or has left it
	number uint64        // orders packets with the same time
	to     *link
	queued bool // it is in the receiver's queue
}

// take accepts a packet from its sender, and keeps data.
func (s *shaper) take(now time.Duration, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, to := linksOf(data)
	if due, ok := s.links[from].send(now, len(data), s.dice); ok && len(s.packets) < maxPackets {
		s.taken++
		heap.Push(&s.packets, &packet{data: data, due: due + s.delay, number: s.taken, to: &s.links[to]})
	}
}

// next returns the next packet that has reached its receiver. Without one it returns how long to wait, up to most.
func (s *shaper) next(now, most time.Duration) (data []byte, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.packets) > 0 {
		if wait := s.packets[0].due - now; wait > 0 {
			return nil, min(wait, most)
		}
		p := heap.Pop(&s.packets).(*packet)
		if p.queued {
			p.to.Received += uint64(len(p.data))
			return p.data, 0
		}
		if p.due, p.queued = p.to.enqueue(&p.to.downFree, p.to.Down, p.due, len(p.data)); p.queued {
			heap.Push(&s.packets, p)
		}
	}
	return nil, most
}

// linksOf returns the numbers of the links of a packet's sender and receiver: see connect.
func linksOf(p []byte) (from, to int) {
	switch {
	case len(p) >= 20 && p[0]>>4 == 4:
		return linkOf(p[12:16]), linkOf(p[16:20])
	case len(p) >= 40 && p[0]>>4 == 6:
		return linkOf(p[8:24]), linkOf(p[24:40])
	}
	return 0, 0
}

func linkOf(addr []byte) (n int) {
	switch {
	case len(addr) == 4 && addr[0] == 11 && addr[1] == 0:
		n = int(addr[2])
	case len(addr) == 16 && addr[0] == 0x2a && addr[1] == 0:
		n = 100*int(addr[2]) + 10*int(addr[3]>>4) + int(addr[3]&15) // its hexadecimal digits are the decimal ones of the number
	}
	if n > maxLinks {
		return 0
	}
	return n
}

// packets is a heap.Interface.
type packets []*packet

func (p packets) Len() int { return len(p) }

func (p packets) Less(i, j int) bool {
	return p[i].due < p[j].due || p[i].due == p[j].due && p[i].number < p[j].number
}

func (p packets) Swap(i, j int) { p[i], p[j] = p[j], p[i] }
func (p *packets) Push(x any)   { *p = append(*p, x.(*packet)) }

func (p *packets) Pop() any {
	last := len(*p) - 1
	x := (*p)[last]
	(*p)[last] = nil
	*p = (*p)[:last]
	return x
}
