package main

import (
	"math/rand/v2"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// work is the task of every row: an empty follower fetches a log with the given number
// of entries and applies them.
type work struct {
	Entries uint64
	Size    int // bytes of a command; at least 8
}

// batch is how many entries are made, and put into a store, at a time.
const batch = 4096

// command writes the command of entry i, Size bytes, into dst. The bytes are
// pseudorandom, so that compression gains nothing. They are equal in every process.
func (w work) command(dst []byte, i uint64) {
	stage.AppendRandom(dst[:0], rand.NewPCG(i, uint64(w.Size)), w.Size)
}

// batches calls put with the commands from, from+1, … of the entries 1 to
// Entries, in order. Put may keep them.
func (w work) batches(put func(from uint64, commands [][]byte) error) error {
	for from := uint64(1); from <= w.Entries; from += batch {
		n := min(batch, w.Entries-from+1)
		space := make([]byte, int(n)*w.Size)
		commands := make([][]byte, n)
		for i := range commands {
			commands[i], space = space[:w.Size:w.Size], space[w.Size:]
			w.command(commands[i], from+uint64(i))
		}
		if err := put(from, commands); err != nil {
			return err
		}
	}
	return nil
}
