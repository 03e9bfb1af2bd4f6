package sim

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// rows is the store of a process. It checks each commit, and flushes now and then: a crash
// returns to the last flush.
type rows struct {
	*state.Memory
	p *process
}

// flushOdds is the mean number of commits between two flushes.
const flushOdds = 20

func (r rows) Commit(writes []state.Write) error {
	at, w := state.PositionIn(writes), r.p.m.w
	if at.Index == 0 || r.p.m.outdated() { // 0: State.MarkAligned
		return r.Memory.Commit(writes)
	}
	w.committedTo(r.p.m, at.Index)
	if int(at.Index) > len(w.decided.entries) {
		w.violate("applied before it was decided", "member %d: index %d of %d", r.p.m.number, at.Index, len(w.decided.entries))
	}
	w.digest(r.p.m, at.Index, at.Hash)
	if err := r.Memory.Commit(writes); err != nil {
		return err
	}
	if r.p.m.dice.IntN(flushOdds) == 0 {
		return r.Flush()
	}
	return nil
}

// Durable returns what a crash would leave.
func (r rows) Durable(key string) ([]byte, bool, error) { return r.Flushed(key) }

// Receive receives the state of the others.
func (r rows) Receive(c codec.Checkpoint) (state.Incoming, error) {
	in, err := r.Memory.Receive(c)
	return incoming{in, r.p}, err
}

type incoming struct {
	state.Incoming
	p *process
}

// Add takes pages.
func (in incoming) Add(pages [][]byte) error {
	if err := in.Incoming.Add(pages); err != nil || !in.p.crashes(inCatchUp) {
		return err
	}
	return errCrashed
}

// Finish makes the received rows those of the member.
func (in incoming) Finish() (state.Store, error) {
	if in.p.crashes(beforeState) {
		return nil, errCrashed
	}
	s, err := in.Incoming.Finish()
	if err != nil {
		return nil, err
	}
	in.p.m.w.reached["state from others"]++
	if in.p.m.replica != nil {
		in.p.m.w.reached["signed checkpoint"]++
	}
	in.p.m.rows = s.(*state.Memory)
	if in.p.crashes(afterState) {
		return nil, errCrashed
	}
	return rows{in.p.m.rows, in.p}, nil
}

// openState opens the rows of a member, which may be behind its ledger.
func (p *process) openState() (s *state.State, err error) {
	if s, err = state.Open(rows{p.m.rows, p}); err != nil {
		return nil, err
	}
	if o := s.Origin(); o != nil {
		p.m.w.reached["log settled at open"]++
		return s, errors.Join(groupdir.Align(p.ledger, o), s.MarkAligned())
	}
	if at := s.At(); at.Index != 0 && !groupdir.Has(p.ledger, at.Index, at.Term) {
		p.m.w.reached["rows that do not fit the log"]++
		p.m.setRowsAside()
		return state.Open(rows{p.m.rows, p})
	}
	return s, nil
}

// table begins the keys of the rows.
var table = state.Prefix("sim", "rows")

// lendTime is how long a lent row exists.
const lendTime = 2 * time.Second

// procedures are those of all members. An argument is a key, as one byte, and a value.
var procedures = map[string]state.Procedure{
	"put": func(tx *state.Tx, a []byte) (state.Result, []byte) {
		_, existed := tx.Get(table + string(a[:1]))
		tx.Set(table+string(a[:1]), a[1:], 0)
		return state.ResultOK, answer(existed)
	},
	"delete": func(tx *state.Tx, a []byte) (state.Result, []byte) {
		_, existed := tx.Get(table + string(a[:1]))
		tx.Delete(table + string(a[:1]))
		return state.ResultOK, answer(existed)
	},
	"lend": func(tx *state.Tx, a []byte) (state.Result, []byte) {
		_, existed := tx.Get(table + string(a[:1]))
		tx.Set(table+string(a[:1]), a[1:], lendTime)
		return state.ResultOK, answer(existed)
	},
	"keep": func(tx *state.Tx, _ []byte) (state.Result, []byte) {
		tx.Set(keepKey, nil, keepTime)
		return state.ResultOK, nil
	},
	"clear": func(tx *state.Tx, _ []byte) (state.Result, []byte) {
		clearAccess(tx)
		return state.ResultOK, nil
	},
	"take": func(tx *state.Tx, a []byte) (state.Result, []byte) {
		value, existed := tx.Get(table + string(a[:1]))
		if !existed {
			return state.ResultNotYet, nil
		}
		tx.Delete(table + string(a[:1]))
		return state.ResultOK, value
	},
}

func answer(existed bool) []byte { return []byte{byte(bit(existed))} }

// keyOf returns the row's key of a user's key.
func keyOf(key int) string { return table + string([]byte{byte(key)}) }

// valueOf returns a value that contains the number of its operation.
func valueOf(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte("#"), id) }

// idOf returns the number in the value at the end of data, or 0 if there is none.
func idOf(data []byte) uint64 {
	const size = 1 + 8
	if n := len(data); n >= size && data[n-size] == '#' {
		return binary.BigEndian.Uint64(data[n-8:])
	}
	return 0
}

// call returns the request for a procedure.
func call(procedure string, key int, value []byte) []byte {
	return (&state.Request{Procedure: procedure, Argument: append([]byte{byte(key)}, value...)}).Append(nil)
}
