package database

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// A compaction of Pebble takes all tables that overlap each other, and needs room for all their rows. One small table of
// deletes can tie a whole database together. So a database is compacted in pieces, after its tables were split at the
// piece's ends. Pebble splits tables without copying them when it excises a range, and a range without keys changes no
// row, also not in a snapshot.

// noKey is appended to a key to get one that the database does not have. The zeros put it before the keys
// that begin with the same bytes.
var noKey = append(make([]byte, 8), rand.Text()...)

// beyond returns a key just above another one. No key of the database begins with it.
func beyond(key []byte) []byte { return slices.Concat(key, noKey) }

const lastLevel = len(pebble.Options{}.Levels) - 1

// pieces divides the keys of a database's tables into ranges of about size bytes. No table of the last level is divided.
func pieces(db *pebble.DB, size int64) (list []span, err error) {
	levels, err := db.SSTables()
	if err != nil {
		return nil, err
	}
	tables, last := slices.Concat(levels...), levels[lastLevel]
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	from, sum := []byte{0}, int64(0)
	for i, t := range tables {
		end := t.Largest.UserKey
		for len(last) > 0 && bytes.Compare(last[0].Largest.UserKey, end) <= 0 {
			last = last[1:]
		}
		sum += int64(t.Size)
		if i < len(tables)-1 && (sum < size || len(last) > 0 && bytes.Compare(last[0].Smallest.UserKey, end) <= 0) {
			continue
		}
		if to := beyond(end); bytes.Compare(from, to) < 0 {
			list = append(list, span{from, to})
			from, sum = slices.Concat(to, []byte{0}), 0
		}
	}
	return list, nil
}

// keyTrailer is what Pebble counts for a key besides its bytes.
const keyTrailer = 8

// measure returns the bytes that the tables hold for a piece, and those of its present rows. Both are before compression.
func (r *Reclaimer) measure(ctx context.Context, piece span) (stored, live int64, err error) {
	if stored, err = r.stored(piece); err != nil {
		return 0, 0, err
	}
	rows, err := r.db.NewIter(&pebble.IterOptions{LowerBound: piece.from, UpperBound: piece.to})
	if err != nil {
		return 0, 0, err
	}
	for ok := rows.First(); ok && ctx.Err() == nil; ok = rows.Next() {
		value := rows.LazyValue()
		live += int64(len(rows.Key()) + keyTrailer + value.Len())
	}
	if err := rows.Close(); err != nil {
		return 0, 0, err
	}
	return stored, live, ctx.Err()
}

// stored returns the bytes that the tables hold for a piece. The file of a split table stays until all its parts are gone, so
// the parts that are left share its size.
func (r *Reclaimer) stored(piece span) (size int64, err error) {
	all, err := r.db.SSTables()
	if err != nil {
		return 0, err
	}
	left := map[uint64]uint64{} // bytes of the parts, by file
	for _, level := range all {
		for i := range level {
			if t := &level[i]; t.Virtual {
				left[uint64(t.BackingSSTNum)] += t.Size
			}
		}
	}
	levels, err := r.db.SSTables(pebble.WithKeyRangeFilter(piece.from, piece.to), pebble.WithProperties(), pebble.WithApproximateSpanBytes())
	for _, t := range slices.Concat(levels...) {
		raw := float64(t.Properties.RawKeySize+t.Properties.RawValueSize) * min(float64(t.ApproximateSpanBytes)/float64(max(t.Size, 1)), 1)
		if parts := left[uint64(t.BackingSSTNum)]; parts > 0 {
			if file, err := r.disk.Stat(tablePath(r.disk, r.dir, uint64(t.BackingSSTNum))); err == nil { // otherwise it was just compacted
				raw *= float64(file.Size()) / float64(parts)
			}
		}
		size += int64(raw)
	}
	return size, err
}

func tablePath(disk *FS, dir string, number uint64) string {
	return disk.PathJoin(dir, fmt.Sprintf("%06d.sst", number))
}

// split splits the tables that have keys on both sides of one for which beyond has made room.
func split(ctx context.Context, db *pebble.DB, at []byte) error {
	gap := pebble.KeyRange{Start: at, End: slices.Concat(at, []byte{0})}
	levels, err := db.SSTables(pebble.WithKeyRangeFilter(gap.Start, gap.End))
	if err != nil || len(slices.Concat(levels...)) == 0 {
		return err
	}
	return db.Excise(ctx, gap)
}

// flush writes what a database has in memory to tables.
func flush(ctx context.Context, db *pebble.DB) error {
	done, err := db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// touch deletes a key that does not exist in each table of a piece's last level. Pebble compacts such a table only together
// with one above it.
func touch(db *pebble.DB, piece span) error {
	levels, err := db.SSTables(pebble.WithKeyRangeFilter(piece.from, piece.to))
	if err != nil {
		return err
	}
	b := db.NewBatch()
	defer b.Close() //nolint:errcheck // it was committed
	for _, t := range levels[lastLevel] {
		if err := b.Delete(slices.Concat(t.Smallest.UserKey, noKey[:len(noKey)-1]), nil); err != nil {
			return err
		}
	}
	return b.Commit(pebble.NoSync)
}

// rewrite compacts a piece, and nothing else.
func rewrite(ctx context.Context, db *pebble.DB, piece span) error {
	err := touch(db, piece)
	if err == nil {
		err = flush(ctx, db)
	}
	if err == nil && len(piece.from) > 1 {
		err = split(ctx, db, piece.from[:len(piece.from)-1])
	}
	if err == nil {
		err = split(ctx, db, piece.to)
	}
	if err == nil {
		err = db.Compact(ctx, piece.from, piece.to, false)
	}
	return err
}
