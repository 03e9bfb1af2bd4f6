package value

import (
	"reflect"
	"slices"
	"strconv"
)

// A trait is a field with a value, by which an edited element can be recognized. An empty field is none, because
// a new element has it, too. The number 0 is one if just one of several elements has it: it may be an id.
type trait struct {
	weight   int // of a link: 0 for a bool, and more for a text than for a number
	zero     bool
	old, now []*element // that have it
}

// findTraits finds the traits of all elements.
func (s sides) findTraits(t reflect.Type) {
	all := map[string]*trait{}
	for i, e := range slices.Concat(s.old, s.now) {
		e.eachField(t, func(path string, t reflect.Type, data []byte) {
			x := all[path+string(data)]
			if x == nil {
				if x = newTrait(t, data); x == nil || x.zero && len(s.old) == 1 {
					return
				}
				all[path+string(data)] = x
			}
			side := &x.now
			if i < len(s.old) {
				side = &x.old
			}
			if n := len(*side); n == 0 || (*side)[n-1] != e {
				*side, e.traits = append(*side, e), append(e.traits, x)
			}
		})
	}
}

// newTrait returns nil for a value that is no trait.
func newTrait(t reflect.Type, data []byte) *trait {
	major, info, _, _ := head(data)
	switch {
	case major == majorUint || major == majorNegative || major == majorOther && info >= 25:
		return &trait{weight: 2, zero: isBlank(data)}
	case isBlank(data) || string(data) == knownOf(t, nil):
		return nil
	case major == majorOther:
		return &trait{}
	}
	return &trait{weight: 3}
}

// eachField calls f for the fields of a value. For a list, a map and a struct with one field, it takes those of the parts.
func eachField(t reflect.Type, data []byte, path string, f func(path string, t reflect.Type, data []byte)) {
	t = indirect(t)
	const maxPath = 200 // bytes; it bounds the time for a value that is nested deeply
	s := layoutOf(t, data)
	switch {
	case s == opaque || len(path) > maxPath:
		f(path, t, data)
	case s == listLayout:
		for _, item := range itemsOf(data) {
			eachField(t.Elem(), item, path+"[", f)
		}
	case s == mapLayout:
		for pair := range slices.Chunk(itemsOf(data), 2) {
			eachField(t.Elem(), pair[1], path+string(pair[0]), f)
		}
	default:
		fields := infoOf(t).fields
		for i, part := range valuesOf(t, data) {
			if part == nil { // left out, because it is zero
				part = []byte(knownOf(fields[i].typ, nil))
			}
			switch {
			case len(part) == 0:
			case len(fields) == 1:
				eachField(fields[i].typ, part, path+".", f)
			default:
				f(path+strconv.Itoa(i)+".", fields[i].typ, part)
			}
		}
	}
}

func shareTrait(old, now *element) bool {
	has := map[*trait]bool{}
	for _, x := range old.traits {
		has[x] = !x.zero || len(x.old) == 1
	}
	return slices.ContainsFunc(now.traits, func(x *trait) bool { return has[x] })
}

// differInOneField reports whether two elements are equal in all of several fields but one. The others may be empty.
func differInOneField(t reflect.Type, old, now *element) bool {
	has, equal, different := map[string]bool{}, 0, 0
	old.eachField(t, func(path string, _ reflect.Type, data []byte) { has[path+string(data)] = true })
	now.eachField(t, func(path string, _ reflect.Type, data []byte) {
		if has[path+string(data)] {
			equal++
		} else {
			different++
		}
	})
	return equal > 0 && different == 1
}

func (e *element) eachField(t reflect.Type, f func(path string, t reflect.Type, data []byte)) {
	if lenient.Wellformed([]byte(e.known)) == nil {
		eachField(t, []byte(e.known), "", f)
	}
}

// links returns the elements without a partner with which e shares traits that no others have, and the weight of these traits.
func (e *element) links() map[*element]int {
	links := map[*element]int{}
	for _, x := range e.traits {
		if x.weight == 0 || len(x.old) != 1 || len(x.now) != 1 {
			continue
		}
		other := x.old[0]
		if other == e {
			other = x.now[0]
		}
		if other.other == nil {
			links[other] += x.weight
		}
	}
	return links
}

func strongest(links map[*element]int) (weight int) {
	for _, w := range links {
		weight = max(weight, w)
	}
	return weight
}
