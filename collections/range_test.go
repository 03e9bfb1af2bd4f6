package collections_test

import (
	"context"
	"fmt"
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

func TestPrefixOfText(t *testing.T) {
	g, rows, _ := twoPrograms[string, int]()
	collections.NewIndex(rows, "x", byValue)
	all := []string{"", "a", "a\x00", "a\x00\x01", "a\x01", "ab", "a\xff", "a\xff\xff", "b", "\xff"}
	update(t, g, func(tx *machine.Tx) {
		for _, k := range all {
			rows.Set(tx, k, 0)
		}
	})
	view(t, g, func(v machine.View) {
		for prefix, want := range map[string][]string{"": all, "a": all[1:8], "a\x00": all[2:4], "a\xff": all[6:8], "\xff": all[9:], "c": {}} {
			require.Equal(t, want, keysIn(rows.Prefix(v, prefix)), "%q", prefix)
		}
	})
}

func TestPrefixOfStruct(t *testing.T) {
	type key struct {
		Room string
		Day  uint16
		N    int64
	}
	g, rows, _ := twoPrograms[key, int]()
	all := []key{{"a", 0, -1}, {"a", 1, -1}, {"a", 1, 2}, {"ab", 1, 2}}
	update(t, g, func(tx *machine.Tx) {
		for _, k := range all {
			rows.Set(tx, k, 0)
		}
	})
	view(t, g, func(v machine.View) {
		require.Equal(t, all[:3], keysIn(rows.Prefix(v, "a")))
		require.Equal(t, all[1:3], keysIn(rows.Prefix(v, "a", 1)))
		require.Equal(t, all[1:2], keysIn(rows.Prefix(v, "a", uint16(1), -1)))
	})
	for _, wrong := range [][]any{{}, {1}, {nil}, {"a", -1}, {"a", 1.5}, {[]byte("a")}, {"a", 1, 2, 3}} {
		require.ErrorContains(t, g.View(t.Context(), func(v machine.View) error { rows.Prefix(v, wrong...); return nil }), "prefix")
		require.ErrorContains(t, rows.DeletePrefix(t.Context(), g, wrong...), "prefix")
	}
	require.NoError(t, rows.DeletePrefix(t.Context(), g, "a"))
	view(t, g, func(v machine.View) { require.Equal(t, all[3:], keysIn(rows.All(v))) })
}

// The keys and entries of the range do not fit into one transaction.
func TestDeleteRange(t *testing.T) {
	g, rows, _ := twoPrograms[string, int]()
	x := collections.NewIndex(rows, "x", byValue)
	key := func(i int) string { return fmt.Sprintf("%0400d", i) }
	for part := range 3 {
		update(t, g, func(tx *machine.Tx) {
			for i := range 1000 {
				rows.Set(tx, key(1000*part+i), i)
			}
		})
	}
	require.NoError(t, rows.DeleteRange(t.Context(), g, key(9), key(1)))
	require.ErrorIs(t, rows.DeleteRange(t.Context(), &crashingHost{g, 2}, key(1), key(2999)), errCrash)
	require.NoError(t, rows.DeleteRange(t.Context(), g, key(1), key(2999)))
	view(t, g, func(v machine.View) { require.Equal(t, []string{key(0), key(2999)}, keysIn(x.All(v))) })
	require.Equal(t, 4, rowsOf(t, g, "rows"))
}

// BenchmarkMap reports the time for each row that an operation returns or changes, in tables of two sizes.
func BenchmarkMap(b *testing.B) {
	type key struct{ Group, N int }
	const group = 100 // rows
	ctx := context.Background()
	for _, size := range []int{5000, 50_000} {
		g, rows, _ := twoPrograms[key, int]()
		byGroup := collections.NewIndex(rows, "group", func(k key, _ int) int { return k.Group })
		unique := collections.NewUniqueIndex(rows, "unique", func(k key, n int) [3]int { return [3]int{k.Group, k.N, n} })
		round := 0
		write := func(at int, f func(*machine.Tx, key, int)) error {
			round++
			return g.Update(ctx, func(tx *machine.Tx) error {
				for n := range group {
					f(tx, key{at, n}, round)
				}
				return nil
			})
		}
		for at := range size / group {
			require.NoError(b, write(at, rows.Set))
		}
		mid := size / group / 2
		read := func(f func(machine.View) iter.Seq2[key, int]) func() error {
			return func() error {
				return g.ViewLocal(ctx, func(v machine.View) error {
					n := 0
					for range f(v) {
						if n++; n == group {
							break
						}
					}
					return nil
				})
			}
		}
		for _, op := range []struct {
			name string
			rows int
			run  func() error
		}{
			{"Set", group, func() error { return write(mid, rows.Set) }},
			{"Replace", group, func() error { return write(mid, rows.Replace) }},
			{"Prefix", group, read(func(v machine.View) iter.Seq2[key, int] { return rows.Prefix(v, mid) })},
			{"IndexGet", group, read(func(v machine.View) iter.Seq2[key, int] { return byGroup.Get(v, mid) })},
			{"IndexFrom", group, read(func(v machine.View) iter.Seq2[key, int] { return byGroup.From(v, mid, key{mid, 50}) })},
			{"IndexBefore", group, read(func(v machine.View) iter.Seq2[key, int] { return byGroup.Before(v, mid) })},
			{"DeletePrefixAndSet", group, func() error {
				require.NoError(b, rows.DeletePrefix(ctx, g, mid))
				return write(mid, rows.Set)
			}},
			{"Build", size, func() error { return unique.Build(ctx, g) }},
			{"Rewrite", size, func() error { return rows.Rewrite(ctx, g, "", func(_ key, n *int) error { *n++; return nil }) }},
		} {
			b.Run(fmt.Sprint(op.name, "/", size), func(b *testing.B) {
				for b.Loop() {
					require.NoError(b, op.run())
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*op.rows), "ns/row")
			})
		}
	}
}
