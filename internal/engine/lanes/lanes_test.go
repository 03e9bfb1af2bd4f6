package lanes

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/zeebo/blake3"
)

// Each lane gets each length, beside lanes with other lengths or without a message. Earlier messages stay in the buffers.
func TestSumIsTheLibrarysHash(t *testing.T) {
	t.Log("vector instructions:", hasVector)
	data := make([]byte, 2*chunkBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for name, sum := range map[string]func(*Lanes){"fastest": (*Lanes).Sum, "portable": (*Lanes).sumPortable} {
		var l Lanes
		var hashes [Count][hashBytes]byte
		for round := range MaxEntry + 2 {
			want := map[int][hashBytes]byte{}
			for lane := range Count {
				if size := (round*37+lane*131)%(MaxEntry+2) - 1; size >= 0 {
					entry := data[round:][:size]
					l.Put(lane, &hashes[lane], entry)
					want[lane] = blake3.Sum256(slices.Concat(hashes[lane][:], entry))
				}
			}
			sum(&l)
			for lane := range want {
				if l.Get(lane, &hashes[lane]); hashes[lane] != want[lane] {
					t.Fatalf("%s, round %d, lane %d: got %x, want %x", name, round, lane, hashes[lane], want[lane])
				}
			}
		}
	}
}

// BenchmarkEntry measures one step of one chain.
func BenchmarkEntry(b *testing.B) {
	message := make([]byte, hashBytes+186)
	b.Run("library", func(b *testing.B) {
		for b.Loop() {
			*(*[hashBytes]byte)(message) = blake3.Sum256(message)
		}
	})
	b.Run("lanes", func(b *testing.B) {
		var l Lanes
		var hash [hashBytes]byte
		for range b.N / Count {
			for lane := range Count {
				l.Get(lane, &hash)
				l.Put(lane, &hash, message[hashBytes:])
			}
			l.Sum()
		}
	})
}
