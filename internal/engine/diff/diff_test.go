package diff

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// table has rows by their keys.
type table map[string][]byte

func value(r *rand.Rand, size int) []byte {
	v := make([]byte, 0, size+8)
	for len(v) < size {
		v = binary.LittleEndian.AppendUint64(v, r.Uint64())
	}
	return v[:size]
}

func key(i int) string { return fmt.Sprintf("t%09d", i) }

// newTable returns rows with room for nine keys between two of them.
func newTable(r *rand.Rand, rows, size int) table {
	t := table{}
	for i := range rows {
		t[key(10*i)] = value(r, size)
	}
	return t
}

// edited returns a copy in which rows are changed, inserted and deleted, each with its probability.
func (t table) edited(r *rand.Rand, changed, inserted, deleted float64) table {
	out := maps.Clone(t)
	for _, k := range slices.Sorted(maps.Keys(t)) {
		if r.Float64() < changed {
			out[k] = value(r, len(t[k]))
		}
		for i := 0; r.Float64() < inserted; i++ {
			out[fmt.Sprint(k, "+", i)] = value(r, len(t[k]))
		}
		if r.Float64() < deleted {
			delete(out, k)
		}
	}
	return out
}

func (t table) pages(size int) (pages [][]byte) {
	var page []byte
	for _, k := range slices.Sorted(maps.Keys(t)) {
		if page = state.AppendRow(page, k, t[k]); len(page) >= size {
			pages, page = append(pages, page), nil
		}
	}
	if len(page) > 0 {
		pages = append(pages, page)
	}
	return pages
}

func (t table) scan() Scan {
	keys := slices.Sorted(maps.Keys(t))
	return func(from, to string, yield func(string, []byte) bool) {
		for i, _ := slices.BinarySearch(keys, from); i < len(keys) && keys[i] < to && yield(keys[i], t[keys[i]]); {
			i++
		}
	}
}

// costs has bytes: of the pages, of the frames in each direction, and of the reused rows.
type costs struct{ pages, down, up, reused int }

// transfer sends pages, and requires that each arrives as it is. lag is the number of the provider's turns in a round trip.
func transfer(t testing.TB, pages [][]byte, old Scan, lag int) (c costs) {
	var s Sender
	var b Builder
	size := func(m codec.Message) int {
		frame, err := codec.AppendFrame(nil, m)
		require.NoError(t, err)
		return len(frame)
	}
	arrived := 0
	deliver := func(number uint64, data []byte) {
		p := b.Page(number, data)
		require.True(t, slices.Equal(pages[number], p.Data), "page %d", number)
		arrived, c.pages, c.reused = arrived+1, c.pages+len(p.Data), c.reused+p.Reused
		c.down += size(&codec.Blocks{Number: number, Data: data})
	}
	answers := map[int]*codec.WantRows{} // by the turn of their arrival
	for turn, next := 0, 0; next < len(pages) || s.Owes(); turn++ {
		if m := answers[turn]; m != nil {
			require.NoError(t, s.Want(*m))
		}
		if number, due := s.Due(next < len(pages)); due {
			patch, err := s.Patch(pages[number])
			require.NoError(t, err)
			s.SentPatch(len(pages[number]), len(patch))
			deliver(number, patch)
			continue
		}
		if next == len(pages) || s.Full() {
			continue
		}
		if o := s.Outline(pages[next]); o == nil {
			s.SentWhole(len(pages[next]))
			deliver(uint64(next), pages[next])
		} else {
			o.Number = uint64(next)
			s.SentOutline(o)
			m, err := b.Outline(o, old)
			require.NoError(t, err)
			answers[turn+lag], c.down, c.up = m, c.down+size(o), c.up+size(m)
		}
		next++
	}
	require.Equal(t, len(pages), arrived)
	return c
}

const pageBytes = 256 << 10

// The bytes in both directions, as a part of the state's size.
func TestCosts(t *testing.T) {
	for _, c := range []struct {
		name                       string
		rows, size                 int
		changed, inserted, deleted float64
		most                       float64
	}{
		{"equal", 3000, 200, 0, 0, 0, 0.011},
		{"changed", 10_000, 200, 0.01, 0, 0, 0.022},
		{"inserted", 3000, 200, 0, 0.01, 0, 0.025},
		{"deleted", 3000, 200, 0, 0, 0.01, 0.011},
		{"half is changed", 3000, 200, 0.5, 0, 0, 0.58},
		{"half is deleted", 3000, 200, 0, 0, 0.5, 0.011},
		{"large rows", 100, 20_000, 0.02, 0, 0, 0.04},
		{"tiny rows", 15_000, 8, 0.01, 0, 0, 0.12},
		{"all is changed", 3000, 200, 1, 0, 0, 1.011},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			old := newTable(r, c.rows, c.size)
			got := transfer(t, old.edited(r, c.changed, c.inserted, c.deleted).pages(pageBytes), old.scan(), 3)
			t.Logf("down %.4f, up %.4f", float64(got.down)/float64(got.pages), float64(got.up)/float64(got.pages))
			require.Less(t, float64(got.down+got.up)/float64(got.pages), c.most)
			require.Less(t, float64(got.up)/float64(got.pages), 0.006)
		})
	}
}

// Each page arrives as it is, with any old rows and any failure of their store.
func TestRandom(t *testing.T) {
	reused := 0
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		odds := func() float64 { return []float64{0, 0.01, 0.1, 0.8}[r.IntN(4)] }
		old := newTable(r, r.IntN(400), r.IntN(100))
		scan, readable := old.scan(), r.IntN(200)
		failing := func(from, to string, yield func(string, []byte) bool) {
			n := 0
			scan(from, to, func(k string, v []byte) bool { n++; return n <= readable && yield(k, v) })
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			reused += transfer(t, old.edited(r, odds(), odds(), odds()).pages(100+r.IntN(4000)), failing, 1+r.IntN(100)).reused
		})
	}
	require.Positive(t, reused)
}

