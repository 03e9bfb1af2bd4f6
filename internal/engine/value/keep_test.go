package value

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func keep[Old, New any](t *testing.T, before New, now Old) (x New) {
	t.Helper()
	a, err := Encode(before)
	require.NoError(t, err)
	b, err := Encode(now)
	require.NoError(t, err)
	data, err := Keep(reflect.TypeFor[Old](), a, b)
	require.NoError(t, err)
	require.NoError(t, Decode(data, &x))
	var known Old
	require.NoError(t, DecodeKnown(data, &known))
	require.Equal(t, now, known)
	return x
}

func TestKeep(t *testing.T) {
	red, blue := item2{"a", "red"}, item2{"b", "blue"}
	before := job2{"queued", "ada", []item2{red, blue}, map[string]item2{"x": red, "y": blue}, red, &job2{Owner: "bob"}}
	require.Equal(t,
		job2{"done", "ada", []item2{red, blue, {"c", ""}}, map[string]item2{"x": {"z", "red"}, "new": {Name: "n"}}, item2{"", "red"}, nil},
		keep(t, before, job{"done", []item{{"a"}, {"b"}, {"c"}}, map[string]item{"x": {"z"}, "new": {"n"}}, item{}, nil}))
	// Elements that move or go take their own fields with them.
	require.Equal(t, []item2{blue}, keep(t, []item2{red, blue}, []item{{"b"}}))
	require.Equal(t, []item2{blue, red}, keep(t, []item2{red, blue}, []item{{"b"}, {"a"}}))
	require.Equal(t, []item2{{Name: "new"}, red, blue}, keep(t, []item2{red, blue}, []item{{"new"}, {"a"}, {"b"}}))
	require.Equal(t, []item2{{"a", "red"}, {"a", "blue"}}, keep(t, []item2{{"a", "red"}, {"a", "blue"}}, []item{{"a"}, {"a"}}))
	require.Equal(t, red, keep(t, red, map[string]string{"Name": "a", "Color": "red"}))
	require.Equal(t, item2{Name: "a"}, keep(t, red, map[string]string{"Name": "a"})) // a map knows all fields
}

// The time in Doc changes how CBOR encodes the times in the list.
func TestKeepInListWithTimes(t *testing.T) {
	type entry struct {
		Name string
		At   time.Time
	}
	type entry2 struct {
		Name  string
		At    time.Time
		Color string
	}
	type row struct {
		Doc  any
		List []entry
	}
	type row2 struct {
		Doc  any
		List []entry2
	}
	at := time.Unix(5, 0).UTC()
	before := row2{at, []entry2{{"a", at, "red"}, {"b", at, "blue"}}}
	for _, doc := range []any{at, "text"} {
		require.Equal(t, row2{doc, []entry2{{"b", at, "blue"}}}, keep(t, before, row{doc, []entry{{"b", at}}}))
	}
}

// Three versions of a type. The last one has a field that the others lack.
type (
	member struct {
		Name, Role string
		Score      int
		Away       bool
	}
	taggedMember struct {
		Name  string `logmesh:"id"`
		Role  string
		Score int
		Away  bool
	}
	member2 struct {
		Name, Role string
		Score      int
		Away       bool
		Secret     string
	}
)

// members parses "name/role/score=secret name…".
func members(text string) []member2 {
	all := []member2{}
	for word := range strings.FieldsSeq(text) {
		word, secret, _ := strings.Cut(word, "=")
		parts := strings.Split(word+"//", "/")
		score, _ := strconv.Atoi(parts[2])
		all = append(all, member2{Name: parts[0], Role: parts[1], Score: score, Secret: secret})
	}
	return all
}

// rewrite returns the row after a program with the type Old has written what it knows of now over before.
func rewrite[Old, New any](t testing.TB, before, now New) (x New, err error) {
	t.Helper()
	var known, again Old
	require.NoError(t, DecodeKnown(must(Encode(now)), &known))
	data, err := Keep(reflect.TypeFor[Old](), must(Encode(before)), must(Encode(known)))
	if err != nil {
		return x, err
	}
	require.NoError(t, Decode(data, &x))
	require.NoError(t, DecodeKnown(data, &again))
	require.Equal(t, known, again)
	return x, nil
}

