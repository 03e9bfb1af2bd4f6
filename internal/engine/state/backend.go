package state

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Backend replicates a State. Package machine makes a Host of it.
type Backend interface {
	State() *State
	Machines() *Machines
	Now() time.Time // this node's clock
	// Confirm returns once the state has all writes that were acknowledged before the call,
	// by any member.
	Confirm(ctx context.Context) error
	// Execute sends an encoded Request to the leader, and returns once the state has its
	// outcome.
	Execute(ctx context.Context, request []byte) (Outcome, error)
}

// Machines are the machines that a node runs in a group.
type Machines struct {
	Own        []string // names of the machines that the application has passed to Join
	Names      map[string]bool
	Procedures map[string]Procedure       // by machine.procedure
	Types      map[string][2]reflect.Type // of their arguments and results
	Rights     map[string]codec.Right     // the least rights of their callers
	Index      func(prefix string) *Index // returns the index whose entries begin with prefix, or nil
	Log        *slog.Logger               // gets the faults of the application's functions; nil: slog.Default
	holders    holders
}

// Logger returns Log or its default.
func (m *Machines) Logger() *slog.Logger { return cmp.Or(m.Log, slog.Default()) }

// Begin returns a transaction on the present state, and the view that it uses. It records what it
// reads in reads, unless that is nil. Close the view after the transaction.
func Begin(b Backend, readOnly bool, reads *Reads) (*Tx, *View, error) {
	tx, view, err := b.State().begin(b.Now(), reads, readOnly)
	if err != nil {
		return nil, nil, err
	}
	tx.Machines, tx.local = b.Machines().Names, b.Machines()
	if readOnly && reads != nil {
		reads.compared = &tx.Compared
	}
	return tx, view, nil
}

// Local returns the machines of this node. It is nil for a procedure on the leader.
func (t *Tx) Local() *Machines { return t.local }

// LeastToken returns a number above all that a counter of the group may have reached in writes that were lost, or 0 if
// no writes were lost. It is the time in microseconds, which no counter outruns.
func (t *Tx) LeastToken() uint64 {
	if t.state == nil || t.state.Recovered == nil || !t.state.Recovered() {
		return 0
	}
	return uint64(max(t.Date().UnixMicro(), 0))
}

// KeysAfter returns the keys from <= key < to that entries after an index have written, in order. Some may have been written
// after the transaction began. It returns false if the node does not remember all such entries, or one has cleared a part
// of the range. It returns the lowest keys if there are more than limit. It works only for transactions of a Backend.
func (t *Tx) KeysAfter(index codec.Index, from, to string, limit int) (keys []string, known bool) {
	t.state.mu.Lock()
	recent := t.state.recent
	t.state.mu.Unlock()
	return recent.keysAfter(index, span{from, to}, limit)
}

// Reads returns what the transaction has read.
func (t *Tx) Reads() *Reads { return t.reads }

// Changes reports whether the transaction writes something that another one has read. It may be called after End.
func (t *Tx) Changes(reads *Reads) bool {
	reads.order()
	c := changeOf(0, t.writes())
	return c.hits(reads)
}

// Differences returns the keys from <= key < to whose rows differ between two views, in
// order. It may return some that do not differ.
func (s *State) Differences(before, now *View, from, to string) (keys []string) {
	s.mu.Lock()
	list, known := s.recent.since(before.At.Version)
	list = slices.Clone(list)
	s.mu.Unlock()
	area := span{from, to}
	for i := range list {
		if list[i].version > now.At.Version {
			break
		}
		for key, end := range list[i].written {
			if end != "" {
				known = known && !area.overlaps(span{key, end})
			} else if area.has(key) {
				keys = append(keys, key)
			}
		}
	}
	if known {
		slices.Sort(keys)
		return slices.Compact(keys)
	}
	return compare(before, now, from, to)
}

// compare reads both views.
func compare(before, now Rows, from, to string) (keys []string) {
	before.Scan(from, to, false, func(key string, old []byte) bool {
		if value, ok := now.Get(key); !ok || string(value) != string(old) {
			keys = append(keys, key)
		}
		return true
	})
	now.Scan(from, to, false, func(key string, _ []byte) bool {
		if _, ok := before.Get(key); !ok {
			keys = append(keys, key)
		}
		return true
	})
	slices.Sort(keys)
	return keys
}

// TableError says that a node's program does not run a table's machine.
func TableError(table string) error {
	return fmt.Errorf("%s: the group was joined without this table's machine: pass the machine to Join", table)
}

// String lists the machines that the application has passed to Join.
func (m *Machines) String() string {
	return strings.Join(m.Own, ", ")
}
