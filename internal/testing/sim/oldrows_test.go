package sim

import (
	"crypto/subtle"
	"slices"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// oldRows are rows that a member has set aside: those of a directory that it has lost, or of another log. Each read meets
// other damage.
type oldRows struct {
	m *member
}

// Predecessor implements state.Successor.
func (r rows) Predecessor() state.OldRows { return oldRows{r.p.m} }

// setRowsAside lets the member go on without rows.
func (m *member) setRowsAside() {
	if m.rows != nil && m.rows.Size() > 0 {
		m.oldRows = m.rows
	}
	m.rows = state.NewMemory()
}

func (o oldRows) Size() int64 {
	if o.m.oldRows == nil {
		return 0
	}
	return o.m.oldRows.Size()
}

// sameChecksum is the polynomial of CRC-32C. A row keeps its fingerprint if this is added to its bytes.
var sameChecksum = []byte{0xf1, 0x76, 0xec, 0x05, 0x01}

func (o oldRows) Scan(from, to string, yield func(string, []byte) bool) {
	if o.m.oldRows == nil {
		return
	}
	rows, _ := o.m.oldRows.Snapshot() // it never fails
	rows.Scan(from, to, false, func(key string, value []byte) bool {
		switch fault := o.m.dice.IntN(20); {
		case fault == 0:
			return false
		case fault == 1:
			return true
		case fault == 2:
			value = append(slices.Clone(value), 0)
		case fault < 6 && len(value) >= len(sameChecksum):
			o.m.w.reached["old row with the right fingerprint"]++
			value = slices.Clone(value)
			subtle.XORBytes(value, value, sameChecksum)
		}
		return yield(key, value)
	})
}