// An edit of one field keeps the unknown fields, even if all others are empty.
func TestKeepEditBesideEmptyFields(t *testing.T) {
	got, err := rewrite[[]member](t, members("ada=A bob=B"), members("ada robert"))
	require.NoError(t, err)
	require.Equal(t, members("ada=A robert=B"), got)
}

func TestKeepElements(t *testing.T) {
	for _, c := range []struct {
		name, before, now string
		err               error // without the tag
	}{
		{"replaced", "ada bob/x=B", "ada eve/y", errReplaced},
		{"the only one replaced", "bob/x=B", "eve/y", errReplaced},
		{"replaced by two", "ada bob=B", "ada eve fay", errReplaced},
		{"two replaced by one", "ada=A bob=B", "eve", errReplaced},
		{"replaced among reordered ones", "ada bob=B cy", "cy ada eve", errReplaced},
		{"replaced, with nothing to lose", "ada=A bob", "ada=A eve", nil},
		{"removed, and another added elsewhere", "ada/x=A bob/x=B cy/x=C", "bob/x=B cy/x=C eve/x", nil},
		{"removed, and a similar one added elsewhere", "ada//1=A bob//2=B", "bob//2=B eve//1", errReplaced},
		{"reordered", "ada=A bob=B cy=C", "cy=C ada=A bob=B", nil},
		{"edited", "ada/x=A bob/x=B", "ada/x=A bob/y=B", nil},
		{"the only one edited", "ada/x=A", "ada/y=A", nil},
		{"all counted up", "ada//1=A bob//2=B cy//3=C", "ada//2=A bob//3=B cy//4=C", nil},
		{"values exchanged", "ada//1=A bob//2=B", "ada//2=A bob//1=B", nil},
		{"edited and appended", "ada/x/1=A bob/x/2=B", "ada/x/1=A bob/x/3=B eve/x/4", nil},
		{"edited behind an insertion", "ada/x/1=A", "eve/x/4 ada/x/3=A", nil},
		{"edited behind a removal", "ada/x/1=A bob/x/2=B", "bob/x/3=B", nil},
		{"edited, shifted and appended", "ada/x/1=A bob/x/2=B cy/x/3=C", "bob/x/2=B cy/x/4=C eve/x/5", nil},
		{"edited between two that swap", "ada=A bob/x=B cy=C", "cy=C bob/y=B ada=A", nil},
		{"edited and moved", "ada/x/1=A bob/x/2=B cy/x/3=C", "bob/x/2=B cy/x/3=C ada/x/9=A", errReplaced},
		{"all edited and reordered", "ada/x/1=A bob/x/2=B", "bob/x/3=B ada/x/4=A", errReplaced},
		{"promoted to the place of a removed one", "ada/gold=A bob/silver=B", "bob/gold=B", errReplaced},
		{"equal ones stay", "a=1 a=2 b=B", "a=1 a=2", nil},
		{"an equal one appended", "a=1 a=2", "a=1 a=2 a", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := rewrite[[]member](t, members(c.before), members(c.now))
			if require.ErrorIs(t, err, c.err); err == nil {
				require.Equal(t, members(c.now), got)
			}
			got, err = rewrite[[]*taggedMember](t, members(c.before), members(c.now))
			require.NoError(t, err)
			require.Equal(t, members(c.now), got)
		})
	}
}

