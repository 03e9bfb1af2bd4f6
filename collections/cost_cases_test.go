//go:build unix

package collections_test

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

// costs has the operations of BenchmarkCost. Those of one name share a node.
var costs = []struct {
	name   string
	define func(*site)
}{
	{"Map", costOfMap},
	{"Index", costOfIndex},
	{"Set", costOfSet},
	{"Cell", costOfCell},
	{"List", costOfList},
	{"PriorityQueue", costOfPriorityQueue},
	{"Queue", costOfQueue},
	{"Lock", costOfLock},
	{"History", costOfHistory},
}

func costOfMap(s *site) {
	m := collections.NewMap[string, player](s.m, "map")
	set := func(tx *machine.Tx, i int) { m.Set(tx, keyOf(i), player{Score: i}) }
	s.fill(set)
	s.read("Get", func(v machine.View, i int) { m.Get(v, keyOf(i)) })
	s.read("Lifetime", func(v machine.View, i int) { m.Lifetime(v, keyOf(i)) })
	scan(s, "All", func(v machine.View, _ int) iter.Seq2[string, player] { return m.All(v) })
	scan(s, "Backward", func(v machine.View, _ int) iter.Seq2[string, player] { return m.Backward(v) })
	scan(s, "From", func(v machine.View, i int) iter.Seq2[string, player] { return m.From(v, keyOf(i)) })
	scan(s, "Before", func(v machine.View, i int) iter.Seq2[string, player] { return m.Before(v, keyOf(i)) })
	scan(s, "Prefix", func(v machine.View, i int) iter.Seq2[string, player] { return m.Prefix(v, keyOf(i)[:6]) })
	scan(s, "Changed", func(v machine.View, _ int) iter.Seq2[string, bool] { return withoutValues(m.Changed(v)) })
	s.write("Set", set)
	s.write("SetFor", func(tx *machine.Tx, i int) { m.SetFor(tx, keyOf(i), player{}, time.Hour) })
	s.write("Replace", func(tx *machine.Tx, i int) { m.Replace(tx, keyOf(i), player{}) })
	s.write("Delete", func(tx *machine.Tx, i int) { m.Delete(tx, keyOf(i)) })
	s.whole("Rewrite", nil, func() error {
		return m.Rewrite(s.ctx(), s.h, "", func(_ string, x *player) error { x.Score++; return nil })
	})
	later := collections.NewMap[string, player2](machine.New("m"), "map")
	s.whole("Trim",
		func() { s.each(0, s.n, func(tx *machine.Tx, i int) { later.Set(tx, keyOf(i), player2{Secret: "s"}) }) },
		func() error { return m.Trim(s.ctx(), s.h, "Secret") })
	s.whole("DeleteRange", s.fills[0], func() error { return m.DeleteRange(s.ctx(), s.h, "0", "1") })
	s.whole("DeletePrefix", s.fills[0], func() error { return m.DeletePrefix(s.ctx(), s.h, "0") })
	s.clear(m.Clear)
}

func costOfIndex(s *site) {
	m := collections.NewMap[int, player](s.m, "map")
	x := collections.NewIndex(m, "score", func(_ int, p player) int { return p.Score })
	collections.NewUniqueIndex(m, "name", func(_ int, p player) string { return p.Name })
	s.fill(func(tx *machine.Tx, i int) { m.Set(tx, i, player{Name: keyOf(i), Score: i % 10}) })
	scan(s, "Get", func(v machine.View, i int) iter.Seq2[int, player] { return x.Get(v, i%10) })
	scan(s, "GetBackward", func(v machine.View, i int) iter.Seq2[int, player] { return x.GetBackward(v, i%10) })
	scan(s, "All", func(v machine.View, _ int) iter.Seq2[int, player] { return x.All(v) })
	scan(s, "Backward", func(v machine.View, _ int) iter.Seq2[int, player] { return x.Backward(v) })
	scan(s, "From", func(v machine.View, i int) iter.Seq2[int, player] { return x.From(v, i%10, i) })
	scan(s, "Before", func(v machine.View, i int) iter.Seq2[int, player] { return x.Before(v, i%10, i) })
	s.whole("Build", nil, func() error { return x.Build(s.ctx(), s.h) })
	s.read("Built", func(v machine.View, _ int) { x.Built(v) })
	s.write("Set", func(tx *machine.Tx, i int) { m.Set(tx, i, player{Name: keyOf(-i), Score: i % 7}) })
	s.write("Delete", m.Delete)
}

