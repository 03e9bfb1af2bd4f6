package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// A member keeps the running hash after each block, in a row for each proof group. It sends these hashes to nodes that
// catch up: see forecast.

// digestRows limits the number of such rows, of 1 KiB each. A later group replaces the row of an earlier one.
const digestRows = 8192

func digestKey(group uint64) []byte {
	return binary.BigEndian.AppendUint16([]byte{digestKeys}, uint16(group%digestRows))
}

// digestRow collects the hashes of the proof group that is being applied.
type digestRow struct{ hashes []byte }

// add records the hash after a block, and appends the row to writes at the end of a group. A group gets no row if the state
// was opened within it.
func (r *digestRow) add(writes []Write, block uint64, hash *Hash) []Write {
	r.hashes = append(r.hashes, hash[:]...)
	if (block+1)%codec.ProofGroup != 0 {
		return writes
	}
	if group := block / codec.ProofGroup; len(r.hashes) == codec.ProofGroup*len(hash) {
		writes = append(writes, Write{OpSet, digestKey(group), append(binary.AppendUvarint(nil, group), r.hashes...)})
	}
	r.hashes = r.hashes[:0]
	return writes
}

// Digests returns the running hash after each block of a proof group, or nil if the rows lack them. Any goroutine may
// call it.
func (s *State) Digests(group uint64) (digests []Hash) {
	view, err := s.View()
	if err != nil {
		return nil
	}
	defer view.Close()
	_ = Protect(func() error { // the scrub reports damage
		row, _ := view.optional().Get(string(digestKey(group)))
		if hashes, ok := bytes.CutPrefix(row, binary.AppendUvarint(nil, group)); ok && len(hashes) == codec.ProofGroup*len(Hash{}) {
			for hash := range slices.Chunk(hashes, len(Hash{})) {
				digests = append(digests, Hash(hash))
			}
		}
		return nil
	})
	return digests
}
