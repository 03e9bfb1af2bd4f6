package value

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type (
	launch struct {
		time.Time
		Rocket string
	}
	flight   struct{ launch } // has the method of the time, too
	bookmark struct {
		url.URL
		Title string
	}
	server struct {
		netip.Addr
		Port int
	}
	sum struct {
		*big.Int
		Unit string
	}
	both struct { // neither method is the struct's own, because there are two
		time.Time
		netip.Addr
		Name string
	}
	onlyTime    struct{ time.Time }
	onlyPointer struct{ *url.URL }
	named       struct {
		At     time.Time
		Rocket string
	}
	base     struct{ ID, Name string }
	shadowed struct {
		base
		ID string
	}
	twins struct {
		A string `cbor:"x"`
		B string `cbor:"x"`
	}
	other struct{ Name string }
	mixed struct { // both names vanish
		base
		other
	}
	hiddenPointer struct {
		*base
		N int
	}
	shape   interface{ Area() float64 }
	drawing struct{ Shape shape }
	result  struct {
		Task string
		Err  error
	}
	secretive struct {
		Name string
		note string
	}
	tree struct {
		Name string
		Next *tree
		All  []*tree `cbor:",omitempty"`
	}
	handler struct{ F func() }
	loop    []loop
)

type level int

func (l level) MarshalText() ([]byte, error) { return []byte("level " + fmt.Sprint(int(l))), nil }

type masked string

func (masked) MarshalText() ([]byte, error) { return []byte("***"), nil }

type color string

func (c color) MarshalText() ([]byte, error) { return []byte(c), nil }

// status has a method that accepts only some texts.
type status string

func (s status) MarshalText() ([]byte, error) {
	if s != "open" && s != "closed" {
		return nil, fmt.Errorf("no status: %s", string(s))
	}
	return []byte(s), nil
}

type email string

func (e *email) UnmarshalText(b []byte) error {
	if string(b) == "" {
		return errors.New("no address")
	}
	*e = email(b)
	return nil
}

// event encodes all of itself, although it embeds a time.
type event struct {
	time.Time
	Name string
}

func (e event) MarshalText() ([]byte, error) {
	return []byte(e.Format(time.RFC3339) + " " + e.Name), nil
}

func (e event) MarshalBinary() ([]byte, error) { return e.MarshalText() }

func (e *event) UnmarshalBinary(b []byte) (err error) {
	if e.Time, err = time.Parse(time.RFC3339, string(b[:20])); err == nil {
		e.Name = string(b[21:])
	}
	return err
}

func TestTypesThatWouldLoseData(t *testing.T) {
	for _, c := range []struct {
		x    any
		text string // in the error
	}{
		{launch{}, "would lose its field Rocket"},
		{flight{}, "value.launch would lose its field Rocket"},
		{bookmark{}, "would lose its field Title"},
		{server{}, "would lose its field Port"},
		{sum{}, "embeds *big.Int"},
		{both{}, "embeds time.Time"},
		{onlyPointer{}, "embeds *url.URL"},
		{[]launch{}, "Rocket"},
		{map[string]*launch{}, "Rocket"},
		{struct{ L launch }{}, "the field L of"},
		{shadowed{}, "the fields base.ID and ID"},
		{twins{}, "the fields A and B"},
		{mixed{}, "base.Name and other.Name"},
		{hiddenPointer{}, "embeds *value.base"},
		{drawing{}, "value.shape is an interface"},
		{result{}, "the field Err of value.result: error is an interface"},
		{level(0), "has the method MarshalText, but not UnmarshalText"},
		{masked(""), "UnmarshalText"},
		{handler{}, "no encoding for func()"},
		{struct{ C chan int }{}, "no encoding"},
		{struct{ a int }{}, "no exported fields"},
	} {
		err := CheckType(reflect.TypeOf(c.x))
		require.ErrorContains(t, err, c.text, "%T", c.x)
	}
}

// comes encodes a value and decodes it again.
func comes[T any](t *testing.T, x T) (y T) {
	t.Helper()
	require.NoError(t, CheckType(reflect.TypeFor[T]()))
	data, err := Encode(x)
	require.NoError(t, err)
	require.NoError(t, Decode(data, &y))
	return y
}