func costOfSet(s *site) {
	set := collections.NewSet[int](s.m, "set")
	s.fill(set.Add)
	s.read("Has", func(v machine.View, i int) { set.Has(v, i) })
	scan(s, "All", func(v machine.View, _ int) iter.Seq2[int, bool] { return withoutValues(set.All(v)) })
	scan(s, "From", func(v machine.View, i int) iter.Seq2[int, bool] { return withoutValues(set.From(v, i)) })
	s.write("Add", set.Add)
	s.write("Delete", set.Delete)
	s.clear(set.Clear)
}

// costOfCell has n cells with keys of their own.
func costOfCell(s *site) {
	cell := func(i int) *collections.Cell[int] { return collections.NewCell[int](s.m, "cell", i) }
	once := func(i int) *collections.Once[int] { return collections.NewOnce[int](s.m, "once", i) }
	s.fill(func(tx *machine.Tx, i int) { cell(i).Set(tx, i); once(2*i).Set(tx, i) })
	s.read("Get", func(v machine.View, i int) { cell(i).Get(v) })
	s.write("Set", func(tx *machine.Tx, i int) { cell(i).Set(tx, 0) })
	s.write("Delete", func(tx *machine.Tx, i int) { cell(i).Delete(tx) })
	s.read("Once.Get", func(v machine.View, i int) { once(2 * i).Get(v) })
	s.write("Once.Set", func(tx *machine.Tx, i int) { once(2*i+1).Set(tx, i) })
}

func costOfList(s *site) {
	l := collections.NewList[int](s.m, "list")
	s.fill(l.Append)
	s.read("Len", func(v machine.View, _ int) { l.Len(v) })
	s.read("Get", func(v machine.View, i int) { l.Get(v, i) })
	scan(s, "From", l.From)
	s.write("Set", func(tx *machine.Tx, i int) { l.Set(tx, i, 0) })
	s.write("Append", l.Append)
	s.write("Pop", func(tx *machine.Tx, _ int) { l.Pop(tx) })
	moved := s.n / 10
	s.add("Insert", nil, func() int { s.update(func(tx *machine.Tx) { l.Insert(tx, moved, 0) }); return moved })
	s.add("Delete", nil, func() int { s.update(func(tx *machine.Tx) { l.Delete(tx, moved) }); return moved })
	s.clear(l.Clear)
}

func costOfPriorityQueue(s *site) {
	q := collections.NewPriorityQueue[int, int](s.m, "queue")
	s.fill(func(tx *machine.Tx, i int) { q.Set(tx, i, i) })
	s.read("Get", func(v machine.View, i int) { q.Get(v, i) })
	scan(s, "All", func(v machine.View, _ int) iter.Seq2[int, int] { return q.All(v) })
	scan(s, "Backward", func(v machine.View, _ int) iter.Seq2[int, int] { return q.Backward(v) })
	s.write("Set", func(tx *machine.Tx, i int) { q.Set(tx, i, i+1) })
	s.write("Delete", q.Delete)
	s.add("Truncate", s.fills[0], func() int { // it also reads the keys that stay
		s.update(func(tx *machine.Tx) { q.Truncate(tx, s.n-s.n/10) })
		return s.n / 10
	})
	s.clear(q.Clear)
}

