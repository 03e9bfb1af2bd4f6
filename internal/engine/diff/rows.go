package diff

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// patchMark begins a patch. No page begins with it, because keys are not empty.
const patchMark = 0

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errRuns = errors.New("the runs do not fit the rows")
)

// fingerprint returns a short hash of an encoded row. The product makes it depend on all bits of the checksum.
func fingerprint(row []byte) uint16 {
	return uint16(crc32.Checksum(row, castagnoli) * 0x9e3779b1 >> 16)
}

// runsOf encodes which rows the requester has, as codec.WantRows.Runs.
func runsOf(has []bool) (runs []byte) {
	own, n := true, uint64(0)
	for _, h := range has {
		if h != own {
			runs, own, n = binary.AppendUvarint(runs, n), h, 0
		}
		n++
	}
	return binary.AppendUvarint(runs, n)
}

// eachRun calls do for each run. own says that the requester has its rows. It stops at the first error.
func eachRun(runs []byte, do func(own bool, rows uint64) error) error {
	for own := true; len(runs) > 0; own = !own {
		rows, size := binary.Uvarint(runs)
		if size <= 0 {
			return errRuns
		}
		if err := do(own, rows); err != nil {
			return err
		}
		runs = runs[size:]
	}
	return nil
}

// move moves the first n rows of from to the end of to.
func move(to, from *[]byte, n uint64) error {
	rest := *from
	for range n {
		var ok bool
		if _, rest, ok = state.CutRow(rest); !ok {
			return errRuns
		}
	}
	*to, *from = append(*to, (*from)[:len(*from)-len(rest)]...), rest
	return nil
}
