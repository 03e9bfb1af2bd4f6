// Package lanes computes the running hash of a state at 16 places of the log at once.
//
// One step of that hash is BLAKE3-256 of the previous hash and an entry. So a single chain leaves most of a vector unit idle.
// With AVX-512, each word of a register belongs to another chain: a lane.
package lanes

import (
	"encoding/binary"

	"github.com/zeebo/blake3"
)

const (
	// Count is the number of lanes.
	Count = 16
	// MaxEntry is the length of the longest entry, in bytes. With the hash it fills one chunk of BLAKE3.
	MaxEntry = chunkBytes - hashBytes

	hashBytes  = 32
	blockBytes = 64
	chunkBytes = 1024
)

// Fast reports whether Sum is faster on this processor than one hash after the other.
func Fast() bool { return hasVector }

// Lanes has up to one message in each lane. The zero value has none.
type Lanes struct {
	messages [Count][chunkBytes + blockBytes]byte // zeros fill the last block of each
	sizes    [Count]uint32                        // of the messages; 0: the lane has none
	sums     [hashBytes / 4][Count]uint32         // by word and lane
}

// Put sets the message of a lane. The entry has at most MaxEntry bytes.
func (l *Lanes) Put(lane int, hash *[hashBytes]byte, entry []byte) {
	message := &l.messages[lane]
	*(*[hashBytes]byte)(message[:]) = *hash
	size := hashBytes + copy(message[hashBytes:chunkBytes:chunkBytes][:len(entry)], entry)
	*(*[blockBytes]byte)(message[size:]) = [blockBytes]byte{}
	l.sizes[lane] = uint32(size) //nolint:gosec // at most chunkBytes
}

// Sum hashes the messages and removes them.
func (l *Lanes) Sum() {
	if hasVector {
		sumVector(l)
	} else {
		l.sumPortable()
	}
	l.sizes = [Count]uint32{}
}

// Get sets hash to the result of the last Sum for a lane that had a message.
func (l *Lanes) Get(lane int, hash *[hashBytes]byte) {
	for word := range l.sums {
		binary.LittleEndian.PutUint32(hash[4*word:], l.sums[word][lane])
	}
}

func (l *Lanes) sumPortable() {
	for lane, size := range l.sizes {
		sum := blake3.Sum256(l.messages[lane][:size])
		for word := range l.sums {
			l.sums[word][lane] = binary.LittleEndian.Uint32(sum[4*word:])
		}
	}
}
