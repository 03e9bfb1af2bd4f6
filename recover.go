package logmesh

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/p2p"
)

// RecoverConfig names a group on a stopped node.
type RecoverConfig struct {
	// Data is the node's directory.
	Data string
	// Group is the group's name. Default: "main".
	Group string
}

// Recovery is what a node holds of a group that lost its majority for good, and
// what the group becomes when it goes on from there.
type Recovery struct {
	Group  string
	Peer   codec.PeerID // this node
	RaftID codec.RaftID

	Removed codec.Index // by the entry here this node was removed from the group; 0: it was not
	Lost    string      // how the node found that it had lost acknowledged entries; empty: it did not

	Log       codec.LogID    // the log that ends
	Last      codec.Cursor   // its newest entry here, committed or not
	Committed codec.Index    // as far as this node knows; what lies beyond is kept, too
	Members   []codec.Member // at Last; this node may be none of them
	Voters    int            // how many of them vote

	NewLog codec.LogID // of the group that goes on; zero: not recovered yet
	Index  codec.Index // of the recovery entry, with which NewLog begins
}

// Role is what this node was in the group; 0: it was no member.
func (r Recovery) Role() codec.Role {
	i := slices.IndexFunc(r.Members, func(m codec.Member) bool { return m.RaftID == r.RaftID })
	if i < 0 {
		return 0
	}
	return r.Members[i].Role
}

// PlanRecovery says from what Recover would go on, and changes nothing. It reads
// the whole log. Its errors are those of Recover.
func PlanRecovery(cfg RecoverConfig) (Recovery, error) {
	r, _, err := planRecovery(cfg)
	return r, err
}

// Recover makes the node in a directory the only member of its group, of which a
// majority of the voters is gone for good. The node must be stopped. Everything
// that the directory holds stays, also what was not known to be committed; what
// only the others held is lost. The group goes on as another log, with another
// log id: the lost members, should they come back, are told apart by it and
// refused, and so is every other group that was recovered from the same one.
//
// The node goes on under a new raft id. So any directory will do, also that of a node
// that was removed from the group or lost entries that it had acknowledged.
//
// It fails, and changes nothing, if the directory has no such group, is in use or
// damaged, if the node had not joined yet, or if it is the only voter and needs no
// recovery. A crash leaves the old log or the new one: run Recover again. Until the node
// has started, that returns the same log.
//
// All tokens and invitations end. The indexes that only the lost members had are given out again.
// The tokens of locks continue above those of the lost members.
func Recover(cfg RecoverConfig) (Recovery, error) {
	r, st, err := planRecovery(cfg)
	if err != nil || !r.NewLog.IsZero() {
		return r, err
	}
	m, err := groupdir.Open(ledger.Options{Dir: groupdir.Path(cfg.Data, r.Group), Group: st.Group, Peer: st.Peer})
	if err != nil {
		return r, cfg.explain(err)
	}
	config, err := m.Recover()
	if err = errors.Join(err, m.Close()); err != nil {
		return r, cfg.explain(err)
	}
	r.NewLog, r.Index = config.Log, config.Index
	return r, nil
}

func planRecovery(cfg RecoverConfig) (r Recovery, st ledger.Stats, err error) {
	cfg.Group = cmp.Or(cfg.Group, DefaultGroup)
	r.Group = cfg.Group
	dir := groupdir.Path(cfg.Data, cfg.Group)
	if _, err := os.Stat(dir); err != nil {
		return r, st, cfg.noGroup()
	}
	st, end, err := groupdir.PlanRecovery(dir)
	if err != nil {
		return r, st, cfg.explain(err)
	}
	r.Peer, r.RaftID, r.Removed, r.Lost, r.Log = st.Peer, st.RaftID, st.Removed, st.Lost, end.Config.Log
	r.Last, r.Committed, r.Members, r.Voters = end.Last, end.Hard.Commit, end.Config.Members, end.Config.Voters()
	if r.Voters == 1 && r.Role() == codec.RoleVoter && r.Removed == 0 && r.Lost == "" {
		if !groupdir.JustRecovered(end.Config, end.Last.Index) {
			return r, st, errors.New("nothing to recover: this member is the only voter of its group")
		}
		ended := end.Config.Before[len(end.Config.Before)-1]
		r.Log, r.NewLog, r.Index = ended.Log, end.Config.Log, ended.Index
	}
	return r, st, nil
}

