package state

import (
	"bytes"
	"sync"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/lanes"
)

// forecast computes the running hash ahead of apply, for several blocks at once. Each block begins with a guess of the hash
// before it, which a peer has sent. A step counts only if it began with the hash that the state has at its entry. So a wrong
// guess costs time, and changes nothing.
type forecast struct {
	mu      sync.Mutex
	guesses map[uint64][]Hash // the hash after each block, by proof group modulo maxGuesses

	// Owned by the goroutine that applies.
	fast  bool         // lanes.Fast; tests set it on all processors
	lanes *lanes.Lanes // nil until it is needed
	first codec.Index  // of the entry of steps[0]
	steps []step
	buf   []byte
	sink  byte // see warm
}

// step has the running hash before and after an entry.
type step struct {
	from, to Hash
	known    bool
}

// chain is the rest of a block in a lane.
type chain struct {
	hash    Hash // before the entry at
	at, end int
}

const (
	// maxGuesses limits the proof groups with guesses, of 1 KiB each. A later group replaces an earlier one.
	maxGuesses = 512
	// minChains is the number of blocks from which on the lanes save time.
	minChains = 4
	// onWithin is how far into the data of a command Entry.On ends at most, in bytes.
	onWithin = 1 + 3*9 + 5 + 8
)

// Guess tells the state the running hash after each block of a proof group, as Digests has returned it on a peer. The state
// may apply the blocks faster then. Wrong digests have no effect on the result. Any goroutine may call Guess.
func (s *State) Guess(group uint64, digests []Hash) {
	f := &s.forecast
	if !f.fast || len(digests) != codec.ProofGroup {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.guesses == nil {
		f.guesses = map[uint64][]Hash{}
	}
	f.guesses[group%maxGuesses] = digests
}

// guess returns the guess of the hash after a block.
func (f *forecast) guess(block uint64) (Hash, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	digests := f.guesses[block/codec.ProofGroup%maxGuesses]
	if digests == nil {
		return Hash{}, false
	}
	return digests[block%codec.ProofGroup], true
}

// prepare computes the steps for the first blocks of the entries that follow a position, if that saves time. It returns how
// many of the entries to apply before the next call.
func (f *forecast) prepare(at *Position, entries []codec.Entry) (n int) {
	f.first, f.steps = at.Index+1, f.steps[:0]
	if !f.fast || len(entries) < minChains*codec.BlockEntries {
		return len(entries)
	}
	chains := make([]chain, 0, lanes.Count)
	hash, known, fill := at.Hash, true, at.Fill
	for block := at.Blocks; n < len(entries); block++ {
		from := n
		for ended := false; !ended && n < len(entries); n++ {
			ended = fill.Add(len(entries[n].Data))
		}
		if known {
			chains = append(chains, chain{hash, from, n})
		}
		if block+1 == at.Blocks+lanes.Count || n == len(entries) {
			break
		}
		hash, known = f.guess(block)
	}
	if len(chains) >= minChains {
		f.steps = append(f.steps, make([]step, n)...)
		f.warm(entries[:n])
		f.run(chains, entries)
	}
	return n
}

// warm brings short entries into the cache. The processor reads ahead in this loop, but not when run jumps between blocks.
func (f *forecast) warm(entries []codec.Entry) {
	const cacheLine = 64
	sum := f.sink
	for i := range entries {
		for data, at := entries[i].Data, 0; at < min(len(data), lanes.MaxEntry); at += cacheLine {
			sum += data[at]
		}
	}
	f.sink = sum
}

// run computes the steps of the chains, with one entry of each at a time.
func (f *forecast) run(chains []chain, entries []codec.Entry) {
	if f.lanes == nil {
		f.lanes = new(lanes.Lanes)
	}
	for busy := true; busy; {
		busy = false
		var steps [lanes.Count]*step
		for lane := range chains {
			steps[lane] = f.feed(lane, &chains[lane], entries)
			busy = busy || steps[lane] != nil
		}
		f.lanes.Sum()
		for lane, s := range &steps {
			if s != nil {
				f.lanes.Get(lane, (*[32]byte)(&s.to))
				chains[lane].hash = s.to
			}
		}
	}
}

// feed puts the next entry of a chain into its lane, and returns the step that waits for the result. It returns nil at
// the end of the block. An entry that does not seem to name the hash is passed over, as apply would skip it.
func (f *forecast) feed(lane int, c *chain, entries []codec.Entry) *step {
	for c.at < c.end {
		data, s := entries[c.at].Data, &f.steps[c.at]
		c.at++
		if !bytes.Contains(data[:min(len(data), onWithin)], c.hash[:8]) {
			continue
		}
		s.from, s.known = c.hash, true
		if len(data) <= lanes.MaxEntry {
			f.lanes.Put(lane, (*[32]byte)(&c.hash), data)
			return s
		}
		s.to, f.buf = next(c.hash, data, f.buf)
		c.hash = s.to
	}
	return nil
}

// advance replaces hash by the hash after an entry. The last call of prepare must have counted the entry.
func (f *forecast) advance(hash *Hash, e *codec.Entry) {
	if i := e.Index - f.first; i < codec.Index(len(f.steps)) && f.steps[i].known && f.steps[i].from == *hash {
		*hash = f.steps[i].to
	} else {
		*hash, f.buf = next(*hash, e.Data, f.buf)
	}
}
