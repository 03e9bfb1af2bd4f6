package sim

import (
	"sort"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// finalChecks checks R1 to R5 when all members are up to date. R6 means that they got
// there, and level checks most of R7.
func (w *World) finalChecks() {
	o := w.oracle()
	w.exactlyOnce(o)
	w.equalStates(o)
	w.calmTerms()
	w.oneConfiguration()
	w.readsAtIndexes(o)
	w.isolated(o)
	w.leased(o)
	w.keptRow()
	w.realTime(o)
	w.equalRights()
	w.replicaRights()
}

// oracle has the rows after each entry of the committed log.
type oracle struct {
	keys     []int             // all that are written
	digests  []codec.Digest    // after index i+1
	versions map[int][]version // of each key, by rising index
	byValue  map[uint64]codec.Index
	expired  map[codec.Index]bool // entries that the leader made to delete rows
}

type version struct {
	index codec.Index
	value string
	found bool
}

type requestID struct {
	session codec.SessionID
	seq     uint64
}

// oracle applies the committed log to an empty state, one entry at a time.
func (w *World) oracle() *oracle {
	o := &oracle{keys: w.keys(), versions: map[int][]version{}, byValue: map[uint64]codec.Index{}, expired: map[codec.Index]bool{}}
	s, err := state.Open(state.NewMemory())
	if err != nil {
		panic(err) // it is empty and in memory
	}
	skipped, ended := false, map[requestID]codec.Index{}
	for _, e := range w.decided.entries {
		if err := s.Apply(epoch, []codec.Entry{e}, func(out state.Outcome) {
			skipped = out.Skipped
			o.expired[e.Index] = out.Session == state.GroupSession
			id := requestID{out.Session, out.Seq}
			if first, again := ended[id]; again && !skipped && !o.expired[e.Index] {
				w.violate("a request was applied twice", "request %v at indexes %d and %d", id, first, e.Index)
			}
			if !skipped {
				ended[id] = e.Index
			}
		}); err != nil {
			w.violate("the log cannot be applied", "index %d: %v", e.Index, err)
		}
		o.digests = append(o.digests, s.At().Hash)
		if e.Kind == codec.KindCommand && !skipped {
			o.look(w, s, e)
		} else if skipped {
			w.reached["skipped entry"]++
		}
		skipped = false
	}
	return o
}

// look records the rows that an entry has changed.
func (o *oracle) look(w *World, s *state.State, e codec.Entry) {
	view, err := s.View()
	if err != nil {
		panic(err) // it is open
	}
	defer view.Close()
	tx := state.NewTx(view, nil, true)
	for _, key := range o.keys {
		value, found := tx.Get(keyOf(key))
		if now := (version{e.Index, string(value), found}); found != o.at(key, e.Index).found || now.value != o.at(key, e.Index).value {
			o.versions[key] = append(o.versions[key], now)
			if id := idOf(value); id != 0 {
				if first, again := o.byValue[id]; again && first != e.Index {
					w.violate("a request was applied twice", "operation %d at indexes %d and %d", id, first, e.Index)
				}
				o.byValue[id] = e.Index
			}
		}
	}
}

// keys returns the keys that a run may write.
func (w *World) keys() (keys []int) {
	most := lastKeys - 1
	for _, ops := range w.scenario.Users {
		for _, x := range ops {
			most = max(most, x.key+1)
		}
	}
	for key := range most + 1 {
		keys = append(keys, key)
	}
	return append(keys, fillKey)
}

// at returns the value of a key after index i was applied.
func (o *oracle) at(key int, i codec.Index) version {
	vs := o.versions[key]
	n := sort.Search(len(vs), func(k int) bool { return vs[k].index > i })
	if n == 0 {
		return version{}
	}
	return vs[n-1]
}

func (v version) same(other version) bool { return v.found == other.found && v.value == other.value }

// exactlyOnce checks R1: acknowledged writes are in the log, and writes that were reported as
// failed are not.
func (w *World) exactlyOnce(o *oracle) {
	for _, x := range w.history.ops {
		if x.kind > opLend {
			continue
		}
		at, there := o.byValue[x.id]
		switch {
		case x.done && (!there || at != x.index):
			w.violate("an acknowledged write is not there once", "%v: it stands at index %d", x, at)
		case x.never && there:
			w.violate("a write happened that was said not to", "%v: it stands at index %d", x, at)
		}
	}
}

// isolated checks that every transaction saw the state before its entry.
func (w *World) isolated(o *oracle) {
	for _, x := range w.history.ops {
		if x.kind >= opStrong || !x.done {
			continue
		}
		before := o.at(x.key, x.index-1)
		wrong := false
		switch x.kind {
		case opUpdate:
			for i, key := range x.keys() {
				wrong = wrong || !x.read[i].same(o.at(key, x.index-1))
			}
		case opTake:
			wrong = !before.found || before.value != x.value
		default:
			wrong = before.found != x.ok
		}
		if wrong {
			w.violate("a transaction committed on another state than it saw", "%v", x)
		}
	}
}

// leased checks that a lent row exists for lendTime, but for one percent, by every clock.
func (w *World) leased(o *oracle) {
	for _, x := range w.history.ops {
		if x.kind != opLend || !x.done {
			continue
		}
		vs := o.versions[x.key]
		n := sort.Search(len(vs), func(k int) bool { return vs[k].index > x.index })
		if n == len(vs) || vs[n].found || !o.expired[vs[n].index] {
			continue // another operation replaced it
		}
		if least := x.begin + lendTime*98/100; w.appliedAt[vs[n].index] < least {
			w.violate("a row expired early", "%v: deleted at index %d at %s", x, vs[n].index, seconds(w.appliedAt[vs[n].index]))
		}
		w.reached["expired row"]++
	}
}

// equalStates checks R2 and R3. All members are at one index, so they must have the hash and
// the rows that the oracle has.
func (w *World) equalStates(o *oracle) {
	for at, digest := range w.digests {
		if digest != o.digests[at-1] {
			w.violate("digests differ", "at index %d", at)
		}
	}
	last := codec.Index(len(w.decided.entries))
	for _, p := range w.holdersOfRows() {
		view, err := p.state.View()
		if err != nil {
			panic(err) // a process that runs has an open state
		}
		if view.At.Index != last {
			w.violate("not level", "member %d: index %d of %d", p.m.number, view.At.Index, last)
		}
		tx := state.NewTx(view, nil, true)
		for key := range o.versions {
			value, found := tx.Get(keyOf(key))
			if want := o.at(key, last); want.found != found || want.value != string(value) {
				w.violate("the rows are not what the log means", "member %d: key %d", p.m.number, key)
			}
		}
		view.Close()
	}
}

// electionTime is the minimum time that a member waits for a leader before it starts an
// election.
const electionTime = time.Second

// calmTerms checks that terms grow only by elections. A member starts at most one in an
// election timeout, unless leadership is handed to it.
func (w *World) calmTerms() {
	handed := w.reached["hand over"] + w.reached["leave"] + w.reached["crash"] + w.reached["crash all"] + w.reached["start"]
	most := codec.Term(2+handed) + codec.Term(w.time.now/electionTime)
	for _, p := range w.lives() {
		if term := p.group.Status().Term; term > most {
			w.violate("terms run away", "member %d: term %d after %v", p.m.number, term, w.time.now)
		}
	}
}

// oneConfiguration checks R5: all members have the configuration that follows from the
// log.
func (w *World) oneConfiguration() {
	want := w.decided.configs[len(w.decided.configs)-1]
	for _, p := range w.lives() {
		m, got := p.m, p.group.Status()
		same := got.ConfigIndex == want.Index && len(got.Members) == len(want.Members)
		for i := range want.Members {
			same = same && got.Members[i].RaftID == want.Members[i].RaftID && got.Members[i].Role == want.Members[i].Role
		}
		if !same {
			w.violate("configurations differ", "member %d has that of index %d, the log that of %d", m.number, got.ConfigIndex, want.Index)
		}
	}
}

// readsAtIndexes checks that every read returned the key's value at the stated index,
// and that this index is not below the requested one.
func (w *World) readsAtIndexes(o *oracle) {
	for _, x := range w.history.ops {
		if x.kind < opStrong || !x.done {
			continue
		}
		want := o.at(x.key, x.index)
		if want.found != x.ok || want.value != x.value || x.index < x.at {
			w.violate("a read is not of its index", "%v: the key had command %d, asked for index %d", x, idOf([]byte(want.value)), x.at)
		}
	}
}

// realTime checks R4. The log's order explains every result, as the other checks show. Here it
// must also agree with time: an operation that begins after another one has ended comes after
// it. So the history is strictly serializable.
func (w *World) realTime(o *oracle) {
	type event struct {
		at  time.Duration
		end bool
		x   *operation
	}
	var events []event
	for _, x := range w.history.ops {
		if x.kind == opLocal || x.kind == opAfter {
			continue
		}
		if at, there := o.byValue[x.id]; x.unknown && there {
			x.index = at
		}
		if x.done || x.index != 0 {
			events = append(events, event{x.begin, false, x})
		}
		if x.done {
			events = append(events, event{x.end, true, x})
		}
	}
	sort.SliceStable(events, func(i, j int) bool {
		return events[i].at < events[j].at || events[i].at == events[j].at && !events[i].end && events[j].end
	})
	var last *operation // the ended operation with the highest index
	for _, e := range events {
		switch {
		case !e.end && last != nil && (e.x.index < last.index || e.x.index == last.index && e.x.kind < opStrong):
			w.violate("not strictly serializable", "%v\nbegan after the end of\n%v", e.x, last)
		case e.end && (last == nil || e.x.index > last.index):
			last = e.x
		}
	}
}
