package actors

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/logmesh/logmesh/actors/follower"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
)

// SuccessionConfig configures a Succession.
type SuccessionConfig struct {
	Dir    string // of the replica; empty: it is in memory, and stops at once
	Open   func(dir string) (*groupdir.Member, error)
	Config func(m *groupdir.Member, dir string) Config // of a replica in an open directory
}

// A Succession brings a replica to the log with which a recovered or restored group goes on. The replica serves its old rows
// meanwhile. A second Group fills groupdir.Next over the same connections.
type Succession struct {
	cfg   SuccessionConfig
	ended chan codec.Configuration // of the next log
	next  atomic.Pointer[Group]
}

// NewSuccession returns a Succession that does not run yet.
func NewSuccession(cfg SuccessionConfig) *Succession {
	return &Succession{cfg: cfg, ended: make(chan codec.Configuration, 1)}
}

// OnNews takes the news of the replica's actors.
func (s *Succession) OnNews(news any) {
	if e, ok := news.(follower.LogEnded); ok {
		select {
		case s.ended <- e.Next:
		default: // each follower says it once, and only the newest one still follows
		}
	}
}

// Next returns the group that gathers the next log, or nil.
func (s *Succession) Next() *Group { return s.next.Load() }

// Run returns when a group has stopped. It stops the group with ErrLogEnded when the next directory is loaded.
func (s *Succession) Run(old *Group, n Network) {
	for {
		select {
		case next := <-s.ended:
			if s.cfg.Dir == "" {
				old.fail(ErrLogEnded)
			} else if err := s.gather(old, n, next); err != nil {
				old.fail(err)
			}
		case <-old.Done():
			return
		}
	}
}

// gather follows a log in the next directory. It returns ErrLogEnded when that is loaded, and nil if the old group stops or
// that log ends too.
func (s *Succession) gather(old *Group, n Network, next codec.Configuration) (err error) {
	dir := groupdir.Next(s.cfg.Dir)
	m, err := s.open(dir, next.Log)
	if err != nil {
		return fmt.Errorf("open %s for the group's next log: %w", dir, err)
	}
	loaded, cfg := make(chan struct{}), s.cfg.Config(m, dir)
	setLoaded := cfg.Replica.SetLoaded
	cfg.Replica.SetLoaded = func() error {
		err := setLoaded()
		if err == nil {
			close(loaded)
		}
		return err
	}
	// A feeder keeps its Feed, although nobody reaches this group. As a leaf it might never get a place at a full server.
	cfg.Replica.Stated, cfg.Replica.Loaded, cfg.OnNews = next, false, s.OnNews
	g := New(cfg)
	g.Start(n)
	s.next.Store(g)
	select {
	case <-loaded:
		err = ErrLogEnded
	case <-g.Done():
		err = g.Err()
	case later := <-s.ended:
		s.OnNews(follower.LogEnded{Next: later})
	case <-old.Done():
	}
	g.Close()
	s.next.Store(nil)
	if closeErr := m.Close(); closeErr != nil {
		return closeErr
	}
	return err
}

// open opens the next directory. It continues what an earlier run has gathered of the same log.
func (s *Succession) open(dir string, log codec.LogID) (*groupdir.Member, error) {
	m, err := s.cfg.Open(dir)
	if err != nil {
		return nil, err
	}
	if has := m.Ledger.LogID(); !has.IsZero() && has != log {
		if err := errors.Join(m.Close(), os.RemoveAll(dir)); err != nil {
			return nil, err
		}
		return s.open(dir, log)
	}
	if err := errors.Join(m.Ledger.SetLogID(log), groupdir.SetReplica(dir, false), m.OpenRows(nil)); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}