// A long run of new or deleted rows hides none of the rows behind it.
func TestGaps(t *testing.T) {
	all := newTable(rand.New(rand.NewPCG(1, 2)), 300, 100)
	part := maps.Clone(all)
	maps.DeleteFunc(part, func(k string, _ []byte) bool { return k < key(200) || k >= key(1000) && k < key(2000) })
	common := len(part.pages(pageBytes)[0])
	require.Equal(t, common, transfer(t, all.pages(pageBytes), part.scan(), 1).reused)
	require.Equal(t, common, transfer(t, part.pages(pageBytes), all.scan(), 1).reused)
}

// An old row has the fingerprint of the new one. The page arrives whole, without a further request.
func TestFalseMatch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	now := newTable(r, 50, 100)
	old, k := maps.Clone(now), key(70)
	for want := fingerprint(state.AppendRow(nil, k, now[k])); ; {
		if old[k] = value(r, 8); fingerprint(state.AppendRow(nil, k, old[k])) == want {
			break
		}
	}
	require.Zero(t, transfer(t, now.pages(pageBytes), old.scan(), 1).reused)
}

// Outlines that save nothing become rare. They return when the old rows fit again.
func TestUselessOutlines(t *testing.T) {
	const n = 200
	old := newTable(rand.New(rand.NewPCG(1, 2)), 1500, 30)
	known := old.pages(64 << 10)[0]
	unknown := slices.Repeat([][]byte{old.edited(rand.New(rand.NewPCG(3, 4)), 1, 0, 0).pages(64 << 10)[0]}, n)
	c := transfer(t, unknown, old.scan(), 3)
	require.Less(t, float64(c.down)/float64(c.pages), 1.01)
	c = transfer(t, append(unknown, slices.Repeat([][]byte{known}, n)...), old.scan(), 3)
	require.Greater(t, c.reused, (n-20)*len(known))
}

// A patch does not wait behind pages that are sent whole. The requester can store none of them before it.
func TestPatchTakesItsTurn(t *testing.T) {
	page := newTable(rand.New(rand.NewPCG(1, 2)), 3, 100).pages(pageBytes)[0]
	var s Sender
	s.SentOutline(s.Outline(page))
	s.SentWhole(pageBytes)
	require.NoError(t, s.Want(codec.WantRows{Runs: []byte{3}}))
	_, due := s.Due(true)
	require.True(t, due)
}

func TestRequesterBreaksTheRules(t *testing.T) {
	page := newTable(rand.New(rand.NewPCG(1, 2)), 3, 100).pages(pageBytes)[0]
	outlined := func() *Sender {
		s := new(Sender)
		s.SentOutline(s.Outline(page))
		return s
	}
	require.Error(t, new(Sender).Want(codec.WantRows{}), "no outline")
	require.Error(t, outlined().Want(codec.WantRows{Number: 1}), "another page")
	for _, runs := range [][]byte{nil, {2}, {4}, {1, 3}, {3, 0x80}, {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f}} {
		s := outlined()
		require.NoError(t, s.Want(codec.WantRows{Runs: runs}))
		require.Error(t, s.Want(codec.WantRows{Runs: runs}), "a second answer")
		_, err := s.Patch(page)
		require.Error(t, err, "runs %v", runs)
	}
}

// A provider cannot make the requester read or hold old rows without a limit.
func TestProviderBreaksTheRules(t *testing.T) {
	row, read := make([]byte, 100<<10), 0
	endless := func(_, _ string, yield func(string, []byte) bool) {
		for read = len(row); yield("k", row); {
			read += len(row)
		}
	}
	f := fingerprint(state.AppendRow(nil, "k", row))
	o := &codec.Outline{Fingerprints: slices.Repeat([]byte{byte(f >> 8), byte(f)}, 1000)}
	var b Builder
	for range codec.MaxOutlines {
		_, err := b.Outline(o, endless)
		require.NoError(t, err)
		require.LessOrEqual(t, read, maxRead+len(row))
		require.LessOrEqual(t, len(b.drafts[0].rows), codec.MaxBlock)
		endless = table{}.scan()
	}
	_, err := b.Outline(o, endless)
	require.Error(t, err)
}

// FuzzPatch: no outline, patch or runs cause a panic, and a page has no more than the old rows and the patch.
func FuzzPatch(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 2))
	old := newTable(r, 20, 30)
	page, scan := old.edited(r, 0.2, 0.2, 0.2).pages(pageBytes)[0], old.scan()
	o := new(Sender).Outline(page)
	f.Add(o.Fingerprints, []byte{patchMark, 1, 'k', 1, 'v'}, []byte{1, 2, 3})
	f.Add([]byte{0, 0}, page, []byte{0x80})
	f.Fuzz(func(t *testing.T, fingerprints, patch, runs []byte) {
		var b Builder
		if forged := (&codec.Outline{First: o.First, Last: o.Last, Fingerprints: fingerprints}); codec.Check(forged) == nil {
			_, err := b.Outline(forged, scan)
			require.NoError(t, err)
			p := b.Page(0, patch)
			require.LessOrEqual(t, len(p.Data), p.Reused+len(patch))
		}
		var s Sender
		s.SentOutline(o)
		require.NoError(t, s.Want(codec.WantRows{Runs: runs}))
		if sent, err := s.Patch(page); err == nil {
			require.Equal(t, page, sent, "the hash of the requester's rows is wrong")
		}
	})
}
