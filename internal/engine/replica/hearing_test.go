package replica

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

func TestHearing(t *testing.T) {
	config := func(index codec.Index, voters string) codec.Configuration {
		c := codec.Configuration{Log: codec.LogID{1}, Index: index}
		for p := range strings.SplitSeq(voters, "") {
			c.Members = append(c.Members, codec.Member{Peer: codec.PeerID(p), Role: codec.RoleVoter})
		}
		return c
	}
	known, later, forged, recovered := config(5, "abc"), config(9, "ade"), config(1<<40, "s"), config(7, "a")
	recovered.Log, recovered.Before = codec.LogID{2}, []codec.Recovery{{Log: known.Log, Index: 7}}
	type said = map[codec.PeerID]codec.Configuration
	for name, c := range map[string]struct {
		said          said
		soon, finally codec.Index // that the replica learns before and after all voters were heard
		disputed      int
	}{
		"nobody answers":                     {},
		"a majority agrees":                  {said: said{"a": later, "b": later}, soon: 9, finally: 9},
		"one voter is left":                  {said: said{"a": later}, finally: 9},
		"only a new server answers":          {said: said{"d": later}, finally: 9},
		"two new servers are no majority":    {said: said{"d": later, "e": later}, finally: 9},
		"a voter that is cut off is no veto": {said: said{"a": recovered, "b": known}, finally: 7},
		"a standby against the majority":     {said: said{"a": known, "b": known, "s": forged}},
		"a voter against the majority":       {said: said{"a": forged, "b": known, "c": known}},
		"a recovery against the majority":    {said: said{"a": recovered, "b": known, "c": known}},
		"a voter against the news":           {said: said{"a": forged, "b": later, "c": later}, soon: 9, finally: 9},
		"one word against another":           {said: said{"a": later, "b": forged}, disputed: 2},
	} {
		h := NewHearing(known)
		for p, stated := range c.said {
			h.Add(p, stated)
		}
		require.Equal(t, c.soon, h.Find(false).Config.Index, name)
		require.Equal(t, c.finally, h.Find(true).Config.Index, name)
		require.Len(t, h.Find(true).Disputed, c.disputed, name)
	}
}
