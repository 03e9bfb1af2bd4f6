package replica

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// log is a committed log of which some blocks are sealed.
type log struct {
	entries []codec.Entry
	sealed  uint64
}

// base returns the base behind at most the first blocks.
func (l *log) base(blocks uint64) (b codec.Base) {
	var fill codec.BlockFill
	for i := range l.entries {
		if b.Blocks < blocks && fill.Add(len(l.entries[i].Data)) {
			data, _ := codec.AppendBlock(nil, l.entries[b.Last.Index:i+1])
			b.Blocks, b.Last, b.Leaves = b.Blocks+1, l.entries[i].Cursor(), append(b.Leaves, codec.Leaf(data))
		}
	}
	return b
}

func (l *log) Head() codec.Head {
	b := l.base(l.sealed)
	return codec.Head{Blocks: b.Blocks, Last: b.Last.Index}
}
func (l *log) Base(blocks uint64) (codec.Base, error) { return l.base(blocks), nil }
func (l *log) Read(from, to codec.Index, _ int) ([]codec.Entry, error) {
	return l.entries[from-1 : to], nil
}

func randomEntries(dice *rand.Rand, n int) (entries []codec.Entry) {
	for i := range n {
		e := codec.Entry{Index: codec.Index(i + 1), Term: codec.Term(1 + i/100), Kind: codec.KindCommand, Data: fmt.Append(nil, dice.Uint64())}
		if dice.IntN(200) == 0 {
			e.Data = make([]byte, codec.BlockBytes/2)
		}
		entries = append(entries, e)
	}
	return entries
}

// A head proves each byte, term and kind, wherever the leader's and the replica's sealed blocks end.
func TestProver(t *testing.T) {
	for seed := range uint64(200) {
		dice := rand.New(rand.NewPCG(seed, 0))
		all := randomEntries(dice, 1+dice.IntN(600))
		head, err := NewProver(&log{all, dice.Uint64N(6)}).Head(codec.Index(len(all)))
		require.NoError(t, err)
		require.EqualValues(t, len(all), head.Index)

		later := append(slices.Clone(all), randomEntries(dice, len(all)+300)[len(all):]...)
		require.NoError(t, NewProver(&log{later, 9}).Check(head, head.Index, nil), "a voter that has sealed more")

		have := dice.IntN(len(all))
		p := NewProver(&log{all[:have], dice.Uint64N(6)})
		more, err := codec.DecodeEntries(codec.AppendEntries(nil, all[have:]), codec.Index(have+1))
		require.NoError(t, err)
		require.NoError(t, p.Check(head, codec.Index(have), more))

		require.ErrorIs(t, p.Check(head, codec.Index(have), more[:len(more)-1]), ErrDiffers)
		for _, spoil := range []func(*codec.Entry){
			func(e *codec.Entry) { e.Data = append(bytes.Clone(e.Data[1:]), e.Data[0]+1) },
			func(e *codec.Entry) { e.Term++ },
			func(e *codec.Entry) { e.Kind = codec.KindConfig },
		} {
			wrong := slices.Clone(more)
			spoil(&wrong[dice.IntN(len(wrong))])
			require.ErrorIs(t, p.Check(head, codec.Index(have), wrong), ErrDiffers)
		}
	}
}

// configOf returns a configuration with a member for each letter: a voter for a small one, else a standby.
func configOf(members string) codec.Configuration {
	c := codec.Configuration{Index: 10, Log: codec.LogID{1}, Restricted: true}
	for i, letter := range members {
		role := codec.RoleVoter
		if letter < 'a' {
			role = codec.RoleStandby
		}
		c.Members = append(c.Members, codec.Member{RaftID: codec.RaftID(i + 1), Peer: codec.PeerID(letter), Role: role})
	}
	return c
}

func TestJudge(t *testing.T) {
	claim := codec.Claim{Log: codec.LogID{1}, Index: 7, Time: 1, Leader: "a"}
	sign := func(p codec.PeerID, text []byte) []byte { return append([]byte(p), text...) }
	verify := func(p codec.PeerID, text, signature []byte) bool { return bytes.Equal(sign(p, text), signature) }
	signed := func(by string) codec.Signed {
		s := codec.Signed{Claim: claim}
		for _, p := range by {
			s.Signatures = append(s.Signatures, codec.Signature{Peer: codec.PeerID(p), Bytes: sign(codec.PeerID(p), claim.Text(codec.GroupID{}))})
		}
		return s
	}
	for _, c := range []struct {
		members, signers string
		want             Verdict
	}{
		{"a", "a", Counts},
		{"ab", "a", Unknown},
		{"abc", "ca", Counts},
		{"abc", "aa", Unknown},
		{"aabc", "aa", Unknown}, // two incarnations of one peer
		{"abcD", "aD", Unknown},
		{"abc", "xyab", Counts},
		{"abcd", "ab", Unknown},
		{"abcde", "abe", Counts},
		{"", "", Unknown},
	} {
		require.Equal(t, c.want, Judge(configOf(c.members), codec.GroupID{}, signed(c.signers), verify), "%+v", c)
	}
	require.Equal(t, Forged, Judge(configOf("abc"), codec.GroupID{1}, signed("abc"), verify), "signed for another group")
	for _, change := range []func(*codec.Claim){
		func(c *codec.Claim) { c.Index++ },
		func(c *codec.Claim) { c.Blocks++ },
		func(c *codec.Claim) { c.Root[0]++ },
		func(c *codec.Claim) { c.Open[0]++ },
		func(c *codec.Claim) { c.Time++ },
		func(c *codec.Claim) { c.Leader = "" },
	} {
		s := signed("abc")
		change(&s.Claim)
		require.Equal(t, Forged, Judge(configOf("abc"), codec.GroupID{}, s, verify))
	}
	claim.Log[0]++
	require.Equal(t, Unknown, Judge(configOf("abc"), codec.GroupID{}, signed("abc"), verify), "signed for another log")
}