// costOfQueue has n jobs that are due, n that are due in an hour, and n that were cancelled.
func costOfQueue(s *site) {
	q := collections.NewQueue[int](s.m, "queue").With(collections.QueueOptions{MaxTries: 1, Retention: time.Hour})
	later := make([]string, s.n)
	s.fill(func(tx *machine.Tx, i int) { q.Add(tx, i) })
	s.fill(func(tx *machine.Tx, i int) { later[i] = q.Submit(tx, i, tx.Now().Add(time.Hour)) })
	s.fill(func(tx *machine.Tx, i int) { q.Cancel(tx, q.Submit(tx, i, time.Time{})) })
	s.read("Get", func(v machine.View, i int) { q.Get(v, later[i]) })
	scan(s, "Unfinished", func(v machine.View, _ int) iter.Seq2[collections.JobStatus[int], bool] {
		return withoutValues(q.Unfinished(v))
	})
	s.add("Len", nil, func() (jobs int) { // for each job that it counts
		s.check(s.h.ViewLocal(s.ctx(), func(v machine.View) error { jobs = q.Len(v); return nil }))
		return jobs
	})
	s.write("Add", q.Add)
	s.write("AddAt", func(tx *machine.Tx, i int) { q.AddAt(tx, i, tx.Now().Add(time.Minute)) })
	s.write("Submit", func(tx *machine.Tx, i int) { q.Submit(tx, i, time.Time{}) })
	s.write("SubmitWith", func(tx *machine.Tx, i int) {
		q.SubmitWith(tx, i, collections.JobOptions{Key: keyOf(i), Priority: i % 3})
	})
	s.write("Cancel", func(tx *machine.Tx, i int) { q.Cancel(tx, later[i]) })

	work := func(f func(collections.Job[int]) error) func() int {
		return func() (jobs int) {
			ctx, stop := context.WithCancel(s.ctx())
			defer stop()
			_ = q.Work(ctx, s.h, func(_ context.Context, j collections.Job[int]) error { // it ends with ctx
				if jobs++; jobs > costCalls {
					stop()
					return nil
				}
				return f(j)
			})
			return jobs
		}
	}
	inJob := func(f func(*machine.Tx, collections.Job[int]) error) func() int {
		return work(func(j collections.Job[int]) error {
			return s.h.Update(s.ctx(), func(tx *machine.Tx) error { return f(tx, j) })
		})
	}
	s.add("Work", nil, work(func(collections.Job[int]) error { return nil }))
	s.add("Check", nil, inJob(func(tx *machine.Tx, j collections.Job[int]) error { return q.Check(tx, j) }))
	s.add("Report", nil, inJob(func(tx *machine.Tx, j collections.Job[int]) error { return q.Report(tx, j, 1) }))
	s.add("Done", nil, inJob(q.Done))
	s.add("Finish", nil, inJob(func(tx *machine.Tx, j collections.Job[int]) error { return q.Finish(tx, j, 1) }))

	var dead []string
	fail := work(func(j collections.Job[int]) error { dead = append(dead, j.ID); return errors.New("failed") })
	s.add("Retry", func() { dead = nil; fail() }, func() int {
		for _, id := range dead {
			s.update(func(tx *machine.Tx) { q.Retry(tx, id) })
		}
		return len(dead)
	})
	s.add("DeadLetters", func() { fail() }, func() (jobs int) {
		s.check(s.h.ViewLocal(s.ctx(), func(v machine.View) error {
			for range q.DeadLetters(v) {
				jobs++
			}
			return nil
		}))
		return jobs
	})
	s.add("Every", nil, func() int { // 50 schedules, each with one job
		const schedules = 50
		ctx, stop := context.WithTimeout(s.ctx(), time.Until(time.Now().Truncate(time.Second).Add(1500*time.Millisecond)))
		defer stop()
		done := make(chan error)
		for i := range schedules {
			schedule := collections.Schedule{Name: time.Now().String() + keyOf(i), Interval: time.Second}
			go func() { done <- q.Every(ctx, s.h, schedule, func(time.Time) int { return i }) }()
		}
		for range schedules {
			require.ErrorIs(s.b, <-done, context.DeadlineExceeded)
		}
		return schedules
	})
}

