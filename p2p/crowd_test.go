package p2p

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

func withRole(role codec.Role) *codec.Announcement {
	return &codec.Announcement{Version: codec.LatestVersion(), Groups: []codec.GroupTag{{Group: codec.GroupID{1}, Role: role}}}
}

// heardOfMany returns a directory that has heard of passive nodes at now.
func heardOfMany(count int, now time.Time) *directory {
	d := newDirectory()
	for i := range count {
		p := peer.ID(fmt.Sprint("passive", i))
		d.hear(p, newEntry(p, withRole(codec.RoleObserver), now))
	}
	return d
}

// In a crowd, a node takes few announcements of passive nodes, and all others.
func TestCrowdLimitsPassiveAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Net{nodes: heardOfMany(crowd, time.Now()), bootstrap: &bootstrap{}}
		a := &announcer{net: n, sequences: newSequences(nil), rates: newBuckets(authorRate, authorBurst), passive: newCrowdLimit(), passiveStrangers: newCrowdLimit()}
		taken := func(m *codec.Announcement, before *codec.Announcement) (count int) {
			for range 3 * crowdBurst {
				_, key, err := crypto.GenerateEd25519Key(rand.Reader)
				require.NoError(t, err)
				author, err := peer.IDFromPublicKey(key)
				require.NoError(t, err)
				if before != nil {
					n.nodes.hear(author, newEntry(author, before, time.Now()))
				}
				m.Peer, m.Seq = codec.PeerID(author.String()), 1
				data, err := codec.Encode(m)
				require.NoError(t, err)
				msg := &pubsub.Message{Message: &pb.Message{From: []byte(author), Data: data}}
				if a.validate(context.Background(), author, msg) == pubsub.ValidationAccept {
					count++
				}
			}
			return count
		}
		const all = 3 * crowdBurst
		passive, tagged, serving, sealed, older := withRole(codec.RoleObserver), withRole(0), withRole(0), withRole(0), withRole(0)
		tagged.Tags, serving.Services, older.Version = []string{"gpu"}, []string{"function/f"}, codec.OldestVersion
		sealed.Groups[0].Services = make([]byte, 50)
		require.Equal(t, all, taken(passive, nil), "there is no crowd")

		n.nodes.know(codec.GroupID{1}, 100)
		require.Equal(t, crowdBurst, taken(passive, nil))
		for _, m := range []*codec.Announcement{withRole(codec.RoleVoter), tagged, serving, sealed, older} {
			require.Equal(t, all, taken(m, nil), "%+v", m)
		}
		require.InDelta(t, crowdBurst, a.passive.Tokens(), 0, "strangers take nothing from members")
		require.Equal(t, all, taken(passive, &codec.Announcement{Version: codec.LatestVersion()}), "it has opened a group")
		require.Equal(t, all, taken(passive, serving), "a service ends")
		require.Equal(t, all, taken(passive, older), "an older program expects them all")
	})
}

func TestPassiveNodesAreKeptLonger(t *testing.T) {
	start, absent := time.Unix(1e9, 0), func(peer.ID) bool { return false }
	d := heardOfMany(100, start)
	d.hear("voter", newEntry("voter", withRole(codec.RoleVoter), start))
	d.forget(start.Add(2*d.passiveEvery()), absent)
	require.Equal(t, 100, d.count())
	d.forget(start.Add(4*d.passiveEvery()), absent)
	require.Zero(t, d.count())

	d = heardOfMany(crowd, start)
	require.Zero(t, d.passiveEvery())
	d.forget(start.Add(silence+time.Second), absent)
	require.Zero(t, d.count())
}

// A passive node waits long between its announcements, unless they have news or an older program is there.
func TestPassiveAnnouncementsAreRare(t *testing.T) {
	start := time.Unix(1e9, 0)
	d, passive, moved := heardOfMany(100, start), withRole(codec.RoleObserver), withRole(codec.RoleObserver)
	moved.Addrs = []string{"/ip4/127.0.0.1/tcp/1"}
	var r repeats
	sent := func(m *codec.Announcement, after time.Duration) (copies int) {
		for range 10 {
			if r.due(newEntry("self", m, start.Add(after)), d.passiveEvery()) {
				copies++
			}
		}
		return copies
	}
	require.Equal(t, passiveCopies, sent(withRole(0), 0))
	require.Zero(t, sent(passive, time.Minute))
	require.Equal(t, 1, sent(passive, 5*time.Minute))
	require.Equal(t, 10, sent(withRole(codec.RoleVoter), 5*time.Minute))
	for _, news := range []*codec.Announcement{passive, moved, passive, {Version: codec.LatestVersion()}} {
		require.Equal(t, passiveCopies, sent(news, 5*time.Minute), "%+v", news)
	}
	d.hear("older", newEntry("older", &codec.Announcement{Version: codec.OldestVersion}, start))
	require.Equal(t, 10, sent(passive, 5*time.Minute))
}
