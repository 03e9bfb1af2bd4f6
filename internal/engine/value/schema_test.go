package value

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type (
	item  struct{ Name string }
	item2 struct {
		Name  string
		Color string `cbor:",omitempty"`
	}
	job struct {
		State string
		Items []item
		ByID  map[string]item
		First item `cbor:",omitzero"`
		Next  *job
	}
	job2 struct {
		State string
		Owner string `cbor:",omitzero"`
		Items []item2
		ByID  map[string]item2
		First item2 `cbor:",omitzero"`
		Next  *job2
	}
)

func schemaOf[T any](keys ...reflect.Type) *Schema { return Describe(keys, reflect.TypeFor[T]()) }

func TestDescribe(t *testing.T) {
	type key struct {
		Name string
		At   time.Time
		Part [2]float32
	}
	s := schemaOf[job2](reflect.TypeFor[uint8](), reflect.TypeFor[key]())
	require.Equal(t, []string{"uint", "{Name text,At time,Part [2]float}"}, s.Keys)
	require.Equal(t, map[string]string{
		"": "struct", "State": "text", "Owner": "text", "Items": "list", "Items[]": "struct", "Items[].Name": "text", "Items[].Color": "text",
		"ByID": "map", "ByID[]": "struct", "ByID[].Name": "text", "ByID[].Color": "text", "First": "struct", "First.Name": "text", "First.Color": "text", "Next": "=",
	}, s.Fields)
	again, err := ParseSchema(s.Encode())
	require.NoError(t, err)
	require.Equal(t, s, again)
}

func TestCompare(t *testing.T) {
	old, now := schemaOf[job](), schemaOf[job2]()
	require.Equal(t, Comparison{}, old.Compare(old))
	c := old.Compare(now)
	require.False(t, c.Lacks)
	require.Equal(t, now.Fields, c.Union.Fields)
	require.Equal(t, Comparison{Lacks: true}, now.Compare(old))

	for _, c := range []struct {
		stored, own *Schema
		text        string
	}{
		{schemaOf[struct{ N int }](), schemaOf[struct{ N string }](), "the field N is stored as int, and is text in this program"},
		{schemaOf[struct{ N int }](), schemaOf[struct{ N float64 }](), "the field N is stored as int"},
		{schemaOf[struct{ A []item }](), schemaOf[struct{ A []string }](), "the field A[] is stored as struct"},
		{schemaOf[int](), schemaOf[string](), "the value is stored as int"},
		{schemaOf[[20]byte](), schemaOf[[32]byte](), "the value is stored as [20]bytes, and is [32]bytes"},
		{schemaOf[int](reflect.TypeFor[int]()), schemaOf[int](reflect.TypeFor[uint]()), "the key is stored as int, and is uint"},
		{schemaOf[int](reflect.TypeFor[item]()), schemaOf[int](reflect.TypeFor[item2]()), "the key is stored as {Name text}, and is {Name text,Color text}"},
		{schemaOf[struct {
			_ struct{} `cbor:",toarray"`
			A int
		}](), schemaOf[struct {
			_    struct{} `cbor:",toarray"`
			A, B int
		}](), "the value has more fields"},
	} {
		require.Contains(t, c.stored.Compare(c.own).Changed, c.text)
		require.NotEmpty(t, c.own.Compare(c.stored).Changed)
	}
	type text string
	type number int
	for _, pair := range [][2]*Schema{ // programs with these types can read each other's rows
		{schemaOf[struct{ N int }](), schemaOf[struct{ N *uint8 }]()},
		{schemaOf[struct{ N string }](), schemaOf[struct{ N text }]()},
		{schemaOf[[2]item](), schemaOf[[]item]()},
		{schemaOf[time.Time](), schemaOf[string]()},
		{schemaOf[struct{ A, B int }](), schemaOf[map[string]int]()},
		{schemaOf[item](), schemaOf[any]()},
		{schemaOf[int](reflect.TypeFor[number]()), schemaOf[int](reflect.TypeFor[level]())}, // keys ignore methods
		{schemaOf[int](reflect.TypeFor[struct{ A int }]()), schemaOf[int](reflect.TypeFor[struct{ B int8 }]())},
	} {
		require.Empty(t, pair[0].Compare(pair[1]).Changed)
		require.Empty(t, pair[1].Compare(pair[0]).Changed)
	}
	require.True(t, schemaOf[any]().Compare(schemaOf[item]()).Lacks)

	type chain struct {
		Name string
		Next *chain
	}
	type pair struct {
		Name string
		Next *item2
	}
	for _, versions := range [][2]*Schema{ // the second program can write fields that the first one lacks
		{schemaOf[struct{ A item }](), schemaOf[struct{ A any }]()},
		{schemaOf[struct{ A item }](), schemaOf[struct{ A map[string]string }]()},
		{schemaOf[[2]item](), schemaOf[[]item2]()},
		{schemaOf[chain](), schemaOf[pair]()},
	} {
		both := versions[0].Compare(versions[1]).Union
		require.NotNil(t, both)
		require.True(t, both.Compare(versions[0]).Lacks)
		require.Nil(t, both.Compare(versions[1]).Union)
	}
}

// Types with more fields than a schema can have.
func TestLargeSchema(t *testing.T) {
	large := func(leaf reflect.Type) *Schema {
		for range 5 {
			var fields []reflect.StructField
			for i := range 8 {
				fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", i), Type: leaf})
			}
			leaf = reflect.StructOf(fields)
		}
		return Describe(nil, leaf)
	}
	one, two := large(reflect.TypeFor[item]()), large(reflect.TypeFor[item2]())
	require.LessOrEqual(t, len(one.Fields), maxFields)
	require.Equal(t, Comparison{}, one.Compare(one))
	both := one.Compare(two).Union
	require.True(t, both.Compare(one).Lacks)
	require.Nil(t, both.Compare(two).Union)
}

// Structs that are nested 1, 2, 4, … levels deep.
type (
	deep1[T any]  struct{ A, B *T }
	deep2[T any]  = deep1[deep1[T]]
	deep4[T any]  = deep2[deep2[T]]
	deep8[T any]  = deep4[deep4[T]]
	deep16[T any] = deep8[deep8[T]]
	deep32[T any] = deep16[deep16[T]]
)

// A type whose fields have billions of paths.
func TestTypeWithManyPaths(t *testing.T) {
	require.NoError(t, CheckType(reflect.TypeFor[deep32[item]]()))
}
