package names

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

const (
	self codec.PeerID = "12D3KooWSelf111111"
	ada  codec.PeerID = "12D3KooWAda4CswRw"
	bob  codec.PeerID = "12D3KooWBobWyeKG5"
	eve  codec.PeerID = "12D3KooWEve222db"
)

func TestCheck(t *testing.T) {
	for _, name := range []string{"a", "till-7", "Kasse Süd", "<b>x", "קופה", "server", "3f4e1c2ab901", strings.Repeat("x", 64)} {
		require.NoError(t, Check(name), name)
	}
	for name, why := range map[string]string{
		"": "empty", strings.Repeat("ü", 33): "66 bytes", "a\nb": "line end", "till ": "space", `"till"`: "quotes",
		"\x1b[2J": "printed", "a\u202eb": "printed", "a\u2066b": "printed", "a\u200bb": "printed", "a\u2028b": "printed", "a\x9bb": "printed", "a\tb": "printed",
		string(ada): "peer id", "00000000000000a1": "raft id",
	} {
		require.ErrorContains(t, Check(name), why, name)
	}
	require.Equal(t, "x"+strings.Repeat("ü", 31), cut("x"+strings.Repeat("ü", 100)))
	require.Equal(t, "host", First("", "a\nb", "host", "other"))
}

func TestMatch(t *testing.T) {
	type node struct {
		peer codec.PeerID
		name string
	}
	for _, test := range []struct {
		adaName, bobName, text string
		want                   []codec.PeerID
	}{
		{"till", "till-2", "till", []codec.PeerID{ada}},
		{"till-1", "till-2", "till", nil},
		{"till", "", "Till", nil},
		{"till", "till", "till", []codec.PeerID{ada, bob}},
		{"", "4CswRw", "4CswRw", []codec.PeerID{ada}},
		{"", "da4CswRw", "da4CswRw", []codec.PeerID{ada}},
		{"", string(ada), string(ada), []codec.PeerID{ada}},
		{"db", "", "db", []codec.PeerID{ada, eve}}, // the id of eve happens to end so
		{"", "", "db", []codec.PeerID{eve}},
	} {
		var got []codec.PeerID
		nodes := []node{{ada, test.adaName}, {bob, test.bobName}, {eve, ""}}
		for _, n := range Match(nodes, test.text, func(n node) (codec.PeerID, string) { return n.peer, n.name }) {
			got = append(got, n.peer)
		}
		require.Equal(t, test.want, got, "%+v", test)
	}
}

func TestBook(t *testing.T) {
	path := filepath.Join(t.TempDir(), "names")
	b := Open(path, self)
	b.Invited("shops")
	b.Meet(ada, "ada")
	b.Keep(ada, "hearsay")
	require.Equal(t, "ada", b.Name(ada), "a node's own word counts first")
	b.Meet(ada, "renamed")
	b.Meet(eve, "stranger")
	b.Part(ada)
	b.Part(eve)
	b.Keep(bob, "\x1b[2J")
	_, err := b.save()
	require.NoError(t, err)

	for _, b := range []*Book{b, Open(path, self)} {
		require.Equal(t, []string{"renamed", "", ""}, []string{b.Name(ada), b.Name(bob), b.Name(eve)})
		require.Equal(t, "shops", b.Invited(""))
		require.Equal(t, "ticket", b.Shown(bob, "", "ticket"))
		for _, id := range []string{bob.Short(), string(bob[8:]), string(bob), self.Short()} {
			require.Empty(t, b.Shown(eve, id, ""), "the id of another node, which may be gone")
		}
		require.Equal(t, bob.Short(), b.Shown(bob, bob.Short(), ""))
		changed, _ := b.save()
		require.False(t, changed)
	}

	for _, damaged := range []string{"", `{"nodes":null}`, `{"nodes":{"` + string(ada), `{"nodes":{"` + string(ada) + `":"a\nb"}}`} {
		require.NoError(t, os.WriteFile(path, []byte(damaged), 0o600))
		b := Open(path, self)
		require.Empty(t, b.Name(ada))
		b.Keep(ada, "ada")
	}
}

// network answers with names that end in the number of the question.
type network struct {
	asked []string
	fail  codec.PeerID
}

func (n *network) AskNames(_ context.Context, to codec.PeerID, others []codec.PeerID) (string, []string, error) {
	n.asked = append(n.asked, fmt.Sprint(to.Short(), ":", len(others)))
	if to == n.fail {
		return "", nil, errors.New("away")
	}
	names := make([]string, len(others))
	for i := range names {
		names[i] = fmt.Sprint("other-", len(n.asked))
	}
	return "source", names, nil
}