func TestTypesThatComeBack(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	require.Equal(t, onlyTime{at}, comes(t, onlyTime{at}))
	require.Equal(t, named{at, "Saturn"}, comes(t, named{at, "Saturn"}))
	require.Equal(t, event{at.Truncate(time.Second), "x"}, comes(t, event{at.Truncate(time.Second), "x"}))
	require.Equal(t, secretive{Name: "a"}, comes(t, secretive{"a", "not stored"}))
	require.Equal(t, color("red"), comes(t, color("red")))
	require.Equal(t, status("open"), comes(t, status("open")))
	require.Equal(t, email("a@b"), comes(t, email("a@b")))
	require.Equal(t, tree{Name: "a", Next: &tree{Name: "b"}}, comes(t, tree{Name: "a", Next: &tree{Name: "b"}}))
	require.Equal(t, big.NewRat(5, 2), comes(t, big.NewRat(5, 2)))
	require.Equal(t, base{"1", "a"}, comes(t, struct{ base }{base{"1", "a"}}).base)
	var _ encoding.TextMarshaler = event{}
}

func TestValueThatContainsItself(t *testing.T) {
	ring := &tree{Name: "a"}
	ring.Next = ring
	_, err := Encode(ring)
	require.ErrorContains(t, err, "contains itself: a *value.tree is inside the same *value.tree") // and not only deep, which takes long to find
	all := map[string]any{}
	all["all"] = all
	_, err = Encode(all)
	require.ErrorContains(t, err, "contains itself")
	l := loop{nil}
	l[0] = l
	_, err = Encode(l)
	require.ErrorContains(t, err, "contains itself")

	long := &tree{} // is no ring
	for range 1000 {
		long = &tree{Next: long}
	}
	require.Equal(t, long, comes(t, long))
}

// A document in an any comes back as people expect it, and package encoding/json takes it.
func TestAny(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	doc := map[string]any{
		"text": "2026-01-02T03:04:05Z", "number": 5, "negative": -5, "large": uint64(math.MaxUint64), "part": 0.5, "none": nil, "yes": true, "data": []byte{0, 1},
		"time": at, "map": map[string]any{"a": map[string]int{"b": 1}}, "ports": map[uint16]string{80: "http"},
		"list": []any{1, map[string]any{}, []string{"x"}}, "struct": base{"1", "a"},
	}
	want := map[string]any{
		"text": "2026-01-02T03:04:05Z", "number": int64(5), "negative": int64(-5), "large": uint64(math.MaxUint64), "part": 0.5, "none": nil, "yes": true, "data": []byte{0, 1},
		"time": at, "map": map[string]any{"a": map[string]any{"b": int64(1)}}, "ports": map[int64]any{80: "http"},
		"list": []any{int64(1), map[string]any{}, []any{"x"}}, "struct": map[string]any{"ID": "1", "Name": "a"},
	}
	got := comes(t, doc)
	require.Equal(t, want, got)
	_, err := json.Marshal(got)
	require.NoError(t, err)

	require.Equal(t, any(at), comes[any](t, at))
	require.Equal(t, map[any]any{int64(1): "a", "b": int64(2)}, comes[any](t, map[any]any{1: "a", "b": 2}))
	type wrapped struct {
		Docs map[string][]any
		Next *wrapped
		When time.Time
	}
	require.Equal(t, wrapped{map[string][]any{"a": {int64(1)}}, &wrapped{Docs: map[string][]any{"b": {at}}}, at},
		comes(t, wrapped{map[string][]any{"a": {1}}, &wrapped{Docs: map[string][]any{"b": {at}}}, at}))

	_, err = Encode(map[string]any{"x": launch{}})
	require.ErrorContains(t, err, "would lose its field Rocket")
	for _, x := range []any{map[base]int{{}: 1}, map[string]map[[2]int]int{}, map[any]int{base{}: 1}} {
		_, err = Encode([]any{x})
		require.ErrorContains(t, err, "a map with keys of type", "%T", x)
	}
	_, err = Encode([]any{errors.New("x")})
	require.ErrorContains(t, err, "no exported fields")
}

type moody struct{ A string }

func (m moody) MarshalText() ([]byte, error) {
	if m.A == "" {
		panic("empty")
	}
	return []byte(m.A), nil
}

func (m *moody) UnmarshalText([]byte) error { panic("always") }

func TestMethodsThatPanic(t *testing.T) {
	_, err := Encode(moody{})
	require.ErrorContains(t, err, "panicked: empty")
	data, err := Encode(moody{"a"})
	require.NoError(t, err)
	require.ErrorContains(t, Decode(data, &moody{}), "panicked: always")
}

func TestErrorNamesField(t *testing.T) {
	data, err := Encode(struct {
		Name  string
		Count string
	}{"a", "b"})
	require.NoError(t, err)
	var x struct {
		Name  string
		Count int
	}
	require.ErrorContains(t, Decode(data, &x), "field Count")
	var y struct{ Name string }
	require.ErrorContains(t, Decode(data, &y), "does not know the field Count")
	require.NoError(t, DecodeKnown(data, &y))
	require.Equal(t, "a", y.Name)
}
