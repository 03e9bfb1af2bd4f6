package logmesh

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A group can stop by itself before Join has entered it.
func TestStoppedGroupKeepsNoName(t *testing.T) {
	n := &Node{groups: map[string]*Group{}}
	first, second := &Group{cfg: GroupConfig{Name: "a"}}, &Group{cfg: GroupConfig{Name: "a"}}
	require.NoError(t, n.reserve("a"))
	n.stopped(first)
	require.NoError(t, n.reserve("a"))
	require.NoError(t, n.put("a", second))
	require.NoError(t, n.put("a", first))
	require.Same(t, second, n.groups["a"])
}
