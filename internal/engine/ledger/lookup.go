package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// get returns a copy of the value of key; found is false if there is none.
func (s *store) get(key []byte) (value []byte, found bool, err error) {
	return s.getInto(key, new([]byte))
}

// getInto reads a value into buf, which may grow.
func (s *store) getInto(key []byte, buf *[]byte) (value []byte, found bool, err error) {
	v, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	*buf = append((*buf)[:0], v...)
	return *buf, true, closer.Close()
}

// record decodes a record. The error is errGone if there is none.
func record[T any](s *store, key []byte, decode func([]byte) (T, error)) (v T, err error) {
	value, found, err := s.get(key)
	if err == nil && !found {
		err = errGone
	}
	if err != nil {
		return v, err
	}
	body, err := bodyOf(key, value)
	if err != nil {
		return v, err
	}
	return decode(body)
}

// singleRecord decodes the only record with a prefix, which errors call what.
func singleRecord[T any](s *store, prefix byte, what string, decode func([]byte) (T, error)) (T, error) {
	v, err := record(s, single(prefix), decode)
	if err != nil {
		err = damage(what, 0, err)
	}
	return v, err
}

// optionalRecord is singleRecord for a record that may be missing.
func optionalRecord[T any](s *store, prefix byte, what string, decode func([]byte) (T, error)) (v T, found bool, err error) {
	v, err = singleRecord(s, prefix, what, decode)
	if errors.Is(err, errGone) {
		return v, false, nil
	}
	return v, err == nil, err
}

// floor returns the record with the highest number up to n. The body is nil if there
// is none.
func (s *store) floor(prefix byte, n uint64) (number uint64, body []byte, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: single(prefix), UpperBound: after(prefix)})
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	if !it.SeekLT(numbered(prefix, n+1)) {
		return 0, nil, it.Error()
	}
	value, err := it.ValueAndErr()
	if err == nil {
		body, err = bodyOf(it.Key(), slices.Clone(value))
	}
	return numberOf(it.Key()), body, err
}

// errStop ends a visit early, without an error.
var errStop = errors.New("enough")

// each visits the records with keys in [lower, upper). Key and value are valid
// during the visit.
func (s *store) each(lower, upper []byte, visit func(key, value []byte) error) (err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.First(); it.Valid(); it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			break // it.Error returns it
		}
		if err := visit(it.Key(), value); errors.Is(err, errStop) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return damage(fmt.Sprintf("records from %q", lower), 0, err)
	}
	return nil
}

// any reports whether there is a key in [lower, upper).
func (s *store) any(lower, upper []byte) (some bool, err error) {
	err = s.each(lower, upper, func([]byte, []byte) error {
		some = true
		return errStop
	})
	return some, err
}
