package collections

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// A part of a sweep ends with the first row that reaches a limit. After conflicts, the leader reserves the rows of a
// part for one run, so partTime also limits how long other writers wait.
const (
	partRows  = 1000
	partBytes = 256 << 10 // of its writes
	partTime  = 50 * time.Millisecond
)

// sweep visits the rows from <= key < to in order, in as many Updates as that needs. It ends at the row that was the last at
// its start, so writers that append cannot keep it busy.
type sweep struct {
	of       table
	from, to string
	// record is the key of the row that has the progress. With it, each row is visited by one commit of all sweeps with this
	// record. Empty: the sweep begins with the first row.
	record string
	// begin is called first in each part. It may be nil.
	begin func(tx *state.Tx)
	// visit may change the row, and call tx.Fail. The sweep goes on after an error that visit returns.
	visit func(tx *state.Tx, key string, data []byte) error
	// describe names a row in errors. It may be nil.
	describe func(tx *state.Tx, key string) string

	// Set by run.
	fault error // the first that visit has returned in a part that has committed
	wrote bool

	at    progress // after the last part
	rows  int      // limit of the next part
	alone bool     // the next row is too large for one transaction with its progress
}

// progress says how far a sweep has come.
type progress struct {
	Next []byte `cbor:",omitempty"` // the first key that is not visited, without the table's prefix
	Done bool   `cbor:",omitempty"`

	// passed says that the row at Next is visited, too. It is stored as a second row, whose key is short. So a row of the largest
	// size with a key of the largest size can commit with its progress.
	passed bool
}

// part is the outcome of one transaction of a sweep.
type part struct {
	at    progress
	rows  int    // how many visits have begun
	first string // the first row, for errors
	fault error
	wrote bool
}

func (s *sweep) run(ctx context.Context, h machine.Host) error {
	end := s.from
	err := h.View(ctx, func(v machine.View) error {
		s.of.tx(v).Scan(s.from, s.to, true, func(key string, _ []byte) bool {
			end = key + "\x00"
			return false
		})
		return nil
	})
	s.to, s.rows = end, partRows
	for err == nil && !s.at.Done {
		err = s.step(ctx, h)
	}
	return err
}

// step commits the next part, or makes it smaller.
func (s *sweep) step(ctx context.Context, h machine.Host) error {
	var p part
	err := h.Update(ctx, func(tx *machine.Tx) error {
		p = part{}
		s.visitPart(s.of.tx(tx), &p)
		return nil
	})
	switch {
	case err == nil:
		s.at, s.wrote, s.alone = p.at, s.wrote || p.wrote, s.alone && p.rows == 0
		if s.fault == nil {
			s.fault = p.fault
		}
		s.rows = min(2*s.rows, partRows)
	case !errors.Is(err, machine.ErrTooLarge) || p.rows == 0:
		return err
	case p.rows > 1:
		s.rows = p.rows - 1
	case s.record != "" && !s.alone:
		s.alone = true
	default:
		return fmt.Errorf("%s: row %s: %w", s.of.name, p.first, err)
	}
	return nil
}

// visitPart visits the next rows, and stores the progress.
func (s *sweep) visitPart(tx *state.Tx, p *part) {
	at := s.load(tx)
	if p.at = at; at.Done {
		return
	}
	tx.Spare = state.MaxSpare
	if s.begin != nil {
		s.begin(tx)
	}
	from, began := max(s.from, s.of.base+string(at.Next)), time.Now()
	if at.passed {
		from += "\x00"
	}
	p.at = progress{Done: true}
	tx.Scan(from, max(from, s.to), false, func(key string, data []byte) bool {
		full := p.rows >= s.rows || tx.Size() >= partBytes || time.Since(began) >= partTime
		if p.rows > 0 && full || s.alone && key != from {
			p.at = progress{Next: []byte(key[len(s.of.base):])}
			return false
		}
		if p.rows++; p.rows == 1 && s.describe != nil {
			p.first = s.describe(tx, key)
		}
		if err := s.visit(tx, key, data); p.fault == nil {
			p.fault = err
		}
		if s.alone {
			p.at = progress{Next: at.Next, passed: true}
		}
		return !s.alone
	})
	p.wrote = tx.Written()
	s.save(tx, at, p.at)
}

func (s *sweep) passedKey() string { return s.record + "\x00" }

// load returns the progress, which other members may have made.
func (s *sweep) load(tx *state.Tx) (at progress) {
	if s.record == "" {
		return s.at
	}
	if data, ok := tx.Get(s.record); ok {
		if err := value.DecodeKnown(data, &at); err != nil {
			fail(tx, "%s: the progress of a Rewrite cannot be read: %w", s.of.name, err)
		}
	}
	_, at.passed = tx.Get(s.passedKey())
	return at
}

func (s *sweep) save(tx *state.Tx, before, now progress) {
	switch {
	case s.record == "":
	case now.passed:
		setRecord(tx, s.passedKey(), true)
	default:
		setRecord(tx, s.record, now)
		if before.passed {
			tx.Delete(s.passedKey())
		}
	}
}

// The kinds of the rows in state.RecordTable.
const (
	builtRecord   = 0 // an index is built
	rewriteRecord = 1 // how far a Rewrite has come
)

// recordKey returns the key of a row about a collection.
func (t table) recordKey(kind byte, name string) string {
	return appendKey(state.RecordTable+string([]byte{kind, 0})+t.base[1:]+t.of, name)
}

// setRecord writes a row with a value of this package.
func setRecord[T any](tx *state.Tx, key string, x T) {
	data, err := value.Encode(x)
	if err != nil {
		tx.Fail(err)
	}
	tx.Set(key, data, 0)
}
