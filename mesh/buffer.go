package mesh

import (
	"sort"
	"sync"
)

const (
	minChunk = 4 << 10 // bytes
	maxChunk = 64 << 10
)

// freeChunks has the memory of chunks of maxChunk bytes that wait for their next use.
var freeChunks = sync.Pool{New: func() any { return new([maxChunk]byte) }}

// A buffer holds the newest frames of a stream, at a producer or at a consumer. Readers use
// the bytes of frames without a lock, until they release the frames' chunk. The methods need
// a lock.
type buffer struct {
	chunks []*chunk
	first  uint64 // position of the oldest frame; later frames have the next positions
	size   int    // bytes of the frames
}

type chunk struct {
	first   uint64 // position of its first frame
	data    []byte // frames, joined
	ends    []int  // of the frames in data
	readers int
	dropped bool // it is in no buffer
}

// end returns where the last frame ends in data.
func (c *chunk) end() int {
	if len(c.ends) == 0 {
		return 0
	}
	return c.ends[len(c.ends)-1]
}

// last returns the position after the newest frame.
func (b *buffer) last() uint64 {
	if len(b.chunks) == 0 {
		return b.first
	}
	c := b.chunks[len(b.chunks)-1]
	return c.first + uint64(len(c.ends))
}

// grow returns a chunk with room for more bytes after its data. The last bytes of data that
// are not in a frame yet move to it.
func (b *buffer) grow(more int) *chunk {
	var rest []byte
	size, frames := minChunk, 0
	if n := len(b.chunks); n > 0 {
		c := b.chunks[n-1]
		if cap(c.data)-len(c.data) >= more {
			return c
		}
		rest = c.data[c.end():]
		size, frames = min(2*cap(c.data), maxChunk), len(c.ends)+1
		if len(c.ends) == 0 {
			b.chunks = b.chunks[:n-1]
		}
	}
	size = max(size, len(rest)+more)
	c := &chunk{first: b.last(), ends: make([]int, 0, frames)}
	if size == maxChunk {
		c.data = freeChunks.Get().(*[maxChunk]byte)[:0]
	} else {
		c.data = make([]byte, 0, size)
	}
	c.data = append(c.data, rest...)
	b.chunks = append(b.chunks, c)
	return c
}

// add adds a frame.
func (b *buffer) add(kind byte, n uint64, body []byte) {
	c := b.grow(len(body) + maxHead)
	begin := len(c.data)
	c.data = appendFrame(c.data, kind, n, body)
	c.ends = append(c.ends, len(c.data))
	b.size += len(c.data) - begin
}

// drop removes the oldest frame.
func (b *buffer) drop() {
	if c := b.chunks[0]; b.first == c.first+uint64(len(c.ends)) {
		b.chunks[0] = nil
		b.chunks = b.chunks[1:]
		c.dropped = true
		b.recycle(c)
	}
	c := b.chunks[0]
	i := int(b.first - c.first) //nolint:gosec // it is an index of ends
	b.size -= c.ends[i]
	if i > 0 {
		b.size += c.ends[i-1]
	}
	b.first++
}

// read returns at most n frames, joined, that begin at a position, their number, and their
// chunk. The caller must release the chunk. at must be from first to last.
func (b *buffer) read(at, n uint64) (data []byte, got uint64, from *chunk) {
	if n = min(n, b.last()-at); n == 0 {
		return nil, 0, nil
	}
	i := sort.Search(len(b.chunks), func(i int) bool { return b.chunks[i].first > at }) - 1
	c := b.chunks[i]
	begin := at - c.first
	end := min(begin+n, uint64(len(c.ends)))
	start := 0
	if begin > 0 {
		start = c.ends[begin-1]
	}
	c.readers++
	return c.data[start:c.ends[end-1]], end - begin, c
}

// release ends the use of a chunk, which may be nil.
func (b *buffer) release(c *chunk) {
	if c != nil {
		c.readers--
		b.recycle(c)
	}
}

// recycle keeps the memory of a chunk that nobody needs.
func (b *buffer) recycle(c *chunk) {
	if c.dropped && c.readers == 0 && cap(c.data) == maxChunk {
		freeChunks.Put((*[maxChunk]byte)(c.data[:maxChunk]))
		c.data = nil
	}
}

// trim removes the bytes after the last frame.
func (b *buffer) trim() {
	c := b.chunks[len(b.chunks)-1]
	c.data = c.data[:c.end()]
}
