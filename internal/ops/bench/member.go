package bench

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/internal/ops/kv"
)

// member is a voter. It has the log of a catch-up from the start (open, write, start), or
// joins a new group (vote, ready).
type member struct {
	log    *slog.Logger
	node   *logmesh.Node
	before *groupdir.Member // the log before the node starts
	group  *logmesh.Group
	writes writes
	stop   func() error // ends the CPU profile; may be nil
}

func newMember(log *slog.Logger) stage.Part { return (&member{log: log}).part() }

func (m *member) part() stage.Part {
	return stage.Part{
		Verbs: map[string]stage.Verb{
			"open": stage.On(m.open), "write": stage.On(m.write), "start": stage.On(m.start),
			"vote": stage.On(m.vote), "ready": stage.On(m.ready), "load": stage.On(m.load),
			"leader": stage.On(m.leader), "cpu": stage.On(cpuSeconds), "profile": stage.On(m.profile),
			"writes": stage.On(m.beginWrites), "took": stage.On(m.took),
			"import": stage.On(m.importRows), "reach": stage.On(m.reach),
		},
		Close: m.close,
	}
}

// open creates the node and its empty ledger.
func (m *member) open(ctx context.Context, p place) (v voter, err error) {
	if m.node, err = p.openNode(ctx, m.log); err != nil {
		return v, err
	}
	if m.before, err = p.open(m.node.ID()); err != nil {
		return v, err
	}
	v = voter{Peer: m.node.ID(), RaftID: m.before.Ledger.RaftID()}
	for _, a := range m.node.Addrs() {
		bare, _, _ := strings.Cut(a, "/p2p/")
		v.Addrs = append(v.Addrs, bare)
	}
	return v, nil
}

// logSummary describes a log in a ledger.
type logSummary struct {
	Head  codec.Head
	Bytes int64 // size of all blocks
}

// write generates the log and stores it in the ledger, as if the member had taken part
// from the start.
func (m *member) write(_ context.Context, spec logSpec) (w logSummary, err error) {
	if w.Bytes, err = writeLog(spec, m.before.Ledger.Release); err != nil {
		return w, err
	}
	if _, err := m.before.Ledger.AdoptHead(); err != nil {
		return w, err
	}
	w.Head = m.before.Ledger.Head()
	err = m.before.Close()
	m.before = nil
	return w, err
}

// start starts the node, waits until it follows a leader and has applied the log, and
// returns its addresses.
func (m *member) start(ctx context.Context, last codec.Index) (_ []string, err error) {
	if m.group, err = m.node.Join(ctx, groupConfig(), kv.Machine); err != nil {
		return nil, err
	}
	_, err = m.reach(ctx, last)
	return m.node.Addrs(), err
}

// voteArgs describes a new group.
type voteArgs struct {
	Place  place
	Voters int      // number of voters that the group wants
	Peers  []string // addresses of its members; none: found the group
}

// vote lets the node join a group in the usual way, and returns its addresses.
func (m *member) vote(ctx context.Context, args voteArgs) (_ []string, err error) {
	if m.node, err = args.Place.openNode(ctx, m.log, args.Peers...); err != nil {
		return nil, err
	}
	cfg := groupConfig()
	cfg.Voters, cfg.Found = args.Voters, len(args.Peers) == 0
	m.group, err = m.node.Join(ctx, cfg, kv.Machine)
	return m.node.Addrs(), err
}

// ready waits until the group has the given number of voters, and opens the node's client
// session.
func (m *member) ready(ctx context.Context, voters int) (none, error) {
	if _, err := m.group.Wait(ctx, logmesh.Voters(voters)); err != nil {
		return none{}, err
	}
	_, err := kv.Put(ctx, m.group, "warm", []byte("up"))
	return none{}, err
}

// leader reports whether this member leads.
func (m *member) leader(context.Context, none) (bool, error) {
	return m.group.Status().Leader == m.node.ID(), nil
}

// profile ends the CPU profile, and starts one if path is not empty.
func (m *member) profile(_ context.Context, path string) (_ none, err error) {
	if m.stop != nil {
		err = m.stop()
		m.stop = nil
	}
	if path != "" && err == nil {
		m.stop, err = profileTo(path)
	}
	return none{}, err
}

func (m *member) close() error {
	m.writes.end()
	_, err := m.profile(context.Background(), "")
	if m.before != nil {
		err = errors.Join(err, m.before.Close())
	}
	if m.node != nil {
		err = errors.Join(err, m.node.Close())
	}
	return err
}
