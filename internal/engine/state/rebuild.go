package state

import (
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Files is a Store whose rows are in files, which can be damaged. Any goroutine may call its methods.
type Files interface {
	// Tables returns the numbers of the files.
	Tables() ([]uint64, error)
	// CheckTable reads a file, and calls pace with the size of each read. An error of pace ends it.
	CheckTable(number uint64, pace func(bytes int) error) error
	// Damaged returns the first damage that CheckTable or background work has found, or nil. The other rows stay in use.
	Damaged() error
	// Draft returns a store with the rows of pages, or without rows if pages is nil.
	Draft(pages Incoming) (Draft, error)
}

// Draft is a store that a start does not use. End it with Finish or Discard.
type Draft interface {
	Store
	// Finish returns a store with its rows. From then on, the next start uses that instead of the present one.
	Finish() (Store, error)
	Discard() error
}

// Files returns the files of the present store, or nil if it has none. Any goroutine may call it.
func (s *State) Files() Files {
	files, _ := s.present().(Files)
	return files
}

// Rebuild makes the rows of a State again, beside the damaged ones, which stay in use meanwhile. It begins with a
// checkpoint or with nothing, and applies the log from there. One goroutine at a time may use it.
type Rebuild struct {
	draft Draft
	rows  *State
}

// NewRebuild begins with the pages of a checkpoint, or with nothing if pages is nil.
func NewRebuild(files Files, pages Incoming) (*Rebuild, error) {
	draft, err := files.Draft(pages)
	if err != nil {
		return nil, err
	}
	rows, err := Open(draft)
	if err != nil {
		return nil, errors.Join(err, draft.Discard())
	}
	r := &Rebuild{draft, rows}
	if err := rows.MarkAligned(); err != nil { // the log has the checkpoint's index
		return nil, errors.Join(err, r.Discard())
	}
	return r, nil
}

// Index returns the last entry that the new rows have.
func (r *Rebuild) Index() codec.Index { return r.rows.at.Index }

// Apply applies the next entries.
func (r *Rebuild) Apply(now time.Time, entries []codec.Entry) error {
	return r.rows.Apply(now, entries, nil)
}

// Discard deletes the new rows.
func (r *Rebuild) Discard() error {
	return r.rows.end(func(Store) error { return r.draft.Discard() })
}

// Finish returns the new rows for Replace. They must be at the position of the old ones. The Rebuild is over then.
func (r *Rebuild) Finish(at Position) (store Store, err error) {
	if r.rows.at != at {
		return nil, errors.Join(fmt.Errorf("the new rows are at %+v, the old ones at %+v", r.rows.at, at), r.Discard())
	}
	err = r.rows.end(func(Store) (err error) {
		store, err = r.draft.Finish()
		return err
	})
	return store, err
}
