package state

// hints tell where ranges begin to have rows: no row is between a key and its value here.
// Without them, each scan of a queue would pass the rows of all jobs that were taken since the
// store last removed deleted rows.
type hints map[string]string

const maxHints = 16

// record records the first key of a range.
func (h hints) record(from, first string) {
	if _, known := h[from]; !known && len(h) >= maxHints {
		clear(h)
	}
	h[from] = first
}

// written records that an entry writes rows.
func (h hints) written(writes []Write) {
	for from, first := range h {
		for i := range writes {
			if key := writes[i].Key; writes[i].Op == OpSet && string(key) < first && string(key) >= from {
				first = string(key)
			}
		}
		h[from] = first
	}
}
