package membership

import (
	"cmp"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// versionsEvery is the time between two looks of recordVersions.
const versionsEvery = 10 * time.Second

// BondChanged remembers a member's version of the protocol. Call it when a bond with the member begins or ends.
func (r *Rules) BondChanged(f *Facts, m codec.Member) { r.versions[m.RaftID] = r.lastVersion(f, m) }

// lastVersion returns the version of the protocol on the newest bond with a member, or 0 if there was none.
func (r *Rules) lastVersion(f *Facts, m codec.Member) uint64 {
	return cmp.Or(f.Version(m.Peer), r.versions[m.RaftID])
}

// olderMembers returns the members that are not known to understand a restricted group.
func (r *Rules) olderMembers(f *Facts) (older []codec.PeerID) {
	for _, m := range f.Config.Members {
		version := r.lastVersion(f, m)
		recorded := version == 0 && r.state.Known(state.Version5, m.RaftID)
		if m.Peer != r.self && version < codec.RestrictedVersion && !recorded {
			older = append(older, m.Peer)
		}
	}
	return older
}

// recordVersions remembers the members' versions of the protocol. If a member that speaks codec.RestrictedVersion is away, the
// leader writes that into a row: a later leader may never have met the member, and the group may be restricted meanwhile. The
// leader deletes the row of a member that has gone back to an older program.
func (r *Rules) recordVersions(f *Facts) Write {
	if f.Config.Restricted || r.writing || f.Now.Before(r.versionsAt) {
		return nil
	}
	r.versionsAt = f.Now.Add(versionsEvery)
	versions := map[codec.RaftID]uint64{}
	var away, older []codec.RaftID
	for _, m := range f.Config.Members {
		version := r.lastVersion(f, m)
		switch versions[m.RaftID] = version; {
		case version == 0 || !f.Current:
		case version < codec.RestrictedVersion:
			if r.state.Known(state.Version5, m.RaftID) {
				older = append(older, m.RaftID)
			}
		case f.Version(m.Peer) == 0 && !r.state.Known(state.Version5, m.RaftID):
			away = append(away, m.RaftID)
		}
	}
	if r.versions = versions; len(away)+len(older) == 0 {
		return nil
	}
	return r.write(f, func(tx *state.Tx) {
		for _, id := range away {
			tx.Remember(state.Version5, id)
		}
		for _, id := range older {
			tx.Forget(state.Version5, id)
		}
	})
}