// noGroup says which groups there are instead.
func (cfg RecoverConfig) noGroup() error {
	names, err := groupdir.Groups(cfg.Data)
	if err != nil {
		return fmt.Errorf("%s is no node's directory: %w", cfg.Data, err)
	}
	for i, name := range names {
		names[i] = strconv.Quote(name)
	}
	if len(names) == 0 {
		return fmt.Errorf("%s holds no group", cfg.Data)
	}
	return fmt.Errorf("%s does not hold group %q; it holds %s", cfg.Data, cfg.Group, strings.Join(names, ", "))
}

func (cfg RecoverConfig) explain(err error) error {
	switch {
	case errors.Is(err, ledger.ErrInUse):
		return fmt.Errorf("the node in %s is running: stop it first: %w", cfg.Data, err)
	case errors.As(err, new(*ledger.DamageError)):
		return fmt.Errorf("a damaged log is not recovered from; take another member's directory, or start the node once, so that it repairs what it can: %w", err)
	case errors.Is(err, ledger.ErrNotAdopted):
		return fmt.Errorf("take the directory of a member: %w", ledger.ErrNotAdopted)
	}
	return fmt.Errorf("recover the group in %s: %w", cfg.Data, err)
}

// Each restore and each recovery makes a group of its own. An operator who does it on each voter would get several groups
// that all take writes. So such a node asks the peers in Config.Peers before it leads for the first time.
// After a restore it waits for all of them: a peer id in a ticket is lost with its disk, and its address may have a rival.

// holdRecovered returns the actors.Config.Hold of a node that has not led since a restore or a recovery, and has peers
// to ask. Otherwise it returns nil.
func (g *Group) holdRecovered() func() string {
	l := g.member.Ledger
	if _, config := l.RaftApplied(); len(g.node.dial) == 0 || g.node.cfg.Replica || !groupdir.JustRecovered(config, l.LastIndex()) {
		return nil
	}
	restored, began := groupdir.Restored(g.dir(), l.LogID()), time.Now()
	return func() string {
		rivals, silent := askConfigured(g.net.Configured(), g.net.Refusals())
		waited := time.Since(began)
		switch {
		case len(rivals) > 0:
			return fmt.Sprintf("a peer has another restore of the group. Keep one node; stop all others, move their %s aside, and start them. Other logs are at %s",
				groupdir.Path("", g.cfg.Name), strings.Join(rivals, ", "))
		case len(silent) == 0:
			return ""
		case restored, waited < foundingWait, waited < foundingLimit && g.net.Undecided():
			return "asking the peers of --join for other restores. To lead alone, start this node, and no other, with --found and without --join; waiting for " + strings.Join(silent, ", ")
		}
		return ""
	}
}

// askConfigured returns the addresses of two kinds of configured peers. Rivals have another log. Silent ones have not answered.
// A peer whose log has ended with this one's recovery is neither.
func askConfigured(peers []p2p.ConfiguredPeer, refusals []p2p.Refusal) (rivals, silent []string) {
	logs := map[PeerID]*p2p.RefusedError{}
	for _, r := range refusals {
		if refused, ok := errors.AsType[*p2p.RefusedError](r.Err); ok && refused.Field == "log" {
			logs[r.Peer] = refused
		}
	}
	for _, p := range peers {
		switch other := logs[p.Peer]; {
		case p.Self, p.Bonded:
		case other == nil:
			silent = append(silent, p.Addr)
		case other.TheirsEnded == 0:
			rivals = append(rivals, p.Addr)
		}
	}
	return rivals, silent
}