// costOfLock has n other rows, because a lock has only a few.
func costOfLock(s *site) {
	s.fill(collections.NewSet[int](s.m, "set").Add)
	lock := func(i int) *collections.Lock { return collections.NewLock(s.m, "lock", i) }
	nothing := func(context.Context, uint64) error { return nil }
	s.calls("Do", costCalls, func(i int) { s.check(lock(i).Do(s.ctx(), s.h, "me", nothing)) })
	s.calls("TryDo", costCalls, func(i int) { s.check(lock(i).TryDo(s.ctx(), s.h, "me", nothing)) })
	s.read("Holder", func(v machine.View, i int) { lock(i).Holder(v) })
	s.read("Check", func(v machine.View, i int) { _ = lock(i).Check(v, 1) })
}

// costOfHistory takes the first row of collections whose first n rows were removed one by one.
func costOfHistory(s *site) {
	m, l := collections.NewMap[int, int](s.m, "map"), collections.NewList[int](s.m, "list")
	x := collections.NewIndex(m, "value", func(_, i int) int { return i })
	q := collections.NewPriorityQueue[int, int](s.m, "queue")
	jobs := collections.NewQueue[int](s.m, "jobs")
	// after returns a function that adds n rows behind those that are left, and removes the first n.
	after := func(add, remove func(*machine.Tx, int)) func() {
		next := 0
		return func() {
			s.each(next, next+s.n+2*costCalls, add)
			s.each(max(next-2*costCalls, 0), next+s.n, remove)
			next += s.n + 2*costCalls
		}
	}
	pop := func(name string, prepare func(), f func(tx *machine.Tx)) {
		s.write(name, func(tx *machine.Tx, _ int) { f(tx) })
		s.ops[len(s.ops)-1].prepare = prepare
	}
	inMap := after(func(tx *machine.Tx, i int) { m.Set(tx, i, i) }, m.Delete)
	inQueue := after(func(tx *machine.Tx, i int) { q.Set(tx, i, i) }, q.Delete)
	pop("Map", inMap, func(tx *machine.Tx) { m.Delete(tx, head(m.All(tx))) })
	pop("Index", inMap, func(tx *machine.Tx) { m.Delete(tx, head(x.All(tx))) })
	pop("PriorityQueue", inQueue, func(tx *machine.Tx) { q.Delete(tx, head(q.All(tx))) })
	call := machine.Define(s.m, "pop", func(tx *machine.Tx, _ int) (int, error) { q.Delete(tx, head(q.All(tx))); return 0, nil })
	s.calls("PriorityQueue/procedure", costCalls, func(i int) { _, err := call.Call(s.ctx(), s.h, i); s.check(err) })
	s.ops[len(s.ops)-1].prepare = inQueue
	stack := collections.NewPriorityQueue[int, int](s.m, "stack")
	pop("PriorityQueue/backward", after(func(tx *machine.Tx, i int) { stack.Set(tx, i, -i) }, stack.Delete),
		func(tx *machine.Tx) { stack.Delete(tx, head(stack.Backward(tx))) })
	inList := after(l.Append, func(tx *machine.Tx, _ int) {
		if l.Len(tx) > 2*costCalls {
			l.Pop(tx)
		}
	})
	pop("List", inList, func(tx *machine.Tx) { head(l.From(tx, 0)); l.Pop(tx) })
	ids := map[int]string{}
	pop("Queue", after(func(tx *machine.Tx, i int) { ids[i] = jobs.Submit(tx, i, time.Time{}) }, func(tx *machine.Tx, i int) { jobs.Cancel(tx, ids[i]) }),
		func(tx *machine.Tx) { jobs.Cancel(tx, head(withoutValues(jobs.Unfinished(tx))).ID) })
}