// The tag does not help if it is on a field that is edited, or that has one value in several elements.
func TestKeepElementsWithoutID(t *testing.T) {
	for _, c := range []struct {
		name, before, now string
		err               error
	}{
		{"renamed", "ada/x=A bob/y=B", "ada/x=A rob/y=B", nil},
		{"renamed, with the role of all", "ada/x=A bob/x=B", "ada/x=A rob/x=B", nil},
		{"renamed, with the only 0", "ada//0=A bob//1=B", "adele//0=A bob//1=B", nil},
		{"the first of equal ones removed", "a=1 b a=2", "b a=2", nil},
		{"the last of equal ones removed", "a=1 b a=2", "a=1 b", nil},
		{"one of equal neighbours removed", "a=1 a=2", "a=2", errEqual},
		{"one of equal neighbours removed, and another added", "a=1 a=2 b", "a=2 b c", errEqual},
		{"one of wholly equal neighbours removed", "a=1 a=1", "a=1", nil},
		{"equal ones shifted", "b a=1 a=2", "a=1 a=2 c", nil},
		{"equal ones reordered", "a=1 a=2 b c", "c b a=2 a=1", errEqual},
		{"equal ones reordered without other neighbours", "a=1 b=3 a=2 b=4", "b=4 a=2 b=3 a=1", errEqual},
		{"an equal one inserted", "b a=1", "a b a=1", nil},
		{"one of equal ones edited", "a/x=1 a/x=2", "a/y=1 a/x=2", nil},
	} {
		got, err := rewrite[[]member](t, members(c.before), members(c.now))
		if require.ErrorIs(t, err, c.err, c.name); err == nil {
			require.Equal(t, members(c.now), got, c.name)
		}
	}
	got, err := rewrite[[]taggedMember](t, members("a/x=1 a/y=2 b=B"), members("a/y=2 c"))
	require.NoError(t, err)
	require.Equal(t, members("a/y=2 c"), got)
	_, err = rewrite[[]taggedMember](t, members("a/x=1 a/x=2"), members("a/x"))
	require.ErrorIs(t, err, errSameID)
}

type (
	tuple[T any] struct {
		_ struct{} `cbor:",toarray"`
		N int
		X T
	}
	holder[T any] struct {
		Tuple   tuple[T]
		Array   [2]T `cbor:",omitzero"`
		Pointer *T
		Numbers map[int]T `cbor:"-3,keyasint"`
		Points  map[[2]int]T
		Times   map[time.Time]*T
		Lists   [][]T
		Nested  []struct {
			Name string
			In   []T
		}
	}
)

func holderOf(x member2) holder[member2] {
	h := holder[member2]{
		Tuple: tuple[member2]{X: x}, Array: [2]member2{{}, x}, Pointer: &x, Numbers: map[int]member2{-1: x, 300: x}, Points: map[[2]int]member2{{1, 2}: x},
		Times: map[time.Time]*member2{time.Unix(5, 0).UTC(): &x}, Lists: [][]member2{members("cy=C"), {x}},
	}
	h.Nested = append(h.Nested, struct {
		Name string
		In   []member2
	}{"team", []member2{x}})
	return h
}

func TestKeepInAllKinds(t *testing.T) {
	before, edited := holderOf(member2{Name: "bob", Secret: "B"}), holderOf(member2{Name: "bob", Score: 1, Secret: "B"})
	got, err := rewrite[holder[member]](t, before, edited)
	require.NoError(t, err)
	require.Equal(t, edited, got)

	// A struct with another id is another thing, wherever it is.
	before.Lists = nil
	replaced := holderOf(member2{Name: "eve", Role: "new"})
	replaced.Lists = nil
	got, err = rewrite[holder[taggedMember]](t, before, replaced)
	require.NoError(t, err)
	require.Equal(t, replaced, got)

	edited = before
	edited.Nested = replaced.Nested
	_, err = rewrite[holder[member]](t, before, edited)
	require.ErrorContains(t, err, "Nested: element 0: In: element 0: the write does not show")

	zero := holder[member2]{Array: [2]member2{{Secret: "A"}}} // the program leaves out the array
	got, err = rewrite[holder[member]](t, zero, zero)
	require.NoError(t, err)
	require.Equal(t, zero, got)

	keys := map[item2]int{{"a", "red"}: 1}
	require.Equal(t, map[item2]int{{"a", "red"}: 2}, keep(t, keys, map[item]int{{"a"}: 2}))
	keys[item2{"a", "blue"}] = 1
	_, err = rewrite[map[item]int](t, keys, keys)
	require.ErrorContains(t, err, "two keys of a map")
}