func TestWitnesses(t *testing.T) {
	known := configOf("abC")
	require.True(t, Witness{Peer: "C"}.Believed(known))
	require.True(t, Witness{Peer: "x", Anchored: true}.Believed(known))
	require.False(t, Witness{Peer: "x", Joined: true}.Believed(known), "each device has the group key, and an address can change hands")
	require.True(t, Witness{Peer: "x", Joined: true}.Believed(codec.Configuration{}))
	require.False(t, Witness{Peer: "x"}.Believed(codec.Configuration{}))
	known.Restricted = false
	require.True(t, Witness{Peer: "x"}.Believed(known))
}

func TestFinal(t *testing.T) {
	refusal := codec.Answer{Status: codec.CallRefused, Index: 7, Config: codec.Configuration{Log: codec.LogID{1}}}
	require.True(t, Final(refusal, codec.LogID{1}, 7))
	require.False(t, Final(refusal, codec.LogID{1}, 8), "the leader was deposed")
	require.False(t, Final(refusal, codec.LogID{2}, 7), "the group was recovered")
}

func TestRelate(t *testing.T) {
	config := func(index codec.Index, logs ...byte) codec.Configuration {
		c := configOf("a")
		c.Index, c.Log = index, codec.LogID{logs[len(logs)-1]}
		for _, log := range logs[:len(logs)-1] {
			c.Before = append(c.Before, codec.Recovery{Log: codec.LogID{log}, Index: 2})
		}
		return c
	}
	known := config(10, 1, 2)
	require.Equal(t, Newer, Relate(codec.Configuration{}, known))
	require.Equal(t, Newer, Relate(known, config(11, 1, 2)))
	require.Equal(t, Outdated, Relate(known, known))
	require.Equal(t, Outdated, Relate(known, config(99, 1)), "a server of the ended log has returned")
	require.Equal(t, Outdated, Relate(known, codec.Configuration{Index: 99, Log: known.Log}), "it has no voter")
	require.Equal(t, Successor, Relate(known, config(5, 1, 2, 3)), "a restore may go back")
	require.Equal(t, Successor, Relate(known, config(5, 1, 3)), "the backup is from before the last recovery")
	require.Equal(t, Unrelated, Relate(known, config(99, 7)))
}

func TestRound(t *testing.T) {
	over := func(patient bool, answers string) string {
		r := NewRound(codec.Claim{}, []codec.PeerID{"a", "b", "c"})
		r.Patient = patient
		for _, voter := range answers {
			if voter < 'a' {
				r.Answered(codec.PeerID(voter+'a'-'A'), nil)
			} else {
				r.Answered(codec.PeerID(voter), []byte{1})
			}
		}
		return fmt.Sprint(r.Over())
	}
	require.Equal(t, "false false", over(false, "aax"))
	require.Equal(t, "false false", over(false, "aB"))
	require.Equal(t, "true false", over(false, "aBC"))
	require.Equal(t, "true true", over(false, "ac"))
	require.Equal(t, "false true", over(true, "ac"))
	require.Equal(t, "true true", over(true, "acB"))
}

func TestPlaces(t *testing.T) {
	p := NewPlaces("server", 2, rand.New(rand.NewPCG(1, 1)))
	take := func(peer codec.PeerID, m codec.Follow) string { return fmt.Sprint(p.Take(epoch, peer, &m)) }
	feeder := codec.Follow{Self: codec.Replica{Places: 600}, Addrs: []string{"there"}, Free: 1}
	require.Equal(t, "true", take("a", codec.Follow{}))
	require.Equal(t, "true", take("b", codec.Follow{}))
	require.Equal(t, "true", take("b", codec.Follow{}))
	require.False(t, p.Summary(epoch).Full)
	require.Equal(t, "false", take("c", codec.Follow{}))
	require.True(t, p.Summary(epoch).Full)
	require.False(t, p.Summary(epoch.Add(fullTime)).Full)

	for i := range codec.MaxReplicas {
		feeder.Leaves = append(feeder.Leaves, codec.Replica{Peer: codec.PeerID(fmt.Sprintf("leaf%03d", i)), Program: fmt.Sprint(i), Lag: uint32(i), Stale: i < 3})
	}
	require.Equal(t, "trueb", take("f", feeder))
	require.Equal(t, []codec.Contact{{Peer: "f", Addrs: []string{"there"}}}, p.Name(true))
	p.Learn(epoch, "leader", []codec.Contact{{Peer: "f"}, {Peer: "e"}})
	require.Len(t, p.Name(true), 2)
	require.Len(t, p.Name(false), 1)

	s := p.Summary(epoch)
	require.Equal(t, []int{2, 1, 514, 3, 511}, []int{s.Children, s.Feeders, s.Replicas, s.Stale, int(s.Lag / time.Millisecond)})
	require.Len(t, s.Versions, maxVersions+1)
	first := p.List("")
	require.Len(t, first, codec.MaxReplicas)
	require.Equal(t, []codec.PeerID{"server", "server", "f"}, []codec.PeerID{first[0].Parent, first[1].Parent, first[2].Parent})
	require.Len(t, p.List(first[len(first)-1].Peer), 2)

	require.Equal(t, "truea", take("g", feeder))
	require.Equal(t, "false", take("h", feeder), "a feeder displaces no feeder")
	p.Expire(epoch.Add(placeTime + time.Second))
	require.Zero(t, p.Summary(epoch).Replicas)
	require.Empty(t, p.Name(true))
}
