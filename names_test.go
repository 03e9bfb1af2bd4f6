package logmesh

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A group can stop by itself before Join has entered it.
func TestStoppedGroupKeepsNoName(t *testing.T) {
	n := &Node{groups: map[string]*Group{}}
	require.NoError(t, n.reserve("a"))
	n.forget("a")
	require.NoError(t, n.put("a", &Group{}))
	require.NoError(t, n.reserve("a"))
}
