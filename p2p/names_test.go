package p2p

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// book is a NameBook.
type book struct {
	own   string
	names sync.Map
}

func (b *book) Own() string                      { return b.own }
func (b *book) Meet(p codec.PeerID, name string) { b.names.Store(p, name) }

func (b *book) Name(p codec.PeerID) string {
	name, _ := b.names.Load(p)
	text, _ := name.(string)
	return text
}

// Both sides of a bond learn the other's name. Only a peer with a right learns those of others.
func TestNamesNeedARight(t *testing.T) {
	t.Parallel()
	var rights sync.Map
	first, second := &book{own: "first"}, &book{own: "second"}
	first.Meet("third", "till")
	a := open(t, startNet(t, config(1)), func(cfg *GroupConfig) {
		cfg.Names, cfg.Right = first, func(p codec.PeerID) (codec.Right, bool) {
			right, _ := rights.Load(p)
			has, _ := right.(codec.Right)
			return has, true
		}
	})
	b := open(t, startNet(t, config(2, a.net.Addrs()...)), func(cfg *GroupConfig) { cfg.Names = second })
	require.Eventually(t, func() bool { return first.Name(b.id()) == "second" && second.Name(a.id()) == "first" }, patience, time.Millisecond)

	_, _, err := b.group.AskNames(t.Context(), a.id(), []codec.PeerID{"third"})
	require.ErrorContains(t, err, "does not tell")
	rights.Store(b.id(), codec.RightRead)
	own, names, err := b.group.AskNames(t.Context(), a.id(), []codec.PeerID{"unknown", "third"})
	require.NoError(t, err)
	require.Equal(t, []string{"first", "", "till"}, append([]string{own}, names...))
}

// lister is a FeedHandler that answers with the names in a Follow as its reason, and lists one replica.
type lister struct{ feeder }

func (*lister) Followed(_ context.Context, from codec.PeerID, m *codec.Follow) *codec.Feed {
	return &codec.Feed{Status: codec.FeedOK, Reason: m.Self.Name + m.Leaves[0].Name, Replicas: []codec.Replica{{Peer: from, Name: "listed"}}}
}

// A bond of the version before the names carries none.
func TestOlderFeedHasNoNames(t *testing.T) {
	t.Parallel()
	for version, want := range map[uint64]string{codec.ReplicaVersion: "", codec.NameVersion: "own leaf listed"} {
		parent := &member{recorder: newRecorder(), net: startNet(t, config(1))}
		cfg := groupConfig(parent.recorder)
		cfg.Feed = &lister{}
		_, err := parent.net.openGroup(cfg, versions{oldest: codec.OldestVersion, newest: version})
		require.NoError(t, err)
		child := startChild(t, 2, nil, parent.net.Addrs()...)
		m := &codec.Follow{Ask: codec.AskEntries, Self: codec.Replica{Name: "own "}, Leaves: []codec.Replica{{Peer: "p", Name: "leaf "}}}
		feed, err := child.group.Follow(t.Context(), parent.id(), m, patience)
		require.NoError(t, err)
		require.Equal(t, want, feed.Reason+feed.Replicas[0].Name)
		require.Equal(t, "leaf ", m.Leaves[0].Name, "a message is never changed")
	}
}
