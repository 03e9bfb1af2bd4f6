package collections_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// The tag logmesh:"id" names the field that identifies an element. So a program can edit a list, although a later
// version has added fields to its elements.
func Example_elementID() {
	type Member struct {
		Name string `logmesh:"id"`
	}
	type LaterMember struct {
		Name  string `logmesh:"id"`
		Admin bool
	}
	program, later := machine.New("club"), machine.New("club")
	team := collections.NewCell[[]Member](program, "team")
	laterTeam := collections.NewCell[[]LaterMember](later, "team")

	err := machinetest.New(program).Update(context.Background(), func(tx *machine.Tx) error {
		laterTeam.Set(tx, []LaterMember{{"ada", true}, {"bob", true}})
		team.Set(tx, []Member{{"ada"}, {"eve"}}) // without the tag, eve could be bob with a new name: an error
		fmt.Println(laterTeam.Get(tx))
		return nil
	})
	fmt.Println(err)
	// Output:
	// [{ada true} {eve false}] true
	// <nil>
}

type (
	player struct {
		Name, Club string
		Score      int
	}
	taggedPlayer struct {
		Name  string `logmesh:"id"`
		Club  string
		Score int
	}
	player2 struct {
		Name, Club string
		Score      int
		Secret     string
	}
)

func elements[T any](v machine.View, l *collections.List[T]) []T {
	all := []T{}
	for _, x := range l.From(v, 0) {
		all = append(all, x)
	}
	return all
}

// A program without Secret and without a tag changes the rows of a List.
func TestListKeepsFieldsWithTheirElements(t *testing.T) {
	ada, bob, cy := player2{"ada", "x", 0, "A"}, player2{"bob", "x", 0, "B"}, player2{"cy", "x", 0, ""}
	eve := player{Name: "eve"}
	type list = *collections.List[player]
	for name, c := range map[string]struct {
		change func(*machine.Tx, list)
		want   []player2
		err    string
	}{
		"edit": {
			change: func(tx *machine.Tx, l list) { x := l.Get(tx, 1); x.Score++; l.Set(tx, 1, x) },
			want:   []player2{ada, {"bob", "x", 1, "B"}, cy},
		},
		"edit and undo": {
			change: func(tx *machine.Tx, l list) { x := l.Get(tx, 1); l.Set(tx, 1, player{"bob", "y", 1}); l.Set(tx, 1, x) },
			want:   []player2{ada, bob, cy},
		},
		"replace": {change: func(tx *machine.Tx, l list) { l.Set(tx, 1, eve) }, err: "edits the element or replaces it"},
		"replace, with nothing to lose": {
			change: func(tx *machine.Tx, l list) { l.Set(tx, 2, eve) },
			want:   []player2{ada, bob, {Name: "eve"}},
		},
		"delete and insert": {
			change: func(tx *machine.Tx, l list) { l.Delete(tx, 1); l.Insert(tx, 1, eve) },
			want:   []player2{ada, {Name: "eve"}, cy},
		},
		"swap": {
			change: func(tx *machine.Tx, l list) { a, b := l.Get(tx, 0), l.Get(tx, 1); l.Set(tx, 0, b); l.Set(tx, 1, a) },
			err:    "may move that element",
		},
		"move to an element without fields": {
			change: func(tx *machine.Tx, l list) { l.Set(tx, 2, l.Get(tx, 0)); l.Pop(tx) },
			err:    "may move that element",
		},
		"move": {
			change: func(tx *machine.Tx, l list) { b := l.Get(tx, 1); l.Delete(tx, 1); l.Insert(tx, 0, b) },
			want:   []player2{bob, ada, cy},
		},
		"rotate, and add an equal one": {
			change: func(tx *machine.Tx, l list) { a, _ := l.Pop(tx); l.Append(tx, a); l.Append(tx, a) },
			want:   []player2{bob, cy, ada, {"ada", "x", 0, ""}},
		},
		"reverse": {
			change: func(tx *machine.Tx, l list) {
				all := elements(tx, l)
				l.Clear(tx)
				for _, x := range slices.Backward(all) {
					l.Append(tx, x)
				}
			},
			want: []player2{cy, bob, ada},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, v1, v2 := versions()
			old, now := collections.NewList[player](v1, "list"), collections.NewList[player2](v2, "list")
			update(t, g, func(tx *machine.Tx) { now.Append(tx, ada); now.Append(tx, bob); now.Append(tx, cy) })
			err := g.Update(t.Context(), func(tx *machine.Tx) error { c.change(tx, old); return nil })
			if c.err != "" {
				require.ErrorContains(t, err, c.err)
				c.want = []player2{ada, bob, cy}
			} else {
				require.NoError(t, err)
			}
			view(t, g, func(v machine.View) { require.Equal(t, c.want, elements(v, now)) })
		})
	}
}

// With the tag, each element keeps its own Secret through random transactions of a program that lacks the field.
func TestListKeepsFieldsByID(t *testing.T) {
	g, v1, v2 := versions()
	old, now := collections.NewList[taggedPlayer](v1, "list"), collections.NewList[player2](v2, "list")
	r := rand.New(rand.NewPCG(3, 0))
	var want []player2
	for n := range 500 {
		update(t, g, func(tx *machine.Tx) {
			want = append(want, player2{Name: fmt.Sprint(n), Secret: fmt.Sprint(n)})
			now.Append(tx, want[len(want)-1])
			for step := 0; step < 3 && len(want) > 0; step++ {
				i, j := r.IntN(len(want)), r.IntN(len(want))
				x, moved := old.Get(tx, i), want[i]
				x.Score, moved.Score = n, n
				switch r.IntN(4) {
				case 0:
					y := old.Get(tx, j)
					old.Set(tx, i, y)
					old.Set(tx, j, x)
					want[i], want[j] = want[j], moved
				case 1:
					old.Delete(tx, i)
					old.Insert(tx, j, x)
					want = slices.Insert(slices.Delete(want, i, i+1), j, moved)
				case 2:
					old.Set(tx, i, taggedPlayer{Name: fmt.Sprint(n, step)})
					want[i] = player2{Name: fmt.Sprint(n, step)}
				case 3:
					old.Pop(tx)
					want = want[1:]
				}
			}
		})
		view(t, g, func(v machine.View) { require.Equal(t, want, elements(v, now), "transaction %d", n) })
	}
}

// A key identifies a row, unless the value has an id.
func TestRowWithAnotherID(t *testing.T) {
	g, v1, v2 := versions()
	old, now := collections.NewCell[taggedPlayer](v1, "captain"), collections.NewCell[player2](v2, "captain")
	update(t, g, func(tx *machine.Tx) {
		now.Set(tx, player2{Name: "ada", Secret: "A"})
		for _, want := range []player2{{"ada", "x", 1, "A"}, {"eve", "x", 1, ""}} {
			old.Set(tx, taggedPlayer{want.Name, "x", 1})
			got, _ := now.Get(tx)
			require.Equal(t, want, got)
		}
	})
}
