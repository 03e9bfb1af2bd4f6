package collections

import (
	"context"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// built is the row that a Build leaves.
type built struct {
	Kinds  string // see state.Kinds
	Unique bool
}

func (x *index[K, V]) builtKey() string { return x.of.recordKey(builtRecord, x.name) }

func (x *index[K, V]) built(tx *state.Tx) bool {
	data, _ := tx.Get(x.builtKey())
	b := decodeOrNil[built](data)
	return b != nil && b.Kinds == x.kinds && (b.Unique || !x.unique)
}

func (x *index[K, V]) build(ctx context.Context, h machine.Host) error {
	prune := sweep{of: x.of.table, from: x.from, to: x.to, visit: func(tx *state.Tx, entry string, _ []byte) error {
		if _, _, ok := x.row(tx, entry); !ok {
			tx.Delete(entry)
		}
		return nil
	}}
	if err := prune.run(ctx, h); err != nil {
		return err
	}
	fill := sweep{of: x.of.table, from: x.of.from, to: x.of.to, visit: x.add}
	if err := fill.run(ctx, h); err != nil {
		return err
	}
	err := h.Update(ctx, func(tx *machine.Tx) error {
		t := x.of.tx(tx)
		if fill.fault != nil {
			t.Delete(x.builtKey())
		} else if !x.built(t) {
			setRecord(t, x.builtKey(), built{x.kinds, x.unique})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return fill.fault
}

// add writes the entry of a row, unless it is right. It returns an error if the row does not fit the index.
func (x *index[K, V]) add(tx *state.Tx, key string, data []byte) error {
	entry := x.entry(key, x.of.parse(tx, key), x.of.decode(tx, key, data))
	if !state.KeyFits(entry) {
		return x.tooLong(tx, key)
	}
	stamp := state.Stamp(x.kinds, data)
	if stored, _ := tx.Get(entry); string(stored) != string(stamp) || !expiresWith(tx.Left(entry), tx.Left(key)) {
		tx.SetEntry(entry, stamp, key)
	}
	if x.constrains(entry) {
		if other := x.duplicate(tx, entry, key); other != "" {
			return fmt.Errorf("%s: rows %s and %s: %w", x, x.of.keyText(tx, other), x.of.keyText(tx, key), ErrDuplicate)
		}
	}
	return nil
}

// expiresWith reports whether the lifetime of an entry fits that of its row. Leaders of the releases add the time of an Update.
func expiresWith(entry, row time.Duration) bool {
	return entry == row || row != 0 && entry > row && entry-row < time.Minute
}
