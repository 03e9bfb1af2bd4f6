package membership

import (
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// In a restricted group, each request needs a right of its sender. This node checks it before it answers. The messages
// that are missing here need none: a joining node sends them, or a removed one has to learn from them that it was removed.
// Raft messages need none either, because a voter that lags behind must not lock another one out.
var needs = map[codec.FrameType]codec.Right{
	codec.TypeAvailabilityRequest: codec.RightRead,
	codec.TypeFetch:               codec.RightRead,
	codec.TypeReadIndex:           codec.RightRead,
	codec.TypeInvoke:              codec.RightRead,
	codec.TypePropose:             codec.RightWrite,
	codec.TypeRemove:              codec.RightOperate,
	codec.TypePromote:             codec.RightOperate,
	codec.TypeTransfer:            codec.RightOperate,
	codec.TypeRetarget:            codec.RightOperate,
	codec.TypeRestrict:            codec.RightOperate,
	codec.TypeSetRight:            codec.RightOperate,
	codec.TypeRevoke:              codec.RightOperate,
}

// Denial says that a node lacks the right for something.
type Denial struct {
	Peer      codec.PeerID // the node
	Has, Need codec.Right  // Has is 0 for a node that is no member
}

// Reason says what is missing, and what an operator can do.
func (d *Denial) Reason() string {
	peer := d.Peer.Short()
	if d.Has == 0 {
		return fmt.Sprintf("the group is restricted, and node %s is no member: an operator can invite it: logmesh ticket --right %v", peer, d.Need)
	}
	remedy := "an operator can change that"
	if d.Need == codec.RightOperate { // no replica can have it
		remedy = "ask a voter. If the node is a member, " + remedy
	}
	return fmt.Sprintf("node %s may %v, not %v; %s: logmesh access set %s --right %v", peer, d.Has, d.Need, remedy, peer, d.Need)
}

// Rights returns the configuration that says what others may do on a node. newest is the newest one that the node has.
// restricted says that the node has other reasons to take the group for restricted, such as an invitation.
func Rights(newest codec.Configuration, self codec.RaftID, restricted bool) codec.Configuration {
	if _, member := newest.Member(self); !member && !newest.Restricted && restricted {
		return codec.Configuration{Restricted: true} // this node does not know the members yet, and serves nobody
	}
	return newest
}

// Denied returns why a peer may not send a message of a type, or nil. rights comes from Rights.
func (v *Invitees) Denied(now time.Time, rights codec.Configuration, peer codec.PeerID, t codec.FrameType) *Denial {
	need := needs[t]
	if need == 0 || !rights.Restricted {
		return nil
	}
	has := v.RightOf(now, rights, peer)
	if has < need {
		return &Denial{Peer: peer, Has: has, Need: need}
	}
	return nil
}

// checkRight returns the answer if a peer lacks the right for its request, or else a zero Answer. Only the leader knows all
// members, so only it refuses requests for good.
func (r *Rules) checkRight(f *Facts, peer codec.PeerID, request codec.Message) codec.Answer {
	denial := r.invitees.Denied(f.Now, f.Rights, peer, codec.TypeOf(request))
	switch {
	case denial == nil:
		return codec.Answer{}
	case consensus.Done(f.Rights, request): // the change itself may have taken the peer's right
		return codec.Answer{Status: codec.CallOK, Index: f.Rights.Index, Config: f.Rights}
	case !f.Leads:
		return notLeader(f)
	case !f.Current:
		return wait("the leader does not know yet what the members may do")
	}
	return refuse(denial.Reason())
}

// Visible returns what a peer may know of a configuration: a stranger to a restricted group sees no addresses and rights.
func (v *Invitees) Visible(now time.Time, rights codec.Configuration, peer codec.PeerID, config codec.Configuration) codec.Configuration {
	if len(config.Members) > 0 && rights.Restricted && v.RightOf(now, rights, peer) == 0 && !v.mayEnroll(now, peer) {
		return config.Public()
	}
	return config
}

// Redacted reports whether a configuration from a peer is what Visible shows to a stranger.
func Redacted(config codec.Configuration) bool {
	return config.Restricted && !slices.ContainsFunc(config.Members, func(m codec.Member) bool { return len(m.Addrs) > 0 })
}

// MustObserve reports whether the right of a member allows no other role than that of an observer.
func MustObserve(config codec.Configuration, m codec.Member) bool {
	return config.Restricted && !m.Granted().MayVote()
}

// ExpiryTime returns the group's time, up to which the leader ends rights: see consensus.Core.Expire. ok is false if this node
// ends none.
func (r *Rules) ExpiryTime(f *Facts) (t time.Time, ok bool) {
	if !f.Leads || !f.Config.Restricted {
		return t, false
	}
	return time.Unix(0, r.state.Estimate(f.Now)), true
}

// Expired returns the record of the removal of a member whose right has ended.
func (r *Rules) Expired(f *Facts, m codec.Member) Write {
	if r.writing {
		return nil
	}
	return r.write(f, func(tx *state.Tx) {
		access.Record(tx, r.self, "", fmt.Sprintf("removed %s, whose right has ended", m.Peer))
	})
}

// RemovedFrom reports whether the sender of m, under the raft id from, was removed by
// an entry that is applied here, and at which index. An unknown sender may be newer
// than this configuration. But only members send Progress. If the sender has applied
// less than this configuration, which does not list it, then it was removed in between.
func RemovedFrom(config codec.Configuration, from codec.RaftID, m codec.Message) (codec.Index, bool) {
	if _, member := config.Member(from); member {
		return 0, false
	}
	if at, was := config.RemovedAt(from); was {
		return at, true
	}
	p, ok := m.(*codec.Progress)
	return config.Index, ok && p.RaftApplied < config.Index
}
