package collections

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/testing/golden"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// sample is a collection with the rows that it writes, and what it then reads from them.
type sample struct {
	name  string
	write func(tx *machine.Tx)
	read  func(v machine.View) any
	want  any
}

type stored struct {
	Name string
	Size int `cbor:",omitzero"`
}

// samples returns one sample for each type of collection. of has the collections' own keys.
func samples(m *machine.Machine, of ...any) []sample {
	accounts := NewMap[string, stored](m, "map", of...)
	size := NewIndex(accounts, "size", func(_ string, s stored) int { return s.Size })
	set := NewSet[int](m, "set", of...)
	cell := NewCell[string](m, "cell", of...)
	once := NewOnce[time.Time](m, "once", of...)
	list := NewList[string](m, "list", of...)
	queue := NewPriorityQueue[string, int](m, "priorityqueue", of...)
	lock := NewLock(m, "lock", of...)
	jobs := NewQueue[string](m, "queue", of...)
	at := time.Unix(1_700_000_000, 5).UTC()
	return []sample{
		{
			"map", func(tx *machine.Tx) { accounts.Set(tx, "a\x00b", stored{"ada", 3}) },
			func(v machine.View) any {
				return append(slices.Collect(maps.Values(maps.Collect(accounts.All(v)))), slices.Collect(maps.Values(maps.Collect(size.Get(v, 3))))...)
			},
			[]stored{{"ada", 3}, {"ada", 3}},
		},
		{"set", func(tx *machine.Tx) { set.Add(tx, -7) }, func(v machine.View) any { return set.Has(v, -7) }, true},
		{"cell", func(tx *machine.Tx) { cell.Set(tx, "x") }, func(v machine.View) any { x, _ := cell.Get(v); return x }, "x"},
		{"once", func(tx *machine.Tx) { once.Set(tx, at) }, func(v machine.View) any { x, _ := once.Get(v); return x }, at},
		{
			"list", func(tx *machine.Tx) { list.Append(tx, "one"); list.Append(tx, "two"); list.Pop(tx) },
			func(v machine.View) any { return maps.Collect(list.From(v, 0)) },
			map[int]string{0: "two"},
		},
		{
			"priorityqueue", func(tx *machine.Tx) { queue.Set(tx, "low", 1); queue.Set(tx, "high", 2) },
			func(v machine.View) any { return maps.Collect(queue.All(v)) },
			map[string]int{"low": 1, "high": 2},
		},
		{
			"lock", func(tx *machine.Tx) { lock.tokens.Set(tx, false, 9); lock.held.Set(tx, false, holder{9, "ada"}) },
			func(v machine.View) any { name, _ := lock.Holder(v); return fmt.Sprint(name, lock.Check(v, 9)) }, "ada<nil>",
		},
		{
			"queue", func(tx *machine.Tx) { jobs.q.add(tx, "id", job{At: at, Tries: 1, Value: []byte{0x61, 'x'}}) },
			func(v machine.View) any {
				j, _ := jobs.q.jobs.Get(v, "id")
				return fmt.Sprintf("%v %d", j, jobs.Len(v))
			}, fmt.Sprintf("%v 1", job{At: at, Tries: 1, Value: []byte{0x61, 'x'}}),
		},
	}
}

