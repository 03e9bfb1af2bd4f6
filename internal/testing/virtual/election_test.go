package virtual

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p/p2ptest"
)

// Voters with a long election timeout keep a leader whose link stalls for a shorter time. By default they replace it.
func TestElectionTimeout(t *testing.T) {
	for timeout, stays := range map[time.Duration]bool{0: false, 20 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			net := p2ptest.New(10 * time.Millisecond)
			defer net.Close()
			var voters []*member
			for place := range 3 {
				m := newMember(t, place, p2ptest.Link{Up: fast, Down: fast})
				m.role, m.config = codec.RoleVoter, logmesh.GroupConfig{Found: place == 0, ElectionTimeout: timeout}
				m.start(t, net, voters)
				defer m.stop(t)
				voters = append(voters, m)
			}
			for _, m := range voters {
				m.wait(t, time.Minute, logmesh.Voters(3))
			}
			old := voters[0].group.Status().Leader
			at := slices.IndexFunc(voters, func(m *member) bool { return m.id == old })
			follower := voters[(at+1)%3].group
			net.Cut(at)
			time.Sleep(15 * time.Second) // in a bubble
			require.Equal(t, stays, follower.Status().Leader == old)
			for began := time.Now(); slices.Contains([]codec.PeerID{"", old}, follower.Status().Leader); {
				require.Less(t, time.Since(began), 10*time.Minute, "votes may split")
				time.Sleep(time.Second) // in a bubble
			}
		})
	}
}
