package logmesh

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/actors/follower"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/version"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/status"
)

// These types describe what Replicas and FormerReplicas return.
type (
	Replicas      = status.Replicas
	ReplicaStatus = status.ReplicaStatus
)

// Replicas asks the servers for the replicas below them. In a restricted group it adds those that are admitted and absent, as
// far as this node's rows know them. It needs no quorum. The error is a *RefusedError on a node that is no member.
func (g *Group) Replicas(ctx context.Context) (Replicas, error) {
	connected, silent, err := g.actors.Replicas(ctx)
	if err != nil {
		return Replicas{}, g.withCause(err)
	}
	var admitted []ReplicaStatus
	if g.actors.Restricted() {
		err := g.ViewLocal(context.WithoutCancel(ctx), func(v machine.View) error { // a silent server may have used the time up
			admitted = g.replicaRows(machine.StateTx(v), false)
			return nil
		})
		if err != nil {
			return Replicas{}, err
		}
	}
	out := mergeReplicas(connected, admitted)
	s := g.Status()
	out.Committed, out.Silent = s.Committed, silent
	g.nameReplicas(ctx, &s, out.List)
	return out, nil
}

// namesWait limits how long a list of replicas waits for the names of the absent ones.
const namesWait = 3 * time.Second

// nameReplicas completes the names in a list of replicas. It asks the servers for those of absent replicas, which this node may never have met.
func (g *Group) nameReplicas(ctx context.Context, s *Status, list []ReplicaStatus) {
	var absent, servers []PeerID
	for _, r := range list {
		if r.Parent == "" {
			absent = append(absent, r.Peer)
		} else {
			g.keepReplica(r.Peer, r.Name)
		}
	}
	for _, m := range s.Members {
		if m.Connected && !m.Self && m.Role != RoleObserver {
			servers = append(servers, m.Peer)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, namesWait)
	defer cancel()
	names.Gather(ctx, g.names, g.net, servers, absent)
	feeders := map[PeerID]string{}
	for i := range list {
		r := &list[i]
		if r.Name = g.names.Shown(r.Peer, r.Name, r.Invitation); r.Feed > 0 {
			feeders[r.Peer] = r.Name
		}
	}
	for i := range list {
		list[i].ParentName = cmp.Or(g.names.Name(list[i].Parent), feeders[list[i].Parent])
	}
}

// replicaRows lists the replicas whose rights last: those of the present log, or those of former logs.
func (g *Group) replicaRows(tx *state.Tx, former bool) []ReplicaStatus {
	list, log := []ReplicaStatus{}, g.member.Ledger.LogID()
	for peer, r := range access.Replicas(tx) {
		if r.Lasts(tx) && (r.Log != log) == former {
			s := ReplicaStatus{Peer: peer, Right: r.Right, Invitation: r.Invitation}
			if r.Ends != 0 {
				s.Ends = time.Unix(int64(r.Ends), 0).Add(tx.Offset).UTC() //nolint:gosec // it was made from such a time
			}
			list = append(list, s)
		}
	}
	return list
}

// mergeReplicas combines the reports of the connected replicas with the rows of the admitted ones. A replica that has
// just changed its parent may have two reports. The one with the higher index counts.
func mergeReplicas(connected []codec.Replica, admitted []ReplicaStatus) Replicas {
	out := Replicas{Versions: map[string]int{}, List: append([]ReplicaStatus{}, admitted...)}
	at := make(map[PeerID]int, len(admitted))
	for i, s := range admitted {
		at[s.Peer] = i
	}
	for _, r := range connected {
		if _, listed := at[r.Peer]; !listed {
			at[r.Peer], out.List = len(out.List), append(out.List, ReplicaStatus{Peer: r.Peer})
		}
		s, lag := &out.List[at[r.Peer]], time.Duration(r.Lag)*time.Millisecond
		if s.Parent != "" && cmp.Or(cmp.Compare(r.Applied, s.Applied), cmp.Compare(s.Lag, lag)) <= 0 {
			continue
		}
		s.Parent, s.Applied, s.Lag, s.Stale, s.Version, s.Feed, s.Keys = r.Parent, r.Applied, lag, r.Stale, r.Program, int(r.Places), nil
		s.Name = r.Name
		for name := range slices.Chunk(r.Keys, codec.KeyNameBytes) {
			s.Keys = append(s.Keys, hex.EncodeToString(name))
		}
	}
	for _, s := range out.List {
		if s.Parent == "" {
			out.Absent++
			continue
		}
		out.Connected++
		out.Versions[s.Version]++
		out.Lag = max(out.Lag, s.Lag)
		if s.Feed > 0 {
			out.Feeders++
		}
		if s.Stale {
			out.Stale++
		}
	}
	part := func(s *ReplicaStatus) int {
		switch {
		case s.Parent == "":
			return 2
		case s.Stale:
			return 0
		}
		return 1
	}
	slices.SortFunc(out.List, func(a, b ReplicaStatus) int {
		return cmp.Or(part(&a)-part(&b), cmp.Compare(a.Applied, b.Applied), cmp.Compare(b.Lag, a.Lag), cmp.Compare(a.Peer, b.Peer))
	})
	return out
}

// Limits of KeyStatus.Replicas.
const (
	maxKeySets     = 16
	maxKeyExamples = 3
)

// replicaKeys groups replicas by the keys that they accept. The keys of those beyond maxKeySets count as not known.
func replicaKeys(list []ReplicaStatus) (sets []status.ReplicaKeys) {
	at := map[string]int{}
	for _, s := range list {
		keys := slices.Sorted(slices.Values(s.Keys))
		name := strings.Join(keys, " ")
		if _, listed := at[name]; !listed && len(sets) >= maxKeySets {
			keys, name = nil, ""
		}
		if _, listed := at[name]; !listed {
			at[name], sets = len(sets), append(sets, status.ReplicaKeys{Keys: append([]string{}, keys...)})
		}
		set := &sets[at[name]]
		if set.Count++; len(set.Examples) < maxKeyExamples {
			set.Examples = append(set.Examples, s.Peer)
		}
	}
	slices.SortStableFunc(sets, func(a, b status.ReplicaKeys) int { return b.Count - a.Count })
	return sets
}

// RemoveReplica takes the right of a replica in a restricted group, also of one that FormerReplicas lists. The replica stops
// when it learns that. Only an invitation that is made later admits it again. Its invitation still admits other peer ids: see Revoke.
//
// The error is a *RefusedError if the group has not admitted such a replica. The other errors are those of Invite.
func (g *Group) RemoveReplica(ctx context.Context, peer PeerID) error {
	if !g.actors.Restricted() {
		return refuse("the group is not restricted: each holder of its key can be a replica")
	}
	return g.recordAccess(ctx, "removed the replica "+string(peer), func(tx *state.Tx) error {
		if !access.RemoveReplica(tx, g.member.Ledger.LogID(), peer) {
			return refuse("the group has admitted no replica %s; an ephemeral replica ends with its invitation", peer)
		}
		return nil
	})
}

// setReplicaRight is SetRight for a peer that is no member.
func (g *Group) setReplicaRight(ctx context.Context, peer PeerID, q *codec.SetRight, what string) error {
	unknown := &UnknownMemberError{Name: string(peer), Candidates: g.Members().Members}
	if !g.actors.Restricted() {
		return unknown
	}
	return g.recordAccess(ctx, what, func(tx *state.Tx) error {
		if !access.ChangeReplica(tx, g.member.Ledger.LogID(), peer, q.Right, q.Ends) {
			return unknown
		}
		if q.Right != RightRead && q.Right != RightWrite {
			return refuse("a replica may read or write, not %v", q.Right)
		}
		return nil
	})
}

// FormerReplicas lists the replicas whose admission has ended with a restore or a recovery, by peer id. A backup also has the
// replicas that were removed after it was made. The errors are those of View.
func (g *Group) FormerReplicas(ctx context.Context) (list []ReplicaStatus, err error) {
	err = g.View(ctx, func(v machine.View) error {
		list = g.replicaRows(machine.StateTx(v), true)
		return nil
	})
	g.nameReplicas(ctx, new(g.Status()), list)
	return list, err
}

// Readmit gives the replicas that FormerReplicas lists their rights again, and returns their number. It first removes those in
// except, as RemoveReplica does. It takes several transactions, and can be called again after an error.
//
// The error is a *RefusedError if a peer in except was never admitted. The other errors are those of Invite.
func (g *Group) Readmit(ctx context.Context, except ...PeerID) (count int, err error) {
	if !g.actors.Restricted() {
		return 0, refuse("the group is not restricted: each holder of its key can be a replica")
	}
	log := g.member.Ledger.LogID()
	for peers := range slices.Chunk(except, access.MaxBatch) {
		err := g.recordAccess(ctx, fmt.Sprintf("excluded %s from the readmission", countReplicas(len(peers))), func(tx *state.Tx) error {
			for _, peer := range peers {
				if !access.RemoveReplica(tx, log, peer) {
					return refuse("the group has admitted no replica %s", peer)
				}
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return g.changeReplicas(ctx, "readmitted", "", func(tx *state.Tx) int { return access.Readmit(tx, log) })
}

// changeReplicas repeats a transaction until it changes less than a full batch of rows. The record of each has the number of the
// replicas between verb and rest. changeReplicas returns their sum.
func (g *Group) changeReplicas(ctx context.Context, verb, rest string, batch func(*state.Tx) int) (sum int, err error) {
	if err := g.actors.Denied(codec.TypeSetRight); err != nil {
		return 0, err
	}
	for n := access.MaxBatch; n == access.MaxBatch; sum += n {
		err := g.Update(ctx, func(tx *machine.Tx) error {
			rows := machine.StateTx(tx)
			if n = batch(rows); n > 0 {
				access.Record(rows, g.node.id, access.TokenOf(ctx), verb+" "+countReplicas(n)+rest)
			}
			return nil
		})
		if err != nil {
			return sum, err
		}
	}
	return sum, nil
}

func countReplicas(n int) string {
	if n == 1 {
		return "1 replica"
	}
	return fmt.Sprintf("%d replicas", n)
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
	o := &follower.Options{Name: g.names.Own(), MaxLag: g.cfg.MaxLag, Program: program[:min(len(program), codec.MaxProgram)], SetLoaded: func() error { return nil }}
	if dir != "" {
		_, o.Loaded = groupdir.IsReplica(dir)
		o.SetLoaded = func() error { return groupdir.SetReplica(dir, true) }
	}
	return o
}

// newSuccession returns what brings a replica to the group's next log. On a member it only waits for the end of the actors.
func (g *Group) newSuccession() *actors.Succession {
	return actors.NewSuccession(actors.SuccessionConfig{
		Dir: g.dir(),
		Open: func(dir string) (*groupdir.Member, error) {
			return groupdir.Open(g.ledgerOptions(context.Background(), dir))
		},
		Config: func(m *groupdir.Member, dir string) actors.Config {
			cfg := g.actorsConfig(m)
			cfg.Replica = g.replicaOptions(dir)
			return cfg
		},
	})
}