func newKeeper(book *Book, net Network, others ...codec.PeerID) *Keeper {
	return &Keeper{book: book, net: net, log: slog.New(slog.DiscardHandler), limit: spareNames, others: func() ([]codec.PeerID, error) { return others, nil }}
}

// A node asks once for a distant member, and again after a failure or an hour. It keeps what it knows of an absent one.
func TestKeeperAsks(t *testing.T) {
	book, net, now := Open("", self), &network{fail: ada}, time.Now()
	book.Keep(eve, "eve")
	k := newKeeper(book, net)
	s := &status.Status{Peer: self, Leader: ada, Phase: status.PhaseOnline, Members: []status.MemberStatus{
		{Peer: self, Self: true}, {Peer: ada, Connected: true}, {Peer: bob, Distant: true}, {Peer: eve},
	}}
	after := func(d time.Duration) int {
		now = now.Add(d)
		k.step(t.Context(), s, now)
		return len(net.asked)
	}
	require.Equal(t, 1, after(0))
	net.fail = ""
	require.Equal(t, 1, after(time.Second))
	require.Equal(t, 2, after(askPause))
	require.Equal(t, 2, after(time.Minute))
	require.Equal(t, "other-2", book.Name(bob))
	require.Equal(t, 3, after(refreshEvery))
	require.Equal(t, []string{"other-3", "eve"}, []string{book.Name(bob), book.Name(eve)})
}

// Nodes that come and go do not let the book grow for ever.
func TestKeeperTrims(t *testing.T) {
	book := Open("", self)
	book.Keep(ada, "member")
	book.Keep(bob, "replica")
	k := newKeeper(book, nil, bob)
	for i := range 5 * spareNames {
		book.Keep(codec.PeerID(fmt.Sprintf("pod%08d", i)), "pod")
		k.step(t.Context(), &status.Status{Phase: status.PhaseOnline, Members: []status.MemberStatus{{Peer: ada}}}, time.Now())
		require.Less(t, max(book.size(), len(book.ids)), 2*spareNames)
	}
	require.Equal(t, []string{"member", "replica"}, []string{book.Name(ada), book.Name(bob)})
}

// A file that cannot be written is reported once, and written when that is possible again.
func TestKeeperSavesLater(t *testing.T) {
	var log bytes.Buffer
	dir := filepath.Join(t.TempDir(), "missing")
	k := newKeeper(Open(filepath.Join(dir, "names"), self), nil)
	k.log = slog.New(slog.NewTextHandler(&log, nil))
	k.book.Keep(ada, "ada")
	k.save()
	k.save()
	require.Equal(t, 1, strings.Count(log.String(), "WARN"))
	require.NoError(t, os.Mkdir(dir, 0o700))
	k.save()
	require.Equal(t, "ada", Open(k.book.path, self).Name(ada))
}

func TestGatherFleet(t *testing.T) {
	book, net := Open("", self), &network{fail: ada}
	var fleet []codec.PeerID
	for i := range codec.MaxPlaces {
		fleet = append(fleet, codec.PeerID(fmt.Sprintf("till%08d", i)))
	}
	book.Keep(fleet[0], "known")
	Gather(t.Context(), book, net, []codec.PeerID{ada, bob, eve}, fleet)
	require.Len(t, net.asked, 1+20, "one question to the server that fails, and none to the last one")
	require.Equal(t, []string{"known", "other-21"}, []string{book.Name(fleet[0]), book.Name(fleet[len(fleet)-1])})
}

func TestLogger(t *testing.T) {
	var out bytes.Buffer
	var books Books
	book := Open("", self)
	book.Meet(ada, "till 7")
	remove := books.Add(book)
	log := books.Logger(slog.New(slog.NewTextHandler(&out, nil)))
	log.With("group", "main").Info("first", "peer", ada)
	log.With("peer", string(ada)).Info("second")
	log.Info("unknown", "peer", bob)
	log.Info("nobody")
	remove()
	log.Info("closed", "peer", ada)
	for i, line := range strings.Split(strings.TrimSpace(out.String()), "\n") {
		require.Equal(t, i < 2, strings.HasSuffix(line, `peer_name="till 7"`), line)
	}
}

func TestRandomInvitationGivesNoName(t *testing.T) {
	require.Empty(t, OfInvitation(RandomInvitation()))
	require.Equal(t, "reporter", OfInvitation("reporter"))
}
