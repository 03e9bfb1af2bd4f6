package logmesh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/actors/follower"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/version"
)

// serverFeed is the default of GroupConfig.Feed on voters and standbys.
const serverFeed = 1000

// places returns how many replicas a node feeds with this configuration.
func (c *GroupConfig) places(replica bool) int {
	if c.Feed == 0 && !replica {
		return serverFeed
	}
	return max(c.Feed, 0)
}

// checkReplica reports what is wrong with a group's configuration on a replica.
func (n *Node) checkReplica(cfg *GroupConfig) error {
	switch {
	case !n.cfg.Replica:
	case cfg.Found:
		return errors.New("a replica cannot found a group: found it on a server, and join the replica with a ticket")
	case cfg.Backups.Dir != "":
		return errors.New("a replica writes no scheduled backups: let a server write them")
	case cfg.Feed > 0 && len(n.cfg.Listen) == 0:
		return errors.New("a replica that feeds others must listen: set Listen (--listen)")
	case len(n.dial) == 0 && !n.holds(cfg.Name):
		return errors.New("a new replica needs a ticket or the address of a server (Peers, --join)")
	}
	return nil
}

// checkKind makes sure that a member does not open the directory of a replica, nor a replica that of a member, whose log may
// end with entries that were never committed. It reports whether the directory must be opened again.
func (g *Group) checkKind() (again bool, err error) {
	dir, l := g.dir(), g.member.Ledger
	is, _ := groupdir.IsReplica(dir)
	switch {
	case dir == "" || is == g.node.cfg.Replica:
		return false, nil
	case is:
		return false, fmt.Errorf("group %q: %s is the directory of a replica. Start the node as one (Replica, --role replica), or move it aside", g.cfg.Name, dir)
	case g.logIsEmpty():
		return false, groupdir.SetReplica(dir, false)
	case l.Removed() == 0:
		return false, fmt.Errorf("group %q: %s is the directory of a member. Let the member leave the group first (Leave, `logmesh leave`), or move it aside", g.cfg.Name, dir)
	}
	if err := g.member.Close(); err != nil {
		return false, err
	}
	return true, groupdir.SetAside(dir) // its rows spare the replica most of the state
}

// replicaOptions returns the options of a replica in a directory, or nil on a member.
func (g *Group) replicaOptions(dir string) *follower.Options {
	if !g.node.cfg.Replica {
		return nil
	}
	program := codec.Printable(version.String())
	o := &follower.Options{MaxLag: g.cfg.MaxLag, Program: program[:min(len(program), codec.MaxProgram)], SetLoaded: func() error { return nil }}
	if dir != "" {
		_, o.Loaded = groupdir.IsReplica(dir)
		o.SetLoaded = func() error { return groupdir.SetReplica(dir, true) }
	}
	return o
}

// A succession brings a replica to the log with which a recovered or restored group goes on. The replica serves its old rows
// meanwhile. A second set of actors fills another directory over the same connections.
type succession struct {
	g     *Group
	ended chan codec.Configuration     // of the next log; it has room for one
	done  chan struct{}                // closed when run has returned
	next  atomic.Pointer[actors.Group] // nil: the log has not ended
}

func newSuccession(g *Group) *succession {
	return &succession{g: g, ended: make(chan codec.Configuration, 1), done: make(chan struct{})}
}

// describe adds to the status of a stale replica how far the next directory is.
func (s *succession) describe(st *Status) {
	if next := s.next.Load(); next != nil && st.Detail != "" {
		st.Detail += "; its copy of the next log is " + phaseText(next.Status())
	}
}

// logEnded takes the news of a follower, which comes once.
func (s *succession) logEnded(next codec.Configuration) {
	select {
	case s.ended <- next:
	default:
	}
}

// run returns when the group's actors have stopped. It stops them with ErrLogEnded when the next directory is loaded.
func (s *succession) run() {
	defer close(s.done)
	for g := s.g; ; {
		select {
		case next := <-s.ended:
			if g.dir() == "" {
				g.actors.Fail(ErrLogEnded)
			} else if err := s.gather(next); err != nil {
				g.actors.Fail(err)
			}
		case <-g.actors.Done():
			return
		}
	}
}

// gather follows a log in the next directory. It returns ErrLogEnded when that is loaded, and nil if the group stops or
// that log ends too.
func (s *succession) gather(next codec.Configuration) (err error) {
	g, dir := s.g, groupdir.Next(s.g.dir())
	m, err := s.open(dir, next.Log)
	if err != nil {
		return fmt.Errorf("open %s for the group's next log: %w", dir, err)
	}
	loaded, cfg := make(chan struct{}), g.actorsConfig(m)
	cfg.Replica, cfg.Feed = g.replicaOptions(dir), 0
	setLoaded := cfg.Replica.SetLoaded
	cfg.Replica.Stated, cfg.Replica.Loaded = next, false
	cfg.Replica.SetLoaded = func() error { defer close(loaded); return setLoaded() }
	endedAgain := make(chan codec.Configuration, 1)
	cfg.OnNews = func(news any) {
		if e, ok := news.(follower.LogEnded); ok {
			endedAgain <- e.Next
		}
	}
	a := actors.New(cfg)
	a.Start(network{g.net})
	s.next.Store(a)
	select {
	case <-loaded:
		err = ErrLogEnded
	case <-a.Done():
		err = a.Err()
	case later := <-endedAgain:
		s.logEnded(later)
	case <-g.actors.Done():
	}
	a.Close()
	if closeErr := m.Close(); closeErr != nil {
		return closeErr
	}
	return err
}

// open opens the next directory. It continues what an earlier run has gathered of the same log.
func (s *succession) open(dir string, log codec.LogID) (*groupdir.Member, error) {
	m, err := groupdir.Open(s.g.ledgerOptions(context.Background(), dir))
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