// jobSamples returns the rows that a Queue writes since it has states.
func jobSamples(m *machine.Machine, of ...any) []sample {
	jobs := NewQueue[string](m, "queue", of...)
	last := job{At: time.Unix(1_700_000_000, 5).UTC(), Tries: 4, Value: []byte{0x61, 'x'}}
	end := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // the time in a bubble
	return []sample{{
		"queue", func(tx *machine.Tx) {
			jobs.q.jobs.Set(tx, "returned", last)
			jobs.q.free.Set(tx, "returned", 1)
			jobs.q.details.Set(tx, "returned", details{Returned: 4, Retried: 1, Progress: "half", Error: "no"})
			jobs.q.end(tx, "done", details{State: JobDone, Result: 7, Last: last, Free: 1}, time.Hour)
			jobs.q.end(tx, "failed", details{State: JobFailed, Error: "no", Last: last}, 0)
		},
		func(v machine.View) any {
			returned, _ := jobs.Get(v, "returned")
			done, _ := jobs.Get(v, "done")
			return append(slices.Collect(jobs.DeadLetters(v)), returned, done)
		},
		[]JobStatus[string]{
			{ID: "failed", Value: "x", State: JobFailed, Tries: 4, Error: "no", Time: end},
			{ID: "returned", Value: "x", State: JobWaiting, Tries: 3, Progress: "half", Error: "no"},
			{ID: "done", Value: "x", State: JobDone, Tries: 3, Result: int64(7), Time: end},
		},
	}}
}

// optionSamples returns the rows of priorities, keys and schedules.
func optionSamples(m *machine.Machine, of ...any) []sample {
	jobs := NewQueue[string](m, "queue", of...)
	schedules := mapAt[string, scheduleRow](jobs.q.table, schedulePart)
	_, facts, _ := strings.Cut(newJobID(2, "key"), "-")
	id, at := "id-"+facts, time.Unix(1_700_000_000, 5).UTC()
	row := scheduleRow{Schedule{Cron: "0 3 * * *", Zone: "Europe/Berlin"}.text(), at, time.Hour}
	return []sample{{
		"queue", func(tx *machine.Tx) {
			jobs.q.add(tx, id, job{At: at, Value: []byte{0x61, 'x'}})
			jobs.q.takeKey(tx, id)
			schedules.Set(tx, "nightly", row)
		},
		func(v machine.View) any {
			holder, _ := jobs.q.keyHolder(v, newJobID(0, "key"))
			_, urgent := jobs.q.urgent.Get(v, urgentKey{2, turnKey{at, id}})
			nightly, _ := schedules.Get(v, "nightly")
			return []any{holder, urgent, nightly}
		},
		[]any{id, true, row},
	}}
}

// TestGoldenRows fails if a collection stores other rows than before, or does not read what it stored before.
// Programs of both versions are members of one group: see internal/engine/state/FORMAT.md.
func TestGoldenRows(t *testing.T) {
	checkRows(t, "rows.txt", "The rows of each collection", samples)
	checkRows(t, "jobs.txt", "The rows with the states of jobs", jobSamples)
	checkRows(t, "options.txt", "The rows of priorities, keys and schedules", optionSamples)
}

func checkRows(t *testing.T, path, about string, samples func(m *machine.Machine, of ...any) []sample) {
	synctest.Test(t, func(t *testing.T) {
		var vectors []golden.Vector
		keyed := [][]any{nil, {"room", uint8(2)}}
		for _, of := range keyed {
			m := machine.New("m")
			g := machinetest.New(m)
			for _, s := range samples(m, of...) {
				require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { s.write(tx); return nil }))
				require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
					from := state.Prefix("m", s.name)
					machine.StateTx(v).Scan(from, state.End(from), false, func(key string, data []byte) bool {
						vectors = append(vectors, golden.Of(fmt.Sprintf("%s %q", s.name, key), "", slices.Clone(data)))
						return true
					})
					return nil
				}))
			}
		}
		file := golden.Check(t, path, about+": the key, and the value without its expiry. First without keys of the\n"+
			"collection, then with \"room\" and 2.", vectors)
		for _, of := range keyed {
			m := machine.New("m")
			g := machinetest.New(m)
			all := samples(m, of...)
			require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
				for name, data := range file {
					_, quoted, _ := strings.Cut(name, " ")
					var key string
					if _, err := fmt.Sscanf(quoted, "%q", &key); err != nil {
						return err
					}
					machine.StateTx(tx).Set(key, data, 0)
				}
				return nil
			}))
			require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
				for _, s := range all {
					require.Equal(t, s.want, s.read(v), s.name)
				}
				return nil
			}))
		}
	})
}