func TestIDTag(t *testing.T) {
	type port struct {
		Number   int    `logmesh:"id"`
		Protocol string `logmesh:"id" cbor:",omitempty"`
	}
	type port2 struct {
		Number         int
		Protocol, Name string
	}
	require.Equal(t, []port2{{53, "", "tcp"}, {53, "sctp", ""}}, keep(t, []port2{{53, "udp", "udp"}, {53, "", "tcp"}}, []port{{53, ""}, {53, "sctp"}}))
	require.Equal(t, schemaOf[member](), schemaOf[taggedMember]())
	require.Equal(t, must(Encode(member{Name: "a"})), must(Encode(taggedMember{Name: "a"})))
	for _, x := range []any{
		struct {
			A int `logmesh:"key"`
		}{},
		struct {
			A, B int `logmesh:"id" cbor:"-"`
		}{},
		struct {
			base `logmesh:"id"`
		}{},
	} {
		require.ErrorContains(t, CheckType(reflect.TypeOf(x)), `logmesh:"id"`)
	}
}

// A program without Secret does to a list what the model does with it. Each element keeps its own secret, or the write fails.
func TestKeepRandomEdits(t *testing.T) {
	failed := 0
	const seeds = 2000
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 0))
		last := 0
		fresh := func() int { last++; return last }
		before := []member2{}
		for range r.IntN(7) {
			before = append(before, member2{Name: fmt.Sprint(fresh()), Score: fresh(), Secret: []string{"", fmt.Sprint(fresh())}[min(r.IntN(4), 1)]})
		}
		model, steps := slices.Clone(before), 1+r.IntN(4)
		for range steps {
			switch i, step := r.IntN(len(model)+1), r.IntN(4); {
			case i == len(model) || step == 0:
				model = slices.Insert(model, i, member2{Name: fmt.Sprint(fresh()), Score: fresh()})
			case step == 1:
				model = slices.Delete(model, i, i+1)
			case step == 2:
				model[i].Score, model[i].Away = fresh(), r.IntN(2) == 0
			default:
				j := r.IntN(len(model))
				model[i], model[j] = model[j], model[i]
			}
		}
		got, err := rewrite[[]taggedMember](t, before, model)
		require.NoError(t, err, "seed %d", seed)
		require.Equal(t, model, got, "seed %d", seed)
		if got, err = rewrite[[]member](t, before, model); err != nil {
			require.Greater(t, steps, 1, "seed %d: %v", seed, err)
			failed++
			continue
		}
		require.Equal(t, model, got, "seed %d: %v", seed, before)
	}
	require.Less(t, failed, seeds/5)
}

// longList returns a row, and a program's version of it in which an element is added and every second one is edited.
func longList(n int) (before, now []byte) {
	old, edited := make([]member2, n), []member{{Name: "new"}}
	for i := range old {
		old[i] = member2{Name: fmt.Sprint(i), Role: "x", Score: i + 1, Secret: "s"}
		edited = append(edited, member{Name: fmt.Sprint(i), Role: "x", Score: i + 1 + i%2*n})
	}
	return must(Encode(old)), must(Encode(edited))
}

func BenchmarkKeep(b *testing.B) {
	for _, n := range []int{2000, 20000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			before, now := longList(n)
			for b.Loop() {
				_, err := Keep(reflect.TypeFor[[]member](), before, now)
				require.NoError(b, err)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/element")
		})
	}
}

// Stored data may be anything.
func FuzzKeep(f *testing.F) {
	f.Add(must(Encode(holderOf(member2{Name: "bob", Secret: "B"}))))
	f.Add([]byte{0xa1, 0x41, 'x', 1})
	f.Add([]byte{0xbf, 0x61, 'x', 0x9f, 0xff, 0xff})
	var known holder[member]
	require.NoError(f, DecodeKnown(must(Encode(holderOf(member2{Name: "bob", Score: 1}))), &known))
	now := must(Encode(known))
	f.Fuzz(func(t *testing.T, before []byte) {
		if data, err := Keep(reflect.TypeOf(known), before, now); err != nil {
			require.NotContains(t, err.Error(), "panicked")
		} else {
			require.Equal(t, knownOf(reflect.TypeOf(known), now), knownOf(reflect.TypeOf(known), data))
		}
	})
}
