package state

import (
	"cmp"
	"sync"
)

// Indexes has the indexes of a machine, by the beginning of their entries. A machine.Machine embeds it. It has no
// exported methods, because users would see them.
type Indexes struct {
	mu    sync.Mutex
	fixed map[string]*Index
	keyed map[string]*Index // of collections with keys of their own, which a program creates without end
}

// maxKeyedIndexes limits Indexes.keyed.
const maxKeyedIndexes = 1000

// An IndexOwner is a type that embeds Indexes.
type IndexOwner interface{ ownIndexes() *Indexes }

func (all *Indexes) ownIndexes() *Indexes { return all }

// AddIndex lets the node check the entries of an index for its clients. The machine may forget an index of a collection
// with keys of its own.
func AddIndex(machine IndexOwner, prefix string, keyed bool, x *Index) {
	all := machine.ownIndexes()
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.fixed == nil {
		all.fixed, all.keyed = map[string]*Index{}, map[string]*Index{}
	}
	if !keyed {
		all.fixed[prefix] = x
		return
	}
	if all.keyed[prefix] == nil && len(all.keyed) >= maxKeyedIndexes {
		for other := range all.keyed {
			delete(all.keyed, other)
			break
		}
	}
	all.keyed[prefix] = x
}

// FindIndex returns the index of a machine whose entries begin with prefix, or nil.
func FindIndex(machine IndexOwner, prefix string) *Index {
	all := machine.ownIndexes()
	all.mu.Lock()
	defer all.mu.Unlock()
	return cmp.Or(all.fixed[prefix], all.keyed[prefix])
}
